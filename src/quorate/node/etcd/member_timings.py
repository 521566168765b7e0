"""Restart the local etcd member with new timeouts: for a new timing profile, for slow disks, and after slow disks."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.core.quorum.failing_elections import SLOW_DISK_ELECTION_MS, ElectionMonitor
from quorate.core.quorum.member_health import parse_member_metrics
from quorate.core.timings.member_timings import (
    desired_election_timeout_ms,
    has_slow_disk_timeout,
    is_profile_applied,
    is_profile_changing,
    may_end_slow_disk_timeout,
    must_restart_member,
)
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Put, unchanged_guard
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.member_health import read_election_timeout_ms
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 1.0


class MemberTimingsTask:
    """Restarts the local etcd member when it needs other timeouts. Unless elections fail, the nodes take turns."""

    def __init__(self, context: NodeContext, member: LocalMember, now: Callable[[], float] = boot_time_s) -> None:
        self._context, self._view, self._member, self._now = context, context.view, member, now
        self._elections = ElectionMonitor()
        self._fast_writes = 0
        """How many test writes in a row were fast."""

    async def run(self) -> None:
        """Run `step` once a second. Never returns."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            try:
                await self.step()
            except StoreError as problem:
                log.retry("timings", detail=f"the new profile is not in force yet: {problem}")

    async def step(self) -> None:
        """Restart the local etcd member if its elections fail, or if it is next in the rolling restart.

        On the coordinator, also mark the new timing profile as applied once all members use it. May raise StoreError.
        """
        context, view = self._context, self._view
        if await self._do_elections_fail():
            self._fast_writes = 0
            self._restart(SLOW_DISK_ELECTION_MS, "with a longer election timeout, because its elections fail")
            return
        if has_slow_disk_timeout(view, context.node):
            await self._test_disk()
            is_due = may_end_slow_disk_timeout(view, context.node, context.heard(), self._fast_writes)
        else:
            is_due = must_restart_member(view, context.node)
        if context.report is None or not context.is_up():
            return
        if is_due and not context.report.silent:
            self._restart(desired_election_timeout_ms(view), f"for profile {view.cluster_spec.profile}")
        known = view.cluster
        if known is not None and is_profile_changing(view) and is_profile_applied(view) and context.leads():
            settled = Put(keys.SPEC_CLUSTER, encode(replace(known.record, settled_profile=known.record.profile)))
            await context.store.commit([unchanged_guard(keys.SPEC_CLUSTER, known)], [settled])

    async def _do_elections_fail(self) -> bool:
        context = self._context
        if context.cache_age_s() < CHECK_INTERVAL_S and not self._elections.is_stalled:
            return False
        # A member of two could never restart with its previous timeout. And the member of a quorum resource keeps its
        # short timeout, with which it would interrupt each longer election.
        if len(context.other_member_urls()) < 2 or context.quorum_spec.votes or not (url := context.local_member_url()):
            return False
        with contextlib.suppress(EtcdError):
            if (metrics := parse_member_metrics(await context.etcd_client.http_get(url, "/metrics"))) is not None:
                return self._elections.do_elections_fail(self._now(), metrics)
        return False

    async def _test_disk(self) -> None:
        """Measure a write to the member's disk, because an idle member makes none."""
        began_s, is_fast = self._now(), False
        with contextlib.suppress(OSError):  # a full disk is reported elsewhere
            await in_thread(write_file_atomically, self._context.file_paths.store / "fsync-test", b"\n")
            is_fast = 1000 * (self._now() - began_s) < desired_election_timeout_ms(self._view)
        self._fast_writes = self._fast_writes + 1 if is_fast else 0

    def _restart(self, election_ms: int, why: str) -> None:
        if read_election_timeout_ms(self._context.processes.get("etcd", 0)) in {0, election_ms}:
            return  # the member has restarted, and its report will say so
        if self._member.restart(election_ms):
            log.info("timings", detail=f"the etcd member restarts {why}")

"""Restart the local etcd member with new timeouts: for a new timing profile, for slow disks, and after slow disks."""

from __future__ import annotations

import contextlib
import itertools
import os
import tempfile
from collections.abc import Callable, Iterable
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.core.network.paths import PathState, has_lossy_peer
from quorate.core.quorum.member_health import parse_member_metrics
from quorate.core.quorum.slow_disks import SLOW_DISK_ELECTION_MS, DiskMonitor, ElectionMonitor
from quorate.core.timings.member_timings import (
    desired_election_timeout_ms,
    has_slow_disk_timeout,
    is_profile_applied,
    is_profile_changing,
    must_restart_member,
    others_keep_majority,
)
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Put, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.member_health import read_election_timeout_ms
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding

CHECK_INTERVAL_S: Final = 1.0
TEST_WRITE_INTERVALS_S: Final = (7.0, 13.0, 8.5, 11.5)
"""Seconds between the test writes while the member has the election timeout of the profile.

With equal intervals, each write could meet a periodic load just as the disk's queue runs empty."""
TEST_WRITE_TIMEOUT_S: Final = 60.0


class MemberTimingsTask:
    """Restarts the local etcd member when it needs another election timeout."""

    def __init__(
        self,
        context: NodeContext,
        member: LocalMember,
        paths: Callable[[], Iterable[PathState]],
        now: Callable[[], float] = boot_time_s,
    ) -> None:
        self._context, self._view, self._member, self._paths, self._now = context, context.view, member, paths, now
        self._elections, self._disk = ElectionMonitor(), DiskMonitor()
        self._executor = DiskExecutor("the disk of the etcd member", TEST_WRITE_TIMEOUT_S)

    async def run(self) -> None:
        """Run `step` once a second. Never returns."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            try:
                await self.step()
            except StoreError as problem:
                log.retry("timings", detail=f"the new profile is not in force yet: {problem}")

    async def watch_disk(self) -> None:
        """Run `test_disk` regularly. This is a task of its own, because a slow write must not delay `step`."""
        for interval_s in itertools.cycle(TEST_WRITE_INTERVALS_S):
            is_long = has_slow_disk_timeout(self._view, self._context.node)
            await self._context.wait_for_next_check(CHECK_INTERVAL_S if is_long else interval_s)
            if is_long or self._may_have_long_timeout():
                await self.test_disk()

    async def test_disk(self) -> None:
        """Measure a write to the member's disk, because an idle member makes none."""

        def write() -> float:
            began_s = self._now()
            with tempfile.TemporaryFile(dir=self._context.file_paths.store, buffering=0) as file:
                for _ in range(2):  # the first one may come just as the disk's queue runs empty
                    file.write(b"\n")
                    os.fsync(file.fileno())
            return self._now() - began_s

        with contextlib.suppress(OSError, DiskNotResponding):  # the member fails then, which is reported
            self._disk.record_write(await self._executor.run(write), desired_election_timeout_ms(self._view) / 1000)

    async def step(self) -> None:
        """Restart the local etcd member if it needs another election timeout, and may restart now.

        On the coordinator, also mark the new timing profile as applied once all members use it. May raise StoreError.
        """
        context, view = self._context, self._view
        if await self._do_elections_fail():
            self._disk = DiskMonitor()
            self._restart(SLOW_DISK_ELECTION_MS, "with a longer election timeout, because its elections fail")
            return
        if view.cluster is None or context.report is None or not context.is_up():
            return
        if not context.report.silent:
            await self._restart_if_due()
        if is_profile_changing(view) and is_profile_applied(view) and context.leads():
            known = view.cluster
            settled = Put(keys.SPEC_CLUSTER, encode(replace(known.record, settled_profile=known.record.profile)))
            await context.store.commit([unchanged_guard(keys.SPEC_CLUSTER, known)], [settled])

    async def _restart_if_due(self) -> None:
        view, node = self._view, self._context.node
        turn = sum(other < node for other in view.authority.voters)
        if not (self._may_have_long_timeout() and (self._disk.is_slow or has_slow_disk_timeout(view, node))):
            if must_restart_member(view, node):
                self._restart(desired_election_timeout_ms(view), f"for profile {view.cluster_spec.profile}")
        elif not others_keep_majority(view, node, self._context.heard()):
            self._disk.wait_for_turn()
        elif self._disk.is_slow:
            self._restart(SLOW_DISK_ELECTION_MS, "with a longer election timeout, because its disk is slow")
        elif self._disk.is_fast_again(turn) and await self._is_dispensable():
            self._restart(desired_election_timeout_ms(view), "with its usual election timeout: its disk is fast")

    async def _is_dispensable(self) -> bool:
        """Return False if this member leads others that still have the long timeout. They would need an election."""
        context, view = self._context, self._view
        if not any(has_slow_disk_timeout(view, other) for other in view.authority.voters - {context.node}):
            return True
        with contextlib.suppress(EtcdError):
            status = await context.etcd_client.status(context.local_member_url())
            return status.leader != status.header.member_id
        return False

    def _may_have_long_timeout(self) -> bool:
        # A member of two could never restart with its previous timeout. And the member of a quorum resource keeps its
        # short timeout, with which it would interrupt each longer election.
        context = self._context
        is_voter = bool(context.local_member_url())
        return is_voter and len(context.other_member_urls()) >= 2 and not context.quorum_spec.votes

    async def _do_elections_fail(self) -> bool:
        context = self._context
        voters = {spec.node for spec in context.nodes() if spec.votes}
        if has_lossy_peer(path for path in self._paths() if path.node in voters):
            # Packet loss defeats elections, too. A long timeout would only delay the next takeover.
            self._elections = ElectionMonitor()
        elif (
            context.cache_age_s() >= CHECK_INTERVAL_S or self._elections.is_stalled
        ) and self._may_have_long_timeout():
            with contextlib.suppress(EtcdError):
                text = await context.etcd_client.http_get(context.local_member_url(), "/metrics")
                if (metrics := parse_member_metrics(text)) is not None:
                    return self._elections.do_elections_fail(self._now(), metrics)
        return False

    def _restart(self, election_ms: int, why: str) -> None:
        if read_election_timeout_ms(self._context.processes.get("etcd", 0)) in {0, election_ms}:
            return  # the member has restarted, and its report will say so
        if self._member.restart(election_ms):
            log.info("timings", detail=f"the etcd member restarts {why}")

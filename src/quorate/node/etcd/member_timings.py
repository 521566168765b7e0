"""Restart the local etcd member with new timeouts after the cluster's timing profile has changed."""

from __future__ import annotations

from typing import Final

from quorate.core.timings.member_timings import (
    desired_election_timeout_ms,
    is_profile_applied,
    is_profile_changing,
    must_restart_member,
)
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Put, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.member_health import read_election_timeout_ms
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.wire.sentinel_channel import RestartProcess

CHECK_INTERVAL_S: Final = 1.0


class MemberTimingsTask:
    """Restarts the local etcd member, in turn with the other nodes, after the cluster's timeouts have changed."""

    def __init__(self, context: NodeContext, member: LocalMember) -> None:
        self._context, self._view, self._member = context, context.view, member

    async def run(self) -> None:
        """Run `step` once a second. Never returns."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            try:
                await self.step()
            except StoreError as problem:
                log.retry("timings", detail=f"the new profile is not in force yet: {problem}")

    async def step(self) -> None:
        """Restart the local etcd member if it is next in the rolling restart. May raise StoreError.

        On the coordinator, also mark the new timing profile as applied once all members use it.
        """
        context, view, known = self._context, self._view, self._view.cluster
        if known is None or context.report is None or not context.is_up():
            return
        if must_restart_member(view, context.node) and not context.report.silent:
            self._restart()
        if is_profile_changing(view) and is_profile_applied(view) and context.leads():
            settled = Put(keys.SPEC_CLUSTER, encode(replace(known.record, settled_profile=known.record.profile)))
            await context.store.commit([unchanged_guard(keys.SPEC_CLUSTER, known)], [settled])

    def _restart(self) -> None:
        context = self._context
        runs_with_ms = read_election_timeout_ms(context.processes.get("etcd", 0))
        if runs_with_ms in {0, desired_election_timeout_ms(self._view)}:
            return  # the member has restarted, and its report will say so
        if self._member.start_existing(context.local_spec(), context.nodes()):
            log.info("timings", detail=f"the etcd member restarts for profile {self._view.cluster_spec.profile}")
            context.send_to_sentinel(RestartProcess("etcd"))

"""Automatically rebuild this node's etcd member if its data is corrupt or was rolled back.

The rebuild is automatic only if all other voters are up and agree on the data, so that nothing can be lost. Otherwise
an operator must run `quorate node rebuild-member`.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.core.quorum.member_rebuild import can_resync_member, only_other_voter, rebuild_obstacle
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Refused
from quorate.node.context import NodeContext
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.rollback_guard import RollbackGuard
from quorate.node.etcd.temporary_member import fetch_members
from quorate.node.log import log
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

if TYPE_CHECKING:
    from quorate.control.execution.context import Context

CHECK_INTERVAL_S: Final = 1.0
MEMBER_LIST_TIMEOUT_S: Final = 5.0
REBUILD_COOLDOWN_S: Final = 3600.0
"""A member that is corrupt again within this time is not rebuilt until it has passed: its disk is probably broken."""


class MemberRebuildTask:
    """Automatically rebuilds this node's etcd member if its data is unusable."""

    def __init__(self, context: NodeContext, age: RollbackGuard, api: Context, member: LocalMember) -> None:
        """`api` is the context for running the API command that rebuilds an etcd member."""
        self._context = context
        self._api = api
        self._view = context.view
        self._age = age
        self._member = member
        self._why = ""
        self._cooldown_until = 0.0

    async def run(self) -> None:
        """Check once a second whether the local etcd member must be rebuilt. Never returns."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            await self.check(boot_time_s())

    async def check(self, now: float) -> None:
        """Start rebuilding the local etcd member if its data is unusable and the other voters' data is intact."""
        context, is_damaged = self._context, self._age.is_corrupt
        if not self._age.needs_rebuild or (is_damaged and now < self._cooldown_until):
            return
        if (other := only_other_voter(context.node, context.nodes(), context.quorum_spec)) is not None:
            has_begun = await self._resync_from(other)
        else:
            asked = self._view.node_intent(context.node).rebuild
            has_begun = not asked and await self._may_rebuild() and await self._request_rebuild()
        if has_begun and is_damaged:
            self._cooldown_until = now + REBUILD_COOLDOWN_S

    @property
    def _problem(self) -> str:
        return self._age.problem() or self._age.damage

    async def _resync_from(self, other: NodeSpec) -> bool:
        """Wipe and restart the local etcd member, so that it resyncs from `other`. Return True if it has all data."""
        context = self._context
        urls = {context.local_spec().peer_url, other.peer_url}

        def is_safe() -> bool:
            heard = (one for one in context.heard() if one.peer.node == other.node)
            return self._age.needs_rebuild and any(
                can_resync_member(one, self._age.last_seen_log(other.node)) for one in heard
            )

        if "etcd" in context.processes and not file_status.exists(self._member.data_dir):
            await self._member.stop()  # the resync of a previous daemon, which would keep `other` the leader
        members = await fetch_members(context.file_paths, other, urls, MEMBER_LIST_TIMEOUT_S) if is_safe() else ()
        if len(members) != len(urls) or any(member.isLearner for member in members) or not is_safe():
            return False
        log.warning("database member", detail=f"the etcd member is being rebuilt: {self._problem}")
        return await self._member.resync(members)

    async def _may_rebuild(self) -> bool:
        view = self._view
        why = rebuild_obstacle(
            view, self._context.node, self._context.membership.incarnation, self._context.wall_time_s()
        )
        if why != self._why:
            self._why = why
            log.warning(
                "database member",
                detail=f"the etcd member cannot be rebuilt automatically: {why}"
                if why
                else "the etcd member can be rebuilt automatically",
            )
        if why:
            return False
        digests = set()
        for endpoint in self._context.other_member_urls().values():
            try:
                digests.add(
                    await self._context.etcd_client.digest(endpoint, self._context.key_prefix, view.position.revision)
                )
            except EtcdError:
                return False
        return len(digests) == 1

    async def _request_rebuild(self) -> bool:
        """Run the equivalent of `quorate node rebuild-member` for this node. Return False if that fails."""
        # Import the command code lazily, in a thread, so that the daemon starts fast.
        await in_thread(importlib.import_module, "quorate.control.nodes.rebuild_member")
        from quorate.control.execution import executor
        from quorate.control.nodes.rebuild_member import rebuild_etcd_member
        from quorate.schema.nodes import RebuildMemberRequest

        name, request = self._view.nodes[self._context.node].record.name, RebuildMemberRequest(force=True)
        change_context = executor.new_change_context(self._api, name, self._problem)
        try:
            await executor.execute(
                self._api, lambda view, at: rebuild_etcd_member(view, name, request, at), change_context
            )
        except (executor.TemporarilyRefused, executor.ChangeOutcomeUnknown, Refused) as problem:
            log.warning("database member", detail=f"the etcd member is not rebuilt yet: {problem}")
            return False
        log.warning("database member", detail=f"the etcd member is being rebuilt: {self._problem}")
        return True

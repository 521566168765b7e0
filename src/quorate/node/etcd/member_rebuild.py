"""Rebuild this node's database member automatically, if it does not run because of an older disk (decision 0130).

A member with an older disk has no data that the other members lack. So if all other voters are up and have the same
data, no operator needs to check the data first. In every other case, an operator must rebuild the member with `quorate
node rebuild-member`.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.core.quorum.member_age import OlderLog
from quorate.core.quorum.member_rebuild import objection_to_renewal
from quorate.model.problems import Refused
from quorate.node.context import NodeContext
from quorate.node.etcd.member_age import MemberAge
from quorate.node.log import log
from quorate.runtime.threads import in_thread

if TYPE_CHECKING:
    from quorate.control.execution.context import Context

CHECK_INTERVAL_S: Final = 1.0


class MemberRebuild:
    """Rebuilds this node's database member automatically if its disk is older."""

    def __init__(self, context: NodeContext, age: MemberAge, api: Context) -> None:
        """Prepare the rebuild. `api` gives commands access to this node."""
        self._context = context
        self._api = api
        self._view = context.view
        self._age = age
        self._why = ""

    async def run(self) -> None:
        """Check once a second if the member must be rebuilt. Never returns."""
        while True:
            await self._context.rest(CHECK_INTERVAL_S)
            asked = self._view.node_intent(self._context.node).rebuild
            if isinstance(self._age.stopped, OlderLog) and not asked and await self._may_rebuild():
                await self._request_rebuild()

    async def _may_rebuild(self) -> bool:
        """Return True if nothing forbids the rebuild, and all other voters have the same data."""
        view = self._view
        why = objection_to_renewal(
            view, self._context.node, self._context.membership.incarnation, self._context.wall_time_s()
        )
        if why != self._why:
            self._why = why
            log.warning(
                "database member",
                detail=f"the database member cannot be rebuilt automatically: {why}"
                if why
                else "the database member can be rebuilt automatically",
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

    async def _request_rebuild(self) -> None:
        """Request the rebuild of this node's member, as `quorate node rebuild-member` does.

        The change names this node as its author.
        """
        # The code of commands is loaded only now, in a thread, so that the service starts fast.
        await in_thread(importlib.import_module, "quorate.control.nodes.rebuild_member")
        from quorate.control.execution import executor
        from quorate.control.nodes.rebuild_member import rebuild_member
        from quorate.schema.nodes import RebuildRequest

        name, request = self._view.nodes[self._context.node].record.name, RebuildRequest(force=True)
        change_context = executor.new_change_context(self._api, name, self._age.problem())
        try:
            await executor.execute(self._api, lambda view, at: rebuild_member(view, name, request, at), change_context)
        except (executor.TemporarilyRefused, executor.ChangeOutcomeUnknown, Refused) as problem:
            log.warning("database member", detail=f"the database member is not rebuilt yet: {problem}")
        else:
            log.warning("database member", detail=f"the database member is being rebuilt: {self._age.problem()}")

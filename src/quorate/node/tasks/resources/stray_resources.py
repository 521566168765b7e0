"""Probe OCF agents for resources that are active on this node but should not be.

Each resource is probed once after this node joins, or after the resource is created. An active resource is stopped if
the cluster had started it here. Otherwise it is only reported, and probed again until it is inactive.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.core.failover.orphaned_resources import resources_to_probe
from quorate.files.start_markers import resources_with_start_marker
from quorate.model import keys
from quorate.node.context import NodeContext
from quorate.node.tasks.reports import StoreChangeWaiter
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

REPROBE_INTERVAL_S: Final = 30.0
RETRY_INTERVAL_S: Final = 1.0


class StrayResourceProbeTask:
    """Probes OCF agents for resources that should not be active on this node, and lists them in `found`.

    The callback `search` probes one resource. `on_change` is called when `found` changes.
    """

    def __init__(
        self, context: NodeContext, search: Callable[[str, bool], Awaitable[str | None]], on_change: Callable[[], None]
    ) -> None:
        self._context = context
        self._probe = search
        self._on_change = on_change
        watched = (keys.SPEC_RESOURCE, keys.ASSIGNMENT, keys.MEMBER, keys.INTENT_GROUP, keys.INTENT_NODE)
        self.wake = StoreChangeWaiter((*watched, keys.INTENT_CLUSTER), REPROBE_INTERVAL_S)
        self.found: dict[str, str] = {}
        """A description of each resource that is unexpectedly active on this node, by resource ID."""
        self._probed_at: dict[tuple[str, str, bool], float] = {}
        """When an agent was probed, by incarnation, resource, and permission to stop."""

    async def run(self) -> None:
        """Run the OCF probes that are due, after each relevant store change and periodically. Never returns."""
        while True:
            await self.wake.wait()
            if self._context.is_up() and not await self._search():
                self.wake.trigger()
            await asyncio.sleep(RETRY_INTERVAL_S)  # hundreds of groups can move at once, and a takeover comes first

    async def _search(self) -> bool:
        """Run the OCF probes that are due. Return False if one could not run and must be retried."""
        context, before, is_complete = self._context, dict(self.found), True
        noted = await in_thread(resources_with_start_marker, context.file_paths.start_markers)

        def wanted() -> dict[str, bool]:
            return resources_to_probe(context.view, context.node, noted, context.wall_time_s())

        for resource, may_stop in (due := wanted()).items():
            key = (context.membership.incarnation, resource, may_stop)
            probed_s = self._probed_at.get(key)
            if probed_s is not None and (resource not in self.found or boot_time_s() < probed_s + REPROBE_INTERVAL_S):
                continue
            if wanted().get(resource) != may_stop:  # the cluster has changed while another agent was probed
                continue
            found = await self._probe(resource, may_stop)
            is_complete = is_complete and found is not None
            if found:
                self.found[resource], self._probed_at[key] = found, boot_time_s()
            elif found is not None:
                self.found.pop(resource, None)
                self._probed_at.pop(key, None)  # a later start can leave a marker again
                self._probed_at[context.membership.incarnation, resource, False] = boot_time_s()
        self.found = {resource: text for resource, text in self.found.items() if resource in due}
        self._probed_at = {one: when for one, when in self._probed_at.items() if one[1] in due}
        if self.found != before:
            self._on_change()
        return is_complete

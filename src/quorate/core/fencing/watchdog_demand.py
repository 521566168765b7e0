"""Decide whether the groups of this node need its watchdog, and how long their stop commands may take."""

import math
from collections.abc import Collection
from typing import Final

from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.core.eligibility.missing_types import resource_types_report
from quorate.core.fencing.required_proof import required_proof_level
from quorate.core.fencing.watchdog_proof import arms_on_demand
from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.agents import STOP_TIMEOUT_PROPERTY
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import ResourceSpec

MAX_STOP_S: Final = 300.0
"""A takeover waits at most this long for stop commands. The timeout of a unit can be infinite."""


class WatchdogDemand:
    """Tracks what the groups of this node need from its watchdog, and tells the sentinel when that changes."""

    def __init__(self, node: int, view: ClusterView) -> None:
        self._node, self._view = node, view
        self._incarnation = ""
        self._groups: dict[str, tuple[bool, float]] = {}
        """For each own group that needs more than the lease: whether a watchdog is its proof, and its stop time."""
        self._sent = WatchdogOrder()

    def update(self, touched: Collection[str], incarnation: str) -> tuple[WatchdogOrder, ...]:
        """Look at the `touched` groups again. Return the order for the sentinel if it has changed."""
        view = self._view
        is_new, self._incarnation = incarnation != self._incarnation, incarnation
        for group in {*view.groups, *self._groups} if is_new else touched:
            self._groups.pop(group, None)
            known = view.assignments.get(group)
            is_own = known is not None and (known.record.owner, known.record.incarnation) == (self._node, incarnation)
            if is_own and (level := required_proof_level(view, group)) != "lease":
                stop_s = sum(map(self._stop_s, view.resources_of.get(group, {}).values()))  # they stop one by one
                self._groups[group] = level == "watchdog", stop_s
        status = view.watchdogs.get(self._node)
        serial = status.record.serial if status is not None and status.record.incarnation == incarnation else 0
        order = WatchdogOrder(self._longest_stop_s(), serial)
        previous, self._sent = self._sent, order
        return () if order == previous else (order,)

    def _longest_stop_s(self) -> float:
        is_needed = any(needs_it for needs_it, _ in self._groups.values())
        if not is_needed or not arms_on_demand(self._view):
            return math.inf
        return min(MAX_STOP_S, max(stop_s for _, stop_s in self._groups.values()))

    def _stop_s(self, spec: ResourceSpec) -> float:
        """Return the timeout of the commands that undo a resource after it was killed; 0.0 if it needs none."""
        if unit := unit_name_of_type(spec.type):
            units = self._view.units.get(self._node)
            return units.record.stop_timeouts_ms.get(unit, 0) / 1000 if units is not None else 0.0
        default_ms = resource_types_report(self._view, self._node).stop_timeouts_ms.get(spec.type, 0)
        given_ms = effective_values(spec.properties, str(self._node)).get(STOP_TIMEOUT_PROPERTY)
        return (given_ms if default_ms and isinstance(given_ms, int) else default_ms) / 1000

"""Find the periods in which no instance of a cloned group worked, because none of their nodes had a lease.

Each node reports only its own period without a lease. The downtime of the group is the time that all of them share.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from quorate.core.incidents.lease_expiry import outage_period_s
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.lease_expiry import LeaseGapReport
from quorate.model.resources.clones import strip_instance_suffix

GAP_RETENTION_S: Final = 30.0
"""Seconds within which the other nodes of an outage have reported it, or were declared down."""


class _Gap(NamedTuple):
    since_s: float
    until_s: float
    groups: frozenset[str]


class CloneDowntime:
    """Combines the nodes' reports of their periods without a lease. All times are wall-clock times of this node."""

    def __init__(self) -> None:
        self._gaps: dict[int, _Gap] = {}
        self._found_until_s: dict[str, float] = {}

    def add_report(self, node: int, resumption: LeaseGapReport, wall_s: float) -> None:
        """Add a node's report, which has arrived at `wall_s`."""
        groups = frozenset(map(strip_instance_suffix, (*resumption.frozen, *resumption.killed)))
        self._gaps[node] = _Gap(*outage_period_s(resumption, wall_s), groups)

    def new_periods(
        self, view: ClusterView, stopped_s: Callable[[int], float], wall_s: float
    ) -> Iterator[tuple[str, float, float]]:
        """Yield (group, start, end) once for each period of downtime. `stopped_s` says when a node last stopped."""
        self._gaps = {node: gap for node, gap in self._gaps.items() if gap.until_s > wall_s - GAP_RETENTION_S}
        if not self._gaps:
            self._found_until_s.clear()
            return
        members, up = view.authority.members.keys(), view.authority.up().keys()
        for group, instances in view.instances.items():
            nodes = instances.keys() & up
            gaps = [self._gaps[node] for node in nodes if node in self._gaps]
            if len(gaps) < len(nodes) or not any(group in gap.groups for gap in gaps):
                continue
            # Any other node may have had an instance, which was removed when that node stopped.
            since_s = max((*(gap.since_s for gap in gaps), *map(stopped_s, members - nodes)))
            until_s = min(gap.until_s for gap in gaps)
            if self._found_until_s.get(group, 0.0) <= since_s < until_s:
                self._found_until_s[group] = until_s
                yield group, since_s, until_s

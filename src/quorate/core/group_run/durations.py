"""Estimate a group's downtime in a move or restart, from how long its resources last took to stop and start.

The owner measures each start and each graceful stop of a resource. It reports the last durations in the status of the
resources, and the next owner inherits them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.resources.workload import ResourceSpec, ResourceStatus

LIVE_MIGRATION_PROPERTY: Final = "migrate_to"
"""The property that marks live migration. The downtime of such a resource does not follow from its last stop."""


class StartStopDurations(LocalValue):
    """How long the last start and the last stop of a resource took, in milliseconds; 0 if unknown."""

    start_ms: int
    stop_ms: int


def last_durations(view: ClusterView, group: str) -> dict[str, StartStopDurations]:
    """Return the durations that the last owner of each resource of the group has reported."""
    found: dict[str, ResourceStatus] = {}
    for _, report in view.group_statuses(group):
        for resource, reported in report.resources.items():
            newest = found.get(resource)
            if (reported.start_ms or reported.stop_ms) and (
                newest is None or reported.changed_at_s > newest.changed_at_s
            ):
                found[resource] = reported
    members = view.resources_of.get(group, {})
    return {
        resource: StartStopDurations(status.start_ms, status.stop_ms)
        for resource, status in found.items()
        if resource in members
    }


def estimate_downtime_ms(
    members: Mapping[str, ResourceSpec],
    durations: Mapping[str, StartStopDurations],
    stopped: Sequence[str],
    started: Sequence[str],
) -> int:
    """Estimate a group's downtime from the last stop and start durations of its resources; 0 if unknown.

    `stopped` must be in stop order, and `started` in start order. Independent resources stop and start concurrently.
    """
    if not stopped or not started or not {*stopped, *started} <= members.keys() & durations.keys():
        return 0
    if any(LIVE_MIGRATION_PROPERTY in members[resource].properties for resource in stopped):
        return 0
    earlier = {resource: _predecessors(members[resource]) for resource in (*stopped, *started)}
    later: dict[str, set[str]] = {}
    for resource in stopped:
        for provider in earlier[resource]:
            later.setdefault(provider, set()).add(resource)
    stops = [(resource, durations[resource].stop_ms) for resource in stopped]
    starts = [(resource, durations[resource].start_ms) for resource in started]
    if not all(each_ms for _, each_ms in (*stops, *starts)):
        return 0
    return _critical_path_ms(stops, later) + _critical_path_ms(starts, earlier)


def _predecessors(spec: ResourceSpec) -> set[str]:
    return {*spec.starts_after, *(provider for part in spec.depends_on for provider in part)}


def _critical_path_ms(steps: Iterable[tuple[str, int]], waits_for: Mapping[str, set[str]]) -> int:
    ends_ms: dict[str, int] = {}
    for resource, each_ms in steps:
        ends_ms[resource] = each_ms + max((ends_ms.get(other, 0) for other in waits_for.get(resource, ())), default=0)
    return max(ends_ms.values())

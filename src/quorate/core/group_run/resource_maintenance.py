"""Find the resources in maintenance, whose failed health checks are ignored.

A resource's maintenance ends early if its group moves or fails over, or if the owner node restarts. For the maintenance
of groups, nodes and the cluster, see `core.failover.maintenance`.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.maintenance import ResourceMaintenance
from quorate.model.resources.workload import Assignment, GroupIntent

NO_MAINTENANCE: Mapping[str, ResourceMaintenance] = MappingProxyType({})


def active_maintenance_records(
    intent: GroupIntent, assignment: Assignment | None, wall_s: float
) -> Mapping[str, ResourceMaintenance]:
    """Return the unexpired maintenance records of a group's resources, by resource id."""
    if assignment is None or not intent.resource_maintenance:
        return NO_MAINTENANCE
    held = intent.resource_maintenance.items()
    return {resource: one for resource, one in held if one.number == assignment.number and not one.has_ended(wall_s)}


def next_resource_maintenance_end_s(active: Mapping[str, ResourceMaintenance]) -> float | None:
    """Return the earliest wall-clock time at which a maintenance in `active` expires; None if none does."""
    return min((one.until_s for one in active.values() if one.until_s), default=None)


def resources_in_maintenance(view: ClusterView, group: str, wall_s: float) -> Mapping[str, ResourceMaintenance]:
    """Return the active maintenance records of a group's resources, by resource id."""
    known = view.assignments.get(group)
    return active_maintenance_records(view.intent(group), known.record if known is not None else None, wall_s)

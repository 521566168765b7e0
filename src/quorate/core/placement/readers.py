"""Place a group whose clients read from the replicas of another group (property `reads_from`)."""

from __future__ import annotations

from quorate.core.placement.replicas import has_replica
from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.workload import GroupSpec, Reason


def needs_local_read_replica(view: ClusterView, group: GroupSpec) -> bool:
    """Return True if the group must run on a node with a replica of another group's data (`reads_from`).

    A group with replicas of its own is exempt, because the constraint could make it move endlessly.
    """
    own = view.resources_of.get(group.id, {}).values()
    return bool(group.reads_from) and not any(spec.is_replicated for spec in own)


def read_replica_obstacle(view: ClusterView, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason if `node` has no usable replica of the group named in `reads_from`; otherwise None."""
    if is_upstream_primary_node(view, group, node):
        return None
    source = view.find(view.groups, group.reads_from)
    for spec in view.resources_of.get(source.id, {}).values() if source is not None else ():
        known, status = view.replication.get(spec.id), view.replicas.get(spec.id, {}).get(node)
        if known is None or status is None or node in known.record.incomplete or not has_replica(view, spec, node):
            continue  # the last status of a removed replica stays in the store
        if status.record.complete and status.record.data == known.record.data and node not in known.record.diverged:
            return None
    return Reason(code="no_replica_to_read", node=node, subject=group.reads_from)


def is_upstream_primary_node(view: ClusterView, group: GroupSpec, node: int) -> bool:
    """Return True if `node` has the primary of the group from which `group` reads (`reads_from`)."""
    source = view.find(view.groups, group.reads_from)
    assignment = view.assignments.get(source.id) if source is not None else None
    if assignment is None or assignment.record.owner != node:
        return False
    return any(spec.is_replicated for spec in view.resources_of.get(assignment.record.group, {}).values())

"""Decide which nodes have a replica of a resource, and so can become its primary (decision 0202)."""

from __future__ import annotations

from quorate.core.cluster_view import ClusterView
from quorate.model.resources.workload import Reason, ResourceSpec


def possible_nodes(view: ClusterView, spec: ResourceSpec) -> list[int]:
    """Return the possible owners of a resource, in the order of their numbers."""
    return [node for node in sorted(view.nodes) if not spec.possible_owners or node in spec.possible_owners]


def replica_nodes(view: ClusterView, spec: ResourceSpec) -> frozenset[int]:
    """Return the nodes that should have a replica: the owner of the group, and as many others as `standbys` says.

    The preferred owners of the group come first, then the nodes with the lowest numbers. Whether a node is up does not
    matter, because each new replica needs a copy of all data.
    """
    owners = possible_nodes(view, spec)
    group, assignment = view.groups.get(spec.group), view.assignments.get(spec.group)
    preferred = group.record.preferred_owners if group is not None else ()
    ranked = sorted(owners, key=lambda node: preferred.index(node) if node in preferred else len(preferred))
    chosen = ranked[: spec.standbys + 1]
    if assignment is not None and assignment.record.owner not in chosen:
        chosen = [assignment.record.owner, *chosen[: spec.standbys]]
    return frozenset(chosen)


def has_replica(view: ClusterView, spec: ResourceSpec, node: int) -> bool:
    """Return True if the node should have a replica, or if acknowledged changes may be only there.

    Until the cluster knows the data, they may be on any possible owner.
    """
    known = view.replication.get(spec.id)
    may_have_data = node in possible_nodes(view, spec) if known is None else known.record.relies_on(node)
    return may_have_data or node in replica_nodes(view, spec)


def replica_obstacle(view: ClusterView, group: str, node: int) -> Reason | None:
    """Return why the replica of a group on this node cannot become primary; None if it can, or if there are no data."""
    assignment = view.assignments.get(group)
    if assignment is None or assignment.record.owner == node:
        return None
    for spec in view.resources_of.get(group, {}).values():
        known = view.replication.get(spec.id)
        if not spec.is_replicated or known is None:
            continue
        fact = view.replicas.get(spec.id, {}).get(node)
        if not has_replica(view, spec, node):
            return Reason(code="no_replica", node=node, subject=spec.name)
        if fact is None or not fact.record.complete or node in known.record.incomplete:
            return Reason(code="replica_incomplete", node=node, subject=spec.name)
        latest = known.record.durability[-1:]
        if (
            assignment.record.phase == "run"
            and view.owner_is_up(assignment.record)
            and latest
            and latest[0].primary == assignment.record.owner
            and node not in latest[0].setting.members
        ):
            return Reason(code="replica_behind", node=node, subject=spec.name)
    return None

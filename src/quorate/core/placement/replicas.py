"""Decide which nodes have a replica of a resource, and so can become its primary."""

from __future__ import annotations

from quorate.core.replication.durability import DurabilityPolicy
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.resources.replication import Lag, ReplicaStatus, ReplicationRecord
from quorate.model.resources.workload import Assignment, Reason, ResourceSpec


def possible_owner_nodes(view: ClusterView, spec: ResourceSpec) -> list[int]:
    """Return the possible owners of a resource, in the order of their numbers."""
    return [node for node in sorted(view.nodes) if not spec.possible_owners or node in spec.possible_owners]


def durability_policy_of(view: ClusterView, spec: ResourceSpec) -> DurabilityPolicy:
    """Return the durability policy that the properties of a resource define."""

    def numbers(names: tuple[str, ...]) -> frozenset[int]:
        folded = {name.casefold() for name in names}
        return frozenset(
            node for node, known in view.nodes.items() if folded and known.record.name.casefold() in folded
        )

    return DurabilityPolicy(
        synchronous=spec.synchronous_standbys,
        required=spec.required_standbys,
        asynchronous=numbers(spec.asynchronous_nodes),
        never_primary=numbers(spec.never_primary_nodes),
    )


def replica_nodes(view: ClusterView, spec: ResourceSpec) -> frozenset[int]:
    """Return the nodes that should have a replica: the group's owner, and `spec.standbys` other nodes.

    Preferred owners are chosen first, then the nodes with the lowest numbers. A node that is down stays in the set,
    because replacing it would require a full resync.
    """
    owners = possible_owner_nodes(view, spec)
    group, assignment = view.groups.get(spec.group), view.assignments.get(spec.group)
    preferred = group.record.preferred_owners if group is not None else ()
    ranked = sorted(owners, key=lambda node: preferred.index(node) if node in preferred else len(preferred))
    chosen = ranked[: spec.standbys + 1]
    if assignment is not None and assignment.record.owner not in chosen:
        chosen = [assignment.record.owner, *chosen[: spec.standbys]]
    return frozenset(chosen)


def has_replica(view: ClusterView, spec: ResourceSpec, node: int) -> bool:
    """Return True if the node is chosen to host a replica of the resource, or may still hold acknowledged writes.

    Before replication is first set up, every possible owner counts as such a node.
    """
    known = view.replication.get(spec.id)
    may_have_data = node in possible_owner_nodes(view, spec) if known is None else known.record.relies_on(node)
    return may_have_data or node in replica_nodes(view, spec)


def primary_status(view: ClusterView, spec: ResourceSpec) -> ReplicaStatus | None:
    """Return the last status reported by a replicated resource's latest primary, even if that node is down."""
    known = view.replication.get(spec.id)
    latest = known.record.durability[-1:] if known is not None else ()
    status = view.replicas.get(spec.id, {}).get(latest[0].primary) if latest else None
    return status.record if status is not None else None


def replication_lag(view: ClusterView, spec: ResourceSpec, node: int) -> Lag | None:
    """Return the replication lag of a node's replica, as the primary last reported it; None if unknown."""
    primary = primary_status(view, spec)
    return primary.details.lags.get(view.nodes[node].record.name) if primary and node in view.nodes else None


def is_far_behind(view: ClusterView, spec: ResourceSpec, node: int) -> bool:
    """Return True if the node's replica is stalled or has a large replication lag."""
    status, lag = view.replicas.get(spec.id, {}).get(node), replication_lag(view, spec, node)
    return (status is not None and bool(status.record.details.stall)) or (lag is not None and lag.is_large)


def is_stalled(view: ClusterView, spec: ResourceSpec, node: int) -> bool:
    """Return True if the replica on `node` makes no progress, or is an asynchronous replica with a fault."""
    known, status = view.replication.get(spec.id), view.replicas.get(spec.id, {}).get(node)
    if known is None or status is None:
        return False
    return bool(status.record.details.stall or (status.record.problem and not known.record.relies_on(node)))


def standby_fault(view: ClusterView, spec: ResourceSpec, node: int) -> str:
    """Return why the standby on `node` would be a worse primary than one without a fault, or "".

    The status has the details, which can quote programs. A primary has no such fault, so that it stays where it is.
    """
    known, status = view.replication.get(spec.id), view.replicas.get(spec.id, {}).get(node)
    if known is None or status is None or any(one.primary == node for one in known.record.durability[-1:]):
        return ""
    if status.record.details.backup_problem:
        return "it cannot use the backup repository"
    return "its replica has a problem" if status.record.problem else ""


def healthy_replicas(view: ClusterView, spec: ResourceSpec) -> frozenset[int]:
    """Return the live nodes whose replica is in sync, not stalled, and not about to restart or be rebuilt."""
    known, assignment = view.replication.get(spec.id), view.assignments.get(spec.group)
    if known is None or assignment is None:
        return frozenset()
    requests = view.intent(spec.group).replica_requests
    valid = {node: one.id for node, one in requests.items() if one.number == assignment.record.number}
    return frozenset(
        node
        for node, status in view.replicas.get(spec.id, {}).items()
        if node in view.authority.up() and has_replica(view, spec, node) and not is_stalled(view, spec, node)
        if node not in (*known.record.incomplete, *known.record.diverged)
        if not status.record.needs_rebuild(known.record.data)
        if node not in valid or valid[node] == status.record.request
    )


def is_primary_running(view: ClusterView, spec: ResourceSpec) -> bool:
    """Return True if a replicated resource is online, and its group is not moving."""
    known = view.assignments.get(spec.group)
    if known is None or known.record.phase != "run" or not view.owner_is_up(known.record):
        return False
    status = view.group_status(known.record)
    return status is not None and spec.id in status.resources and status.resources[spec.id].state == "online"


def replica_obstacle(view: ClusterView, group: str, node: int) -> Reason | None:
    """Return why the group's replica on `node` cannot be promoted to primary, or None if it can."""
    assignment = view.assignments.get(group)
    if assignment is None or assignment.record.owner == node:
        return None
    for spec in view.resources_of.get(group, {}).values():
        if spec.is_replicated and (found := _promotion_obstacle(view, spec, assignment.record, node)) is not None:
            return replace(found, node=node, subject=spec.name)
    return None


def _promotion_obstacle(view: ClusterView, spec: ResourceSpec, current: Assignment, node: int) -> Reason | None:
    known, status = view.replication.get(spec.id), view.replicas.get(spec.id, {}).get(node)
    is_barred = node in durability_policy_of(view, spec).never_primary
    if known is None:  # existing data must first be copied from its node
        return Reason(code="never_primary") if is_barred and not (status and status.record.has_data) else None
    if is_barred and not (current.phase == "choose" and known.record.relies_on(node)):
        return Reason(code="never_primary")
    if not has_replica(view, spec, node):
        return Reason(code="no_replica")
    if status is None or not status.record.complete or node in known.record.incomplete:
        return Reason(code="replica_incomplete")
    if not _is_behind(view, spec, current, known.record, node):
        return None
    return Reason(code="replica_incomplete" if node in known.record.diverged else "replica_behind")


def _is_behind(
    view: ClusterView, spec: ResourceSpec, current: Assignment, record: ReplicationRecord, node: int
) -> bool:
    latest, is_asynchronous = record.durability[-1:], node in durability_policy_of(view, spec).asynchronous
    if current.phase != "run" or not view.owner_is_up(current) or not latest or latest[0].primary != current.owner:
        return False
    if not is_primary_running(view, spec):  # nobody can catch up with it, and it may never have run
        return not (record.relies_on(node) or is_asynchronous)
    primary = primary_status(view, spec)
    follows = is_asynchronous and primary is not None and node in primary.followers
    return not (follows or node in latest[0].setting.members) or is_far_behind(view, spec, node)

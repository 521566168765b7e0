"""Collect the positions that a group's replicas report while the cluster chooses a primary."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.core.placement.replicas import has_replica
from quorate.core.replication.crashed_replicas import crashed_nodes, missing_reports_after_crashes
from quorate.core.replication.primary_election import (
    MissingPositionReports,
    candidate_positions,
    missing_position_reports,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue
from quorate.model.resources.replication import ReplicaStatus, ReplicationPosition, ReplicationRecord
from quorate.model.resources.workload import Assignment, Reason, ResourceSpec

POSITION_REPORT_TIMEOUT_S: Final = 30.0
"""How long a primary election waits for a replica on a live node to report its replication position.

A replica reports within a second. After a crash of its machine it needs longer, because it first replays its log."""

STANDBY_REPORT_TIMEOUT_S: Final = 1.0
"""How long a primary election waits for healthy replicas whose positions it does not strictly need.

In a switchover, the previous primary can report first. Without the other reports, it would be chosen again, or the
new primary would have it as its only standby, and wait for its restart."""


class ReplicaReports(LocalValue, kw_only=True):
    """The replication positions that a resource's replicas have reported for the current primary election."""

    spec: ResourceSpec
    record: ReplicationRecord
    positions: Mapping[int, ReplicationPosition]
    missing: tuple[MissingPositionReports, ...]
    """The reports that are missing before a primary with every acknowledged change can be chosen."""
    crashed: frozenset[int]
    """The nodes in `positions` whose replicas may have lost acknowledged changes in a crash."""


def replicated_resource(view: ClusterView, group: str) -> ResourceSpec | None:
    """Return the replicated resource of a group; None if it has none. A group has at most one."""
    return next((spec for spec in view.resources_of.get(group, {}).values() if spec.is_replicated), None)


def replica_reports(view: ClusterView, current: Assignment) -> ReplicaReports | None:
    """Return the positions that replicas have reported for a primary election; None if nothing is replicated.

    Replicas on nodes that are down are ignored, because they cannot be promoted.
    """
    spec = replicated_resource(view, current.group)
    known = view.replication.get(spec.id) if spec is not None else None
    if spec is None or known is None:
        return None
    statuses = replica_statuses(view, spec.id)
    positions = candidate_positions(statuses, known.record, current.number)
    crashed = crashed_nodes(statuses, known.record, positions)
    missing = missing_reports_after_crashes(known.record, positions, crashed)
    if not positions and not missing:
        missing = (MissingPositionReports(primary=current.owner, nodes=(), needed=0),)
    return ReplicaReports(spec=spec, record=known.record, positions=positions, missing=missing, crashed=crashed)


def position_report_deadline_s(
    view: ClusterView, current: Assignment, found: ReplicaReports, decision_time: DecisionTime
) -> float:
    """Return the Unix time until which a primary election waits for replicas to report; 0.0 if it need not wait."""
    up, statuses = view.authority.up(), view.replicas.get(found.spec.id, {})
    silent = (
        node
        for node, known in statuses.items()
        if node in up
        and node not in found.positions
        and has_replica(view, found.spec, node)
        and node not in (*found.record.incomplete, *found.record.diverged)
        and known.record.complete
        and known.record.data == found.record.data
    )
    since_s = (
        max(decision_time.clamp_to_past(current.at_s), decision_time.up_since_s.get(node, 0.0)) for node in silent
    )
    return max((at_s + POSITION_REPORT_TIMEOUT_S for at_s in since_s), default=0.0)


def is_awaiting_standbys(view: ClusterView, found: ReplicaReports, cause: str) -> bool:
    """Return True if a healthy standby has not yet reported its position for a primary election.

    In a planned switchover, the old primary is also waited for, because it will become a standby.
    """
    members = {node for one in found.record.durability[-1:] for node in one.setting.members}
    members |= {one.primary for one in found.record.durability[-1:] if cause in {"moved", "drained", "failback"}}
    return any(
        node in members and node not in found.positions and status.is_intact(found.record.data)
        for node, status in replica_statuses(view, found.spec.id).items()
    )


def missing_replica_reasons(view: ClusterView, found: ReplicaReports) -> tuple[Reason, ...]:
    """Return a `Reason` for each missing replica report or lost replica that blocks a primary election."""
    missing = tuple(_missing_reason(view, found.spec, one) for one in found.missing)
    if missing and found.crashed and not missing_position_reports(found.record, found.positions):
        awaited = ", ".join(node_name(view, one.primary) for one in found.missing)
        missing = (Reason(code="replica_crashed", node=min(found.crashed), subject=found.spec.name, detail=awaited),)
    lost = nodes_that_lost_data(view, found.spec) if missing else ()
    return (*missing, *(Reason(code="replica_data_lost", node=node, subject=found.spec.name) for node in lost))


def nodes_that_lost_data(view: ClusterView, spec: ResourceSpec) -> tuple[int, ...]:
    """Return the running nodes whose replica has lost committed data, because it is missing or was rolled back."""
    known = view.replication.get(spec.id)
    return tuple(
        node
        for node, status in sorted(replica_statuses(view, spec.id).items())
        if known is not None and known.record.relies_on(node) and not status.is_intact(known.record.data)
    )


def primary_data_loss_reason(view: ClusterView, current: Assignment) -> Reason | None:
    """Return a reason if the owner cannot start its replica as primary, because the replica has lost data."""
    spec = replicated_resource(view, current.group)
    if spec is None or current.owner not in nodes_that_lost_data(view, spec):
        return None
    return Reason(code="replica_data_lost", node=current.owner, subject=spec.name)


def replica_statuses(view: ClusterView, resource: str) -> dict[int, ReplicaStatus]:
    """Return the replica status of each node that is up, ignoring reports from before the node last joined."""
    up = view.authority.up()
    return {
        node: known.record
        for node, known in view.replicas.get(resource, {}).items()
        if node in up and up[node].record.incarnation == known.record.incarnation
    }


def _missing_reason(view: ClusterView, spec: ResourceSpec, missing: MissingPositionReports) -> Reason:
    if not missing.nodes:
        return Reason(code="primary_missing", node=missing.primary, subject=spec.name)
    nodes = ", ".join(node_name(view, node) for node in missing.nodes)
    detail = nodes if missing.needed == len(missing.nodes) else f"{missing.needed} of {nodes}"
    return Reason(code="replicas_missing", node=missing.primary, subject=spec.name, detail=detail)

"""Choose the node whose replica is promoted to primary.

A group with a replicated resource never moves directly, because the target's replica may lack acknowledged changes. The
group first stays stopped (phase *choose*) while the replicas report their replication positions.
`core.replication.primary_election` decides when there are enough reports, and which replica has every change.

If reports stay missing, an operator can accept data loss and continue (`GroupIntent.accepted_loss`). The missing
replicas then keep their data (`core.replication.divergence`). With `ResourceSpec.may_lose_anything`, the group
continues on its own, and they keep nothing.
"""

from __future__ import annotations

from quorate.core.failover.decision import (
    Decision,
    DecisionResult,
    PrimaryChange,
    build_run_assignment,
    build_stop_assignment,
    result_from_assignment,
)
from quorate.core.failover.replica_reports import (
    STANDBY_REPORT_TIMEOUT_S,
    ReplicaReports,
    is_awaiting_standbys,
    missing_replica_reasons,
    position_report_deadline_s,
    primary_data_loss_reason,
    replica_reports,
    replica_statuses,
    replicated_resource,
)
from quorate.core.fencing.required_proof import unfenced_primaries
from quorate.core.placement.choose import choose_node, placement_violation, rank_nodes
from quorate.core.placement.replicas import durability_policy_of, is_primary_running
from quorate.core.placement.state import PlacementState
from quorate.core.replication.crashed_replicas import without_crashed_replicas
from quorate.core.replication.divergence import possible_holders, with_diverged_replicas
from quorate.core.replication.primary_election import (
    missing_position_reports,
    most_advanced_node,
    with_new_primary,
    without_discarded_replicas,
    without_never_primary,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import replace
from quorate.model.resources.workload import Assignment, GroupSpec, Reason, ResourceSpec, should_be_online


def insert_primary_election(
    view: ClusterView, group: GroupSpec, current: Assignment, result: DecisionResult
) -> DecisionResult:
    """Change the placement decision `result` so that a replicated group elects a primary before it starts.

    The election is skipped for a plain restart on the same owner. It is not skipped if the cluster had put the group on
    hold, or if the owner has lost its data.
    """
    spec = replicated_resource(view, group.id)
    if spec is None or spec.id not in view.replication:
        return result  # nothing is replicated, or no data exists yet

    def changed(decision: Decision) -> Decision:
        made = decision.assignment
        stays = (made.owner, made.incarnation) == (current.owner, current.incarnation) and current.phase != "hold"
        if made.group != group.id or made.phase != "run" or (stays and primary_data_loss_reason(view, current) is None):
            return decision
        choice = replace(made, phase="choose", owner=current.owner, incarnation=current.incarnation, to=made.owner)
        return replace(decision, assignment=choice)

    return replace(result, decisions=tuple(changed(decision) for decision in result.decisions))


def move_off_node_with_lost_data(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Stop a group whose owner has lost its replica's data, so that the cluster elects another primary.

    Without this step, the owner would never start the resource, and so never trigger a failover. The group stops even
    if no other node can take it, because an operator can accept data loss only during the election.
    """
    view = placement_state.view
    spec, why = replicated_resource(view, group.id), primary_data_loss_reason(view, current)
    if spec is None or why is None or not should_be_online(spec, view.intent(group.id)):
        return None
    status = view.group_status(current)
    if status is None or (spec.id in status.resources and status.resources[spec.id].state in {"starting", "online"}):
        return None
    best, _ = choose_node(placement_state, group, "failover", owner=current.owner, without=frozenset({current.owner}))
    to = best.node if best is not None else current.owner
    return result_from_assignment(
        build_stop_assignment(current, to, "resource_failed", (why,), decision_time), current.owner, to
    )


def move_off_never_primary_node(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group off a node that is configured as `never_primary`, as soon as another node can take it.

    A group can be on such a node if it had no resources when it was placed, or if only that node had all the data.
    """
    view = placement_state.view
    spec = replicated_resource(view, group.id)
    if spec is None or current.owner not in durability_policy_of(view, spec).never_primary or group.locked_from_moving:
        return None
    own = replica_statuses(view, spec.id).get(current.owner)
    if spec.id not in view.replication and (own is None or own.has_data):
        return None  # the other nodes may have to copy its data first
    best, _ = choose_node(placement_state, group, "move", owner=current.owner, without=frozenset({current.owner}))
    if best is None or (spec.id in view.replication and not is_primary_running(view, spec)):
        return None  # the choice could fall on the same node again
    why = (Reason(code="never_primary", node=current.owner, subject=spec.name), best.reason)
    return result_from_assignment(
        build_stop_assignment(current, best.node, "cannot_run", why, decision_time), current.owner, best.node
    )


def choose_primary(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult:
    """Give the group to the node whose replica has every acknowledged change, as soon as that is certain.

    If data loss was accepted, the most advanced replica that has reported is enough.
    """
    view = placement_state.view
    found = replica_reports(view, current)
    if found is None:  # the resource was deleted meanwhile
        made = build_run_assignment(
            view, current, current.to or current.owner, current.cause, current.reasons, decision_time
        )
        return DecisionResult((Decision(made, None, (made.owner,)),))
    missing = missing_replica_reasons(view, found)
    accepted = _accepted_loss(view, found.spec, current) if missing else None
    if missing and (accepted is None or not found.positions):
        return DecisionResult(waits=missing)
    if accepted is not None and decision_time.wall_s < (
        until_s := position_report_deadline_s(view, current, found, decision_time)
    ):
        return DecisionResult(waits=(accepted, *missing), next_check_s=until_s)
    until_s = decision_time.clamp_to_past(current.at_s) + STANDBY_REPORT_TIMEOUT_S
    if decision_time.wall_s < until_s and is_awaiting_standbys(view, found, current.cause):
        return DecisionResult(next_check_s=until_s)
    return _with_newest_replica(placement_state, group, current, found, accepted, decision_time)


def _with_newest_replica(
    placement_state: PlacementState,
    group: GroupSpec,
    current: Assignment,
    found: ReplicaReports,
    accepted: Reason | None,
    decision_time: DecisionTime,
) -> DecisionResult:
    """Assign the group to the node with the most advanced replica. `accepted` says why data loss is allowed."""
    view = placement_state.view
    policy = durability_policy_of(view, found.spec)
    positions = without_never_primary(found.record, found.positions, policy)
    if not positions:
        barred = (Reason(code="never_primary", node=node, subject=found.spec.name) for node in sorted(found.positions))
        return DecisionResult(waits=(*missing_replica_reasons(view, found), *barred))
    intact = without_crashed_replicas(found.record, positions, found.crashed)
    if any(placement_violation(placement_state, group, node) is None for node in intact):
        positions = intact  # a primary that has crashed outranks them, even if it lacks its last changes
    others = {node: position for node, position in positions.items() if node != current.owner}
    if current.cause == "returned" and others and not missing_position_reports(found.record, others):
        positions = others  # the failed primary can be the newest, although it has acknowledged nothing that they lack
    positions = positions if accepted is not None else without_discarded_replicas(found.record, positions)
    top = max(positions.values())
    against = {
        node: placement_violation(placement_state, group, node)
        for node, position in positions.items()
        if position == top
    }
    able = {node: top for node, reason in against.items() if reason is None}
    if not able:
        return DecisionResult(waits=tuple(reason for reason in against.values() if reason is not None))
    ranked = tuple(
        candidate.node for candidate in rank_nodes(placement_state, group, "failover", owner=current.owner).candidates
    )
    owner = most_advanced_node(able, [node for node in (current.to, *ranked) if node not in policy.never_primary])
    has_everything = accepted is None and found.spec.keeps_acknowledged_changes
    chosen = Reason(code="has_every_change" if has_everything else "newest_answer", node=owner, subject=found.spec.name)
    why = (chosen,) if accepted is None else (*missing_replica_reasons(view, found), accepted, chosen)
    made = build_run_assignment(view, current, owner, current.cause, (*current.reasons, *why), decision_time)
    made = replace(made, returns_to=current.returns_to)
    record = with_new_primary(found.record, owner, positions, policy, after_loss=accepted is not None)
    if accepted is not None:
        statuses = {node: known.record for node, known in view.replicas.get(found.spec.id, {}).items()}
        holders = set() if found.spec.may_lose_anything else possible_holders(found.record, statuses)
        record = with_diverged_replicas(record, owner, found.positions, holders, has_crashed=owner in found.crashed)
    return DecisionResult((Decision(made, None, (owner,), PrimaryChange(found.spec.id, record)),))


def _accepted_loss(view: ClusterView, spec: ResourceSpec, current: Assignment) -> Reason | None:
    """Return why the group may promote a replica that could lack data, or None if the group must wait.

    The resource's settings can always allow this. An operator's one-time consent allows it only after every
    previous primary is confirmed stopped. Otherwise a paused primary could resume and acknowledge more changes, which
    the operator has not agreed to lose.
    """
    if spec.may_lose_anything:
        return Reason(code="loss_acceptable", subject=spec.name)
    accepted = view.intent(current.group).accepted_loss
    if accepted is None or accepted.number != current.number or unfenced_primaries(view, current.group):
        return None
    return Reason(code="loss_accepted", subject=accepted.author, detail=accepted.reason)

"""Choose the node whose replica is promoted to primary (decision 0202).

A group with a replicated resource never goes directly from one owner to another, because the new owner's replica may
lack acknowledged changes. It first gets an assignment of the phase *choose*, under which nothing of the group runs. The
replicas then report their positions under the number of this assignment. `core.replication.choice` says when there are
enough reports, and which replica has every change.

If reports stay missing, an operator can continue without them (`GroupIntent.accepted_loss`). The resource property
`acceptable_loss` decides that in advance.
"""

from __future__ import annotations

from quorate.core.cluster_view import ClusterView
from quorate.core.decision_time import DecisionTime
from quorate.core.failover.decision import (
    Decision,
    DecisionResult,
    NewPrimary,
    assignment_result,
    run_assignment,
    stop_assignment,
)
from quorate.core.failover.replica_answers import (
    STANDBY_REPORT_TIMEOUT_S,
    ReplicaReports,
    awaits_members,
    missing_reasons,
    primary_data_lost,
    replica_reports,
    replica_statuses,
    replicated_resource,
    report_deadline_s,
)
from quorate.core.fencing.required_proof import missing_proofs_for_loss
from quorate.core.placement.choose import choose, place, placement_violation
from quorate.core.placement.replicas import policy_of, primary_runs
from quorate.core.placement.state import PlacementState
from quorate.core.replication.choice import (
    missing_reports,
    newest,
    with_new_primary,
    without_given_up,
    without_never_primary,
)
from quorate.model.base import replace
from quorate.model.resources.workload import Assignment, GroupSpec, Reason, ResourceSpec, should_be_online


def choose_before_run(view: ClusterView, group: GroupSpec, now: Assignment, result: DecisionResult) -> DecisionResult:
    """Insert the phase *choose* if a decision gives the group to another owner or to a new incarnation.

    The replicas also report when a hold ends, because the owner of a group on hold need not have been the primary, and
    if the owner has lost its data.
    """
    spec = replicated_resource(view, group.id)
    if spec is None or spec.id not in view.replication:
        return result  # nothing is replicated, or no data were created yet

    def changed(decision: Decision) -> Decision:
        made = decision.assignment
        stays = (made.owner, made.incarnation) == (now.owner, now.incarnation) and now.phase != "hold"
        if made.group != group.id or made.phase != "run" or (stays and primary_data_lost(view, now) is None):
            return decision
        choice = replace(made, phase="choose", owner=now.owner, incarnation=now.incarnation, to=made.owner)
        return replace(decision, assignment=choice)

    return replace(result, decisions=tuple(changed(decision) for decision in result.decisions))


def leave_lost_data(
    placement_state: PlacementState, group: GroupSpec, now: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Stop a group whose owner has lost the data of its replica, so that the cluster chooses another primary.

    Such an owner never starts the resource, so no failure would move the group. The group stops even if no other node
    can take it now, because an operator can accept data loss only in the phase *choose*.
    """
    view = placement_state.view
    spec, why = replicated_resource(view, group.id), primary_data_lost(view, now)
    if spec is None or why is None or not should_be_online(spec, view.intent(group.id)):
        return None
    status = view.group_status(now)
    if status is None or (spec.id in status.resources and status.resources[spec.id].state in {"starting", "online"}):
        return None
    best, _ = choose(placement_state, group, "failover", owner=now.owner, without=frozenset({now.owner}))
    to = best.node if best is not None else now.owner
    return assignment_result(stop_assignment(now, to, "resource_failed", (why,), decision_time), now.owner, to)


def leave_never_primary(
    placement_state: PlacementState, group: GroupSpec, now: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group away from a node that should never have the primary, as soon as another node can take it.

    A group gets there before it has resources, or because only this node had every change.
    """
    view = placement_state.view
    spec = replicated_resource(view, group.id)
    if spec is None or now.owner not in policy_of(view, spec).never_primary or group.locked_from_moving:
        return None
    own = replica_statuses(view, spec.id).get(now.owner)
    if spec.id not in view.replication and (own is None or own.has_data):
        return None  # the other nodes may have to copy its data first
    best, _ = choose(placement_state, group, "move", owner=now.owner, without=frozenset({now.owner}))
    if best is None or (spec.id in view.replication and not primary_runs(view, spec)):
        return None  # the choice could fall on the same node again
    why = (Reason(code="never_primary", node=now.owner, subject=spec.name), best.reason)
    return assignment_result(stop_assignment(now, best.node, "cannot_run", why, decision_time), now.owner, best.node)


def choose_primary(
    placement_state: PlacementState, group: GroupSpec, now: Assignment, decision_time: DecisionTime
) -> DecisionResult:
    """Give the group to the node whose replica has every acknowledged change, as soon as that is certain.

    If data loss was accepted, the most advanced replica that has reported is enough.
    """
    view = placement_state.view
    found = replica_reports(view, now)
    if found is None:  # the resource was deleted meanwhile
        made = run_assignment(view, now, now.to or now.owner, now.cause, now.reasons, decision_time)
        return DecisionResult((Decision(made, None, (made.owner,)),))
    missing = missing_reasons(view, found)
    accepted = _accepted_loss(view, found.spec, now) if missing else None
    if missing and (accepted is None or not found.positions):
        return DecisionResult(waits=missing)
    if accepted is not None and decision_time.wall_s < (until_s := report_deadline_s(view, now, found, decision_time)):
        return DecisionResult(waits=(accepted, *missing), next_check_s=until_s)
    until_s = decision_time.as_past(now.at_s) + STANDBY_REPORT_TIMEOUT_S
    if decision_time.wall_s < until_s and awaits_members(view, found, now.cause):
        return DecisionResult(next_check_s=until_s)
    return _with_newest_replica(placement_state, group, now, found, accepted, decision_time)


def _with_newest_replica(
    placement_state: PlacementState,
    group: GroupSpec,
    now: Assignment,
    found: ReplicaReports,
    accepted: Reason | None,
    decision_time: DecisionTime,
) -> DecisionResult:
    """Give the group to the node with the most advanced replica, if that node may run the group.

    `accepted` says who has accepted data loss. It is None if no change is lost.
    """
    view = placement_state.view
    policy = policy_of(view, found.spec)
    positions = without_never_primary(found.record, found.positions, policy)
    if not positions:
        barred = (Reason(code="never_primary", node=node, subject=found.spec.name) for node in sorted(found.positions))
        return DecisionResult(waits=(*missing_reasons(view, found), *barred))
    others = {node: position for node, position in positions.items() if node != now.owner}
    if now.cause == "returned" and others and not missing_reports(found.record, others):
        positions = others  # the failed primary can be the newest, although it has acknowledged nothing that they lack
    positions = positions if accepted is not None else without_given_up(found.record, positions)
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
        candidate.node for candidate in place(placement_state, group, "failover", owner=now.owner).candidates
    )
    owner = newest(able, [node for node in (now.to, *ranked) if node not in policy.never_primary])
    has_everything = accepted is None and found.spec.keeps_acknowledged_changes
    chosen = Reason(code="has_every_change" if has_everything else "newest_answer", node=owner, subject=found.spec.name)
    why = (chosen,) if accepted is None else (*missing_reasons(view, found), accepted, chosen)
    made = run_assignment(view, now, owner, now.cause, (*now.reasons, *why), decision_time)
    made = replace(made, returns_to=now.returns_to)
    record = with_new_primary(found.record, owner, positions, policy, after_loss=accepted is not None)
    return DecisionResult((Decision(made, None, (owner,), NewPrimary(found.spec.id, record)),))


def _accepted_loss(view: ClusterView, spec: ResourceSpec, now: Assignment) -> Reason | None:
    """Return why changes may be lost under this assignment; None if the group must wait for the missing replicas.

    An operator's decision holds only if each previous primary is proved to have stopped. A primary that is only paused
    could acknowledge more changes when it resumes, and the operator has not accepted their loss. The setting
    `acceptable_loss` covers those changes too, so it needs no stronger proof than the group requires anyway.
    """
    if spec.acceptable_loss == "any":
        return Reason(code="loss_acceptable", subject=spec.name)
    accepted = view.intent(now.group).accepted_loss
    if accepted is None or accepted.number != now.number or missing_proofs_for_loss(view, now.group):
        return None
    return Reason(code="loss_accepted", subject=accepted.author, detail=accepted.reason)

"""Decide where one group runs next, or what it must wait for.

The coordinator writes each decision to etcd as a numbered record, called an assignment. A running group moves in two
steps, so that it is never active on two nodes. First, a *stop* assignment tells the old owner to stop the group. Once
the old owner has confirmed the stop or is fenced, a *run* assignment gives the group to the new owner.

An assignment expires when its node leaves the cluster, so a node that rejoins does not act on an old assignment (design
§4, rule 14).
"""

from __future__ import annotations

import math
from functools import partial

from quorate.core.eligibility.checks import node_check_obstacle
from quorate.core.failover import failback as returning
from quorate.core.failover.clones import decide_instances, move_to_required_instances
from quorate.core.failover.colocation import move_with_colocated_groups
from quorate.core.failover.decision import (
    NO_CHANGE,
    DecisionResult,
    build_first_assignment,
    build_run_assignment,
    build_stop_assignment,
    result_from_assignment,
)
from quorate.core.failover.failed_check import blocking_failed_check, move_off_failing_node
from quorate.core.failover.failover_limits import (
    MAX_FAILOVER_BACKOFF_STEPS,
    failover_limit,
    next_failover_at_s,
    recent_failovers,
    requested_failover_reason,
)
from quorate.core.failover.initial_data import move_to_initial_data
from quorate.core.failover.lost_owner import decide_after_owner_loss
from quorate.core.failover.maintenance import maintenance_end_s, maintenance_reason, maintenance_that_blocks_drain
from quorate.core.failover.moves import (
    cancel_move,
    decide_move,
    finish_successful_move,
    move_off_unsuitable_owner,
    roll_back_failed_move,
)
from quorate.core.failover.on_hold import decide_held_group, hold_or_preempt
from quorate.core.failover.primary import (
    choose_primary,
    insert_primary_election,
    move_off_never_primary_node,
    move_off_node_with_lost_data,
)
from quorate.core.failover.replica_reports import replicated_resource
from quorate.core.failover.unreadable import unreadable_record_wait, without_unreadable
from quorate.core.failover.unsaved_checkpoints import stay_with_unsaved_checkpoints
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.placement.choose import choose_node, placement_violation
from quorate.core.placement.ranking import PlacementMode
from quorate.core.placement.readers import is_upstream_primary_node, needs_local_read_replica
from quorate.core.placement.state import PlacementState
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import replace
from quorate.model.resources.workload import (
    Assignment,
    GroupSpec,
    GroupStatus,
    Reason,
    is_in_desired_state,
    should_group_be_online,
)


def decide_group(placement_state: PlacementState, group: GroupSpec, decision_time: DecisionTime) -> DecisionResult:
    """Return a group's next assignment (its owner, and whether it runs there), or why the group must wait."""
    if is_clone_instance(group.id):
        return NO_CHANGE  # the decision about the stored group covers all its instances
    view = placement_state.view
    return unreadable_record_wait(view, group.id) or without_unreadable(
        view, _decide_stored_group(placement_state, group, decision_time)
    )


def _decide_stored_group(
    placement_state: PlacementState, group: GroupSpec, decision_time: DecisionTime
) -> DecisionResult:
    if group.is_cloned or placement_state.view.instances.get(group.id):
        return decide_instances(placement_state, group, decision_time)
    known = placement_state.view.assignments.get(group.id)
    if known is None:
        return _place_new_group(placement_state, group, decision_time)
    if known.record.phase == "choose":
        return choose_primary(placement_state, group, known.record, decision_time)
    result = _decide_placed_group(placement_state, group, known.record, decision_time)
    result = stay_with_unsaved_checkpoints(placement_state.view, known.record, result, decision_time)
    return insert_primary_election(placement_state.view, group, known.record, result)


def _decide_placed_group(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult:
    view = placement_state.view
    off = maintenance_reason(view, group.id, current.owner, decision_time.wall_s)
    maintenance_wait = None
    if off is not None:
        end_s = maintenance_end_s(view, group.id, current.owner, decision_time.wall_s)
        maintenance_wait = DecisionResult(waits=(off,), next_check_s=end_s)
    if not view.owner_is_up(current):
        if fencing_shortfall(view, group.id) is not None:
            return NO_CHANGE  # fencing is not sufficient yet: the group may still run on the lost owner
        return maintenance_wait or decide_after_owner_loss(placement_state, group, current, decision_time)
    status = view.group_status(current)
    if current.phase == "stop":
        return _decide_stopping_group(placement_state, group, current, status, decision_time)
    found = _decide_requested_leave(placement_state, group, current, decision_time) or maintenance_wait
    if found is not None:
        return found
    if current.phase == "hold":
        return decide_held_group(placement_state, group, current, status, decision_time)
    for leave in (
        _move_to_adopted_data,
        roll_back_failed_move,
        move_to_initial_data,
        move_off_node_with_lost_data,
        move_off_unsuitable_owner,
        move_off_never_primary_node,
    ):
        if (found := leave(placement_state, group, current, decision_time)) is not None:
            return found
    if (why := requested_failover_reason(status, view.intent(group.id))) is not None:
        fail_over = partial(_fail_over, placement_state, current, why, decision_time)
        return (
            move_with_colocated_groups(placement_state, group, current, decision_time, fail_over, is_down=True)
            or NO_CHANGE
        )
    may_follow = group.needs_instance_of and _resource_lock(view, group, status) is None
    if may_follow and (found := move_to_required_instances(placement_state, group, current, decision_time)) is not None:
        return found
    if status is None or not is_in_desired_state(
        view.resources_of.get(group.id, {}).values(), view.intent(group.id), status
    ):
        return NO_CHANGE
    if current.returns_to or current.failed_starts:
        return finish_successful_move(view, current, status, decision_time)
    if not should_group_be_online(view.intent(group.id)) or _resource_lock(view, group, status) is not None:
        return NO_CHANGE
    return (
        move_off_failing_node(placement_state, group, current, decision_time)
        or _follow_others(placement_state, group, current, decision_time)
        or returning.decide_failback(placement_state, group, current, decision_time)
    )


def _follow_others(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group to the node of its colocated groups, or to a node with a standby that it can read from.

    Return None if no move is needed. A group that cannot move keeps running.
    """
    reads = needs_local_read_replica(placement_state.view, group)
    if not (group.affinity_enforced or reads) or group.locked_from_moving:
        return None
    found = placement_violation(placement_state, group, current.owner)
    if found is None and reads and is_upstream_primary_node(placement_state.view, group, current.owner):
        found = Reason(code="beside_primary", node=current.owner, subject=group.reads_from)
    if found is None or found.code not in {"companions_elsewhere", "no_replica_to_read", "beside_primary"}:
        return None
    best, against = choose_node(placement_state, group, "move", owner=current.owner, without=frozenset({current.owner}))
    if found.code == "beside_primary" and (best is None or node_check_obstacle(placement_state.view, group, best.node)):
        return None  # it may stay there
    if best is None:
        return DecisionResult(
            waits=(found, Reason(code="nowhere_to_go"), *(other for other in against if other != found))
        )
    return result_from_assignment(
        build_stop_assignment(current, best.node, "followed", (found, best.reason), decision_time),
        current.owner,
        best.node,
    )


def _place_new_group(placement_state: PlacementState, group: GroupSpec, decision_time: DecisionTime) -> DecisionResult:
    best, against = choose_node(placement_state, group, "place")
    if best is not None:
        return result_from_assignment(
            build_first_assignment(placement_state.view, group, best.node, (best.reason,), decision_time), best.node
        )
    hold_candidate, _ = choose_node(placement_state, group, "place", runs=False)
    if hold_candidate is None:
        return DecisionResult((), against)
    return result_from_assignment(
        build_first_assignment(placement_state.view, group, hold_candidate.node, against, decision_time, phase="hold"),
        hold_candidate.node,
    )


def _resource_lock(view: ClusterView, group: GroupSpec, status: GroupStatus | None) -> Reason | None:
    """Return the reason if a resource has locked its group against moves and stops, or None."""
    resource_statuses = status.resources if status is not None else {}
    for resource in view.resources_of.get(group.id, {}).values():
        known = resource_statuses.get(resource.id)
        if known is not None and known.flags.locked:
            return Reason(code="resource_locked", subject=resource.name, detail=known.flags.locked)
    return None


def _decide_stopping_group(
    placement_state: PlacementState,
    group: GroupSpec,
    current: Assignment,
    status: GroupStatus | None,
    decision_time: DecisionTime,
) -> DecisionResult:
    view = placement_state.view
    move = view.intent(group.id).move
    if move is not None and move.cancels and current.cause == "moved":
        return cancel_move(placement_state, current, move, decision_time)
    # Until the old owner reports the stop, starting the group elsewhere could run it twice (split brain).
    if status is None or not status.stopped:
        return NO_CHANGE
    node, reasons = current.to, current.reasons
    found = placement_violation(placement_state, group, node)
    if found is not None:
        other, _ = choose_node(
            placement_state, group, _mode(current.cause), owner=current.owner, without=frozenset({node})
        )
        node = other.node if other is not None and current.cause != "moved" else current.owner
        reasons = (*reasons, found, Reason(code="destination_lost", node=node))
        if (
            node == current.owner
            and placement_violation(placement_state, group, node) is not None
            and current.cause != "moved"
        ):
            return hold_or_preempt(placement_state, group, current, current.cause, reasons, decision_time)
    made = replace(
        build_run_assignment(view, current, node, current.cause, reasons, decision_time), returns_to=current.returns_to
    )
    return result_from_assignment(made, current.owner, node, finishes_move=move if current.cause == "moved" else None)


def _mode(cause: str) -> PlacementMode:
    match cause:
        case "resource_failed":
            return "failover"
        case "failback":
            return "failback"
        case _:
            return "move"


def _decide_requested_leave(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    view = placement_state.view
    move = view.intent(group.id).move
    if move is not None:
        return decide_move(placement_state, group, current, move, decision_time)
    node_intent = view.node_intent(current.owner)
    if not (node_intent.stopping or node_intent.drain or node_intent.eviction is not None):
        return None
    why = Reason(code="node_stopping" if node_intent.stopping else "node_draining", node=current.owner)
    if node_intent.eviction is not None:
        why = Reason(code="node_evicted_soon", node=current.owner)
    if group.locked_from_moving and not node_intent.stopping and node_intent.eviction is None:
        return DecisionResult(waits=(why, Reason(code="locked_from_moving")))
    locked = _resource_lock(view, group, view.group_status(current))
    if locked is not None and not node_intent.stopping and node_intent.eviction is None:
        return DecisionResult(waits=(why, locked))
    held = maintenance_that_blocks_drain(view, group.id, decision_time.wall_s)
    if held is not None and not node_intent.stopping and node_intent.eviction is None:
        return DecisionResult(
            waits=(why, held), next_check_s=maintenance_end_s(view, group.id, 0, decision_time.wall_s)
        )
    if not group.is_core and placement_state.drain_limit_reached(current.owner):
        return DecisionResult(waits=(why, Reason(code="drain_limit", node=current.owner)))
    to = node_intent.drain_target
    if to and not (
        placement_violation(placement_state, group, to) or blocking_failed_check(placement_state, group, to)
    ):
        chosen = Reason(code="drain_target", node=to)
    else:
        best, against = choose_node(placement_state, group, "move", owner=current.owner)
        if best is None:
            return DecisionResult(
                waits=(why, Reason(code="nowhere_to_go"), *(other for other in against if other != why))
            )
        to, chosen = best.node, best.reason
    return result_from_assignment(
        build_stop_assignment(current, to, "drained", (why, chosen), decision_time), current.owner, to
    )


def _fail_over(
    placement_state: PlacementState,
    current: Assignment,
    why: Reason,
    decision_time: DecisionTime,
    group: GroupSpec,
    excluded: frozenset[int],
) -> DecisionResult:
    """Fail over a group whose resource has failed and has no restarts left.

    Within its failover limit, the group moves immediately. Beyond it, each move waits for a backoff, so that a group
    that fails everywhere does not flap between nodes.
    """
    view = placement_state.view
    intent, limit = view.intent(group.id), failover_limit(view, group)
    recent = recent_failovers(view, group, current, decision_time)
    if (due_s := next_failover_at_s(view, group, current, decision_time)) > decision_time.wall_s:
        ends_s = due_s if due_s < math.inf else None
        return DecisionResult(waits=(Reason(code="failover_limit", detail=str(limit)),), next_check_s=ends_s)
    # Nodes on which the group has already failed within the failover period are tried last, in the order of these
    # failures. Otherwise the group would go back and forth between the two best nodes.
    tried = [r.node for r in current.no_failback_to if r.code == "failed_there"] if recent else []
    best, against = choose_node(
        placement_state, group, "failover", owner=current.owner, without=excluded | {*tried, current.owner}
    )
    if best is not None and tried and best.reason.code == "only_one":
        best = replace(best, reason=Reason(code="not_failed_there", node=best.node))
    while best is None and tried:
        tried.pop(0)
        without = excluded | {*tried, current.owner}
        best, against = choose_node(placement_state, group, "failover", owner=current.owner, without=without)
        if best is not None and {*tried} - {current.owner}:
            best = replace(best, reason=Reason(code="failed_longest_ago", node=best.node))
    if best is None:
        return DecisionResult(waits=(Reason(code="nowhere_to_go"), *against))
    stay = Reason(code="failed_there", node=current.owner, detail=current.incarnation)
    status = view.group_status(current)
    searches = status is not None and status.is_first_start
    failed_starts = tuple(at for at in current.failed_starts if at in recent)
    made = replace(
        build_stop_assignment(current, best.node, "resource_failed", (why, best.reason), decision_time),
        failovers=(*recent, decision_time.wall_s)[-limit - MAX_FAILOVER_BACKOFF_STEPS :],
        failed_starts=(*failed_starts, decision_time.wall_s) if searches else failed_starts,
        clear_failures=intent.clear_failures,
        no_failback_to=(*(r for r in current.no_failback_to if (r.code, r.node) != (stay.code, stay.node)), stay),
    )
    return result_from_assignment(made, current.owner, best.node)


# Move a group to the node whose existing data an administrator has chosen to adopt.
def _move_to_adopted_data(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group to the node whose data an administrator has declared authoritative, once that node is ready.

    Return None if no such declaration affects the group.
    """
    spec = replicated_resource(placement_state.view, group.id)
    known = placement_state.view.replication.get(spec.id) if spec is not None else None
    if (
        spec is None
        or known is None
        or (known.record.adoption is None and current.owner not in known.record.incomplete)
    ):
        return None
    node = known.record.durability[-1].primary
    if known.record.adoption is not None:
        return DecisionResult(waits=(Reason(code="data_not_adopted", node=node, subject=spec.name),))
    why = Reason(code="data_adopted", node=node, subject=spec.name)
    against = (
        Reason(code="locked_from_moving")
        if group.locked_from_moving
        else placement_violation(placement_state, group, node)
    )
    if against is not None:
        return DecisionResult(waits=(why, against))
    return result_from_assignment(
        build_stop_assignment(current, node, "data_found", (why,), decision_time), current.owner, node
    )

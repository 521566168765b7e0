"""Decide on moves of groups: requested moves, rollbacks, and moves off unsuitable nodes.

A requested move is started, refused with a reason, queued or canceled. It does not count toward the failover limit, and
changes no settings of the group.
"""

from __future__ import annotations

import math
from typing import Final

from quorate.core.failover.decision import (
    NO_CHANGE,
    DecisionResult,
    build_run_assignment,
    build_stop_assignment,
    incarnation_of,
    result_from_assignment,
)
from quorate.core.failover.failed_check import blocking_failed_check
from quorate.core.failover.failover_limits import requested_failover_reason
from quorate.core.failover.replica_reports import replicated_resource
from quorate.core.placement.choose import choose_node, placement_violation
from quorate.core.placement.filters import CONSTRAINT_REASON_CODES, placement_requirements, violated_constraint
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import replace
from quorate.model.resources.workload import (
    FAILED_STATES,
    STOPPED_STATES,
    Assignment,
    GroupMoveRequest,
    GroupSpec,
    GroupStatus,
    Reason,
    should_be_online,
    should_group_be_online,
)

STABILITY_PERIOD_S: Final = 2.0
"""How long a newly started program is monitored, in seconds.

A program that daemonizes or rejects its settings has exited by then."""


def decide_move(
    placement_state: PlacementState,
    group: GroupSpec,
    current: Assignment,
    move: GroupMoveRequest,
    decision_time: DecisionTime,
) -> DecisionResult:
    """Start a requested move, refuse it, or queue it."""
    view = placement_state.view
    why = Reason(code="move_requested", node=move.to, subject=move.author, detail=move.reason)
    if move.starts:
        why = Reason(code="start_requested", node=current.owner, subject=move.author, detail=move.reason)
    if move.cancels:
        return finish_without_move(current, move, (Reason(code="move_cancelled", subject=move.author),))
    found: Reason | None = None
    chosen = Reason(code="named_by_request", node=move.to)
    target = move.to
    if group.locked_from_moving:
        found = Reason(code="locked_from_moving")
    elif move.to:
        found = placement_violation(placement_state, group, move.to) or blocking_failed_check(
            placement_state, group, move.to
        )
    else:
        best, _ = choose_node(placement_state, group, "move", without=frozenset({current.owner}))
        found = Reason(code="nowhere_to_go") if best is None else None
        target, chosen = (best.node, best.reason) if best is not None else (0, chosen)
    if found is not None and move.queue and found.code != "locked_from_moving":
        return DecisionResult(waits=(Reason(code="move_queued", node=move.to), found))
    if found is not None and (barred := _start_constraint(placement_state, group, current)) is not None:
        on_hold = build_run_assignment(
            view, current, current.owner, current.cause, (why, found, barred), decision_time, phase="hold"
        )
        return result_from_assignment(on_hold, current.owner, finishes_move=move)
    if found is not None or target == current.owner:
        return finish_without_move(current, move, (why, found or Reason(code="already_there", node=target)))
    # Block the failback to the preferred owners until they restart. Otherwise it would undo this move.
    stay = tuple(
        Reason(code="moved_by_hand", node=node, detail=incarnation_of(view, node)) for node in group.preferred_owners
    )
    returns = move.return_on_error and should_group_be_online(view.intent(group.id))
    made = replace(
        build_stop_assignment(current, target, "moved", (why, chosen), decision_time),
        failovers=(),
        clear_failures=view.intent(group.id).clear_failures,
        no_failback_to=() if move.starts else stay,
        returns_to=current.owner if returns or replicated_resource(view, group.id) else 0,
    )
    return result_from_assignment(made, current.owner, target)


def _start_constraint(placement_state: PlacementState, group: GroupSpec, current: Assignment) -> Reason | None:
    status = placement_state.view.group_status(current)
    if status is not None and any(one.state not in STOPPED_STATES for one in status.resources.values()):
        return None
    found = placement_violation(placement_state, group, current.owner)
    return found if found is not None and found.code in CONSTRAINT_REASON_CODES else None


def move_off_unsuitable_owner(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a stopped group off an owner that cannot run it, for example for lack of a systemd unit.

    A group gets its owner before it has resources, so the owner may turn out to be unsuitable. Such an owner never
    tries to start the group, so no failover would occur. The move does not count as a failover.
    """
    view = placement_state.view
    status = view.group_status(current)
    if status is None or any(one.state not in STOPPED_STATES for one in status.resources.values()):
        return None
    if not should_group_be_online(view.intent(group.id)):
        return None
    why = violated_constraint(
        placement_state, group, current.owner, placement_requirements(placement_state, group, runs=False, room=False)
    )
    if why is None:
        return None
    if group.locked_from_moving:
        return DecisionResult(waits=(why, Reason(code="locked_from_moving")))
    best, against = choose_node(placement_state, group, "place")
    if best is None:
        return DecisionResult(waits=(why, Reason(code="nowhere_to_go"), *(one for one in against if one != why)))
    made = build_stop_assignment(current, best.node, "cannot_run", (why, best.reason), decision_time)
    return result_from_assignment(made, current.owner, best.node)


def finish_without_move(current: Assignment, move: GroupMoveRequest, reasons: tuple[Reason, ...]) -> DecisionResult:
    """End a move request, and leave the group as it is."""
    return result_from_assignment(
        replace(current, reasons=(*current.reasons, *reasons)), current.owner, finishes_move=move
    )


def cancel_move(
    placement_state: PlacementState, current: Assignment, move: GroupMoveRequest, decision_time: DecisionTime
) -> DecisionResult:
    """Cancel a move that has begun, so that the group starts again on its original node."""
    why = Reason(code="move_cancelled", subject=move.author, detail=move.reason)
    made = build_run_assignment(placement_state.view, current, current.owner, "cancelled", (why,), decision_time)
    return result_from_assignment(replace(made, no_failback_to=(), drained_from=0), current.owner, finishes_move=move)


def roll_back_failed_move(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group back if it failed to start after a move with rollback enabled; otherwise return None."""
    home = current.returns_to
    why = _failed_start(placement_state.view, current) if home and home != current.owner else None
    if why is None or placement_violation(placement_state, group, home) is not None:
        return None
    back = build_stop_assignment(
        current, home, "returned", (why, Reason(code="returns_on_error", node=home)), decision_time
    )
    stay = current.no_failback_to
    if current.cause == "check_failed":  # otherwise the check would send the group to this node again
        stay = (*stay, Reason(code="failed_there", node=current.owner, detail=current.incarnation))
    return result_from_assignment(replace(back, no_failback_to=stay), current.owner, home)


def _returns_at_once(view: ClusterView, current: Assignment) -> bool:
    """Return True if the first failure ends a move. After a requested move, restarts would only prolong the outage.

    A replicated database uses up its restarts first, because its return is another switchover.
    """
    return current.cause == "moved" and replicated_resource(view, current.group) is None


def _failed_start(view: ClusterView, current: Assignment) -> Reason | None:
    """Return why the group has failed to start on its owner; None if it started or still may.

    This includes failures that trigger no failover, such as a resource failing with an untested configuration.
    """
    status, intent = view.group_status(current), view.intent(current.group)
    if (why := requested_failover_reason(status, intent)) is not None:
        return why
    if status is None or status.clear_failures != intent.clear_failures:
        return None
    for spec in view.resources_of.get(current.group, {}).values():
        one = status.resources.get(spec.id)
        if one is None or one.is_spare or not (spec.critical and should_be_online(spec, intent)):
            continue
        if one.state == "cannot_here" or (one.exhausted and one.state in FAILED_STATES):
            return Reason(code="resource_failed_for_good", subject=spec.name, detail=one.detail)
        if one.restarts and _returns_at_once(view, current):
            return Reason(code="resource_failed_after_move", subject=spec.name, detail=one.last_failure)
    return None


def finish_successful_move(
    view: ClusterView, current: Assignment, status: GroupStatus, decision_time: DecisionTime
) -> DecisionResult:
    """Finish a move once the group is stable, so that later failures do not return it to its previous node.

    Also remove the failovers after failed starts from the group's failover count, because they interrupted no service.
    """
    if current.returns_to and _returns_at_once(view, current):
        critical = {spec.id for spec in view.resources_of.get(current.group, {}).values() if spec.critical}
        online = [one for own, one in status.resources.items() if own in critical and one.state == "online"]
        if any(one.awaits_check for one in online):
            return NO_CHANGE
        started_s = (decision_time.clamp_to_past(one.changed_at_s) for one in online if one.changed_at_s)
        if (stable_s := max(started_s, default=-math.inf) + STABILITY_PERIOD_S) > decision_time.wall_s:
            return DecisionResult(next_check_s=stable_s)
    failovers = tuple(at for at in current.failovers if at not in current.failed_starts)
    return result_from_assignment(replace(current, returns_to=0, failovers=failovers, failed_starts=()), current.owner)

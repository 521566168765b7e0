"""Put groups on hold, release them, and preempt groups of lower priority.

A group is on hold if it should be online, but the cluster keeps it stopped. A group that no node can take is released
as soon as one can. A group whose settings forbid an automatic start is released when a user starts it.
"""

from __future__ import annotations

from typing import Final

from quorate.core.failover.decision import (
    NO_CHANGE,
    Decision,
    DecisionResult,
    build_run_assignment,
    result_from_assignment,
)
from quorate.core.placement.choose import choose_node
from quorate.core.placement.preemption import plan_preemption
from quorate.core.placement.state import PlacementState
from quorate.core.view.decision_time import DecisionTime
from quorate.model.resources.workload import Assignment, GroupSpec, GroupStatus, Reason, should_group_be_online

NO_AUTOSTART_REASON_CODES: Final = frozenset({"priority_zero", "cold_start_off", "all_stay_offline"})
"""Reason codes of settings that keep a group stopped (on hold) until a user starts it."""


def hold_or_preempt(
    placement_state: PlacementState,
    group: GroupSpec,
    current: Assignment,
    cause: str,
    why: tuple[Reason, ...],
    decision_time: DecisionTime,
) -> DecisionResult:
    """Put a group that no node can take on hold, and try to make room by stopping lower-priority groups."""
    made_room, room_on_node = _preempt(placement_state, group, decision_time)
    _, against = choose_node(
        placement_state, group, "failover", owner=current.owner, without=frozenset({current.owner})
    )
    hold_candidate, _ = choose_node(placement_state, group, "failover", owner=current.owner, runs=False)
    here = placement_state.view.owner_is_up(current)
    if hold_candidate is None or (here and current.phase != "stop"):
        return DecisionResult(made_room, against, room_on_node=room_on_node)
    node = current.owner if here else hold_candidate.node
    held = build_run_assignment(
        placement_state.view, current, node, cause, (*why, *against), decision_time, phase="hold"
    )
    return DecisionResult((*made_room, Decision(held, None, (current.owner, node))), against, room_on_node=room_on_node)


def decide_held_group(
    placement_state: PlacementState,
    group: GroupSpec,
    current: Assignment,
    status: GroupStatus | None,
    decision_time: DecisionTime,
) -> DecisionResult:
    """Decide whether a group on hold (kept stopped) can start now, and on which node."""
    view = placement_state.view
    intent = view.intent(group.id)
    if not should_group_be_online(intent):
        return result_from_assignment(
            build_run_assignment(view, current, current.owner, "released", (Reason(code="not_wanted"),), decision_time),
            current.owner,
        )
    by_hand = intent.clear_failures != current.clear_failures  # a user started the group after it was put on hold
    setting = next((reason for reason in current.reasons if reason.code in NO_AUTOSTART_REASON_CODES), None)
    if setting is not None and not by_hand:
        return DecisionResult(waits=(setting,))
    if status is None or not status.stopped:
        return NO_CHANGE  # the owner must report the stop first, or the group could run on two nodes
    best, against = choose_node(placement_state, group, "place", owner=current.owner)
    if best is None:
        made_room, room_on_node = _preempt(placement_state, group, decision_time)
        return DecisionResult(made_room, against, room_on_node=room_on_node)
    code = "asked_for" if setting is not None else "room_again"
    reasons = (Reason(code=code, node=best.node), best.reason)
    return result_from_assignment(
        build_run_assignment(view, current, best.node, "released", reasons, decision_time), current.owner, best.node
    )


def _preempt(
    placement_state: PlacementState, group: GroupSpec, decision_time: DecisionTime
) -> tuple[tuple[Decision, ...], int]:
    """Make room for `group`: return decisions that stop lower-priority groups, and the freed node, or `((), 0)`."""
    view, room = placement_state.view, plan_preemption(placement_state, group)
    if room is None:
        return (), 0
    found: list[Decision] = []
    for other in room.preempted_groups:
        current = view.assignments[other].record
        why = Reason(code="preempted", node=current.owner, subject=group.name, detail=str(group.priority))
        found.append(
            Decision(
                build_run_assignment(view, current, current.owner, "preempted", (why,), decision_time, phase="hold"),
                None,
                (current.owner,),
            )
        )
    return tuple(found), room.node

"""Decide when a group fails back to a preferred owner, or returns after a drain.

A failback interrupts a healthy group. So failback is opt-in, can be limited to a time window, and can wait until the
target node has been up for some time.

A group fails back only to a node that comes before its owner in `preferred_owners`, and only in its desired state. Each
node takes one failback at a time.
"""

from __future__ import annotations

from typing import Final

from quorate.core.eligibility.checks import node_check_obstacle
from quorate.core.failover.decision import (
    NO_CHANGE,
    DecisionResult,
    build_stop_assignment,
    incarnation_of,
    result_from_assignment,
)
from quorate.core.failover.local_slots import local_slots_reason
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.filters import INTER_GROUP_REASON_CODES, anti_affinity_conflict
from quorate.core.placement.readiness import awaits_results, unready_reason
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.resources.workload import Assignment, GroupSpec, Reason

READINESS_WAIT_S: Final = 30.0
"""How long a failback waits for the first readiness results of a node that has just joined."""
_PASSING_OBSTACLES: Final = INTER_GROUP_REASON_CODES | {"not_ready"}


def is_in_failback_window(start: int, end: int, hour: int) -> bool:
    """Return True if `hour` is inside the failback window.

    The window may cross midnight. If `start` or `end` is unset, or both are equal, every hour is allowed.
    """
    if start < 0 or end < 0 or start == end:
        return True
    return start <= hour < end if start < end else hour >= start or hour < end


def decide_failback(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult:
    """Decide whether a group now fails back to a preferred owner. Call this only for a group in its desired state."""
    if group.locked_from_moving:
        return NO_CHANGE
    drained, barred = _after_drain(placement_state, group, current, decision_time)
    if drained is not None:
        return drained
    if group.auto_failback_type != 1:
        return _deferred(barred)
    stay = {reason.node for reason in failback_obstacles(placement_state.view, group, current)}
    for rank, node in enumerate(group.preferred_owners, 1):
        if node == current.owner:
            break
        if node in stay or node_check_obstacle(placement_state.view, group, node) is not None:
            continue
        found = (
            placement_violation(placement_state, group, node)
            or anti_affinity_conflict(placement_state, group, node)
            or unready_reason(placement_state.view, group.id, node)
            or local_slots_reason(placement_state.view, group.id)
        )
        if found is None:
            return _fail_back_to(placement_state, group, current, node, rank, decision_time)
        if barred is None or barred.code not in _PASSING_OBSTACLES:
            barred = found
    return _deferred(barred)


def failback_obstacles(view: ClusterView, group: GroupSpec, current: Assignment) -> tuple[Reason, ...]:
    """Return the reasons why a group may not fail back to nodes that it prefers to its current owner.

    A node is excluded if the group has failed there or was moved manually. The exclusion ends when the node restarts.
    """
    if group.auto_failback_type != 1 or group.locked_from_moving:
        return ()
    owners = group.preferred_owners
    better = owners[: owners.index(current.owner)] if current.owner in owners else owners
    return tuple(
        reason
        for reason in current.no_failback_to
        if reason.node in better and reason.detail == incarnation_of(view, reason.node)
    )


def _deferred(found: Reason | None) -> DecisionResult:
    if found is None or found.code not in _PASSING_OBSTACLES:
        return NO_CHANGE
    return DecisionResult(waits=(Reason(code="failback_barred", node=found.node), found))


def _fail_back_to(
    placement_state: PlacementState,
    group: GroupSpec,
    current: Assignment,
    node: int,
    rank: int,
    decision_time: DecisionTime,
) -> DecisionResult:
    if not is_in_failback_window(group.failback_window_start, group.failback_window_end, decision_time.hour):
        hours = f"{group.failback_window_start}-{group.failback_window_end}"
        window = f"{hours} ({placement_state.view.cluster_spec.time_zone or 'local time of the coordinator'})"
        return DecisionResult(
            waits=(Reason(code="failback_window", node=node, detail=window),), next_check_s=decision_time.next_hour_s
        )
    healthy_s = decision_time.up_since_s.get(node, decision_time.wall_s) + group.failback_stable_s
    if group.failback_stable_s and decision_time.wall_s < healthy_s:
        why = Reason(code="failback_stable", node=node, detail=str(group.failback_stable_s))
        return DecisionResult(waits=(why,), next_check_s=healthy_s)
    if (waiting := _wait_for_readiness(placement_state.view, group, node, decision_time)) is not None:
        return waiting
    if node in placement_state.failback_targets:
        return DecisionResult(waits=(Reason(code="failback_one_by_one", node=node),))
    why = Reason(code="preferred_owner_back", node=node, detail=str(rank))
    return result_from_assignment(
        build_stop_assignment(current, node, "failback", (why,), decision_time), current.owner, node
    )


def _wait_for_readiness(
    view: ClusterView, group: GroupSpec, node: int, decision_time: DecisionTime
) -> DecisionResult | None:
    """Keep a working group from a node that has just returned, perhaps from an upgrade that has broken the service."""
    now_s = decision_time.wall_s
    since_s = decision_time.up_since_s.get(node, now_s)  # an explanation knows no uptimes, and must name this wait
    if not since_s <= now_s < since_s + READINESS_WAIT_S or not awaits_results(view, group.id, node):
        return None
    return DecisionResult(waits=(Reason(code="readiness_awaited", node=node),), next_check_s=now_s + 1)


def _after_drain(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> tuple[DecisionResult | None, Reason | None]:
    """Decide whether a group returns to the node from which it was drained.

    Return (the move, None), (None, the obstacle), or (None, None) if no return is due.
    """
    home = current.drained_from
    if not home or home == current.owner or not placement_state.view.node_intent(home).failback_after_drain:
        return None, None
    found = placement_violation(placement_state, group, home) or node_check_obstacle(placement_state.view, group, home)
    found = found or unready_reason(placement_state.view, group.id, home)
    if (found := found or local_slots_reason(placement_state.view, group.id)) is not None:
        return None, found
    if (waiting := _wait_for_readiness(placement_state.view, group, home, decision_time)) is not None:
        return waiting, None
    made = build_stop_assignment(current, home, "failback", (Reason(code="drain_over", node=home),), decision_time)
    return result_from_assignment(made, current.owner, home), None

"""Move a group off a node that fails a node check, such as a ping to the gateway.

The target node must have passed the check *after* learning that the owner failed it. So if all nodes lose their
gateway, nothing moves, even if they notice the loss at different times.
"""

from __future__ import annotations

import math
from functools import partial

from quorate.core.eligibility.checks import (
    checks_fixed_by_move,
    failed_check_reports,
    has_passed_since_failure,
    node_check_obstacle,
)
from quorate.core.failover.colocation import move_with_colocated_groups
from quorate.core.failover.decision import DecisionResult, build_stop_assignment, incarnation_of, result_from_assignment
from quorate.core.failover.failover_limits import failed_node_retry_at_s
from quorate.core.placement.choose import choose_node, rank_nodes
from quorate.core.placement.filters import INTER_GROUP_REASON_CODES
from quorate.core.placement.state import PlacementState
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import replace
from quorate.model.resources.workload import Assignment, GroupSpec, Reason


def move_off_failing_node(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group whose owner fails a node check, such as a gateway ping. Return None if the group stays."""
    view = placement_state.view
    why = node_check_obstacle(view, group, current.owner) if failed_check_reports(view, group, current.owner) else None
    if why is None or group.locked_from_moving:
        return None
    leave = partial(_leave, placement_state, current, why, decision_time)
    return move_with_colocated_groups(placement_state, group, current, decision_time, leave, is_down=False)


def _leave(
    placement_state: PlacementState,
    current: Assignment,
    why: Reason,
    decision_time: DecisionTime,
    group: GroupSpec,
    excluded: frozenset[int],
) -> DecisionResult | None:
    view = placement_state.view
    failed = failed_check_reports(view, group, current.owner)
    # A group that came here although the check had already failed returns only after a backoff to nodes on which
    # it could not run.
    since = min(known.record.failing_since_revision for known in failed.values())
    retry_s = failed_node_retry_at_s(view, group, current, decision_time)
    pauses = view.assignments[group.id].revision > since and decision_time.wall_s < retry_s
    failures = current.no_failback_to if pauses else ()
    tried = tuple(
        one for one in failures if one.code == "failed_there" and one.detail == incarnation_of(view, one.node)
    )
    without = excluded | {current.owner, *(one.node for one in tried)}
    placement = rank_nodes(placement_state, group, "move", owner=current.owner, without=without)
    best = next(
        (one for one in placement.candidates if checks_fixed_by_move(view, group, current.owner, one.node)), None
    )
    if best is None:
        obstacles = (*tried, *(one for one in placement.against if one.code in INTER_GROUP_REASON_CODES))
        waits = [one for one in obstacles if checks_fixed_by_move(view, group, current.owner, one.node)]
        ends_s = retry_s if tried and retry_s < math.inf else None
        return DecisionResult(waits=(why, *waits), next_check_s=ends_s) if waits else None
    why, *more = checks_fixed_by_move(view, group, current.owner, best.node)
    # Wait for the best node to confirm. Otherwise the node that responds first would get all groups.
    for gain in (why, *more):
        if not has_passed_since_failure(view, gain, best.node):
            return DecisionResult(waits=(why, Reason(code="check_repeated", node=best.node, subject=gain.subject)))
    if not group.is_core and placement_state.drain_limit_reached(current.owner):
        return DecisionResult(waits=(why, Reason(code="drain_limit", node=current.owner)))
    made = build_stop_assignment(current, best.node, "check_failed", (why, best.reason), decision_time)
    return result_from_assignment(
        replace(made, no_failback_to=tried, returns_to=current.owner), current.owner, best.node
    )


def blocking_failed_check(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a node check that fails on `node` and would make the group move to another node; otherwise None."""
    view = placement_state.view
    if not failed_check_reports(view, group, node):
        return None
    no_better = frozenset(other for other in view.nodes if not checks_fixed_by_move(view, group, node, other))
    best, _ = choose_node(placement_state, group, "move", without=no_better, runs=True)
    return None if best is None else next(iter(checks_fixed_by_move(view, group, node, best.node)), None)

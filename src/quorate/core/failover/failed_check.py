"""Move a group away from a node on which one of its checks has failed (decision 0252).

The group only moves to a node that has passed the check *after* it saw the failed result. So if all nodes lose their
gateway, nothing moves, although they notice the loss at different times. No clocks are compared.
"""

from __future__ import annotations

import math
from functools import partial

from quorate.core.checks import check_obstacle, failed_reports, gains, is_confirmed
from quorate.core.decision_time import DecisionTime
from quorate.core.failover.companions import with_companions
from quorate.core.failover.decision import DecisionResult, assignment_result, incarnation_of, stop_assignment
from quorate.core.failover.limit import next_try_s
from quorate.core.placement.choose import choose, place
from quorate.core.placement.filters import BY_OTHERS
from quorate.core.placement.state import PlacementState
from quorate.model.base import replace
from quorate.model.resources.workload import Assignment, GroupSpec, Reason


def leave_failing_node(
    placement_state: PlacementState, group: GroupSpec, now: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a healthy group if a check has failed on its owner. Return None if no node is better."""
    view = placement_state.view
    why = check_obstacle(view, group, now.owner) if failed_reports(view, group, now.owner) else None
    if why is None or group.locked_from_moving:
        return None
    leave = partial(_leave, placement_state, now, why, decision_time)
    return with_companions(placement_state, group, now, decision_time, leave, is_down=False)


def _leave(
    placement_state: PlacementState,
    now: Assignment,
    why: Reason,
    decision_time: DecisionTime,
    group: GroupSpec,
    closed: frozenset[int],
) -> DecisionResult | None:
    view = placement_state.view
    failed = failed_reports(view, group, now.owner)
    # A group that came here although the check had already failed returns to nodes where it failed only after a
    # backoff.
    since = min(known.record.failing_since_revision for known in failed.values())
    retry_s = next_try_s(view, group, now, decision_time)
    pauses = view.assignments[group.id].revision > since and decision_time.wall_s < retry_s
    failures = now.no_failback_to if pauses else ()
    tried = tuple(
        one for one in failures if one.code == "failed_there" and one.detail == incarnation_of(view, one.node)
    )
    without = closed | {now.owner, *(one.node for one in tried)}
    placement = place(placement_state, group, "move", owner=now.owner, without=without)
    best = next((one for one in placement.candidates if gains(view, group, now.owner, one.node)), None)
    if best is None:
        obstacles = (*tried, *(one for one in placement.against if one.code in BY_OTHERS))
        waits = [one for one in obstacles if gains(view, group, now.owner, one.node)]
        ends_s = retry_s if tried and retry_s < math.inf else None
        return DecisionResult(waits=(why, *waits), next_check_s=ends_s) if waits else None
    why, *more = gains(view, group, now.owner, best.node)
    # Wait for the best node to confirm. Otherwise the node that responds first would get all groups.
    for gain in (why, *more):
        if not is_confirmed(view, gain, best.node):
            return DecisionResult(waits=(why, Reason(code="check_repeated", node=best.node, subject=gain.subject)))
    if not group.is_core and placement_state.drain_limit_reached(now.owner):
        return DecisionResult(waits=(why, Reason(code="drain_limit", node=now.owner)))
    made = stop_assignment(now, best.node, "check_failed", (why, best.reason), decision_time)
    return assignment_result(replace(made, no_failback_to=tried, returns_to=now.owner), now.owner, best.node)


def would_leave(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return the failed check that would drive the group off `node` as soon as it runs there, or None."""
    view = placement_state.view
    if not failed_reports(view, group, node):
        return None
    no_better = frozenset(other for other in view.nodes if not gains(view, group, node, other))
    best, _ = choose(placement_state, group, "move", without=no_better, runs=True)
    return None if best is None else next(iter(gains(view, group, node, best.node)), None)

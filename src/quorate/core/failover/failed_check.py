"""Move a group away from a node on which one of its checks has failed (decision 0252).

The group leaves only for a node that has tried the check with success *after* it saw the failed result. So if all
nodes lose their gateway, nothing moves, although they notice the loss at different times. No clocks are compared.
"""

from __future__ import annotations

from quorate.core.checks import check_obstacle, check_report, failed_reports
from quorate.core.cluster_view import ClusterView
from quorate.core.decision_time import DecisionTime
from quorate.core.failover.decision import DecisionResult, assignment_result, incarnation_of, stop_assignment
from quorate.core.placement.choose import choose
from quorate.core.placement.filters import BY_OTHERS
from quorate.core.placement.state import PlacementState
from quorate.model.base import replace
from quorate.model.resources.workload import Assignment, GroupSpec, Reason


def leave_failing_node(
    placement_state: PlacementState, group: GroupSpec, now: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group that runs as it should, if a check has failed on its owner. Return None if no node is better."""
    view = placement_state.view
    failed = failed_reports(view, group, now.owner)
    why = check_obstacle(view, group, now.owner) if failed else None
    if why is None or group.locked_from_moving:
        return None
    # A group that came here although the check had failed does not go back to the nodes on which it could not run.
    since = min(known.record.failing_since_revision for known in failed.values())
    failures = now.no_failback_to if view.assignments[group.id].revision > since else ()
    tried = tuple(
        one for one in failures if one.code == "failed_there" and one.detail == incarnation_of(view, one.node)
    )
    without = frozenset({now.owner, *(one.node for one in tried)})
    best, against = choose(placement_state, group, "move", owner=now.owner, without=without)
    if best is None or check_obstacle(view, group, best.node) is not None:
        obstacles = (*tried, *(one for one in against if one.code in BY_OTHERS))
        waits = [one for one in obstacles if check_obstacle(view, group, one.node) is None]
        return DecisionResult(waits=(why, *waits)) if waits else None
    # The best node is awaited. Otherwise the node that answers first would get all groups.
    for check, known in failed.items():
        if not has_passed_since(view, check, best.node, known.revision):
            return DecisionResult(waits=(why, Reason(code="check_repeated", node=best.node, subject=check)))
    if not group.is_core and placement_state.drain_limit_reached(now.owner):
        return DecisionResult(waits=(why, Reason(code="drain_limit", node=now.owner)))
    made = stop_assignment(now, best.node, "check_failed", (why, best.reason), decision_time)
    return assignment_result(replace(made, no_failback_to=tried, returns_to=now.owner), now.owner, best.node)


def has_passed_since(view: ClusterView, check: str, node: int, revision: int) -> bool:
    """Return True if a try of the check has succeeded on the node after the node saw this revision."""
    known = check_report(view, check, node)
    return known is not None and known.record.tried_at_revision >= revision


def would_leave(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return the failed check because of which the group would leave `node` as soon as it runs there, or None."""
    view = placement_state.view
    if not failed_reports(view, group, node):
        return None
    best, _ = choose(placement_state, group, "move", without=frozenset({node}), runs=True)
    is_better = best is not None and check_obstacle(view, group, best.node) is None
    return check_obstacle(view, group, node) if is_better else None

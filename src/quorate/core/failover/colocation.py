"""Move groups off a node together if they must be colocated (`affinity_enforced`).

The constraint forbids moving any of these groups alone, so after a failure all of them move in one transaction.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable
from typing import Final

from quorate.core.eligibility.checks import node_check_penalty
from quorate.core.failover.decision import Decision, DecisionResult, build_stop_assignment, incarnation_of
from quorate.core.failover.failover_limits import failed_node_retry_at_s
from quorate.core.failover.maintenance import maintenance_reason
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.state import PlacementState
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import replace
from quorate.model.resources.workload import Assignment, GroupSpec, Reason, should_group_be_online

COLOCATION_RECHECK_INTERVAL_S: Final = 30.0
MoveDecider = Callable[[GroupSpec, frozenset[int]], DecisionResult | None]
"""Callback that decides whether a group moves off its owner. The second argument is the excluded nodes."""


def move_with_colocated_groups(
    state: PlacementState,
    group: GroupSpec,
    current: Assignment,
    time: DecisionTime,
    leave: MoveDecider,
    *,
    is_down: bool,
) -> DecisionResult | None:
    """Decide whether to move a group together with the groups that must be colocated with it.

    The callback `leave` chooses the move of `group` itself. While `group` runs, a target must be no worse than the
    current node for each colocated group. This rule keeps the groups from moving straight back.
    """
    view, bound = state.view, _bound_groups(state, group, current.owner)
    if not bound:
        return leave(group, frozenset())
    excluded = frozenset(
        node
        for node in state.available
        for other in bound
        if placement_violation(state, other, node) or not (is_down or _is_as_good(state, other, node, time))
    )
    demand = sum((Counter(other.demand) for other in bound), Counter(group.demand))
    result = leave(replace(group, affinity_enforced=False, demand=dict(demand)), excluded)
    if result is None or not result.decisions:  # a companion's change alone does not re-evaluate this group
        waiting = result or DecisionResult()
        due_s = min(waiting.next_check_s or math.inf, time.wall_s + COLOCATION_RECHECK_INTERVAL_S)
        return replace(waiting, next_check_s=due_s) if excluded else result
    to, decisions = result.decisions[0].assignment.to, list(result.decisions)
    for other in bound:
        own = view.assignments[other.id].record
        why = Reason(code="companions_elsewhere", node=current.owner, subject=", ".join(other.affinity_class_names))
        made = replace(build_stop_assignment(own, to, "followed", (why,), time), no_failback_to=own.no_failback_to)
        decisions.append(Decision(made, guarded_nodes=(current.owner, to)))
    return DecisionResult(tuple(decisions))


def _bound_groups(state: PlacementState, group: GroupSpec, owner: int) -> list[GroupSpec]:
    """Return the groups that must move together with `group`, or [] if any of them cannot move."""
    if not group.affinity_enforced:
        return []
    view, found = state.view, [group]
    owned = (own for own, known in sorted(view.assignments.items()) if known.record.owner == owner)
    others = [
        view.groups[own].record for own in owned if own in view.groups and should_group_be_online(view.intent(own))
    ]
    for one in found:  # the list grows
        names = set(map(str.casefold, one.affinity_class_names))
        found += [o for o in others if names & set(map(str.casefold, o.affinity_class_names)) and o not in found]
    bound = [one for one in found[1:] if view.assignments[one.id].record.phase != "hold"]
    return [replace(one, affinity_enforced=False) for one in bound] if all(_can_follow(state, o) for o in bound) else []


def _can_follow(state: PlacementState, group: GroupSpec) -> bool:
    current = state.view.assignments[group.id].record
    status = state.view.group_status(current)
    is_locked = status is not None and any(one.flags.locked for one in status.resources.values())
    stays = (
        is_locked or group.locked_from_moving or maintenance_reason(state.view, group.id, current.owner, state.wall_s)
    )
    return group.affinity_enforced and current.phase == "run" and state.view.owner_is_up(current) and not stays


def _is_as_good(state: PlacementState, group: GroupSpec, node: int, time: DecisionTime) -> bool:
    view, current = state.view, state.view.assignments[group.id].record
    has_failed = Reason(code="failed_there", node=node, detail=incarnation_of(view, node)) in current.no_failback_to
    pauses = has_failed and time.wall_s < failed_node_retry_at_s(view, group, current, time)
    return not pauses and node_check_penalty(view, group, node) <= node_check_penalty(view, group, current.owner)

"""Make the placement decisions for many groups in one batch.

The group with the cluster's own resources (the core group) comes first, then the others by descending priority. Each
decision is applied before the next one is made, so that two groups never get the same capacity. Capacity that is freed
by preemption is reserved for the preempting group. Each group gets at most one decision per batch.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from quorate.core.failover.decide import decide_group
from quorate.core.failover.decision import Decision, DecisionResult
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import LocalValue, replace
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import GroupIntent


class DecisionBatch(LocalValue):
    """The decisions of a batch, what each group waits for, and the groups left for the next batch."""

    decisions: tuple[Decision, ...]
    results: Mapping[str, DecisionResult]
    postponed: frozenset[str]


def decide_batch(
    view: ClusterView,
    due: Iterable[str],
    decision_time: DecisionTime,
    *,
    take: Callable[[Decision, PlacementState], bool],
) -> DecisionBatch:
    """Make placement decisions for the groups in `due`: first the built-in core group, then the rest by priority.

    The callback `take` receives each decision, and returns False once the batch is full. The remaining groups are then
    left for the next batch.
    """
    placement_state, full = PlacementState(view, decision_time.wall_s), False
    made: dict[str, Decision] = {}
    results: dict[str, DecisionResult] = {}
    postponed: set[str] = set()
    for group in sorted(due, key=lambda g: view.groups[g].record.start_rank):
        if full:
            postponed.add(group)
            continue
        result = results[group] = decide_group(placement_state, view.groups[group].record, decision_time)
        for decision in result.decisions:
            other = decision.assignment.group
            if other in made:
                continue  # this batch already has a decision about the group
            decision = _with_operation_id(view, decision)
            made[other] = decision
            full = not take(decision, placement_state)
            if decision.removes:
                placement_state.occupancy.put(other, None)
            else:
                placement_state.apply_assignment(view.groups[strip_instance_suffix(other)].record, decision.assignment)
        if result.room_on_node:
            placement_state.reserve_capacity(view.groups[group].record, result.room_on_node)
    return DecisionBatch(tuple(made.values()), results, frozenset(postponed))


def _with_operation_id(view: ClusterView, decision: Decision) -> Decision:
    made, known = decision.assignment, view.assignments.get(decision.assignment.group)
    previous = known.record if known is not None else None
    if previous is not None and previous.phase in {"stop", "choose"} and previous.operation:
        operation = previous.operation  # the second half of a move
    elif made.cause in {"moved", "cancelled"} and (move := view.intent(made.group).move) is not None:
        operation = move.id
    elif previous is not None and made.cause == "drained":
        wanted = view.node_intent(previous.owner)
        operation = wanted.drain or (wanted.eviction.id if wanted.eviction is not None else f"stop-{previous.owner}")
    elif previous is not None and made.cause == "node_lost":
        operation = f"loss-{previous.owner}-{previous.incarnation}"
    else:
        operation = f"{made.cause}-{made.group[:8]}-{made.number}"
    return replace(decision, assignment=replace(made, operation=operation))


def intent_after_decision(view: ClusterView, decision: Decision) -> GroupIntent | None:
    """If `decision` completes a move, return the group's desired state without the move request; otherwise None."""
    intent = view.intents.get(decision.assignment.group)
    if decision.finishes_move is None or intent is None or intent.record.move is None:
        return None
    return replace(intent.record, move=None)

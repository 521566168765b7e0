"""Keep a group on its owner during a planned move, if the next owner would get older checkpoint files.

A failover, or the stop of the node, does not wait: the group cannot stay there. The files that were not saved remain on
the node, and the next restore there sets them aside.
"""

from __future__ import annotations

from typing import Final

from quorate.core.failover.decision import DecisionResult, build_run_assignment, result_from_assignment
from quorate.core.failover.moves import finish_without_move
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.resources.workload import Assignment, Reason

PLANNED_CAUSES: Final = frozenset({"moved", "drained", "failback", "followed", "check_failed"})


def stay_with_unsaved_checkpoints(
    view: ClusterView, current: Assignment, result: DecisionResult, time: DecisionTime
) -> DecisionResult:
    """Return `result`, unless it is a step of a planned move away from checkpoint files that are not saved."""
    decision = next((one for one in result.decisions if one.assignment.group == current.group), None)
    made, node = decision.assignment if decision else current, view.node_intent(current.owner)
    leaves = made.phase == "stop" or current.phase == "stop"
    if decision is None or not leaves or made.cause not in PLANNED_CAUSES or (made.to or made.owner) == current.owner:
        return result
    why = _unsaved(view, current)
    if why is None and made.cause != "moved" and current.phase != "stop":
        # Each further attempt would stop the group again, so only a person repeats it.
        why = next(
            (one for one in current.reasons if one.code == "checkpoint_unsaved" and current.cause == "cancelled"), None
        )
    if why is None or node.stopping or node.eviction is not None:
        return result
    move = view.intent(current.group).move if made.cause == "moved" else None
    if current.phase == "stop":
        back = build_run_assignment(view, current, current.owner, "cancelled", (why,), time)
        return result_from_assignment(back, current.owner, finishes_move=move)
    return finish_without_move(current, move, (why,)) if move is not None else DecisionResult(waits=(why,))


def _unsaved(view: ClusterView, current: Assignment) -> Reason | None:
    status = view.group_status(current)
    for spec in view.resources_of.get(current.group, {}).values():
        reported = status.resources.get(spec.id) if status is not None else None
        for point in spec.checkpoints:
            saved = view.checkpoints.get((spec.id, point.id))
            if (saved and saved.record.problem) or (reported and reported.flags.unsaved_checkpoint == point.path):
                return Reason(code="checkpoint_unsaved", node=current.owner, subject=point.path)
    return None

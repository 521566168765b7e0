"""Commands that move groups and cancel moves.

These commands only write a request to etcd. The coordinator (the cluster's leader node) then executes, refuses or
queues the request (`core.failover.moves`).
"""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change
from quorate.control.execution.group_state import can_cancel_move, get_group_assignment
from quorate.control.execution.lookup import find_group, find_node, find_or_refuse
from quorate.control.groups.maintenance import maintenance_problems
from quorate.control.groups.readiness import unready_target, unready_target_errors
from quorate.control.groups.writes import change_group_intent
from quorate.control.rules.requirements import group_locked_problems
from quorate.core.explain.commits import missing_standbys_after_move
from quorate.core.explain.local_state import group_state_problems
from quorate.core.explain.remedies import steps_to_make_nodes_eligible
from quorate.core.failover.failed_check import blocking_failed_check
from quorate.core.failover.replica_reports import replica_statuses, replicated_resource
from quorate.core.placement.choose import placement_violation, rank_nodes
from quorate.core.placement.replicas import is_primary_running
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.resources.workload import GroupMoveRequest, GroupSpec
from quorate.schema.groups import MoveRequest


def move_group(
    view: ClusterView, name: str, request: MoveRequest, change_context: ChangeContext, *, ignore_locked: bool = False
) -> Transaction[ChangeResult]:
    """Request that the coordinator move the group to another node."""
    problems: list[Problem] = []
    spec = find_group(view, name, problems)
    target = find_node(view, request.to, problems, "to") if request.to else None
    if spec is None or problems:
        raise Refused(problems)
    intent, assignment = view.intent(spec.id), get_group_assignment(view, spec.id)
    if spec.is_cloned:
        problems.append(error("instances_do_not_move", where="group", group=spec.name))
    elif assignment is None:
        problems.append(error("group_without_owner", where="group", group=spec.name))
    elif intent.move is not None or assignment.is_moving:
        problems.append(error("operation_under_way", where="group", group=spec.name))
    elif target is not None and target.node == assignment.owner:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    elif target is not None:
        placement_state = PlacementState(view, change_context.at_s)
        found = placement_violation(placement_state, spec, target.node) or blocking_failed_check(
            placement_state, spec, target.node
        )
        if found is not None and not request.queue:
            reason = format_reason(view, found)
            problems.append(error("node_cannot_own", where="to", group=spec.name, node=target.name, reason=reason))
    elif not request.queue:
        placement_state = PlacementState(view, change_context.at_s)
        placement = rank_nodes(placement_state, spec, "move", without=frozenset({assignment.owner}))
        if placement.best is None:
            others = [reason for reason in placement.against if reason.node != assignment.owner]
            reasons = "; ".join(format_reason(view, reason) for reason in others)
            steps = "; or ".join(steps_to_make_nodes_eligible(placement_state, spec, others))
            if not others:
                problems.append(error("no_other_node", where="group", group=spec.name))
            elif steps:
                problems.append(error("nowhere_to_go", where="group", group=spec.name, reasons=reasons, steps=steps))
            else:
                problems.append(error("nowhere_to_go_yet", where="group", group=spec.name, reasons=reasons))
    advises_to_wait = any(one.code in {"node_cannot_own", "nowhere_to_go_yet"} for one in problems)
    problems += group_state_problems(view, spec) if advises_to_wait else ()  # these name the ways out
    to = target.node if target is not None else 0
    if not problems and not request.force and (why := unready_target(view, spec, to, change_context.at_s)) is not None:
        command = ("group", "move", spec.name, *(("--to", target.name) if target is not None else ()))
        problems += unready_target_errors(view, {spec.id: why}, *command) if why.node == to or not to else ()
    problems += [] if ignore_locked else group_locked_problems(view, spec.id)
    problems += maintenance_problems(view, spec, change_context.at_s)
    if spec.locked_from_moving:
        problems.append(error("group_locked_from_moving", where="group", group=spec.name))
    if problems:
        raise Refused(problems)
    move = GroupMoveRequest(
        id=change_context.audit_id,
        to=to,
        reason=change_context.reason,
        author=change_context.author,
        return_on_error=request.return_on_error,
        queue=request.queue,
    )
    detail = f"to {target.name}" if target else "to the best node"
    change = change_group_intent(
        view,
        spec,
        replace(intent, move=move),
        change_context,
        "move",
        operation=move.id,
        left=assignment.owner if assignment is not None else 0,
        detail=detail,
    )
    warnings = tuple(_switchover_warnings(view, spec, move.to, change_context))
    return replace(change, result=replace(change.result, warnings=warnings))


def _switchover_warnings(
    view: ClusterView, group: GroupSpec, to: int, change_context: ChangeContext
) -> Iterator[Problem]:
    spec = replicated_resource(view, group.id)
    if spec is None or not is_primary_running(view, spec):
        return
    owner = view.assignments[group.id].record.owner
    if (status := replica_statuses(view, spec.id).get(owner)) is not None and status.problem:
        yield warning("moved_primary_has_problem", where="group", group=group.name, why=status.problem)
    if not to:
        best = rank_nodes(PlacementState(view, change_context.at_s), group, "move", without=frozenset({owner})).best
        to = best.node if best is not None else 0
    if (
        to and missing_standbys_after_move(view, spec, to) and not change_context.preview
    ):  # a preview lists this in its steps
        yield warning("commits_will_wait", where="group", group=group.name)


def cancel_move(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Cancel the move of a group.

    A queued move is deleted. If the move has started, the group returns to its previous node.
    """
    spec = find_or_refuse(find_group, view, name)
    intent = view.intent(spec.id)
    if not can_cancel_move(view, spec.id):
        raise Refused([error("nothing_to_cancel", where="group", group=spec.name)])
    if intent.move is not None and intent.move.cancels:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    move = GroupMoveRequest(
        id=change_context.audit_id, reason=change_context.reason, author=change_context.author, cancels=True
    )
    return change_group_intent(view, spec, replace(intent, move=move), change_context, "cancel-move", operation=move.id)

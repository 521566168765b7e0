"""List long-running operations, such as moves and drains, and cancel one by its id.

The request that starts an operation returns the operation's id. The change history uses the same id.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import assert_never

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit_record
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.context import Context
from quorate.control.execution.read_context import cache_freshness, format_rfc3339
from quorate.control.groups.move import cancel_move
from quorate.control.groups.procedures import cancelled_problem, describe_step, end_procedure
from quorate.control.nodes.pause_drain_stop import resume_node
from quorate.control.nodes.rolling_update import cancel_rolling_update
from quorate.core.membership.upgrade_order import pending_upgrade
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.history.change_id import change_id_time_s
from quorate.model.problems import Refused, error, quote_name
from quorate.model.text.formatting import pluralize
from quorate.schema.changes import Operation, OperationList, OperationVerb
from quorate.schema.nodes import ResumeRequest


def list_operations(context: Context) -> OperationList:
    """Return the operations in progress, oldest first."""
    found = sorted(_in_progress(context.view), key=lambda one: one.id)
    ended = sorted((one for one in _procedures(context.view) if one.state != "running"), key=lambda one: one.id)
    return OperationList(as_of=cache_freshness(context), operations=tuple(found), ended=tuple(ended))


def _procedures(view: ClusterView) -> Iterator[Operation]:
    for procedure in (known.record for known in view.procedures.values()):
        yield Operation(
            id=procedure.id,
            verb=procedure.verb,
            kind="group",
            name=procedure.name,
            author=procedure.author,
            reason=procedure.reason,
            began_at=format_rfc3339(change_id_time_s(procedure.id) or 0.0),
            progress=describe_step(procedure),
            state=procedure.state,
            ended_at=format_rfc3339(procedure.ended_s) if procedure.ended_s else "",
            problems=procedure.problems,
        )


def _in_progress(view: ClusterView) -> Iterator[Operation]:
    yield from (one for one in _procedures(view) if one.state == "running")
    for group, intent in view.intents.items():
        move = intent.record.move
        if move is not None and not move.cancels and group in view.groups:
            verb: OperationVerb = "online" if move.starts else "move"
            yield _operation(view, move.id, verb, group=group, author=move.author, reason=move.reason, to=move.to)
    if (update := view.rolling_update) is not None:
        node = update.record.progress.remaining[0]
        yield _operation(view, update.record.id, "rolling-update", node=node, author=update.record.author)
    for number, known in view.node_intents.items():
        wanted = known.record
        if wanted.drain and _has_groups(view, number):
            yield _operation(view, wanted.drain, "drain", node=number, to=wanted.drain_target)
        if wanted.eviction is not None:
            eviction = wanted.eviction
            yield _operation(view, eviction.id, "evict", node=number, author=eviction.author, reason=eviction.reason)
        if wanted.rebuild:
            yield _operation(view, wanted.rebuild, "rebuild-member", node=number)
        if request := pending_upgrade(view, number):
            yield _operation(view, request, "upgrade", node=number)


def _has_groups(view: ClusterView, node: int) -> bool:
    return any(known.record.owner == node for known in view.assignments.values())


def _operation(
    view: ClusterView,
    id: str,  # noqa: A002
    verb: OperationVerb,
    *,
    group: str = "",
    node: int = 0,
    author: str = "",
    reason: str = "",
    to: int = 0,
) -> Operation:
    return Operation(
        id=id,
        verb=verb,
        kind="group" if group else "node",
        name=view.groups[group].record.name if group else node_name(view, node),
        to=node_name(view, to) if to else "",
        author=author,
        reason=reason,
        began_at=format_rfc3339(change_id_time_s(id) or 0.0),
    )


def cancel_operation(view: ClusterView, operation: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Cancel the operation with this id: a move, a drain, a rolling update, or an eviction whose node still has groups.

    A deletion or a rolling restart begins no further step.

    If the operation moves several groups, all these moves are canceled. Raises Refused if no such operation is in
    progress, or if it cannot be canceled.
    """
    found = [one for one in _in_progress(view) if one.id == operation]
    if not found:
        raise Refused([error("operation_not_under_way", where="id", id=quote_name(operation))])
    if len(found) == 1:
        return _cancel(view, found[0], change_context)
    combined = TransactionBuilder(view)
    for one in found:
        combined.add(_cancel(combined.view, one, change_context))
    names = tuple(one.name for one in found)
    change = combined.build(ChangeResult(id=operation, name=", ".join(names)))
    return with_audit_record(
        change,
        change_context,
        verb="cancel move",
        kind="cluster",
        object_id=operation,
        object_name=f"Cancel {pluralize(len(found), 'operation')}",
        objects=names,
    )


def _cancel(view: ClusterView, operation: Operation, change_context: ChangeContext) -> Transaction[ChangeResult]:
    match operation.verb:
        case "move" | "online":
            return cancel_move(view, operation.name, change_context)
        case "drain" | "evict":
            return resume_node(view, operation.name, ResumeRequest(), change_context)
        case "rolling-update":
            return cancel_rolling_update(view, change_context)
        case "delete" | "rolling-restart":
            procedure = next(known.record for known in view.procedures.values() if known.record.id == operation.id)
            why = [cancelled_problem(procedure, f"{change_context.author} has cancelled it")]
            return end_procedure(view, procedure, "cancelled", why, change_context)
        case "rebuild-member" | "upgrade":
            where, name = quote_name(operation.id), operation.name
            raise Refused([error("operation_cannot_be_cancelled", where="id", id=where, node=name)])
        case _:
            assert_never(operation.verb)

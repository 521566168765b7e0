"""Start a group on a given node, in one request.

The request is validated both as a start (`control.groups.group`) and as a move (`control.groups.move`). The start and
the move are written atomically, so the group does not first start on its old node.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.lookup import find_group, find_node
from quorate.control.groups.group import start_group
from quorate.control.groups.move import move_group
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, Refused
from quorate.schema.groups import MoveRequest


def start_group_on_node(
    view: ClusterView,
    name: str,
    to: str,
    change_context: ChangeContext,
    *,
    ignore_locked: bool = False,
    ignore_start_order: bool = False,
) -> Transaction[ChangeResult]:
    """Start the group on a given node. Raises Refused with everything that prevents the move or the start."""
    problems: list[Problem] = []
    spec, target = find_group(view, name, problems), find_node(view, to, problems, "to")
    if spec is None or target is None:
        raise Refused(problems)
    known = view.assignments.get(spec.id)
    is_owner = known is None or known.record.owner == target.node
    online: Transaction[ChangeResult] | None = None
    move: Transaction[ChangeResult] | None = None
    try:
        online = start_group(
            view,
            spec.id,
            change_context,
            ignore_locked=ignore_locked,
            ignore_start_order=ignore_start_order,
            on_current_owner=is_owner,
        )
    except Refused as refused:
        problems += refused.problems
    request = MoveRequest(to=target.name, return_on_error=False)  # the group does not run on its owner, either
    try:
        move = move_group(view, spec.id, request, change_context, ignore_locked=ignore_locked)
    except Refused as refused:
        problems += [problem for problem in refused.problems if problem not in problems]
    if online is None or move is None or problems:
        raise Refused(problems)
    if not move.result.changed:
        return online
    combined = TransactionBuilder(view)
    combined.add(online)
    combined.add(move_group(combined.view, spec.id, request, change_context, ignore_locked=ignore_locked))
    return with_audit(combined.build(move.result), change_context, "online", "group", f"on {target.name}")

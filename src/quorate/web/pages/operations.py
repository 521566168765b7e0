"""The results at the top of every page: the user's own changes, and the operations of the cluster."""

from collections.abc import Iterable
from typing import Final

from quorate.model.base import replace
from quorate.output.times import DisplayClock
from quorate.schema.changes import Operation, OperationList
from quorate.web.results import OperationResult

MAX_SHOWN_OPERATIONS: Final = 5
SUCCESS_SHOWN_S: Final = 300.0
"""A failure is shown for as long as the cluster keeps it."""
_TITLES: Final = {
    "delete": "Destroy {}",
    "rolling-restart": "Restart all replicas of {}",
    "move": "Move {}",
    "online": "Start {}",
    "drain": "Drain {}",
    "evict": "Evict {}",
}
"""The operations that the console can start. A rolling update has a panel of its own."""


def operation_title(operation: Operation) -> str:
    """Return what an operation does, as the button that starts it says."""
    return _TITLES.get(operation.verb, f"{operation.verb} {{}}").replace("{}", operation.name)


def page_results(own: Iterable[OperationResult], found: OperationList, clock: DisplayClock) -> list[OperationResult]:
    """Return the flash messages, and the operations that they do not cover.

    The operations come from the cluster database, so every user sees them on every node.
    """
    recent = (one for one in found.ended if one.state == "failed" or clock.age_s(one.ended_at) < SUCCESS_SHOWN_S)
    operations = {one.id: one for one in (*recent, *found.operations) if one.verb in _TITLES}
    mine = [_with_operation(one, operations.pop(one.operation, None)) for one in own]
    others = [
        _with_operation(OperationResult(operation_title(one) + (one.author and f", by {one.author}"), "pending"), one)
        for one in operations.values()
    ]
    return [*others[-MAX_SHOWN_OPERATIONS:], *mine]


def _with_operation(result: OperationResult, operation: Operation | None) -> OperationResult:
    if operation is None:
        return result
    if operation.state != "running":
        return replace(result, outcome=operation.state, problems=operation.problems, failure="this has failed")
    if not operation.progress:
        return result
    return replace(result, progress=operation.progress, problems=(), cancel=f"/operations/{operation.id}/cancel")

"""Record, show and cancel a rolling update. Its client executes the steps."""

from __future__ import annotations

from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, delete, put, with_audit
from quorate.control.execution.read_context import format_rfc3339
from quorate.control.groups.writes import guard_node_intent
from quorate.control.nodes.join import MAX_NODES
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.rolling_update import RollingUpdate, UpdateProgress
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.text.formatting import format_time_span, printable_text
from quorate.schema.rolling_update import RollingUpdateView, UpdateProgressRequest

MAX_TEXT_LENGTH: Final = 500
USUAL_REBOOT_S: Final = 600.0
ABANDONED_AFTER_S: Final = 3600.0
"""After so long without a step, the status warns. The client has probably been killed."""


def record_progress(
    view: ClusterView, request: UpdateProgressRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Begin a rolling update, record its next step, or end it. Only one update can be open."""
    known, progress = view.rolling_update, _cleaned(view, request.progress)
    if known is not None and known.record.digest != request.digest[:MAX_TEXT_LENGTH]:
        raise Refused([error("other_update_is_open", author=known.record.author, id=known.record.id)])
    if request.previous_token != (known.record.token if known is not None else ""):
        raise Refused([error("update_superseded")])
    made = RollingUpdate(
        id=known.record.id if known is not None else change_context.audit_id,
        author=known.record.author if known is not None else change_context.author,
        digest=request.digest[:MAX_TEXT_LENGTH],
        token=printable_text(request.token[:MAX_TEXT_LENGTH]),
        at_s=change_context.at_s,
        progress=progress,
    )
    write = put(keys.ROLLING_UPDATE, made) if progress.remaining else delete(keys.ROLLING_UPDATE)
    step = (
        f"{node_name(view, progress.remaining[0])}: {progress.problem or progress.step}" if progress.remaining else ""
    )
    change = Transaction((unchanged_guard(keys.ROLLING_UPDATE, known),), (write,), _result(view))
    return with_audit(change, change_context, "rolling-update", "cluster", step or "the last node is done")


def cancel_rolling_update(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """End the open rolling update. The node that it has drained takes groups again, but none moves back."""
    assert view.rolling_update is not None
    progress = view.rolling_update.record.progress
    node, intent = progress.remaining[0], view.node_intent(progress.remaining[0])
    guards = (unchanged_guard(keys.ROLLING_UPDATE, view.rolling_update), guard_node_intent(view, node))
    resumes = progress.resumes and intent.paused and not intent.stopping and intent.eviction is None
    resumed = (put(f"{keys.INTENT_NODE}{node}", intent.resumed()),) if resumes else ()
    change = Transaction(guards, (delete(keys.ROLLING_UPDATE), *resumed), _result(view))
    return with_audit(change, change_context, "cancel-update", "cluster")


def rolling_update_view(view: ClusterView) -> RollingUpdateView | None:
    """Return the open rolling update, without its digest."""
    if view.rolling_update is None:
        return None
    one = view.rolling_update.record
    since = format_rfc3339(one.at_s)
    return RollingUpdateView(id=one.id, author=one.author, token=one.token, since=since, progress=one.progress)


def is_restarted_by_update(view: ClusterView, node: int, wall_s: float) -> bool:
    """Return True if a rolling update has recently begun to restart or reboot this node, and has not stopped."""
    one = view.rolling_update.record if view.rolling_update is not None else None
    if one is None or one.progress.problem or wall_s - one.at_s >= USUAL_REBOOT_S:
        return False
    return (one.progress.remaining[0], one.progress.step) == (node, "restart")


def rolling_update_warnings(view: ClusterView, wall_s: float) -> list[Problem]:
    """Return a warning if the open rolling update has stopped, or has made no progress for a long time."""
    one = view.rolling_update.record if view.rolling_update is not None else None
    if one is None or not (one.progress.problem or wall_s - one.at_s >= ABANDONED_AFTER_S):
        return []
    why = one.progress.problem or f"its step '{one.progress.step}' began {format_time_span(wall_s - one.at_s)} ago"
    node = node_name(view, one.progress.remaining[0])
    return [warning("update_unfinished", where="cluster", author=one.author, node=node, why=why, id=one.id)]


def _cleaned(view: ClusterView, given: UpdateProgress) -> UpdateProgress:
    """Limit the size of the record. Unknown nodes stay in it, because a node can be evicted during an update."""
    return replace(
        given,
        remaining=given.remaining[:MAX_NODES],
        done=given.done[:MAX_NODES],
        groups=tuple(group for group in dict.fromkeys(given.groups) if group in view.stored_groups),
        incarnation=printable_text(given.incarnation[:MAX_TEXT_LENGTH]),
        boot_id=printable_text(given.boot_id[:MAX_TEXT_LENGTH]),
        client_host=printable_text(given.client_host[:MAX_TEXT_LENGTH]),
        problem=printable_text(given.problem[:MAX_TEXT_LENGTH]),
    )


def _result(view: ClusterView) -> ChangeResult:
    return ChangeResult(id=view.cluster_spec.id, name=view.cluster_spec.name)

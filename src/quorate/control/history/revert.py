"""Revert a past configuration change. The revert is validated and recorded as a new change (decision 0072).

A revert restores only the fields that the past change touched. It runs the regular create, change and delete commands
on a copy of the cluster state, then commits all their writes in one transaction.

The revert is refused if any of these commands is refused. It is also refused if it would have to restore a read-only
value, such as a node's number.
"""

from __future__ import annotations

from collections.abc import Callable

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit_record
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.context import Context
from quorate.control.execution.executor import execute
from quorate.control.execution.specs import cached_spec_dict, changed_fields, flatten_spec, spec_class_of, spec_name
from quorate.control.history.past_changes import ChangeHistory, RecordedChange, read_history
from quorate.control.history.revert_commands import RevertTarget, revert_commands
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.history.changes import JsonObject, KeyEdit
from quorate.model.problems import Problem, Refused, Severity, error, warning
from quorate.model.text.formatting import humanize_identifier


async def revert_change(
    context: Context, id_or_revision: str, change_context: ChangeContext, *, force: bool
) -> ChangeResult:
    """Revert the change with this id or revision.

    Raises Refused with all problems that prevent the revert, and otherwise the same errors as `execute`.
    """
    history = await read_history(context)
    past = history.find(id_or_revision)

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return build_revert(view, history, past, change_context, force=force)

    return await execute(context, command, change_context)


def build_revert(
    view: ClusterView, history: ChangeHistory, past: RecordedChange, change_context: ChangeContext, *, force: bool
) -> Transaction[ChangeResult]:
    """Build the transaction that reverts the change `past`. Raises Refused if that is not possible."""
    record = past.record
    if not past.edits:
        if past.left_out:
            raise Refused([error("change_not_kept", where="change", revision=past.revision)])
        raise Refused([error("nothing_to_revert", where="change", revision=past.revision)])
    problems, wanted = list[Problem](), dict[str, JsonObject | None]()
    for edit in past.edits:
        wanted[edit.key] = _reverted_object(view, history, past, edit, problems, force=force)
    stopping = [problem for problem in problems if problem.severity is Severity.ERROR]
    if stopping:
        raise Refused(stopping)
    combined = TransactionBuilder(view)
    for step in revert_commands(RevertTarget(view, wanted)):
        _apply_step(combined, step, change_context, stopping, problems)
    if not stopping:
        stopping += _not_restored_problems(combined.view, wanted)
    if stopping:
        raise Refused(list(dict.fromkeys(stopping)))
    done = ChangeResult(
        id=record.object_id,
        name=record.object_name or record.object_id,
        changed=bool(combined.writes),
        warnings=tuple(problems),
    )
    change = combined.build(done)
    if not combined.writes:
        return change
    detail = f"reverted revision {past.revision}: {record.verb} {record.kind} {record.object_name}, by {record.author}"
    return with_audit_record(
        change, change_context, verb="revert", kind=record.kind, object_id=record.object_id,
        object_name=record.object_name, detail=detail,
    )  # fmt: skip


def _apply_step(
    combined: TransactionBuilder,
    step: Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]],
    change_context: ChangeContext,
    found: list[Problem],
    warnings: list[Problem],
) -> None:
    try:
        change = step(combined.view, change_context)
        combined.add(change)
        warnings += change.result.warnings
    except Refused as refused:
        found += refused.problems


def _reverted_object(
    view: ClusterView,
    history: ChangeHistory,
    past: RecordedChange,
    edit: KeyEdit,
    problems: list[Problem],
    *,
    force: bool,
) -> JsonObject | None:
    """Return an object's current spec with `edit` undone. Append to `problems` if a later change conflicts."""
    now, kind, name = cached_spec_dict(view, edit.key), _kind(edit.key), spec_name(edit.key, edit.before, edit.after)
    if edit.before is not None and now is None and edit.after is not None:
        later = _later_changes(history, past, edit.key)
        problems.append(error("deleted_since", where=name, kind=kind, name=name, changes=later))
        return None
    if now is None:
        return edit.before
    old, new, current = (
        flatten_spec(edit.key, edit.before),
        flatten_spec(edit.key, edit.after),
        flatten_spec(edit.key, now),
    )
    merges = edit.before is not None and edit.after is not None
    if merges:
        fields = [name for name in changed_fields(old, new) if current.get(name) not in (old.get(name), new.get(name))]
    else:  # the object was created again, or it was changed after its creation
        fields = list(changed_fields(new or old, current))
    if fields:
        field_names, later = ", ".join(fields), _later_changes(history, past, edit.key)
        problems.append(
            warning("later_change_lost", where=name, kind=kind, name=name, fields=field_names, changes=later)
            if force
            else error(
                "changed_since", where=name, override="--force", kind=kind, name=name, fields=field_names, changes=later
            )
        )
    return _with_edit_undone(edit, now) if merges else edit.before


def _with_edit_undone(edit: KeyEdit, now: JsonObject) -> JsonObject:
    before, after, made = edit.before or {}, edit.after or {}, dict(now)
    for field in dict.fromkeys((*before, *after)):
        old, new = before.get(field), after.get(field)
        if old == new:
            continue
        if isinstance(old, dict) or isinstance(new, dict):
            table = dict(made.get(field, {}))
            for entry in dict.fromkeys((*(old or {}), *(new or {}))):
                if (old or {}).get(entry) == (new or {}).get(entry):
                    continue
                if entry in (old or {}):
                    table[entry] = (old or {})[entry]
                else:
                    table.pop(entry, None)
            made[field] = table
        elif field in before:
            made[field] = old
        else:
            made.pop(field, None)
    return made


def _not_restored_problems(view: ClusterView, wanted: dict[str, JsonObject | None]) -> list[Problem]:
    found = []
    for key, value in wanted.items():
        now = cached_spec_dict(view, key)
        fields = changed_fields(flatten_spec(key, value), flatten_spec(key, now))
        if key == keys.SPEC_QUORUM:  # the coordinator clears these fields once it has removed the storage's vote
            fields = tuple(field for field in fields if field not in {"kind", "path", "profile"})
        elif key == keys.SPEC_CLUSTER:  # the coordinator sets this field once etcd uses the profile
            fields = tuple(field for field in fields if field != "settled_profile")
        if fields or (value is None) != (now is None):
            part = "the creation" if value is None else "the deletion" if now is None else ", ".join(fields)
            name = spec_name(key, value, now)
            found.append(error("cannot_revert", where=name, part=part, kind=_kind(key), name=name))
    return found


def _kind(key: str) -> str:
    return humanize_identifier((spec_class_of(key) or ("object",))[0])


def _later_changes(history: ChangeHistory, past: RecordedChange, key: str) -> str:
    """Return the revision and author of up to three changes that were made to `key` after the change `past`."""
    later = [
        f"revision {change.revision} by {change.record.author}"
        for change in reversed(history.changes)
        if change.revision > past.revision and any(edit.key == key for edit in change.edits)
    ]
    return ", ".join(later[-3:]) or "by the cluster itself"

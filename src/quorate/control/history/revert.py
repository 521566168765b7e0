"""Revert a past configuration change. The revert is validated and recorded as a new change.

A revert restores only the fields that the past change touched. It obeys the same rules as any other change
(`control.planner`). It is refused if it would have to restore what only the cluster sets, such as an evicted node.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit_record
from quorate.control.execution.context import Context
from quorate.control.execution.executor import WriteCheck, changed_view, commit_command
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import SecretHolder, missing_secret_warnings
from quorate.control.execution.specs import (
    cached_spec_dict,
    changed_fields,
    flatten_spec,
    spec_from_dict,
    spec_name,
    spec_to_dict,
)
from quorate.control.history.past_changes import ChangeHistory, RecordedChange, read_history
from quorate.control.planner import change_objects, restored_record
from quorate.control.rules.exclusive_values import canonical_value, exclusive_properties, taken_value_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.references import Target, target_of
from quorate.model.base import Value, replace
from quorate.model.history.changes import JsonObject, KeyEdit
from quorate.model.kinds import kind_of, kind_of_key, name_of
from quorate.model.problems import Problem, Refused, Severity, error, has_errors, warning
from quorate.model.resources.workload import ResourceSpec, should_be_online


async def revert_change(
    context: Context,
    id_or_revision: str,
    change_context: ChangeContext,
    *,
    force: bool,
    verify: WriteCheck | None = None,
) -> ChangeResult:
    """Revert the change with this id or revision.

    Raises Refused with all problems that prevent the revert, and otherwise the same errors as `execute`.
    """
    history = await read_history(context)
    past = history.find(id_or_revision)

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return build_revert(view, history, past, change_context, force=force)

    return (await commit_command(context, command, change_context, verify)).result


def build_revert(
    view: ClusterView, history: ChangeHistory, past: RecordedChange, change_context: ChangeContext, *, force: bool
) -> Transaction[ChangeResult]:
    """Build the transaction that reverts the change `past`. Raises Refused if that is not possible."""
    record = past.record
    if not past.edits:
        if past.left_out:
            raise Refused([error("change_not_kept", where="change", revision=past.revision)])
        raise Refused([error("nothing_to_revert", where="change", revision=past.revision)])
    problems, wanted = list[Problem](), dict[str, Value | None]()
    then, after = (_present_names(view, history.specs_at(revision)) for revision in (past.revision - 1, past.revision))
    for old in past.edits:
        edit = KeyEdit(
            key=old.key, before=_renamed(old.key, old.before, then), after=_renamed(old.key, old.after, after)
        )
        value = _reverted_object(view, history, past, edit, problems, force=force)
        wanted[edit.key] = _wanted_record(view, edit.key, value, change_context, problems)
    if has_errors(problems):
        raise Refused(dict.fromkeys(problem for problem in problems if problem.severity is Severity.ERROR))
    done = ChangeResult(id=record.object_id, name=record.object_name or record.object_id)
    change = change_objects(view, wanted, change_context, done, restores=True)
    if taken := [*_taken_value_problems(view, changed_view(view, change), wanted.values(), change_context.types)]:
        raise Refused(taken)
    created = (spec for key, spec in wanted.items() if isinstance(spec, SecretHolder) and view.spec(key) is None)
    problems += [one for spec in created for one in missing_secret_warnings(view, None, spec)]
    change = replace(change, result=replace(change.result, warnings=(*problems, *change.result.warnings)))
    if not change.writes:
        return change
    detail = f"reverted revision {past.revision}: {record.verb} {record.kind} {record.object_name}, by {record.author}"
    return with_audit_record(
        change, change_context, verb="revert", kind=record.kind, object_id=record.object_id,
        object_name=record.object_name, detail=detail,
    )  # fmt: skip


def _taken_value_problems(
    view: ClusterView, after: ClusterView, specs: Iterable[Value | None], types: TypeCatalogue
) -> Iterator[Problem]:
    """Yield an error for each exclusive value that another group now uses. The planner skips this in a revert."""
    for spec in (one for one in specs if isinstance(one, ResourceSpec)):
        before, manifest = view.resources.get(spec.id), types.find(spec.type)
        if manifest is not None and should_be_online(spec, after.intent(spec.group)):
            for one in exclusive_properties(manifest, spec):
                if before is None or canonical_value(one, before.record) != canonical_value(one, spec):
                    yield from taken_value_problems(after, spec, one, f"properties.{one.name}")


def _present_names(view: ClusterView, earlier: Mapping[str, JsonObject]) -> dict[Target, str]:
    """Return the present name of each object that had another one among the `earlier` records."""
    specs = ((value.get("name", ""), view.spec(key)) for key, value in earlier.items())
    return {
        (kind_of(now).name, True, name.casefold()): name_of(now) for name, now in specs if now and name_of(now) != name
    }


def _renamed(key: str, value: JsonObject | None, names: Mapping[Target, str]) -> JsonObject | None:
    """Return an earlier record with the present names of the objects to which it refers."""
    if value is None or not names:
        return value
    spec = spec_from_dict(key, value)
    return spec_to_dict(kind_of(spec).translated(spec, lambda one, name: names.get(target_of(one, name), name)))


def _wanted_record(
    view: ClusterView, key: str, value: JsonObject | None, change_context: ChangeContext, problems: list[Problem]
) -> Value | None:
    """Return the record that brings back `value`. Append to `problems` if a part of it cannot come back."""
    kind, current = kind_of_key(key), view.spec(key)
    assert kind is not None, key
    spec = restored_record(view, spec_from_dict(key, value), change_context) if value is not None else None
    if isinstance(spec, SecretHolder) and isinstance(current, SecretHolder):  # the history has no values of secrets
        spec = replace(spec, secrets={name: one for name, one in current.secrets.items() if name in spec.secrets})
    if spec is not None:
        differing = changed_fields(flatten_spec(key, value), flatten_spec(key, spec_to_dict(spec)))
        part = ", ".join(field for field in differing if field not in kind.derived)
    else:
        part = "" if kind.editable is None else "the creation" if value is None else "the deletion"
    if part:
        name = spec_name(key, value, cached_spec_dict(view, key))
        problems.append(error("cannot_revert", where=name, part=part, kind=kind.noun, name=name))
    return spec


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


def _kind(key: str) -> str:
    return kind.noun if (kind := kind_of_key(key)) is not None else "object"


def _later_changes(history: ChangeHistory, past: RecordedChange, key: str) -> str:
    """Return the revision and author of up to three changes that were made to `key` after the change `past`."""
    later = [
        f"revision {change.revision} by {change.record.author}"
        for change in reversed(history.changes)
        if change.revision > past.revision and any(edit.key == key for edit in change.edits)
    ]
    return ", ".join(later[-3:]) or "by the cluster itself"

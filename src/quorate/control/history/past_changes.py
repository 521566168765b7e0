"""List past configuration changes, and show one change or the diff between two revisions.

Each change has an audit record, written in the same transaction. Changes are ordered by etcd revision, because their
timestamps come from different clocks.

An older configuration is reconstructed by undoing every later change, newest first. Automatic changes, such as the
discovery of a network, cannot be undone in this way, because their previous values are not recorded.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable
from functools import partial
from typing import Final

from quorate.control.execution.context import Context
from quorate.control.execution.executor import read_store, retry_read
from quorate.control.execution.lookup import find_group, find_resource, parse_uint
from quorate.control.execution.pagination import PageRequest
from quorate.control.execution.specs import diff_object, spec_to_dict, with_missing_objects
from quorate.core.drills import describe_drill_outcome
from quorate.core.incidents.planned_moves import describe_moves
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import CorruptData, LocalValue, decode, replace
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.history.changes import (
    ChangeEditsRecord,
    ConfigurationDiff,
    HistoryPrunePoint,
    JsonObject,
    KeyEdit,
    MovedGroupView,
    PastChangeView,
    unpack_edits,
)
from quorate.model.kinds import kind_of_key
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.records import KeyValue, StoreSnapshot
from quorate.schema.history import PastChange, PastChanges

HISTORY_READ_TIMEOUT_S: Final = 15.0
BATCH_SIZE: Final = 500
"""How many audit records a search reads at once. Reading the whole history would fragment the daemon's heap."""


class RecordedChange(LocalValue):
    """One change in the history: its audit record, and the old and new values."""

    id: str
    revision: int
    record: AuditRecord
    edits: tuple[KeyEdit, ...] = ()
    left_out: int = 0


class ChangeHistory(LocalValue):
    """All recorded changes, newest first, and the current specs."""

    revision: int
    floor: int
    changes: tuple[RecordedChange, ...]
    current_specs: dict[str, JsonObject]

    def find(self, id_or_revision: str) -> RecordedChange:
        """Return the change with this id or revision. Raises Refused if there is no such change."""
        wanted, revision = id_or_revision.upper(), parse_uint(id_or_revision)
        for change in self.changes:
            if change.id == wanted or change.revision == revision:
                return change
        if revision is not None and revision <= self.floor:
            raise Refused([_history_truncated_error(revision, self.floor)])
        raise Refused([error("change_unknown", where="change", change=quote_name(id_or_revision))])

    def specs_at(self, revision: int) -> dict[str, JsonObject]:
        """Return the specs as they were at an earlier store revision."""
        state = dict(self.current_specs)
        for change in self.changes:
            if change.revision <= revision:
                break
            for edit in change.edits:
                if edit.before is None:
                    state.pop(edit.key, None)
                else:
                    state[edit.key] = edit.before
        return state


async def read_history(context: Context) -> ChangeHistory:
    """Read the whole history from the store.

    Raises TemporarilyRefused if the store cannot be read, and Refused if a record is corrupt.
    """
    snapshot = await read_store(
        context, (keys.HISTORY_PRUNE_POINT,), ("spec/", keys.AUDIT, keys.CHANGE_VALUES), HISTORY_READ_TIMEOUT_S
    )
    try:
        return _build_history(snapshot)
    except CorruptData as damaged:
        raise Refused([error("history_damaged", where=damaged.where, problem=damaged)]) from damaged


def _build_history(snapshot: StoreSnapshot) -> ChangeHistory:
    changes, values, now, floor = list[RecordedChange](), dict[str, ChangeEditsRecord](), dict[str, JsonObject](), 0
    for item in snapshot.items:
        if item.key.startswith(keys.CHANGE_VALUES):
            values[item.key.removeprefix(keys.CHANGE_VALUES)] = decode(item.value, ChangeEditsRecord, item.key)
    for item in snapshot.items:
        if item.key.startswith(keys.AUDIT):
            own = item.key.removeprefix(keys.AUDIT)
            kept = values.get(own, ChangeEditsRecord())
            try:
                record = decode(item.value, AuditRecord, item.key)
            except CorruptData:
                record = AuditRecord(at="", author="", verb="damaged", kind="record", object_id=own)
            edits = unpack_edits(kept, keys.CHANGE_VALUES + own)
            changes.append(RecordedChange(own, item.mod_revision, record, edits, kept.left_out))
        elif item.key == keys.HISTORY_PRUNE_POINT:
            floor = decode(item.value, HistoryPrunePoint, item.key).revision
        elif (kind := kind_of_key(item.key)) is not None:
            now[item.key] = spec_to_dict(decode(item.value, kind.spec, item.key))
    changes.sort(key=lambda change: change.revision, reverse=True)
    return ChangeHistory(snapshot.position.revision, floor, tuple(changes), now)


async def show_change(context: Context, id_or_revision: str) -> PastChangeView:
    """Return one change with its old and new values. May raise Refused or TemporarilyRefused."""
    history = await read_history(context)
    change = history.find(id_or_revision)
    earlier = (one for revision in (change.revision - 1, change.revision) for one in history.specs_at(revision).items())
    return to_past_change_view(with_missing_objects(context.view, earlier), change)


def to_past_change_view(view: ClusterView, change: RecordedChange) -> PastChangeView:
    """Convert a past change to its API representation, using the current names of all objects."""
    record = change.record
    found = (diff_object(view, edit.key, edit.before, edit.after) for edit in change.edits)
    moves = view.planned_moves.get(change.revision)
    return PastChangeView(
        id=change.id,
        revision=change.revision,
        at=record.at,
        author=record.author,
        reason=record.reason,
        what=record.object_name if record.objects else f"{record.verb} {record.kind} {record.object_name}".strip(),
        detail=record.detail,
        objects=tuple(one for one in found if one is not None),
        values_kept=bool(change.edits),
        moved_groups=tuple(
            MovedGroupView(
                group=group.name,
                previous_owner=node_name(view, group.previous_owner),
                owner=node_name(view, group.owner),
                outcome=group.outcome,
                why=group.why,
                duration_ms=group.duration_ms,
            )
            for group in (moves.record.groups if moves is not None else ())
        ),
        more_moved_groups=moves.record.more_groups if moves is not None else 0,
    )


async def diff_revisions(context: Context, since: str, until: str, about: str) -> ConfigurationDiff:
    """Return how the cluster configuration differs between two store revisions.

    Each revision is given as a number or as the id of a change. An empty `until` means now. `about` selects one object
    by its name or id. May raise Refused or TemporarilyRefused.
    """
    if not since:
        raise Refused([error("history_start_missing", where="since")])
    history = await read_history(context)
    first = _resolve_revision(history, since, "since")
    last = _resolve_revision(history, until, "until") if until else history.revision
    if last < first:
        first, last = last, first
    before, after = history.specs_at(first), history.specs_at(last)
    names = _names_of(context.view, about)
    found, view = [], with_missing_objects(context.view, (before | after).items())
    for key in sorted({*before, *after}):
        one = diff_object(view, key, before.get(key), after.get(key))
        if one is not None and (not about or _is_named(names, one.name, key.rpartition("/")[2])):
            found.append(one)
    if about and not found:
        unchanged = (one for key, spec in after.items() if (one := diff_object(view, key, None, spec)))
        if not any(_is_named(names, one.name, one.key.rpartition("/")[2]) for one in unchanged):
            name = quote_name(about)
            raise Refused([error("compared_object_unknown", where="object", name=name, since=first, until=last)])
    gaps = tuple(
        f"revision {change.revision}: the change was too large to keep its values (objects: {change.left_out})"
        for change in history.changes
        if change.left_out and first < change.revision
    )
    return ConfigurationDiff(since=first, until=last, objects=tuple(found), incomplete=gaps)


def _resolve_revision(history: ChangeHistory, id_or_revision: str, where: str) -> int:
    revision = parse_uint(id_or_revision)
    if revision is None:
        return history.find(id_or_revision).revision
    if revision > history.revision:
        raise Refused([error("revision_unknown", where=where, revision=revision, newest=history.revision)])
    if revision < history.floor:
        raise Refused([_history_truncated_error(revision, history.floor)])
    return revision


def _names_of(view: ClusterView, about: str) -> set[str]:
    """Return the casefolded names and ids of the object `about`. For a group, add its resources' ids."""
    spec, group = find_resource(view, about, []) if "/" in about else None, find_group(view, about, [])
    names = (about, spec.id, view.resource_name(spec)) if spec else (about,)
    return {name.casefold() for name in (*names, *(view.resources_of.get(group.id, {}) if group else ()))}


def _is_named(names: set[str], *recorded: str) -> bool:
    return any(not names.isdisjoint((one, one.rpartition("/")[2])) for one in map(str.casefold, recorded))


def _history_truncated_error(revision: int, floor: int) -> Problem:
    return error("history_compacted", where="change", revision=revision, floor=floor)


DEFAULT_PAGE_SIZE: Final = 50


async def list_history(context: Context, page: PageRequest, about: str, text: str = "") -> PastChanges:
    """Return a page of the configuration change history, newest first.

    The page's cursor is the id or revision of a change. `about` filters by an object's name or id. `text` filters by
    words, which must all occur in the audit record. May raise Refused or TemporarilyRefused.
    """
    wanted = page.limit or DEFAULT_PAGE_SIZE
    if not (about or text or page.after):  # the console and `quorate top` ask for this page again and again
        read = partial(context.store.read_page, keys.AUDIT, wanted, newest=True, timeout_s=HISTORY_READ_TIMEOUT_S)
        newest = await retry_read(context, read)
        if not (found := _select(context.view, newest.items, wanted, None, about, text)).damaged:
            return replace(found, total=newest.total)
    before = await _revision_of(context, page.after) if page.after else None
    found = PastChanges(changes=(), total=0)
    async for items in _audit_records(context):
        more = _select(context.view, items, wanted, before, about, text)
        changes = sorted((*found.changes, *more.changes), key=lambda change: change.revision, reverse=True)
        found = PastChanges(
            changes=tuple(changes[:wanted]), total=found.total + more.total, damaged=found.damaged + more.damaged
        )
    return found


async def _audit_records(context: Context) -> AsyncIterator[list[KeyValue]]:
    """Yield all audit records in batches, without those that are written meanwhile. May raise TemporarilyRefused."""
    after, revision = "", 0
    while True:
        read = partial(context.store.read_after, keys.AUDIT, after, BATCH_SIZE, timeout_s=HISTORY_READ_TIMEOUT_S)
        batch = await retry_read(context, read)
        revision = revision or batch.position.revision
        yield [item for item in batch.items if item.mod_revision <= revision]
        if len(batch.items) < BATCH_SIZE:
            return
        after = batch.items[-1].key.removeprefix(keys.AUDIT)


def _select(
    view: ClusterView, items: Iterable[KeyValue], wanted: int, before: int | None, about: str, text: str
) -> PastChanges:
    found, damaged, total, names = list[PastChange](), list[str](), 0, _names_of(view, about)
    for item in sorted(items, key=lambda item: item.mod_revision, reverse=True):
        is_known = before is not None and item.mod_revision >= before
        if not about and not text and (is_known or len(found) >= wanted):
            total += 1  # only counted, so no need to decode it
            continue
        try:
            record = decode(item.value, AuditRecord, item.key)
        except CorruptData:
            damaged.append(item.key)
            continue
        if about and not _is_named(names, record.object_name, record.object_id, *record.objects):
            continue
        searchable = f"{record.author} {record.verb} {record.kind} {record.object_name} {record.reason} {record.detail}"
        if not all(word in searchable.casefold() for word in text.casefold().split()):
            continue
        total += 1
        if not is_known and len(found) < wanted:
            past = PastChange(
                id=item.key.removeprefix(keys.AUDIT),
                revision=item.mod_revision,
                record=record,
                result=_operation_outcome(view, item.key.removeprefix(keys.AUDIT), item.mod_revision),
            )
            found.append(past)
    return PastChanges(changes=tuple(found), total=total, damaged=tuple(damaged))


def _operation_outcome(view: ClusterView, change_id: str, revision: int) -> str:
    moves, drill = view.planned_moves.get(revision), view.drills.get(change_id)
    if drill is not None:
        return describe_drill_outcome(drill.record)
    return describe_moves(view, moves.record) if moves is not None else ""


async def _revision_of(context: Context, id_or_revision: str) -> int:
    snapshot = await read_store(context, (keys.AUDIT + id_or_revision.upper(),), timeout_s=HISTORY_READ_TIMEOUT_S)
    found = snapshot.items[0].mod_revision if snapshot.items else parse_uint(id_or_revision)
    if found is None:
        raise Refused([error("change_unknown", where="after", change=quote_name(id_or_revision))])
    return found

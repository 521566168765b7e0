"""Record the old and new values of each configuration change, so that it can be reverted.

The record is written in the same transaction as the change. The old values come from the node's cache, so the
transaction fails if the cache was stale.
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterable
from typing import Final

from quorate.control.execution.change import Transaction, put
from quorate.control.execution.specs import cached_spec_dict, diff_object, spec_to_dict
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, decode, replace
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.common_properties import PROPERTY_SCHEMAS, find_common_property
from quorate.model.history.changes import FieldChange, KeyEdit, pack_edits
from quorate.model.kinds import kind_of_key
from quorate.model.records import Guard, KeyAbsent, Put, Write, unchanged_guard
from quorate.model.resources.properties import format_property_value

MAX_AUDIT_DETAIL_LENGTH: Final = 300


def audit_id[A: Value](change: Transaction[A]) -> str:
    """Return the id of the transaction's audit record, or "" if it has none."""
    found = (g.key for g in change.guards if isinstance(g, KeyAbsent) and g.key.startswith(keys.AUDIT))
    return next(found, "").removeprefix(keys.AUDIT)


def with_undo_record[A: Value](view: ClusterView, change: Transaction[A]) -> Transaction[A]:
    """Return the transaction with an undo record added, which holds the old and new configuration values."""
    own = audit_id(change)
    if not own:
        return change
    guarded = {each.key for each in change.guards}
    edits, guards = list[KeyEdit](), list[Guard]()
    for write in change.writes:
        if (kind := kind_of_key(write.key)) is None:
            continue
        before = cached_spec_dict(view, write.key)
        after = spec_to_dict(decode(write.value, kind.spec, write.key)) if isinstance(write, Put) else None
        if before == after:
            continue
        edits.append(KeyEdit(key=write.key, before=before, after=after))
        if write.key not in guarded:
            guards.append(unchanged_guard(write.key, view.known(write.key)))
    if not edits:
        return change
    writes = (
        _with_new_values_in_detail(view, one, edits) if one.key == keys.AUDIT + own else one for one in change.writes
    )
    kept = put(keys.CHANGE_VALUES + own, pack_edits(tuple(edits)))
    return replace(change, guards=(*change.guards, *guards), writes=(*writes, kept))


def _with_new_values_in_detail(view: ClusterView, write: Write, edits: Iterable[KeyEdit]) -> Write:
    assert isinstance(write, Put), write
    record = decode(write.value, AuditRecord, write.key)
    if record.detail or record.verb not in {"set", "change", "set-dependency"}:
        return write
    objects = filter(None, (diff_object(view, edit.key, edit.before, edit.after) for edit in edits))
    detail = ", ".join(_new_value(one.kind, field) for one in objects for field in one.fields)
    return put(write.key, replace(record, detail=textwrap.shorten(detail, MAX_AUDIT_DETAIL_LENGTH, placeholder=" …")))


def _new_value(kind: str, field: FieldChange) -> str:
    definition = (
        find_common_property(PROPERTY_SCHEMAS[kind].settable, field.field) if kind in PROPERTY_SCHEMAS else None
    )
    value = field.after if definition is None else format_property_value(definition, field.after)
    text = ",".join(map(str, value)) if isinstance(value, list) else "" if value is None else value
    return f"{field.field.rpartition('.')[2]}={text}"

"""Records of the old and new values of each configuration change (decision 0072).

The values are written in the same etcd transaction as the change and its audit record. Transactions have a size limit,
so large values are compressed.
"""

from __future__ import annotations

import zlib
from typing import Any, Final, Literal

from quorate.model.backup.compression import decompress
from quorate.model.base import Value, decode, encode
from quorate.model.monitoring.incident import IncidentOutcome

COMPRESSION_THRESHOLD_BYTES: Final = 16 << 10
MAX_COMPRESSED_EDIT_BYTES: Final = 300 << 10
MAX_RAW_EDIT_BYTES: Final = 32 << 20

JsonObject = dict[str, Any]


class KeyEdit(Value, frozen=True, kw_only=True):
    """The old and new value of one store key in a configuration change, without secrets.

    `before` is None if the change created the key, and `after` is None if the change deleted it.
    """

    key: str
    before: JsonObject | None = None
    after: JsonObject | None = None


class ChangeEditsRecord(Value, frozen=True, kw_only=True):
    """The old and new values of one configuration change, stored under the id of its audit record."""

    edits: tuple[KeyEdit, ...] = ()
    packed: bytes = b""
    """The compressed edits, if they are large."""
    left_out: int = 0
    """The number of edits that were too large to be stored."""


class HistoryPrunePoint(Value, frozen=True, kw_only=True):
    """The etcd revision up to which the history of configuration changes has been deleted."""

    revision: int


def pack_edits(edits: tuple[KeyEdit, ...]) -> ChangeEditsRecord:
    """Build the history record for a change's edits. Large edits are compressed, and oversized ones are omitted."""
    plain = encode(edits)
    if len(plain) < COMPRESSION_THRESHOLD_BYTES:
        return ChangeEditsRecord(edits=edits)
    packed = zlib.compress(plain)
    too_large = len(plain) > MAX_RAW_EDIT_BYTES or len(packed) > MAX_COMPRESSED_EDIT_BYTES
    return ChangeEditsRecord(left_out=len(edits)) if too_large else ChangeEditsRecord(packed=packed)


def unpack_edits(record: ChangeEditsRecord, where: str) -> tuple[KeyEdit, ...]:
    """Return the edits in a history record, decompressed if needed. Raise CorruptData if they are invalid."""
    if not record.packed:
        return record.edits
    return decode(decompress(record.packed, MAX_RAW_EDIT_BYTES, where), tuple[KeyEdit, ...], where)


ChangeAction = Literal["added", "changed", "removed"]


class FieldChange(Value, frozen=True, kw_only=True):
    """The change of one field, such as `properties.command_line`.

    `before` or `after` is None if the field had no value before or after the change.
    """

    field: str
    before: Any = None
    after: Any = None


class ObjectChange(Value, frozen=True, kw_only=True):
    """The change of one object, with every field that differs."""

    action: ChangeAction
    kind: str
    name: str
    key: str
    fields: tuple[FieldChange, ...] = ()


class MovedGroupView(Value, frozen=True, kw_only=True):
    """The outcome for one group that was moved by an administrator's request, as the history shows it."""

    group: str
    previous_owner: str
    """The node that the group left."""
    owner: str
    outcome: IncidentOutcome
    why: str = ""
    """The reason why the group is not online."""
    duration_ms: int = 0
    """Time from the stop order until the group was online again, or reached another final state."""


class PastChangeView(Value, frozen=True, kw_only=True):
    """One entry of the change history, with old and new values. `revision` is the store revision that it created."""

    id: str
    revision: int
    at: str
    author: str
    reason: str
    what: str
    detail: str
    objects: tuple[ObjectChange, ...]
    values_kept: bool
    """False if the change concerned no specification, or if its values were too large to be stored."""
    moved_groups: tuple[MovedGroupView, ...] = ()
    """The groups that moved because of the change, after the moves have ended."""
    more_moved_groups: int = 0
    """The number of further groups that moved, whose details are not stored."""


class ConfigurationDiff(Value, frozen=True, kw_only=True):
    """The differences between the configurations at two revisions."""

    since: int
    until: int
    objects: tuple[ObjectChange, ...]
    incomplete: tuple[str, ...] = ()
    """The changes between the two revisions whose values are not stored."""


class RevertRequest(Value, frozen=True, kw_only=True):
    """The options for reverting a change."""

    force: bool = False
    """If true, also revert fields that later changes have changed again. The values of the later changes are lost."""

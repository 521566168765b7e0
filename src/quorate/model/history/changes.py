"""How the history stores the old and new values of each change.

They are stored beside the change's audit record (decision 0072), for specs only (`control.execution.specs`),
as plain JSON objects without defaults. A large record is compressed, because it is part of the change's size-limited
transaction.
"""

from __future__ import annotations

import zlib
from typing import Any, Final, Literal

from quorate.model.backup.compression import decompress
from quorate.model.base import Value, decode, encode
from quorate.model.monitoring.incident import IncidentOutcome

PACKED_FROM_BYTES: Final = 16 << 10
MAX_VALUES_BYTES: Final = 300 << 10
"""Maximum size of a compressed record. Above it, the values are omitted, and the record says so."""
MAX_PLAIN_BYTES: Final = 32 << 20
"""Maximum uncompressed size of one change's values."""

Plain = dict[str, Any]


class Edit(Value, frozen=True, kw_only=True):
    """One key that a change wrote.

    `before` is None if the change created the key, and `after` is None if the change deleted it. Secrets are left out
    of both values.
    """

    key: str
    before: Plain | None = None
    after: Plain | None = None


class PastValues(Value, frozen=True, kw_only=True):
    """The values that one change replaced. The record has the same id as the audit record of the change."""

    edits: tuple[Edit, ...] = ()
    packed: bytes = b""
    """The compressed edits, if they are large."""
    left_out: int = 0
    """The number of edits that were too large to be stored."""


class HistoryFloor(Value, frozen=True, kw_only=True):
    """The pruning point of the history: all changes up to this store revision were deleted."""

    revision: int


def pack(edits: tuple[Edit, ...]) -> PastValues:
    """Return the record that stores these edits. Large edits are compressed, and too large ones are left out."""
    plain = encode(edits)
    if len(plain) < PACKED_FROM_BYTES:
        return PastValues(edits=edits)
    packed = zlib.compress(plain)
    too_large = len(plain) > MAX_PLAIN_BYTES or len(packed) > MAX_VALUES_BYTES
    return PastValues(left_out=len(edits)) if too_large else PastValues(packed=packed)


def unpack(record: PastValues, where: str) -> tuple[Edit, ...]:
    """Return the edits that a record stores. Raise CorruptData if they cannot be decoded."""
    if not record.packed:
        return record.edits
    return decode(decompress(record.packed, MAX_PLAIN_BYTES, where), tuple[Edit, ...], where)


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
    """The outcome for one group that moved because of a change."""

    group: str
    former: str
    """The node that the group left."""
    owner: str
    outcome: IncidentOutcome
    why: str = ""
    """The reason why the group is not online."""
    duration_ms: int = 0
    """Time from the stop order until the group was online again, or reached another final state."""


class PastChangeView(Value, frozen=True, kw_only=True):
    """One change with its old and new values. `revision` is the store revision that it created."""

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


class Difference(Value, frozen=True, kw_only=True):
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

"""Records of the old and new values of each configuration change.

The values are written in the same etcd transaction as the change and its audit record. Transactions have a size limit,
so large values are compressed.
"""

from __future__ import annotations

import zlib
from typing import Any, Final, Literal

from quorate.model.backup.compression import decompress
from quorate.model.base import Value, decode, encode
from quorate.model.formats import TimestampOrEmpty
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
    """The change of one field of an object. Secrets are masked."""

    field: str
    """The name of the field. An entry of a mapping has a dotted name, such as `properties.command_line`."""
    before: Any = None
    """The old value, of any JSON type. None if the field had no value."""
    after: Any = None
    """The new value, of any JSON type. None if the field has no value any more."""


class ObjectChange(Value, frozen=True, kw_only=True):
    """The change of one object, with every field that differs."""

    action: ChangeAction
    """Whether the object is new, different or gone."""
    kind: str
    """The kind of the object, such as `group`, `resource` or `fence_device`."""
    name: str
    """The name of the object."""
    key: str
    """The key of the object's record in the cluster database. Its form can change between versions."""
    fields: tuple[FieldChange, ...] = ()
    """The fields that differ. For an added or removed object, the fields that are not empty."""


class MovedGroupView(Value, frozen=True, kw_only=True):
    """The outcome for one group that was moved by an administrator's request, as the history shows it."""

    group: str
    """The name that the group had at that time."""
    previous_owner: str
    """The node that the group left."""
    owner: str
    """The name of the node that owned the group at the end."""
    outcome: IncidentOutcome
    """The group's state at the end. `next_owner_failed`: that failure is a separate incident. `not_finished`: the
    record was closed before the result was known."""
    why: str = ""
    """The reason why the group is not online."""
    duration_ms: int = 0
    """The milliseconds from the stop order until the group was online again, or reached another final state."""


class PastChangeView(Value, frozen=True, kw_only=True):
    """One entry of the change history, with old and new values."""

    id: str
    """The ULID of the change, with which it can be shown or reverted."""
    revision: int
    """The revision of the cluster database that the change created."""
    at: TimestampOrEmpty
    """When the change was made. Empty if the record is damaged."""
    author: str
    """Who made the change."""
    reason: str
    """The reason that `author` gave. Empty if there is none."""
    what: str
    """The change in a few words, such as `create group web`. If several changes were made as one, their title."""
    detail: str
    """More about the change, as text. Often empty."""
    objects: tuple[ObjectChange, ...]
    """The old and new values of each changed object. Empty if `values_kept` is false."""
    values_kept: bool
    """False if the change concerned no specification, or if its values were too large to be stored."""
    moved_groups: tuple[MovedGroupView, ...] = ()
    """The groups that moved because of the change, after the moves have ended."""
    more_moved_groups: int = 0
    """The number of further groups that moved, whose details are not stored."""


class ConfigurationDiff(Value, frozen=True, kw_only=True):
    """The differences between the configurations at two revisions."""

    since: int
    """The older of the two revisions."""
    until: int
    """The newer of the two revisions."""
    objects: tuple[ObjectChange, ...]
    """The objects that differ. Empty if the configurations are equal."""
    incomplete: tuple[str, ...] = ()
    """The changes between the two revisions whose values are not stored."""


class RevertRequest(Value, frozen=True, kw_only=True):
    """The options for reverting a change."""

    force: bool = False
    """If true, also revert fields that later changes have changed again. The values of the later changes are lost."""

"""Find the last Raft entry in the WAL files (`member/wal`) of a stopped etcd member.

Each record has a length, a type and protobuf data. The format is the same from etcd 3.0 to 3.7. Only metadata, snapshot
and entry records are parsed. WAL files are preallocated with zeros, so a zero length marks the end.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, BinaryIO, Final

from quorate.adapters.etcd.protobuf import Message, decode
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.runtime import file_status

_LENGTH: Final = struct.Struct("<Q")
_METADATA, _ENTRY, _SNAPSHOT = b"\x08\x01", b"\x08\x02", b"\x08\x05"
"""Record prefixes: the first field is the record type."""
_FILE_SIZE: Final = 64_000_000
_SIZE_MASK: Final = (1 << 56) - 1
_PADDED: Final = 1 << 63


class _Record(Message, frozen=True):
    data: Annotated[bytes, 3] = b""


class _Metadata(Message, frozen=True):
    member: Annotated[int, 1] = 0


class _Entry(Message, frozen=True):
    number: Annotated[int, 3] = 0


class _Snapshot(Message, frozen=True):
    last_entry: Annotated[int, 1] = 0


class UnreadableWal(Exception):
    """Raised if the WAL cannot be parsed. etcd reports the details when it starts."""


def read_wal_end(data_dir: Path) -> RaftLogPosition | None:
    """Return the member ID and last Raft index in etcd's WAL, or None if there is no WAL. May raise UnreadableWal."""
    try:
        found = None
        for path in sorted(file_status.glob(data_dir / "member" / "wal", "*.wal"), reverse=True):
            found = _end_of(path)
            if found is None or found.last_entry:
                return found
    except (OSError, ValueError, IndexError) as problem:
        raise UnreadableWal(f"{data_dir}: {problem}") from problem
    return found


def has_wrong_member_id(end: RaftLogPosition | None, member: str) -> bool:
    """Return True if an empty WAL was created for an etcd member ID other than the expected `member` (hex).

    `end` is the result of `read_wal_end`. A joining member can get a wrong ID from a peer with a stale member list, and
    then never receives Raft entries.
    """
    return end is not None and end.member != member and not end.last_entry


def _end_of(path: Path) -> RaftLogPosition | None:
    """Return the member ID and last log index in one WAL file. The index is 0 if it has no entry yet."""
    newest: dict[bytes, bytes] = {}  # a later entry overwrites an uncommitted one with the same index
    received = 0
    with path.open("rb") as file:
        if not file.peek(1):
            raise ValueError(f"{path.name} is empty")
        for record in _records(file):
            newest[kind := record[:2]] = record
            if kind == _SNAPSHOT:
                received = max(received, decode(decode(record, _Record).data, _Snapshot).last_entry)
    data = {kind: decode(record, _Record).data for kind, record in newest.items()}
    member = decode(data.get(_METADATA, b""), _Metadata).member
    written = decode(data.get(_ENTRY, b""), _Entry).number
    return RaftLogPosition(f"{member:x}", max(written, received)) if member else None


def _records(file: BinaryIO) -> Iterator[bytes]:
    """Yield the records of a WAL file, skipping a final record torn by a power failure."""
    while len(length := file.read(_LENGTH.size)) == _LENGTH.size:
        (field,) = _LENGTH.unpack(length)
        size = field & _SIZE_MASK
        if not 0 < size < _FILE_SIZE:
            return
        padded = file.read(size + (field >> 56 & 0x7 if field & _PADDED else 0))
        if len(padded) < size:
            return
        yield padded[:size]

"""Read the last entry in a member's log from the files on its disk, while the member does not run.

etcd keeps its log in `member/wal`. Each record has a length, a kind and data (protocol buffers, packages `walpb` and
`raftpb` of etcd, unchanged from 3.0 to 3.6). This module reads only three kinds of records: the member's id, the
snapshots that it received from other members, and the entries. The files of the log are allocated in advance and filled
with zeros, so a length of zero marks the end of the log.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, BinaryIO, Final

from quorate.adapters.etcd.protobuf import Message, decode
from quorate.model.quorum.member_log import MemberLog

_LENGTH: Final = struct.Struct("<Q")
_METADATA, _ENTRY, _SNAPSHOT = b"\x08\x01", b"\x08\x02", b"\x08\x05"
"""The first bytes of a record: its first field is its kind."""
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


class UnreadableLog(Exception):
    """Raised if the files are not the log of a member. The member itself reports the details when it starts."""


def read_log_end(data_dir: Path) -> MemberLog | None:
    """Return the member's id and its newest log entry, or None if it has no log yet. Raises UnreadableLog."""
    try:
        found = None
        for path in sorted((data_dir / "member" / "wal").glob("*.wal"), reverse=True):
            found = _end_of(path)
            if found is None or found.last_entry:
                return found
    except (OSError, ValueError, IndexError) as problem:
        raise UnreadableLog(f"{data_dir}: {problem}") from problem
    return found


def has_taken_other_id(end: MemberLog | None, member: str) -> bool:
    """Return True if a new member runs under another id than `member` (hexadecimal). It never gets an entry then.

    A new member asks a peer for its id. While a peer restarts, it replays its log, and lists members of the past.
    """
    return end is not None and end.member != member and not end.last_entry


def _end_of(path: Path) -> MemberLog | None:
    """Return the member's id and the newest entry in one file of the log. The entry is 0 if the file has none yet."""
    newest: dict[bytes, bytes] = {}  # a later entry replaces one with the same number that had no majority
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
    return MemberLog(f"{member:x}", max(written, received)) if member else None


def _records(file: BinaryIO) -> Iterator[bytes]:
    """Yield every record of a file. Leave out a last record that a power failure has cut off."""
    while len(length := file.read(_LENGTH.size)) == _LENGTH.size:
        (field,) = _LENGTH.unpack(length)
        size = field & _SIZE_MASK
        if not 0 < size < _FILE_SIZE:
            return
        padded = file.read(size + (field >> 56 & 0x7 if field & _PADDED else 0))
        if len(padded) < size:
            return
        yield padded[:size]

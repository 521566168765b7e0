"""Determines a PostgreSQL replica's WAL position. LSNs are represented as byte offsets.

A reported position is always the end of a complete WAL record, because a partial record can be lost in a crash.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.resources.postgresql.server.session import Row
from quorate.sdk.replicated_type import ReplicaPosition

READER_BLOCKS_REPLAY: Final = (
    "(wait_event_type = 'Lock' OR wait_event IN ('BufferPin', 'BufferCleanup') OR wait_event LIKE 'RecoveryConflict%')"
)
"""The condition for the startup process in `pg_stat_activity`. PostgreSQL 19 has renamed BufferPin."""
WAL_STATUS_QUERY: Final = f"""SELECT pg_is_in_recovery(),
CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END - '0/0',
CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0',
EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'),
(SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'),
(SELECT CASE WHEN wait_event = 'RecoveryWalStream' THEN 'idle' WHEN wait_event = 'RecoveryPause' THEN 'paused'
    WHEN {READER_BLOCKS_REPLAY} THEN 'blocked' END
 FROM pg_stat_activity WHERE backend_type = 'startup')"""  # noqa: S608 - all words are our own
STANDBY_IDENTITY_QUERY: Final = "IDENTIFY_SYSTEM"
PRIMARY_IDENTITY_QUERY: Final = """SELECT system_identifier,
('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::integer FROM pg_control_system()"""
"""The queries for the system identifier and the timeline, on a standby and on a primary."""

HOT_STANDBY_LIMIT_SETTINGS: Final = {
    "max_connections": "max_connections setting",
    "max_locks_per_transaction": "max_locks_per_xact setting",
    "max_prepared_transactions": "max_prepared_xacts setting",
    "max_wal_senders": "max_wal_senders setting",
    "max_worker_processes": "max_worker_processes setting",
}
"""The settings that must not be lower on a standby than in its WAL, with their labels in pg_controldata."""

_PAGE_BYTES: Final = 8192
_PAGE_HEADER_BYTES: Final = 24
_SEGMENT_HEADER_BYTES: Final = 40


class WalStatus(LocalValue, kw_only=True):
    """The WAL status that a running server reports."""

    system_id: str
    generation: int
    is_standby: bool
    newest_lsn: int
    """The replay LSN of a standby, or the insert LSN of a primary."""
    flush_lsn: int | None
    """The receive LSN of a standby (None if it has received nothing since its start), or the flush LSN of a primary.

    It can be in the middle of a record."""
    is_waiting: bool
    """True if a standby is waiting because it has found no more WAL on its disk."""
    receiver: str
    """The PID of a standby's WAL receiver. Empty if it is not streaming."""
    replay: str
    """`idle` if replay waits for the primary, `blocked` if it waits for a read query, or `paused`. Otherwise empty."""

    @property
    def is_streaming(self) -> bool:
        """Return True if a standby is streaming WAL."""
        return bool(self.receiver)

    @property
    def position(self) -> ReplicaPosition:
        """Return the position of the newest WAL record."""
        return ReplicaPosition(self.system_id, (self.generation, self.newest_lsn))


def parse_wal_status(rows: list[Row]) -> WalStatus:
    """Parse the result rows of `WAL_STATUS_QUERY` and one of the identity queries."""
    standby, newest, on_disk, waits, receiver, replay = rows[0]
    data, generation, *_ = rows[1]
    return WalStatus(
        system_id=data,
        generation=int(generation),
        is_standby=standby == "t",
        newest_lsn=int(newest or 0),
        flush_lsn=int(on_disk) if on_disk else None,
        is_waiting=waits == "t",
        receiver=receiver,
        replay=replay,
    )


class ControlData(LocalValue, kw_only=True):
    """The parsed output of pg_controldata."""

    system_id: str
    generation: int
    has_checkpoint: bool
    """False if the server has not written a checkpoint on this timeline yet."""
    was_standby: bool
    is_in_last_checkpoint: bool
    """True while a primary writes its shutdown checkpoint."""
    is_shut_down: bool
    """True if the server has completed its shutdown checkpoint, as a primary or as a standby."""
    is_clean_primary: bool
    """True if the server was a primary that was shut down cleanly. Its last WAL record is then known."""
    end: int
    """The end LSN of the last WAL record, if the server was shut down cleanly."""
    limits: Mapping[str, int]
    """The values of `HOT_STANDBY_LIMIT_SETTINGS` that a standby needs to replay the WAL."""

    @property
    def position(self) -> ReplicaPosition | None:
        """Return the WAL position if the server was a primary and shut down cleanly. Otherwise return None."""
        return ReplicaPosition(self.system_id, (self.generation, self.end)) if self.is_clean_primary else None


def parse_control_data(output: str) -> ControlData:
    """Parse the output of pg_controldata."""
    values = {name: value.strip() for name, _, value in (line.partition(":") for line in output.splitlines())}
    state = values["Database cluster state"]
    checkpoint = int(values["Latest checkpoint's TimeLineID"])
    newest = int(values["Min recovery ending loc's timeline"])
    size = 128 if int(values["pg_control version number"]) >= 1900 else 120  # of a checkpoint; PostgreSQL 19 has more
    return ControlData(
        system_id=values["Database system identifier"],
        generation=max(checkpoint, newest),
        has_checkpoint=checkpoint >= newest,
        was_standby="recovery" in state and state != "in crash recovery",
        limits={name: int(values[label]) for name, label in HOT_STANDBY_LIMIT_SETTINGS.items()},
        is_in_last_checkpoint=state == "shutting down",
        is_shut_down=state.startswith("shut down"),
        is_clean_primary=state == "shut down",
        end=_end_of_record(parse_lsn(values["Latest checkpoint location"]), size, int(values["Bytes per WAL segment"])),
    )


def parse_lsn(text: str) -> int:
    """Parse an LSN such as `1/A0000028` into a byte offset."""
    high, _, low = text.partition("/")
    return (int(high, 16) << 32) + int(low, 16)


def format_lsn(lsn: int) -> str:
    """Format an LSN in PostgreSQL's notation."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def _end_of_record(begin: int, size: int, segment_bytes: int) -> int:
    end, page_end = begin + size, begin - begin % _PAGE_BYTES + _PAGE_BYTES
    if end <= page_end:
        return end
    return end + (_PAGE_HEADER_BYTES if page_end % segment_bytes else _SEGMENT_HEADER_BYTES)


def round_lsn_out_of_page_header(lsn: int) -> int:
    """If an LSN may point into a WAL page header, return the start of that page. Otherwise return the LSN."""
    return lsn - lsn % _PAGE_BYTES if lsn % _PAGE_BYTES <= _SEGMENT_HEADER_BYTES else lsn


class PrimaryState(LocalValue, kw_only=True):
    """A primary's system identifier, timeline history and oldest WAL. Used to check if a standby can catch up."""

    system_id: str
    generation: int
    end: int
    oldest_lsns: Mapping[int, int]
    """The start LSN of the oldest WAL segment on each timeline that has one."""
    ancestors: Mapping[int, int]
    """The end LSN of each ancestor timeline."""

    def can_stream_to(self, position: ReplicaPosition) -> bool:
        """Return True if a standby at this position has not diverged, and the primary has all the WAL that it needs."""
        generation, lsn = position.order
        end = self.end if generation == self.generation else self.ancestors.get(generation, -1)
        return self.system_id == position.data and lsn <= end and self._can_send_from(lsn)

    def _can_send_from(self, lsn: int) -> bool:
        """Return True if the primary still has all WAL from this LSN on.

        A promotion may rename the old timeline's last segment to `.partial`. That segment is not required, because
        PostgreSQL sends its contents from the next timeline's first segment.
        """
        needed = sorted((*(one for one, end in self.ancestors.items() if end > lsn), self.generation))
        oldest_lsns = [self.oldest_lsns.get(one, math.inf) for one in needed]
        has_ends = all(begin <= self.ancestors[one] for one, begin in zip(needed, oldest_lsns[1:], strict=False))
        return has_ends and min(oldest_lsns[:2]) <= lsn


PRIMARY_STATE_QUERY: Final = """WITH own AS (
SELECT pg_walfile_name(pg_current_wal_lsn()) AS file WHERE NOT pg_is_in_recovery())
SELECT (SELECT system_identifier FROM pg_control_system()), left(file, 8), pg_current_wal_flush_lsn() - '0/0',
(SELECT string_agg(oldest, ' ') FROM (SELECT min(name COLLATE "C") AS oldest FROM pg_ls_waldir()
WHERE name ~ '^[0-9A-F]{24}$' GROUP BY left(name, 8)) AS files),
pg_size_bytes(current_setting('wal_segment_size')),
convert_from(pg_read_binary_file('pg_wal/' || left(file, 8) || '.history', 0, 1000000, true), 'UTF8')
FROM own"""
"""The query for a primary's `PrimaryState`. A standby returns no row."""


def parse_primary_state(rows: list[Row]) -> PrimaryState | None:
    """Parse the result of `PRIMARY_STATE_QUERY`. Return None if the server is not a primary."""
    if not rows:
        return None
    data, generation, end, oldest, segment_bytes, history = rows[0]
    branches = (line.split() for line in history.splitlines())
    return PrimaryState(
        system_id=data,
        generation=int(generation, 16),
        end=int(end),
        oldest_lsns={
            int(name[:8], 16): (int(name[8:16], 16) << 32) + int(name[16:], 16) * int(segment_bytes)
            for name in oldest.split()
        },
        ancestors={
            int(fields[0]): parse_lsn(fields[1]) for fields in branches if len(fields) > 1 and fields[0].isdigit()
        },
    )

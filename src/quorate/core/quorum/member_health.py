"""Detect that a node's etcd member is unresponsive, has a slow disk, or has corrupt data.

A member is unresponsive after `MEMBER_UNRESPONSIVE_AFTER_S` without a response. A disk is slow if the mean fsync time
reaches `SLOW_FSYNC_MS` in two consecutive intervals. Corruption is found by comparing the members' data hashes at one
revision.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from quorate.model.base import LocalValue

MEMBER_UNRESPONSIVE_AFTER_S: Final = 8.0
SLOW_FSYNC_MS: Final = 100
"""Mean fsync time from which a disk is reported as slow, because etcd elections become likely."""
FSYNC_ROUNDING_MS: Final = 50
"""The fsync time is rounded to a multiple of this value, because every new value causes a write to the store."""
MIN_FSYNC_SAMPLES: Final = 5
_DETAIL_LIMIT: Final = 240

_CAUSE: Final = re.compile(
    r"no space left|read-only file system|input/output error|permission denied|corrupt|checksum|crc mismatch|"
    r"invalid database|panic:|fatal|unexpected fault|file size too small|failed to (?:open|recover|read)|\bEOF\b",
    re.IGNORECASE,
)
_CORRUPTION: Final = re.compile(
    r'^panic: |^unexpected fault address|"level":"panic"|'
    r'"level":"fatal".*(?:corrupt|checksum|crc mismatch|invalid database|too small|\bEOF\b|\bwal: |\bsnap: )'
)
_NOT_CORRUPTION: Final = re.compile(
    r"no space left|quota exceeded|read-only file system|input/output error|permission denied|too many open files|"
    r"out of memory|cannot allocate|downgrade"
)


class MemberMetrics(LocalValue):
    """The metrics of an etcd member. Unlike its status, it serves them also while it waits for its disk."""

    has_leader: bool
    commit_index: int
    fsyncs: int
    """The number of fsyncs of the WAL since the process started."""
    fsync_total_s: float


class MemberHealth:
    """Tracks whether one etcd member works and how fast its disk is.

    All times are seconds on one monotonic clock.
    """

    def __init__(self) -> None:
        self._served_at: float | None = None
        self._writes: tuple[float, int] | None = None
        self._slow_windows = 0
        self.slow_ms = 0
        """Mean write time of a slow disk in milliseconds; 0 if the disk is fast enough or its speed is not known."""

    def record_check(self, now: float, *, responded: bool) -> None:
        """Record that this node checked the member, and whether it responded."""
        if responded or self._served_at is None:
            self._served_at = now

    def reset(self) -> None:
        """Discard all results, because there is no member to check."""
        self._served_at, self._writes, self._slow_windows, self.slow_ms = None, None, 0, 0

    def has_failed(self, now: float) -> bool:
        """Return True if the member has not responded to any check for `MEMBER_UNRESPONSIVE_AFTER_S` seconds."""
        return self._served_at is not None and now - self._served_at >= MEMBER_UNRESPONSIVE_AFTER_S

    def record_fsyncs(self, total_s: float, writes: int) -> None:
        """Record the member's number of fsyncs since its start, and their total duration."""
        before = self._writes
        if before is not None and total_s >= before[0] and 0 <= writes - before[1] < MIN_FSYNC_SAMPLES:
            return  # too few fsyncs for a mean; the next measurement includes them
        self._writes = (total_s, writes)
        if before is None or total_s < before[0] or writes < before[1]:
            return  # the member was restarted
        mean_ms = (total_s - before[0]) / (writes - before[1]) * 1000
        self._slow_windows = self._slow_windows + 1 if mean_ms >= SLOW_FSYNC_MS else 0
        self.slow_ms = round(mean_ms / FSYNC_ROUNDING_MS) * FSYNC_ROUNDING_MS if self._slow_windows >= 2 else 0


def compare_data_hashes(own: str, others: Mapping[str, str], voters: int) -> tuple[bool, str]:
    """Compare this etcd member's data hash with the other voters' hashes. Return (is_corrupt, message).

    `others` maps voter names to hashes. This member counts as corrupt only if a majority agrees on a different hash.
    The message names the voters that differ. It is empty if there are none, or if this member is in the majority.
    """
    if 2 * (1 + sum(digest == own for digest in others.values())) > voters:
        return False, ""  # a member that differs from the majority reports this itself
    differing = sorted(name for name, digest in others.items() if digest != own)
    if not differing:
        return False, ""
    for digest in set(others.values()) - {own}:
        agreed = sorted(name for name, theirs in others.items() if theirs == digest)
        if 2 * len(agreed) > voters:
            return True, f"its data differ from the data of the majority ({', '.join(agreed)})"
    return False, f"its data differ from the data of {', '.join(differing)}, and no majority has the same data"


def find_failure_cause(lines: Iterable[str]) -> str:
    """Return the newest line of etcd's log that names the cause of a failure; an empty string if no line does."""
    kept = [line.strip() for line in lines if line.strip()]
    found = next((line for line in reversed(kept) if _CAUSE.search(line)), "")
    return _log_message(found)[:_DETAIL_LIMIT]


def find_corruption(lines: Sequence[str]) -> str:
    """Return the etcd log line that shows an exit due to corrupt files; empty if the exit had another cause."""
    if any(map(_NOT_CORRUPTION.search, lines)):
        return ""
    return _log_message(next(filter(_CORRUPTION.search, lines), ""))[:_DETAIL_LIMIT]


def port_in_use_message(port: int, program: str) -> str:
    """Return the message that another program uses a port that the etcd member needs."""
    return f"another program uses TCP port {port}: {program}"


def _log_message(line: str) -> str:
    try:
        log_entry = json.loads(line)
    except ValueError, RecursionError:
        return line
    if not isinstance(log_entry, dict):
        return line
    parts = [str(log_entry[name]) for name in ("msg", "error") if log_entry.get(name)]
    return ": ".join(parts) or line


def parse_member_metrics(metrics: str) -> MemberMetrics | None:
    """Parse the response of etcd's `/metrics`. Return None if a value is missing or no number."""
    samples = {name: value for name, _, value in (line.partition(" ") for line in metrics.splitlines())}
    try:
        return MemberMetrics(
            has_leader=bool(float(samples["etcd_server_has_leader"])),
            commit_index=int(float(samples["etcd_server_proposals_committed_total"])),
            fsyncs=int(float(samples["etcd_disk_wal_fsync_duration_seconds_count"])),
            fsync_total_s=float(samples["etcd_disk_wal_fsync_duration_seconds_sum"]),
        )
    except KeyError, ValueError, OverflowError:
        return None

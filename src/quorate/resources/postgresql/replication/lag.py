"""Measures replication lag, and detects a standby that makes no progress."""

from __future__ import annotations

import bisect
from collections.abc import Mapping
from typing import Final

from quorate.model.resources.replication import Lag
from quorate.resources.postgresql.server.positions import WalStatus

MAX_LSN_SAMPLES: Final = 2000
CONNECT_STALL_TIMEOUT_S: Final = 10.0
"""A standby counts as stalled if it has neither held a connection nor replayed WAL for this long."""
REPLAY_STALL_TIMEOUT_S: Final = 45.0
"""A streaming standby is stalled after this long without replay progress. By default, a read query may delay replay
for 30 s."""
REBUILD_AFTER_STALL_S: Final = 120.0


class LagTracker:
    """Computes each standby's replication lag from timestamped samples of the primary's WAL position."""

    def __init__(self) -> None:
        self.by_node: dict[str, Lag] = {}
        """The lag of each standby, by node. For a disconnected one, it is based on its last replay LSN."""
        self._samples: list[tuple[int, float]] = []
        """WAL end LSNs, each with the time at which it was first seen."""
        self._applied: dict[str, int] = {}

    def record(self, end: int, applied: Mapping[str, int], now_s: float) -> None:
        """Record the end of the WAL, and the replay LSN of each connected standby."""
        self._applied.update(applied)
        if not self._samples or self._samples[-1][0] < end:
            self._samples.append((end, now_s))
        if len(self._samples) > MAX_LSN_SAMPLES:  # old samples need less resolution
            del self._samples[1 : MAX_LSN_SAMPLES // 2 : 2]
        self.by_node = {node: self._lag(lsn, end, now_s) for node, lsn in self._applied.items()}

    def _lag(self, applied: int, end: int, now_s: float) -> Lag:
        if applied >= end:
            return Lag()
        _, written_s = self._samples[bisect.bisect_right(self._samples, applied, key=lambda sample: sample[0])]
        return Lag(size_bytes=end - applied, age_s=int(now_s - written_s))


class StallDetector:
    """Monitors the progress of one standby since it started to follow a primary."""

    def __init__(self, now_s: float) -> None:
        self._worked_s = self._excused_s = now_s
        self._last: WalStatus | None = None
        self._is_connected = self._lacks_wal = False

    def record(self, state: WalStatus, now_s: float) -> None:
        """Record the standby's WAL status, and whether it has made progress.

        A brief connection does not count as progress: a standby that hits an invalid WAL record keeps reconnecting.
        """
        last, self._last, self._lacks_wal = self._last, state, False
        self._is_connected = state.is_streaming and last is not None and last.receiver == state.receiver
        if (last is not None and state.newest_lsn > last.newest_lsn) or (self._is_connected and state.replay == "idle"):
            self._worked_s = now_s

    def record_no_response(self, now_s: float, *, waits_for_wal: bool) -> None:
        """Record that a sealed standby accepts no connections. It never will if it keeps waiting for more WAL."""
        self._lacks_wal = waits_for_wal
        if not waits_for_wal:
            self._worked_s = now_s

    def needs_rebuild(self, primary_problem: str, now_s: float) -> bool:
        """Return True if the standby has made no progress for `REBUILD_AFTER_STALL_S` while its primary was up.

        Call this after each query to the primary, with that query's error (or "") in `primary_problem`.
        """
        is_busy = not self._lacks_wal if self._last is None else self._last.replay in {"paused", "blocked"}
        if primary_problem or self._is_connected or is_busy:
            self._excused_s = now_s
        return now_s - max(self._worked_s, self._excused_s) >= REBUILD_AFTER_STALL_S

    def reason(self, primary_problem: str, now_s: float) -> str:
        """Return why the standby is stalled, or "" if it is not. `primary_problem` is any error from the primary."""
        if now_s - self._worked_s < (REPLAY_STALL_TIMEOUT_S if self._is_connected else CONNECT_STALL_TIMEOUT_S):
            return ""
        if self._lacks_wal:
            return primary_problem or "its own WAL ends before it can accept connections, so it needs a new base backup"
        if self._last is None:  # sealed until the primary responds
            return primary_problem
        if self._last.replay == "paused":
            return "somebody has paused it; run SELECT pg_wal_replay_resume() there"
        if self._last.replay == "blocked":
            return "it waits for the query of a reader; cancel this query, or lower max_standby_streaming_delay"
        if self._is_connected:
            return "it receives changes, but does not apply them; check its disk"
        return primary_problem or (
            "it reaches the primary, but cannot use its WAL, so it probably needs a new base backup"
        )

"""Detect that an etcd member needs a long election timeout: its disk is slow, or its elections fail.

A member writes each vote to its WAL before it sends the vote. If that takes longer than the election timeout, the
candidate has begun the next election by then. So no election succeeds until the timeout is longer.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from quorate.core.quorum.member_health import MemberMetrics

SLOW_DISK_ELECTION_MS: Final = 10_000
"""The election timeout for slow disks. It outlasts two consecutive fsyncs of 5 s."""
MIN_LOST_VOTES: Final = 3
ELECTIONS_FAIL_AFTER_S: Final = 8.0
"""The minimum time from the first lost vote to the last one."""
MAX_VOTE_INTERVAL_S: Final = 15.0
"""A later vote begins a new series, for example after a partition."""
MIN_SLOW_WRITE_S: Final = 1.0
MIN_SLOW_WRITES: Final = 3
RECENT_WRITES: Final = 5
MIN_FAST_WRITES: Final = 20
FAST_WRITES_PER_TURN: Final = 5
"""Each further voter needs this many more fast test writes, so that the members restart in turn."""


class DiskMonitor:
    """Counts the slow and the fast test writes on a member's disk. A test write has two fsyncs."""

    def __init__(self) -> None:
        self._were_slow = deque[bool](maxlen=RECENT_WRITES)
        self._fast = 0
        """How many writes in a row were fast."""

    def record_write(self, duration_s: float, election_s: float) -> None:
        """Record a test write. `election_s` is the election timeout of the profile."""
        # A candidate waits for up to two election timeouts.
        self._were_slow.append(duration_s > max(MIN_SLOW_WRITE_S, 4 * election_s))
        self._fast = self._fast + 1 if duration_s < election_s else 0

    @property
    def is_slow(self) -> bool:
        """True if most of the recent writes were too slow for an election."""
        return sum(self._were_slow) >= MIN_SLOW_WRITES

    def wait_for_turn(self) -> None:
        """Record that the member may not restart now. The members still take turns when they all may again."""
        self._fast = min(self._fast, MIN_FAST_WRITES)

    def is_fast_again(self, turn: int) -> bool:
        """Return True if the disk has been fast for long enough. `turn` counts the voters with a lower number."""
        return self._fast >= MIN_FAST_WRITES + FAST_WRITES_PER_TURN * turn


class ElectionMonitor:
    """Tracks whether an etcd member keeps voting, while its cluster commits nothing.

    With pre-vote, a member votes only if it or the candidate reaches a majority. So in a partition, or beside voters
    that are down, it writes nothing to its WAL. Times are seconds on one monotonic clock.
    """

    def __init__(self) -> None:
        self._stalled: MemberMetrics | None = None
        """The member's last metrics, if it has lost its leader and has committed nothing since."""
        self._votes_at_s: list[float] = []

    @property
    def is_stalled(self) -> bool:
        """True if the member has lost its leader, and has committed nothing since."""
        return self._stalled is not None

    def do_elections_fail(self, now_s: float, metrics: MemberMetrics) -> bool:
        """Record the member's metrics, and return True if it needs a longer election timeout."""
        before, votes_at_s = self._stalled, self._votes_at_s
        is_stalled = before is not None and metrics.commit_index == before.commit_index
        self._stalled = metrics if is_stalled or not metrics.has_leader else None
        if not is_stalled or (votes_at_s and now_s - votes_at_s[-1] > MAX_VOTE_INTERVAL_S):
            votes_at_s.clear()
        if before is None or not is_stalled or metrics.fsyncs <= before.fsyncs:
            return False
        votes_at_s.append(now_s)
        del votes_at_s[1 : 1 - MIN_LOST_VOTES]  # the first one and the last ones are enough
        return len(votes_at_s) >= MIN_LOST_VOTES and now_s - votes_at_s[0] >= ELECTIONS_FAIL_AFTER_S

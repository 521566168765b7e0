"""Detect etcd elections that fail because the voters' disks are slow (decision 0480).

A member writes each vote to its WAL before it sends the vote. If that takes longer than the election timeout, the
candidate has begun the next election by then. So no election succeeds until the timeout is longer.
"""

from __future__ import annotations

from typing import Final

from quorate.core.quorum.member_health import MemberMetrics

SLOW_DISK_ELECTION_MS: Final = 10_000
"""The election timeout after failed elections. It outlasts two consecutive fsyncs of 5 s."""
MIN_LOST_VOTES: Final = 3
ELECTIONS_FAIL_AFTER_S: Final = 8.0
"""The minimum time from the first lost vote to the last one."""
MAX_VOTE_INTERVAL_S: Final = 15.0
"""A later vote begins a new series, for example after a partition."""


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

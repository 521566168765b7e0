"""Detect etcd elections that fail because the voters' disks are slow (decision 0480).

A member writes each vote to its WAL before it sends the vote. If that takes longer than the election timeout, the
candidate has begun the next election by then. So no election succeeds until the timeout is longer.
"""

from __future__ import annotations

from typing import Final

from quorate.core.quorum.member_health import MemberMetrics

SLOW_DISK_ELECTION_MS: Final = 10_000
"""The election timeout after failed elections. It outlasts two consecutive fsyncs of 5 s."""
ELECTIONS_FAIL_AFTER_S: Final = 10.0
MIN_LOST_VOTES: Final = 2
"""The first vote may still win. A second one shows that it has not."""


class ElectionMonitor:
    """Tracks whether an etcd member keeps voting, while its cluster commits nothing.

    With pre-vote, a member votes only if it or the candidate reaches a majority. So in a partition, or beside voters
    that are down, it writes nothing to its WAL. Times are seconds on one monotonic clock.
    """

    def __init__(self) -> None:
        self._stall: tuple[float, MemberMetrics] | None = None
        """When the member was first seen without a leader, and its metrics at that time."""

    @property
    def is_stalled(self) -> bool:
        """True if the member has lost its leader, and has committed nothing since."""
        return self._stall is not None

    def do_elections_fail(self, now_s: float, metrics: MemberMetrics) -> bool:
        """Record the member's metrics, and return True if it needs a longer election timeout."""
        if self._stall is not None:
            since_s, first = self._stall
            if metrics.commit_index == first.commit_index and (votes := metrics.fsyncs - first.fsyncs) >= 0:
                return now_s - since_s >= ELECTIONS_FAIL_AFTER_S and votes >= MIN_LOST_VOTES
        self._stall = None if metrics.has_leader else (now_s, metrics)
        return False

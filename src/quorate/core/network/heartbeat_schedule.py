"""Schedule a node's heartbeats in phase with those of the other nodes, to minimize wakeups.

The coordinator (the cluster's leader) sends by its own timer. Every other node sends half an interval after the
coordinator's heartbeat arrives, or by its own timer if none arrives.
"""

from __future__ import annotations

from quorate.core.authority.heartbeat_intervals import PeerTimings


class HeartbeatSchedule:
    """Says when the next heartbeats are due. Peers with the same interval get their heartbeats at the same time."""

    def __init__(self, paces: PeerTimings, now: float) -> None:
        self._paces = paces
        self._due_at = {pace.heartbeat_s: now for pace in (paces.base, *paces.by_node.values())}

    @property
    def next_at(self) -> float:
        """When the next heartbeats are due."""
        return min(self._due_at.values())

    def take_due(self, now: float, *, all_peers: bool) -> frozenset[float]:
        """Restart the due heartbeat timers, or all timers if `all_peers` is True. Return their intervals in seconds."""
        due = frozenset(interval for interval, at in self._due_at.items() if all_peers or at <= now)
        for interval_s in due:
            self._due_at[interval_s] = now + interval_s
        return due

    def align_to(self, coordinator: int, now: float) -> None:
        """Schedule the next heartbeats half an interval after the one that has just arrived from `coordinator`.

        No heartbeat is delayed by more than a quarter of the interval, so that peers do not suspect this node.
        """
        interval_s = self._paces.of(coordinator).heartbeat_s
        self._due_at[interval_s] = min(now + interval_s / 2, self._due_at[interval_s] + interval_s / 4)

"""Decide when a node sends its regular heartbeats, so that all nodes of a cluster wake up at the same times.

The coordinator sends by its timer. Every other node sends half an interval after it has received the coordinator's
heartbeat, or by its timer if none arrives. So a node wakes about twice per interval, and a piggybacked acknowledgement
is only half an interval old (decision 0199).

The sentinel loads this module, so it uses the standard library only.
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
        """Return the intervals whose heartbeats are due, or all intervals, and restart their timers."""
        due = frozenset(interval for interval, at in self._due_at.items() if all_peers or at <= now)
        for interval_s in due:
            self._due_at[interval_s] = now + interval_s
        return due

    def align_to(self, coordinator: int, now: float) -> None:
        """Schedule the next heartbeats half an interval after the coordinator's, which has just arrived.

        No heartbeat is delayed by more than a quarter of the interval, so the phase shift causes no suspicion.
        """
        interval_s = self._paces.of(coordinator).heartbeat_s
        self._due_at[interval_s] = min(now + interval_s / 2, self._due_at[interval_s] + interval_s / 4)

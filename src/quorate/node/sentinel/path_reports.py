"""Tell the daemon which network paths to other nodes work.

A report is sent every second, and immediately when a path fails or recovers. Each such change is also logged.
"""

from __future__ import annotations

from typing import Final

from quorate.core.network.liveness import PeerMonitor
from quorate.core.network.paths import PathState
from quorate.node.hardening import log
from quorate.node.sentinel.heartbeat_exchange import HeartbeatExchange
from quorate.wire import sentinel_channel as channel

REPORT_INTERVAL_S: Final = 1.0
DAEMON_STALL_THRESHOLD_MS: Final = 10_000


class PathReporter:
    """Reports the state of the network paths to each peer to the daemon, periodically and on a change."""

    def __init__(self, exchange: HeartbeatExchange) -> None:
        self._exchange = exchange
        self.lost: frozenset[tuple[int, str]] = frozenset()
        """The lost paths, each with its node and network."""
        self._report_at = 0.0

    def resend_all(self) -> None:
        """Force the next report of network path states, because a daemon has just connected."""
        self._report_at = 0.0

    def due_report(self, links: PeerMonitor, now: float) -> channel.NetworkPathsReport | None:
        """Return the states of all network paths to peers, or None if no report to the daemon is due."""
        paths = self._exchange.paths
        paths.detect_lost_paths(now)
        lost = paths.lost_paths()
        if lost == self.lost and now < self._report_at:
            return None
        self._report_at = now + REPORT_INTERVAL_S
        states = paths.states(now)
        if lost != self.lost:
            for state in states:
                self._log(state, was_lost=(state.node, state.network) in self.lost)
            self.lost = lost
        beats = links.heard(now).values()
        stalled = tuple(beat.sender.node for beat in beats if beat.service_age_ms >= DAEMON_STALL_THRESHOLD_MS)
        return channel.NetworkPathsReport(states, self._exchange.sessions.duplicate_nodes(now), stalled)

    @staticmethod
    def _log(state: PathState, *, was_lost: bool) -> None:
        if state.heard and was_lost:
            log(f"heartbeats from node {state.node} arrive again over network {state.network}")
        elif not state.heard and not was_lost:
            last = (
                ", ".join(f"number {serial} {ago} ms ago" for serial, ago in state.history) or "none was ever received"
            )
            log(f"no heartbeats from node {state.node} arrive over network {state.network}; last heartbeats: {last}")

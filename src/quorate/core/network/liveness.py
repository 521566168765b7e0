"""Track the heartbeats that arrive from each peer on each network, and detect unreachable peers.

Time during which the local process was stalled does not count toward the peers' timeouts (`record_stall`).
"""

from __future__ import annotations

from dataclasses import dataclass, field
from operator import attrgetter
from typing import Final

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.messages import Heartbeat, Peer

MAX_MISSED_HEARTBEATS = 2
"""A path gets the shorter timeout once it has missed this many heartbeats that another network delivered."""
_SIGNIFICANT_FIELDS: Final = attrgetter("ended", "released_epoch", "up", "acting", "epoch", "heard", "suspended")


@dataclass(slots=True)
class _PeerHeartbeat:
    heartbeat: Heartbeat
    at: float
    session: int
    """Session id of the peer's sentinel. Heartbeat serial numbers restart in each session."""
    by_network: dict[str, tuple[float, int]] = field(default_factory=dict)
    """For each network: when the peer's last heartbeat arrived there, and its serial number."""
    excused_until: float = 0.0
    """Missing heartbeats are ignored until this time, because they were paused on purpose."""

    def silent_s(self, now: float) -> float:
        return now - max(self.at, self.excused_until)


class PeerMonitor:
    """Records when each peer's heartbeats arrive, and finds the peers that exceed their suspicion timeout."""

    def __init__(self, paces: PeerTimings) -> None:
        self._paces = paces
        self._quickest_s = paces.min_interval_s
        self._latest_heartbeats: dict[Peer, _PeerHeartbeat] = {}
        self._watched: dict[Peer, float] = {}
        self._due = 0.0

    def set_intervals(self, paces: PeerTimings) -> None:
        """Apply new heartbeat intervals and failure detection timeouts."""
        self._paces, self._quickest_s = paces, paces.min_interval_s
        self._due = 0.0

    def _suspicion_s(self, peer: Peer) -> float:
        return self._paces.of(peer.node).suspicion_s

    def record_heartbeat(self, heartbeat: Heartbeat, network: str, session: int, now: float) -> bool:
        """Record a heartbeat. Return True if it changes the peer's state or comes from a peer that had timed out."""
        peer_heartbeat = self._latest_heartbeats.get(heartbeat.sender)
        if peer_heartbeat is None or peer_heartbeat.session != session:
            self._latest_heartbeats[heartbeat.sender] = _PeerHeartbeat(
                heartbeat, now, session, {network: (now, heartbeat.serial)}
            )
            self._prune_old_incarnations(heartbeat.sender)
            return True
        peer_heartbeat.by_network[network] = (now, heartbeat.serial)
        was_silent = peer_heartbeat.silent_s(now) >= self._suspicion_s(heartbeat.sender)
        peer_heartbeat.at = now
        if heartbeat.serial <= peer_heartbeat.heartbeat.serial:
            return was_silent
        old, peer_heartbeat.heartbeat = peer_heartbeat.heartbeat, heartbeat
        return was_silent or _SIGNIFICANT_FIELDS(old) != _SIGNIFICANT_FIELDS(heartbeat)

    def _prune_old_incarnations(self, sender: Peer) -> None:
        """Keep a node's last two incarnations, and the last one that was up: an outage counts from its heartbeat."""
        incarnations = [peer for peer in self._latest_heartbeats if peer.node == sender.node]
        were_up = [peer for peer in incarnations if self._latest_heartbeats[peer].heartbeat.up]
        for peer in set(incarnations[:-2]).difference(were_up[-1:]):
            del self._latest_heartbeats[peer]

    def watch(self, peers: tuple[Peer, ...], now: float) -> None:
        """Monitor only `peers` from now on. The timeout of a new peer starts now."""
        self._watched = {peer: self._watched.get(peer, now) for peer in peers}
        self._due = 0.0

    def ignore_silence(self, peer: Peer, until: float) -> None:
        """Keep `peer` in the result of `heard()` up to the time `until`, even if it sends no heartbeats."""
        if peer in self._latest_heartbeats:
            self._latest_heartbeats[peer].excused_until = until

    def record_stall(self, for_s: float, now: float) -> None:
        """Extend the peers' heartbeat timeouts by the `for_s` seconds for which this process was stalled.

        The timeouts are not reset, because repeated stalls would then prevent any peer from timing out.
        """
        self._watched = {peer: min(now, self._last(peer) + for_s) for peer in self._watched}
        self._due = 0.0

    def unreachable_peers(self, now: float) -> tuple[Peer, ...]:
        """Return the monitored peers whose heartbeats have been missing on all networks for the suspicion timeout."""
        return tuple(peer for peer in self._watched if now - self._last(peer) >= self._suspicion_s(peer))

    def deadline(self, now: float) -> float | None:
        """Return the earliest time at which a monitored peer can time out; None if no peer can.

        The result is cached. A cached deadline is never too late, because heartbeats only postpone timeouts.
        """
        if self._due <= now + self._quickest_s:
            due = [self._last(peer) + self._suspicion_s(peer) for peer in self._watched]
            self._due = min((when for when in due if when > now), default=0.0)
        return self._due or None

    def _last(self, peer: Peer) -> float:
        peer_heartbeat = self._latest_heartbeats.get(peer)
        return max(self._watched.get(peer, 0.0), peer_heartbeat.at if peer_heartbeat else 0.0)

    def latest_heartbeats(self) -> tuple[tuple[Heartbeat, float], ...]:
        """Return the latest heartbeat of each remembered incarnation of each node, with its arrival time."""
        return tuple(
            (peer_heartbeat.heartbeat, peer_heartbeat.at) for peer_heartbeat in self._latest_heartbeats.values()
        )

    def heard(self, now: float) -> dict[Peer, Heartbeat]:
        """Return the latest heartbeat of each peer that has not timed out, or whose heartbeats are paused."""
        return {
            peer: one.heartbeat
            for peer, one in self._latest_heartbeats.items()
            if now < one.excused_until or one.silent_s(now) < self._suspicion_s(peer)
        }

    def alive_networks(self, node: int, now: float) -> tuple[str, ...]:
        """Return the networks that deliver the heartbeats of `node`, the most recently active first.

        A network that misses heartbeats while another still delivers them is dropped after a shorter timeout. This lets
        TCP connections be rerouted before they fail.
        """
        latest_heartbeats = [
            peer_heartbeat for peer, peer_heartbeat in self._latest_heartbeats.items() if peer.node == node
        ]
        if not latest_heartbeats:
            return ()
        peer_heartbeat = max(latest_heartbeats, key=lambda one: one.at)
        pace = self._paces.of(node)
        newest = max(serial for _, serial in peer_heartbeat.by_network.values())
        fresh = {
            network: at
            for network, (at, serial) in peer_heartbeat.by_network.items()
            if now - max(at, peer_heartbeat.excused_until)
            < (pace.suspicion_s if newest - serial < MAX_MISSED_HEARTBEATS else pace.path_timeout_s)
        }
        return tuple(sorted(fresh, key=lambda network: -fresh[network]))

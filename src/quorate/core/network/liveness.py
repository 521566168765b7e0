"""Record which peers this node hears on which networks, and since when a peer has been silent.

Time in which the sentinel process itself was stalled does not count as silence of the peers (`record_stall`).
"""

from __future__ import annotations

from dataclasses import dataclass, field
from operator import attrgetter
from typing import Final

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.messages import Heartbeat, Peer

MISSED_LIMIT = 2
"""A path counts as lost if it misses this number of heartbeats that another network delivered."""
_SIGNIFICANT_FIELDS: Final = attrgetter("ended", "released_epoch", "up", "acting", "epoch", "heard", "suspended")
"""Returns the fields of a heartbeat whose change is significant."""


@dataclass(slots=True)
class _PeerHeartbeat:
    heartbeat: Heartbeat
    at: float
    session: int
    """The session of the peer's sentinel. Each session begins a new count of heartbeats."""
    by_network: dict[str, tuple[float, int]] = field(default_factory=dict)
    """For each network: when the peer's last heartbeat arrived there, and its serial number."""
    excused_until: float = 0.0
    """Silence before this time does not count, because the peer's heartbeats were paused."""

    def silent_s(self, now: float) -> float:
        return now - max(self.at, self.excused_until)


class PeerMonitor:
    """Records when the sentinel of one node heard each peer, and finds silent peers.

    Each peer has its own suspicion time (`core.authority.heartbeat_intervals`).
    """

    def __init__(self, paces: PeerTimings) -> None:
        self._paces = paces
        self._quickest_s = paces.min_interval_s
        self._latest_heartbeats: dict[Peer, _PeerHeartbeat] = {}
        self._watched: dict[Peer, float] = {}
        self._due = 0.0
        """The time before which no monitored peer becomes silent. Once it is in the past, it must be recalculated."""

    def set_intervals(self, paces: PeerTimings) -> None:
        """Use the heartbeat intervals and suspicion times of `paces` from now on."""
        self._paces, self._quickest_s = paces, paces.min_interval_s
        self._due = 0.0

    def _suspicion_s(self, peer: Peer) -> float:
        """Return the suspicion time between this node and `peer`."""
        return self._paces.of(peer.node).suspicion_s

    def record_heartbeat(self, heartbeat: Heartbeat, network: str, session: int, now: float) -> bool:
        """Record a heartbeat. Return True if the heartbeat contains something new or ends a silence."""
        peer_heartbeat = self._latest_heartbeats.get(heartbeat.sender)
        if peer_heartbeat is None or peer_heartbeat.session != session:
            self._latest_heartbeats[heartbeat.sender] = _PeerHeartbeat(
                heartbeat, now, session, {network: (now, heartbeat.serial)}
            )
            self._forget_previous(heartbeat.sender)
            return True
        peer_heartbeat.by_network[network] = (now, heartbeat.serial)
        was_silent = peer_heartbeat.silent_s(now) >= self._suspicion_s(heartbeat.sender)
        peer_heartbeat.at = now
        if heartbeat.serial <= peer_heartbeat.heartbeat.serial:
            return was_silent
        old, peer_heartbeat.heartbeat = peer_heartbeat.heartbeat, heartbeat
        return was_silent or _SIGNIFICANT_FIELDS(old) != _SIGNIFICANT_FIELDS(heartbeat)

    def _forget_previous(self, sender: Peer) -> None:
        """Keep only the two latest incarnations of a node."""
        incarnations = [peer for peer in self._latest_heartbeats if peer.node == sender.node]
        for peer in incarnations[:-2]:
            del self._latest_heartbeats[peer]

    def watch(self, peers: tuple[Peer, ...], now: float) -> None:
        """Monitor only `peers` from now on. The silence of a new peer is counted from now."""
        self._watched = {peer: self._watched.get(peer, now) for peer in peers}
        self._due = 0.0

    def ignore_silence(self, peer: Peer, until: float) -> None:
        """Ignore a resting peer's silence until this time. That never delays the suspicion of a monitored peer."""
        if peer in self._latest_heartbeats:
            self._latest_heartbeats[peer].excused_until = until

    def record_stall(self, for_s: float, now: float) -> None:
        """Do not count the time in which this process was stalled as silence of the peers.

        Only the stall itself is left out, because a machine that is short of CPU time stalls the process repeatedly.
        """
        self._watched = {peer: min(now, self._last(peer) + for_s) for peer in self._watched}
        self._due = 0.0

    def silent_peers(self, now: float) -> tuple[Peer, ...]:
        """Return the monitored peers that were heard on no network for the suspicion time (design §4 rule 5)."""
        return tuple(peer for peer in self._watched if now - self._last(peer) >= self._suspicion_s(peer))

    def deadline(self, now: float) -> float | None:
        """Return when the caller must check for silent peers again. No monitored peer becomes silent before.

        The result is cached until shortly before that time, because a heartbeat can only postpone it. This is called
        after every datagram: with 64 nodes, recalculating it each time took a third of a coordinator's CPU time.
        """
        if self._due <= now + self._quickest_s:
            due = [self._last(peer) + self._suspicion_s(peer) for peer in self._watched]
            self._due = min((when for when in due if when > now), default=0.0)
        return self._due or None

    def _last(self, peer: Peer) -> float:
        peer_heartbeat = self._latest_heartbeats.get(peer)
        return max(self._watched.get(peer, 0.0), peer_heartbeat.at if peer_heartbeat else 0.0)

    def latest_heartbeats(self) -> tuple[tuple[Heartbeat, float], ...]:
        """Return the latest heartbeat of every known peer and incarnation, with the time when it arrived."""
        return tuple(
            (peer_heartbeat.heartbeat, peer_heartbeat.at) for peer_heartbeat in self._latest_heartbeats.values()
        )

    def heard(self, now: float) -> dict[Peer, Heartbeat]:
        """Return the latest heartbeat of each peer that was heard within its suspicion time, or is resting."""
        return {
            peer: one.heartbeat
            for peer, one in self._latest_heartbeats.items()
            if now < one.excused_until or one.silent_s(now) < self._suspicion_s(peer)
        }

    def alive_networks(self, node: int, now: float) -> tuple[str, ...]:
        """Return the networks that deliver the heartbeats of `node`, the most recent first.

        A network counts if a heartbeat came over it within the suspicion time and it has missed none recently. Another
        network shows which heartbeats are missing. So a dead network is noticed after two heartbeats, but a lost node
        only after the suspicion time. Connections can move to another network while they still retry.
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
            < (pace.suspicion_s if newest - serial < MISSED_LIMIT else pace.path_timeout_s)
        }
        return tuple(sorted(fresh, key=lambda network: -fresh[network]))

"""Pause the heartbeats between two nodes while no lease and no vote depends on them.

A node pauses its heartbeats to a peer once it has seen that all networks to that peer work. It also suspends its
timeout for that peer. When the pause ends, the node sends heartbeats until it has checked the networks again.

Each node decides alone, so the two nodes need not agree.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from collections.abc import Set as AbstractSet

from quorate.core.authority.messages import Heartbeat, Peer, SentinelDesiredState


class HeartbeatPauseTracker:
    """Tracks the peers whose heartbeats are currently paused. Times are seconds since this node booted."""

    def __init__(self, node: int, ignore_silence: Callable[[Peer, float], None]) -> None:
        """Start with no pauses. The callback `ignore_silence(peer, until)` suspends a peer's heartbeat timeout."""
        self._node, self._ignore_silence = node, ignore_silence
        self._resting: dict[int, tuple[Peer, float]] = {}
        """For each node whose heartbeats are paused: its incarnation, and the end of the pause."""
        self._awaited: dict[int, tuple[Heartbeat, set[str]]] = {}
        """For each node: its newest heartbeat, and the networks on which this one has not arrived yet."""
        self._working: AbstractSet[object] = frozenset()

    def __contains__(self, node: int) -> bool:
        return node in self._resting

    def may_pause(self, order: SentinelDesiredState, peer: Peer) -> bool:
        """Return True if the daemon allows a heartbeat pause with `peer`, and neither node is the coordinator."""
        return order.coordinator not in (self._node, peer.node) and peer in order.may_rest

    def record_heartbeat(self, heartbeat: Heartbeat, network: str, networks: Collection[str], now: float) -> bool:
        """Record a heartbeat. Return True if it has now arrived on all `networks`, and its sender hears this node.

        A new heartbeat also resumes any paused heartbeats to its sender, so that a failed network is detected.
        """
        node = heartbeat.sender.node
        newest, missing = self._awaited.get(node) or (None, set())
        if newest is None or newest.sender != heartbeat.sender or newest.sent_at < heartbeat.sent_at:
            missing = set(networks)
            self._awaited[node] = heartbeat, missing
            self.resume(node, now)
        elif heartbeat.sent_at < newest.sent_at:
            return False
        was_last = missing == {network}
        missing.discard(network)
        return was_last and self._node in heartbeat.heard

    def pause(self, peer: Peer, until: float) -> None:
        """Pause the heartbeats with `peer` until the time `until`."""
        self._resting[peer.node] = peer, until
        self._ignore_silence(peer, float("inf"))

    def resume(self, node: int, now: float) -> None:
        """End the heartbeat pause with `node` and restart its timeout. The caller must send heartbeats to it."""
        if (found := self._resting.pop(node, None)) is not None:
            self._ignore_silence(found[0], now)

    def resume_if_due(self, node: int, now: float) -> None:
        """Resume the heartbeats with `node` if its pause has ended."""
        if node in self._resting and self._resting[node][1] <= now:
            self.resume(node, now)

    def apply_order(self, order: SentinelDesiredState, now: float) -> bool:
        """Resume the paused heartbeats that the new desired state `order` requires. Return True if any resumed."""
        needed = [node for node, (peer, _) in self._resting.items() if not self.may_pause(order, peer)]
        for node in needed:
            self.resume(node, now)
        return bool(needed)

    def resume_on_fault(self, working: AbstractSet[object]) -> None:
        """End all heartbeat pauses if `working`, the set of healthy peers and networks, has lost an element."""
        previous, self._working = self._working, working
        if not previous <= working:
            self._resting = {node: (peer, 0.0) for node, (peer, _) in self._resting.items()}

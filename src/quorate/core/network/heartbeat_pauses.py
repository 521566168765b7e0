"""Pause the heartbeats between two nodes while no lease and no vote depends on them (decision 0268).

A pause begins once heartbeats have passed in both directions, and the peer's have arrived on all networks. The peer
does not time out during the pause. Afterwards this node sends heartbeats again, and the pair pauses again as soon as
the peer's replies show that all paths work.

Each node decides alone, so the two nodes need not agree. This module runs in the sentinel (the process that enforces
the node's lease), and so may use only the standard library.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from collections.abc import Set as AbstractSet

from quorate.core.authority.messages import Heartbeat, Order, Peer


class HeartbeatPauseTracker:
    """Tracks the peers whose heartbeats are currently paused. Times are seconds since this node booted."""

    def __init__(self, node: int, ignore_silence: Callable[[Peer, float], None]) -> None:
        """`ignore_silence(peer, until)` is a callback that suspends the peer's heartbeat timeout until `until`."""
        self._node, self._ignore_silence = node, ignore_silence
        self._resting: dict[int, tuple[Peer, float]] = {}
        """For each node whose heartbeats are paused: its incarnation, and the end of the pause."""
        self._awaited: dict[int, tuple[Heartbeat, set[str]]] = {}
        """For each node: its newest heartbeat, and the networks on which this one has not arrived yet."""
        self._working: AbstractSet[object] = frozenset()

    def __contains__(self, node: int) -> bool:
        return node in self._resting

    def may_pause(self, order: Order, peer: Peer) -> bool:
        """Return True if the daemon's `order` lets heartbeats with `peer` pause, and neither node leads the cluster."""
        return order.coordinator not in (self._node, peer.node) and peer in order.may_rest

    def record_heartbeat(self, heartbeat: Heartbeat, network: str, networks: Collection[str], now: float) -> bool:
        """Record a heartbeat. Return True if it completes the evidence that all paths to its sender work.

        A new heartbeat ends the pause with its sender, so that a network that fails to deliver it is detected.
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

    def apply_order(self, order: Order, now: float) -> bool:
        """End the pauses that the daemon's new instructions (`order`) do not allow. Return True if any has ended."""
        needed = [node for node, (peer, _) in self._resting.items() if not self.may_pause(order, peer)]
        for node in needed:
            self.resume(node, now)
        return bool(needed)

    def resume_on_fault(self, working: AbstractSet[object]) -> None:
        """End all pauses if an item of the previous `working` set is gone, since one fault can affect many paths."""
        previous, self._working = self._working, working
        if not previous <= working:
            self._resting = {node: (peer, 0.0) for node, (peer, _) in self._resting.items()}

"""Build outgoing heartbeat datagrams, and validate incoming ones (design §4).

`PeerSessions` decides which datagrams prove that a peer is alive, and `PeerPaths` keeps statistics for each network
path. This module uses no sockets and no clock, so it also runs in the simulator.
"""

from __future__ import annotations

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.messages import Acknowledgement, Heartbeat
from quorate.core.network.paths import HEARTBEATS_PER_MTU_PROBE, PeerPaths
from quorate.core.network.sessions import HeartbeatVerdict, PeerSessions, SenderIdentity, SessionHeader
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.wire.heartbeat import Frame


class HeartbeatExchange:
    """Builds and validates one node's heartbeat datagrams. All times are this node's seconds since boot."""

    def __init__(self, sessions: PeerSessions, paces: PeerTimings) -> None:
        self.sessions = sessions
        self.paths = PeerPaths(paces)
        self.seen_logs: dict[int, RaftLogPosition] = {}
        """The newest log position that this node has seen of each node's etcd member."""
        self.own_log_seen: dict[int, RaftLogPosition] = {}
        """For each peer, the newest log position of this node's etcd member that the peer reports having seen."""
        self.refused_at: dict[int, float] = {}
        """When each node last refused this machine because another machine has the same identity."""

    # ---------------------------------------------------------------- sending

    def acknowledgement_frame(self, node: int, network: str, message: Acknowledgement, now: float) -> Frame:
        """Return the datagram that carries an acknowledgement to a node over a network."""
        return self._frame(node, network, message, self.sessions.envelope_for(node, network, now))

    def heartbeat_frame(
        self,
        node: int,
        network: str,
        message: Heartbeat,
        now: float,
        *,
        acknowledged_at: float,
        can_wait: bool,
        rests: bool,
    ) -> Frame:
        """Build the datagram that carries a heartbeat to a node over a network.

        The datagram can also acknowledge the peer's latest heartbeat on this network. For that, pass that heartbeat's
        send time as `acknowledged_at`. Pass 0.0 to acknowledge nothing.
        """
        envelope = self.sessions.envelope_for(node, network, now)
        acknowledges = 0.0 < acknowledged_at == envelope.echo_sent_at
        return self._frame(node, network, message, envelope, acknowledges=acknowledges, can_wait=can_wait, rests=rests)

    def large_frame(self, node: int, network: str, message: Heartbeat, now: float, *, rests: bool) -> Frame | None:
        """Return a heartbeat padded to probe the path MTU, or None if no probe is due."""
        if message.serial % HEARTBEATS_PER_MTU_PROBE:
            return None
        return self._frame(
            node,
            network,
            message,
            self.sessions.envelope_for(node, network, now),
            large=True,
            can_wait=True,
            rests=rests,
        )

    def reply_frame(self, frame: Frame, network: str, message: Heartbeat, *, refused: bool) -> Frame:
        """Build the handshake reply to a heartbeat.

        `refused` tells the peer that it is rejected as a duplicate node.
        """
        envelope = self.sessions.reply_envelope(frame.envelope, frame.message.sent_at)
        return self._frame(frame.message.sender.node, network, message, envelope)._replace(refused=refused)

    def _frame(
        self,
        node: int,
        network: str,
        message: Heartbeat | Acknowledgement,
        envelope: SessionHeader,
        *,
        large: bool = False,
        acknowledges: bool = False,
        can_wait: bool = False,
        rests: bool = False,
    ) -> Frame:
        return Frame(
            message,
            envelope,
            large=large,
            gets_large=self.paths.receives_large_packets(node, network),
            seen_log=self.seen_logs.get(node),
            acknowledges=acknowledges,
            can_wait=can_wait,
            rests=rests,
        )

    # ---------------------------------------------------------------- receiving

    def receive_heartbeat(
        self, frame: Frame, heartbeat: Heartbeat, network: str, now: float, timeout_s: float
    ) -> HeartbeatVerdict:
        """Validate a heartbeat, and update the statistics of its network path.

        `timeout_s` is the heartbeat timeout between the two nodes.
        """
        node, envelope = heartbeat.sender.node, frame.envelope
        self.paths.record_datagram(node, network, now)
        peer_incarnation = SenderIdentity(heartbeat.sender.incarnation, heartbeat.boot_id)
        receipt = self.sessions.check_heartbeat(
            envelope, node, peer_incarnation, heartbeat.sent_at, network, now, timeout_s
        )
        if receipt.proves_peer_alive:
            self.paths.heard(node, network, envelope.session, heartbeat.serial, now)
            self.paths.record_size(node, network, large=frame.large, peer_gets_large=frame.gets_large)
            if envelope.echo_here:
                self.paths.record_round_trip(node, network, now - envelope.echo_sent_at - envelope.echo_held_us / 1e6)
            self._record_logs(frame, heartbeat)
            if frame.refused:
                self.refused_at[node] = now
            elif envelope.reply == 0:
                self.refused_at.pop(node, None)  # its heartbeats reach this machine, so it does not refuse this machine
        return receipt

    def _record_logs(self, frame: Frame, heartbeat: Heartbeat) -> None:
        node, log = heartbeat.sender.node, heartbeat.log
        if log is not None and heartbeat.log_in_use:
            known = self.seen_logs.get(node)
            if known is None or not log.is_older_than(known):
                self.seen_logs[node] = log
        if frame.seen_log is not None:
            self.own_log_seen[node] = frame.seen_log

    def accept_acknowledgement(self, frame: Frame, acknowledgement: Acknowledgement, network: str) -> bool:
        """Return True if an acknowledgement is valid: not a replay, and from its sender's current session."""
        return self.sessions.accept_acknowledgement(frame.envelope, acknowledgement.sender.node, network)

    def large_packet_networks(self, node: int, alive: tuple[str, ...]) -> tuple[str, ...]:
        """Return those of the `alive` networks that also deliver MTU-sized packets to `node`."""
        return tuple(network for network in alive if not self.paths.loses_large_packets(node, network))

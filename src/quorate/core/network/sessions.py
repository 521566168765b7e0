"""Protect heartbeats against replay, and detect two machines that claim to be one node (design §4).

A *session* is one run of a node's heartbeat process, identified by a random number. Each datagram names the sessions of
its sender and its receiver. It also *echoes* the timestamp of the last heartbeat that its sender received. From the
echo, the receiver computes the round-trip time on its own clock.

- A datagram proves the peer alive only if the round-trip time is within the failure detection timeout.
- A peer's new session is accepted only if it echoes a recent timestamp, later than any that the old session echoed.
- If the peer's boot id has changed, the old session must time out first, because a real reboot takes time.
- If two sessions of one node are alive at once, the machine that is registered in etcd wins.

The sender's IP address is ignored, because a node's addresses can change.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

DUPLICATE_REPORT_TTL_S: Final = 5.0
"""Two machines that claim one node are reported as duplicates until one has sent nothing for this long."""


class SessionHeader(NamedTuple):
    """The replay-protection header of every heartbeat or acknowledgement datagram."""

    session: int
    """The sender's session number, drawn at random when its sentinel starts."""
    to_session: int
    """The receiver's session for which the datagram is meant; 0 if the sender knows none."""
    counter: int
    """A number that increases with every datagram of a session."""
    echo_sent_at: float = 0.0
    """When the receiver sent the newest heartbeat that the sender has received from it, by the receiver's clock."""
    echo_held_us: int = 0
    """For how long the sender had held the echoed heartbeat when this datagram left."""
    echo_here: bool = False
    """True if the echoed heartbeat came over this datagram's network, so that the round trip can be measured."""
    reply: int = 0
    """Reply depth: 0 for an original, at most 2. The limit stops endless replies on a very slow path."""


class SenderIdentity(NamedTuple):
    """Identifies the sender of a heartbeat by its boot id and by the id of its current cluster membership."""

    incarnation: str
    boot_id: str


UNKNOWN_SENDER: Final = SenderIdentity("", "")


class HeartbeatVerdict(NamedTuple):
    """Result of validating a heartbeat datagram: whether it shows the peer alive, and needs a reply."""

    proves_peer_alive: bool
    """True if the datagram is new, addressed to this session, and echoes a recent heartbeat of this node."""
    needs_reply: bool
    """True if this node must send a heartbeat back immediately, to complete the sender's session handshake."""
    refused: bool = False
    """True if the sender is rejected as a duplicate of another machine. The reply tells it so."""


@dataclass(slots=True)
class _Session:
    sender_identity: SenderIdentity = UNKNOWN_SENDER
    first_proved_at: float = 0.0
    proved_at: float = 0.0
    echoed: float = 0.0
    """When this node sent the newest heartbeat that the peer's session has echoed."""
    replaced: bool = False
    refused: bool = False
    """True if the session is alive, but rejected as a duplicate of the peer's current session."""
    counters: dict[str, int] = field(default_factory=dict)
    received: dict[str, tuple[float, float]] = field(default_factory=dict)
    """For each network: the newest heartbeat's send time (peer's clock) and arrival time (local clock)."""


@dataclass(slots=True)
class _Peer:
    current: int = 0
    sessions: dict[int, _Session] = field(default_factory=dict)
    claimed_at: float | None = None
    """When two sessions of this peer were last alive at the same time; None if they never were."""


class PeerSessions:
    """Tracks each peer's heartbeat session, and rejects replays and duplicates. Times are seconds since boot."""

    def __init__(self, own: int) -> None:
        self.own = own
        """This sentinel's session number; never 0."""
        self.recorded: Mapping[int, str] = {}
        """For each node that is up: the incarnation that the store records."""
        self._peers: dict[int, _Peer] = {}
        self.sent = 0
        """How many datagrams this session has sent. The count continues when the sentinel re-executes itself."""

    # ---------------------------------------------------------------- queries

    def current(self, node: int) -> int:
        """Return the accepted session number of `node`; 0 if no handshake with it has completed yet."""
        peer = self._peers.get(node)
        return peer.current if peer is not None else 0

    def duplicate_nodes(self, now: float) -> tuple[int, ...]:
        """Return the nodes whose identity is used by two machines at once."""
        return tuple(sorted(node for node, peer in self._peers.items() if _is_claimed_twice(peer, now)))

    # ---------------------------------------------------------------- sending

    def envelope_for(self, node: int, network: str, now: float) -> SessionHeader:
        """Return the replay-protection header for a datagram to the current session of `node`."""
        peer = self._peers.get(node)
        session = peer.sessions.get(peer.current) if peer is not None else None
        self.sent += 1
        if peer is None or session is None:
            return SessionHeader(self.own, 0, self.sent)
        if not session.received:
            return SessionHeader(self.own, peer.current, self.sent)
        newest = max(session.received, key=lambda one: session.received[one])
        here = network in session.received and session.received[network][0] == session.received[newest][0]
        sent_at, came_at = session.received[network if here else newest]
        return SessionHeader(self.own, peer.current, self.sent, sent_at, round((now - came_at) * 1e6), here)

    def reply_envelope(self, envelope: SessionHeader, sent_at: float) -> SessionHeader:
        """Return the replay-protection header for the reply to a heartbeat that was sent at `sent_at`."""
        self.sent += 1
        return SessionHeader(
            self.own, envelope.session, self.sent, sent_at, 0, echo_here=True, reply=envelope.reply + 1
        )

    # ---------------------------------------------------------------- receiving

    def check_heartbeat(
        self,
        envelope: SessionHeader,
        node: int,
        sender_identity: SenderIdentity,
        sent_at: float,
        network: str,
        now: float,
        suspicion_s: float,
    ) -> HeartbeatVerdict:
        """Check that a heartbeat from `node` is no replay, and is at most `suspicion_s` seconds old."""
        peer = self._peers.setdefault(node, _Peer())
        if envelope.session == peer.current:
            session = peer.sessions[peer.current]
            if not self._is_new(envelope, session, network):
                return HeartbeatVerdict(proves_peer_alive=False, needs_reply=False)
            session.received[network] = (sent_at, now)
            if not self._is_fresh(envelope, now, suspicion_s):
                return HeartbeatVerdict(proves_peer_alive=False, needs_reply=False)
            self._proved(session, envelope, sender_identity, now)
            return HeartbeatVerdict(proves_peer_alive=True, needs_reply=False)
        return self._check_other_session(peer, envelope, node, sender_identity, sent_at, network, now, suspicion_s)

    def accept_acknowledgement(self, envelope: SessionHeader, node: int, network: str) -> bool:
        """Return True if an acknowledgement is not a replay, and comes from the accepted session of `node`.

        A late acknowledgement is safe, because the lease is counted from when the acknowledged heartbeat was sent.
        """
        peer = self._peers.get(node)
        session = peer.sessions.get(envelope.session) if peer is not None else None
        return (
            peer is not None
            and session is not None
            and envelope.session == peer.current
            and self._is_new(envelope, session, network)
        )

    # ---------------------------------------------------------------- internals

    def _is_new(self, envelope: SessionHeader, session: _Session, network: str) -> bool:
        if envelope.to_session != self.own or envelope.counter <= session.counters.get(network, 0):
            return False
        session.counters[network] = envelope.counter
        return True

    @staticmethod
    def _is_fresh(envelope: SessionHeader, now: float, suspicion_s: float) -> bool:
        return (
            _has_valid_echo(envelope, now) and now - envelope.echo_sent_at - envelope.echo_held_us / 1e6 <= suspicion_s
        )

    @staticmethod
    def _proved(session: _Session, envelope: SessionHeader, sender_identity: SenderIdentity, now: float) -> None:
        session.sender_identity, session.proved_at = sender_identity, now
        session.first_proved_at = session.first_proved_at or now
        session.echoed = max(session.echoed, envelope.echo_sent_at)

    def _check_other_session(
        self,
        peer: _Peer,
        envelope: SessionHeader,
        node: int,
        sender_identity: SenderIdentity,
        sent_at: float,
        network: str,
        now: float,
        suspicion_s: float,
    ) -> HeartbeatVerdict:
        current = peer.sessions.get(peer.current)
        current_is_alive = current is not None and now - current.proved_at <= self._required_silence_s(
            peer, envelope, now, suspicion_s
        )
        refused = (
            current_is_alive and current is not None and sender_identity.boot_id != current.sender_identity.boot_id
        )
        proved = envelope.to_session == self.own and _has_valid_echo(envelope, now)
        proved = fresh = proved and now - envelope.echo_sent_at <= suspicion_s
        if proved and current is not None and envelope.echo_sent_at <= current.echoed:
            # The datagram was on its way when the next session proved itself, or both sessions echo the same heartbeat.
            # So the datagram does not prove that its session is the newer one.
            if not refused:
                return HeartbeatVerdict(proves_peer_alive=False, needs_reply=False)
            proved = False
        if not proved:
            if refused and fresh:
                # This session is alive, although the current session always echoes a newer heartbeat, because both send
                # at the same interval.
                refused_session = peer.sessions.setdefault(
                    envelope.session, _Session(sender_identity, now, now, refused=True)
                )
                if (
                    self._is_new(envelope, refused_session, network)
                    and now - refused_session.first_proved_at > suspicion_s
                ):
                    peer.claimed_at = now
            elif refused and _is_claimed_twice(peer, now) and self._is_new_of_refused(peer, envelope, network):
                peer.claimed_at = now  # the refused session is still alive, although no reply reaches it
            return HeartbeatVerdict(proves_peer_alive=False, needs_reply=envelope.reply == 0, refused=refused)
        session = peer.sessions.setdefault(envelope.session, _Session())
        self._proved(session, envelope, sender_identity, now)
        session.received[network] = (sent_at, now)
        session.counters[network] = envelope.counter
        if current is not None and current_is_alive:
            # A machine that reboots within the suspicion time seems to be alive beside its previous boot, for at most
            # that time.
            lasts = now - session.first_proved_at > suspicion_s
            twice = session.replaced or (refused and (lasts or _is_claimed_twice(peer, now)))
            if twice:
                peer.claimed_at = now
            if (twice or refused) and not self._prefers(node, session, current):
                session.refused = True
                return HeartbeatVerdict(proves_peer_alive=False, needs_reply=envelope.reply == 0, refused=True)
        if current is not None:
            current.replaced = True
        session.refused = False
        peer.current = envelope.session
        peer.sessions = {
            number: one
            for number, one in peer.sessions.items()
            if number == peer.current or now - one.proved_at <= DUPLICATE_REPORT_TTL_S
        }
        return HeartbeatVerdict(proves_peer_alive=envelope.to_session == self.own, needs_reply=envelope.reply < 2)

    def _is_new_of_refused(self, peer: _Peer, envelope: SessionHeader, network: str) -> bool:
        session = peer.sessions.get(envelope.session)
        return session is not None and session.refused and self._is_new(envelope, session, network)

    @staticmethod
    def _required_silence_s(peer: _Peer, envelope: SessionHeader, now: float, suspicion_s: float) -> float:
        """Return how long a peer's current heartbeat session must be silent before a new session may replace it.

        The wait is longer if the new session was rejected as a duplicate, because the real peer may only be restarting.
        """
        session = peer.sessions.get(envelope.session)
        waits = session is not None and session.refused and _is_claimed_twice(peer, now)
        return max(suspicion_s, DUPLICATE_REPORT_TTL_S) if waits else suspicion_s

    def _prefers(self, node: int, other: _Session, current: _Session) -> bool:
        """Return True if etcd identifies the sender of session `other` as `node`, but not the sender of `current`."""
        recorded = self.recorded.get(node)
        return (
            recorded is not None
            and other.sender_identity.incarnation == recorded != current.sender_identity.incarnation
        )


def _has_valid_echo(envelope: SessionHeader, now: float) -> bool:
    return 0.0 < envelope.echo_sent_at <= now


def _is_claimed_twice(peer: _Peer, now: float) -> bool:
    return peer.claimed_at is not None and now - peer.claimed_at <= DUPLICATE_REPORT_TTL_S

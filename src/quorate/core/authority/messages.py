"""Define the messages of the sentinel, the supervisor process that enforces a node's lease.

A sentinel talks to its node's daemon and to the sentinels of other nodes. The daemon always sends the complete desired
state (`SentinelDesiredState`), so the next message makes up for a lost or late one. Messages contain only plain values,
to keep the sentinel small.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

from quorate.core.authority.timings import LeaseTimes
from quorate.core.authority.watchdog_promise import WatchdogCondition
from quorate.model.quorum.member_log import RaftLogPosition


class Peer(NamedTuple):
    """Identifies one membership session of a node: the node number and the session id (`incarnation`)."""

    node: int
    incarnation: str


@dataclass(frozen=True, slots=True)
class InDoubtTransaction:
    """An in-doubt transaction: its outcome is unknown, and etcd may still commit it (design §4, rule 8).

    The transaction can commit only while `guarded_key` is at `guarded_revision`. The sentinel (the node's supervisor
    process) keeps a copy, because the transaction can outlive the daemon that sent it.
    """

    kind: str  # "declaration" | "admission" | "takeover" | "forming"
    peer: Peer
    epoch: int
    guarded_key: str
    guarded_revision: int


@dataclass(frozen=True, slots=True)
class SentinelDesiredState:
    """The complete desired state that the daemon sends to its sentinel, the process that enforces the lease."""

    serial: int
    incarnation: str = ""
    """This node's incarnation; empty before the first join."""
    up: bool = False
    """True if the store records this incarnation as up. Only such an incarnation gets a lease."""
    epoch: int = 0
    coordinator: int = 0
    acknowledge: tuple[Peer, ...] = ()
    """Peers that are up and not suspected. Acknowledging others could extend a lease that must expire first."""
    admitting: tuple[Peer, ...] = ()
    """Nodes that are being admitted: they get this node's heartbeats and are asked to acknowledge them (rule 11)."""
    required: tuple[Peer, ...] = ()
    """Peers that must acknowledge the coordinator while the store is unavailable. These are all nodes that are or
    may be up, because any of them could take over the role (design §4, rule 4)."""
    votes_block: bool = False
    """True if every majority of the voters contains a node that is up. Only then can acknowledgements replace the
    store (design §4, rule 4)."""
    watched: tuple[Peer, ...] = ()
    """Peers that this node suspects to be down if their heartbeats are missing."""
    members: tuple[Peer, ...] = ()
    """All other nodes that are up, each with the incarnation that the store records."""
    unsettled: tuple[InDoubtTransaction, ...] = ()
    release_role: bool = False
    """True if the sentinel must give up the coordinator role of `epoch`, for example on a clean stop (rule 12)."""
    end_all: bool = False
    """True if the sentinel must stop every resource of this incarnation and confirm it, so that other nodes can take
    over without waiting (design §4, rules 3 and 10)."""
    lease_times: LeaseTimes | None = None
    """The lease and self-fencing times that this node's member record allows; None before the first join."""
    may_rest: tuple[Peer, ...] = ()
    """Peers that need no regular heartbeats, unless one of the two nodes is the coordinator."""
    keeps_running: bool = False
    """True if resources keep running after the lease expires. The member record must allow that (rule 18)."""
    down: tuple[Peer, ...] = ()
    """The incarnations that the store records as down. One that still sends heartbeats is told so (rule 19)."""


class GroupSuspendLimit(NamedTuple):
    """A group's resources, and the maximum time that they may stay frozen after the node's lease expires."""

    group: str
    limit_s: float
    """0.0 if the group must stop when the lease expires."""
    resources: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class SuspendLimits:
    """Message that says how long each group may stay frozen after lease expiry. Other groups are terminated."""

    groups: tuple[GroupSuspendLimit, ...]


@dataclass(frozen=True, slots=True)
class RenewLease:
    """Message from the daemon: renew the lease, because etcd has confirmed that this node is a member.

    The lease counts from `since`, the time at which the etcd request was sent (design §4, rule 1).
    """

    incarnation: str
    epoch: int
    """The epoch for which etcd confirms this node as coordinator; 0 if it confirms only membership."""
    since: float


class Heartbeat(NamedTuple):
    """The content of a heartbeat, which a sentinel sends as one datagram to each peer on each network."""

    sender: Peer
    epoch: int
    sent_at: float
    serial: int
    up: bool = False
    acting: bool = False
    """True if the sender is the coordinator of `epoch`, as far as the sender knows."""
    heard: tuple[int, ...] = ()
    """Nodes from which the sender receives heartbeats."""
    mutual: tuple[int, ...] = ()
    """Nodes with which the sender exchanges heartbeats in both directions."""
    ended: str = ""
    """The sender's incarnation whose resources have all stopped. It never gets a lease again, so it can be declared
    down without waiting (design §4, rule 10)."""
    released_epoch: int = 0
    """The sender has given up the coordinator role of this and all earlier epochs, so another node may take over
    (design §4, rule 12)."""
    service_age_ms: int = 0
    boot_id: str = ""
    log: RaftLogPosition | None = None
    """The Raft log of the sender's etcd member; None if the sender has no member, or has not read the log yet."""
    log_in_use: bool = False
    """True if the sender's etcd member runs and votes with the log in `log`."""
    log_led: bool = False
    """True if the sender's etcd member follows a leader, and so is part of a majority."""
    suspended: bool = False
    """True if the sender has lost its lease, but keeps its incarnation and may resume its frozen groups (rule 15)."""
    keeps_running: bool = False
    """True if the groups of a `suspended` sender are not frozen, but keep running (rule 18)."""
    pair_signal: str = ""
    """What the sender tells the other node of a fenced pair (`core.quorum.fenced_pair`). Empty in other clusters."""


@dataclass(frozen=True, slots=True)
class Acknowledgement:
    """The reply to one heartbeat. `sent_at` is copied from that heartbeat."""

    sender: Peer
    to: Peer
    epoch: int
    sent_at: float


class PeerObservation(NamedTuple):
    """What this node knows about a peer from the peer's heartbeats."""

    peer: Peer
    epoch: int
    up: bool
    acting: bool
    silent: bool
    """True if no heartbeat of this incarnation arrived on any network for the suspicion time."""
    heard: tuple[int, ...] = ()
    mutual: tuple[int, ...] = ()
    ended: str = ""
    released_epoch: int = 0
    acknowledged: bool = False
    """True if the peer acknowledged a heartbeat that we sent in this epoch and within the last suspicion time."""
    boot_id: str = ""
    log: RaftLogPosition | None = None
    log_in_use: bool = False
    log_led: bool = False
    seen_log: RaftLogPosition | None = None
    """The newest log of this node's etcd member that the peer has seen, in any incarnation."""
    refuses: bool = False
    """True if the peer has a different machine on record for this node, because a disk image was cloned."""
    suspended: bool = False
    at: float = 0.0
    """When the last heartbeat of this incarnation arrived."""


_STABLE_FIELDS = attrgetter(*(name for name in PeerObservation._fields if name not in {"log", "seen_log", "at"}))


@dataclass(frozen=True, slots=True)
class SentinelReport:
    """The state of the lease and of all peers, which the sentinel (supervisor process) reports to the daemon."""

    serial: int
    """Serial number of the daemon's order in effect. It confirms that acks to suspected peers have stopped."""
    now: float
    incarnation: str
    lease_until: float
    ended: str
    released_epoch: int
    acting: bool
    heard: tuple[PeerObservation, ...] = ()
    silent: tuple[Peer, ...] = ()
    """Monitored peers whose heartbeats have been missing for the suspicion timeout."""
    unsettled: tuple[InDoubtTransaction, ...] = field(default=())
    watchdog_s: float = 0.0
    """Seconds after the end of its lease in which this node has stopped or is reset; 0.0 without a watchdog."""
    order: SentinelDesiredState | None = None
    """The desired state in effect. Only the first report to a newly connected daemon contains it."""
    lapsed_at: float = 0.0
    """When a lease of this node last expired; 0.0 if that has never happened."""
    stalled_at: float = 0.0
    stalled_s: float = 0.0
    """The sentinel's last stall of half a lease or longer: when it ended, and how long it lasted."""
    suspended: tuple[str, ...] | None = None
    """The ids of the groups that are frozen; None if the node is not suspended (design §4, rule 15)."""
    keeps_running: bool = False
    """True if this node's resources may run beyond `lease_until` (design §4, rule 18)."""
    peers_kept_running: tuple[int, ...] = ()
    """The reachable nodes that run their groups without a lease."""
    pair_signals: tuple[tuple[int, str], ...] = ()
    """Each reachable node that has a `Heartbeat.pair_signal`, with that signal."""
    links_due_at: float = 0.0
    """Until when other nodes may still return from an outage (design §4, rule 16); 0.0 if no lease has expired."""
    expiry_reports: tuple[SentinelReport, ...] = ()
    """Earlier reports about the last lease expiry. Only the first report to a newly connected daemon contains them."""
    watchdog: WatchdogCondition | None = None
    paused_s: float = 0.0
    """For about how long this machine seems to have been paused since the last renewal (design §4, rule 19)."""

    @property
    def is_alone(self) -> bool:
        """True if the heartbeats of all known peers are missing."""
        return bool(self.heard) and all(one.silent for one in self.heard)

    @property
    def runs_without_lease(self) -> bool:
        """True if the lease has expired, and the resources keep running."""
        return self.keeps_running and self.lease_until <= self.now

    @property
    def is_ending(self) -> bool:
        """True if the lease is permanently lost, and not all resources are confirmed stopped yet."""
        may_return = self.suspended is not None or self.keeps_running
        return 0.0 < self.lease_until <= self.now and not may_return and self.ended != self.incarnation

    def stable_fields(self) -> tuple[object, ...]:
        """Return the fields that rarely change: all but the times and the Raft log positions."""
        return (
            *(self.serial, self.incarnation, self.ended, self.released_epoch, self.acting, self.silent),
            *(self.unsettled, self.watchdog_s, self.order, self.lapsed_at, self.stalled_at, self.suspended),
            *(self.is_ending, self.runs_without_lease, self.peers_kept_running, self.pair_signals),
            self.watchdog,
            *map(_STABLE_FIELDS, self.heard),
        )

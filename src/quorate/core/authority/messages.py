"""Define the messages between service and sentinel, and between the sentinels of different nodes.

An `Order` contains everything that the service wants from the sentinel, and can be repeated. The sentinel reports the
serial of the order that it follows. So if a message is lost or late, the next message replaces it. The messages contain
only plain values, to keep the sentinel small.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

from quorate.core.authority.timings import LeaseTimes
from quorate.model.quorum.member_log import MemberLog


class Peer(NamedTuple):
    """Names a node in one of its incarnations. An incarnation is never used again.

    `Peer` is a named tuple, because it is the key of every look-up that is made for each datagram.
    """

    node: int
    incarnation: str


@dataclass(frozen=True, slots=True)
class Unsettled:
    """A transaction whose outcome is unknown and that may still be executed (rule 8).

    The sentinel keeps a copy of this record, because the record must outlive the service. `guarded_revision` is the
    revision of the guarded key. When the guarded key changes, the transaction can no longer be executed.
    """

    kind: str  # "declaration" | "admission" | "takeover"
    peer: Peer
    epoch: int
    guarded_key: str
    guarded_revision: int


@dataclass(frozen=True, slots=True)
class Order:
    """Tells the sentinel, in one message, everything that the service wants from it."""

    serial: int
    incarnation: str = ""
    """This node's incarnation; empty before the first join."""
    up: bool = False
    """True if the database says that this incarnation is up.

    The sentinel grants a lease only to an incarnation that is up.
    """
    epoch: int = 0
    coordinator: int = 0
    acknowledge: tuple[Peer, ...] = ()
    """Peers whose heartbeats the sentinel may acknowledge: they are up and not suspected (rules 2, 5, 8)."""
    admitting: tuple[Peer, ...] = ()
    """Nodes that are being admitted: they get this node's heartbeats and are asked to acknowledge them (rule 11)."""
    required: tuple[Peer, ...] = ()
    """Peers that must acknowledge the coordinator while the database is silent: all nodes that are or may be up (rule
    4)."""
    votes_block: bool = False
    """True if no majority of the database exists without a node that is up (rule 4)."""
    watched: tuple[Peer, ...] = ()
    """Peers that this node suspects if they are silent."""
    members: tuple[Peer, ...] = ()
    """All other nodes that are up, each with the incarnation that the database records."""
    unsettled: tuple[Unsettled, ...] = ()
    release_role: bool = False
    """True if the sentinel must give up the coordinator's role of `epoch`, for example on a clean stop (rule 12)."""
    end_all: bool = False
    """True if the sentinel must end every resource of this incarnation and confirm that they have ended (rules 3 and
    10)."""
    lease_times: LeaseTimes | None = None
    """The times that the member record of this incarnation allows (rule 17); None before the first join."""
    may_rest: tuple[Peer, ...] = ()
    """Peers that need no regular heartbeats, unless one of the two nodes is the coordinator (decision 0268)."""


class GroupLimit(NamedTuple):
    """Says how long a group may stay suspended, and which resources it has."""

    group: str
    limit_s: float
    """0.0 if the group must end with the lease."""
    resources: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class SuspendLimits:
    """Tells the sentinel all groups that may run on this node (rule 15). Everything else ends with the lease."""

    groups: tuple[GroupLimit, ...]


@dataclass(frozen=True, slots=True)
class Renewal:
    """Tells the sentinel that an answered database request proves this node's authority from `since` on.

    `since` is the time when the database request was sent (rule 1).
    """

    incarnation: str
    epoch: int
    """The epoch in which this node is proved to be coordinator; 0 if only its membership is proved."""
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
    """Nodes whose heartbeats the sender hears."""
    mutual: tuple[int, ...] = ()
    """Nodes that the sender hears and that report that they hear the sender."""
    ended: str = ""
    """The sender's incarnation whose resources have all ended.

    An ended incarnation never gets a lease again (rule 10).
    """
    released_epoch: int = 0
    """The sender has given up the coordinator's role of this epoch and of all earlier epochs (rule 12)."""
    service_age_ms: int = 0
    boot_id: str = ""
    log: MemberLog | None = None
    """The log of the sender's database member; None if the sender has no member, or has not read the log yet."""
    log_in_use: bool = False
    """True if the sender's database member runs and votes with the log in `log`."""
    log_led: bool = False
    """True if the sender's database member follows a leader, so that a majority of the voters works with this
    member."""
    suspended: bool = False
    """True if the sender has lost its lease, and keeps its incarnation (rule 15)."""


@dataclass(frozen=True, slots=True)
class Acknowledgement:
    """The answer to one heartbeat. `sent_at` is copied from that heartbeat."""

    sender: Peer
    to: Peer
    epoch: int
    sent_at: float


class Heard(NamedTuple):
    """Holds what a sentinel knows of one peer from the peer's heartbeats."""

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
    log: MemberLog | None = None
    log_in_use: bool = False
    log_led: bool = False
    seen_log: MemberLog | None = None
    """The newest log of this node's database member that the peer has seen, in any incarnation."""
    refuses: bool = False
    """True if the peer takes another machine for this node, because one of the two machines runs a copy of the other's
    disk."""
    suspended: bool = False
    at: float = 0.0
    """When the last heartbeat of this incarnation arrived."""


_LASTING = attrgetter(*(name for name in Heard._fields if name not in {"log", "seen_log", "at"}))


@dataclass(frozen=True, slots=True)
class Report:
    """Tells the service everything that the sentinel knows, on every change and once in every heartbeat interval."""

    serial: int
    """Serial of the order that the sentinel follows. Everything that this order forbids has stopped (rule 5)."""
    now: float
    incarnation: str
    lease_until: float
    ended: str
    released_epoch: int
    acting: bool
    heard: tuple[Heard, ...] = ()
    silent: tuple[Peer, ...] = ()
    """Watched peers that this node has not heard for the suspicion time."""
    unsettled: tuple[Unsettled, ...] = field(default=())
    watchdog_s: float = 0.0
    """Time-out of the armed watchdog, in seconds; 0.0 if no watchdog is armed."""
    order: Order | None = None
    """The order that the sentinel follows. Only the first report to a newly connected service contains it."""
    lapsed_at: float = 0.0
    """When a lease of this node last expired; 0.0 if that has never happened."""
    stalled_at: float = 0.0
    stalled_s: float = 0.0
    """When the sentinel last ran again after it had stood still for half a lease or longer, and for how long it had."""
    suspended: tuple[str, ...] | None = None
    """The ids of the groups that are frozen; None if the node is not suspended (rule 15)."""

    @property
    def is_ending(self) -> bool:
        """True if the lease is over for good, and the sentinel cannot confirm yet that all resources have ended."""
        return 0.0 < self.lease_until <= self.now and self.suspended is None and self.ended != self.incarnation

    def lasting(self) -> tuple[object, ...]:
        """Return everything except the times, and the log positions, which change with each write of the database."""
        return (
            *(self.serial, self.incarnation, self.ended, self.released_epoch, self.acting, self.silent),
            *(self.unsettled, self.watchdog_s, self.order, self.lapsed_at, self.stalled_at, self.suspended),
            self.is_ending,
            *map(_LASTING, self.heard),
        )

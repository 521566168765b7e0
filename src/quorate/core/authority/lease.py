"""Decide in the sentinel whether this node may run resources, act as coordinator, and acknowledge a peer.

The rules in this module are those of design §4. Every proof of authority is valid until an end time, which is counted
from the moment when its request was sent (rule 1). Only an order, or the end of all resources, can shorten a lease.
When the lease expires, the sentinel freezes the groups that allow it and ends the others. An ordinary renewal lets the
frozen groups go on (rule 15). If nothing is frozen any more, the sentinel confirms to the other nodes that nothing
runs, and never renews the lease of that incarnation again (rule 10).

The caller reports answered reads and writes of the database (`Renewal`), the service's orders (`Order`) and messages of
other sentinels (`Heartbeat`, `Acknowledgement`). The methods of `Lease` return effects, which the caller must carry
out.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Enum
from typing import Final

from quorate.core.authority.messages import Acknowledgement, Heartbeat, Order, Peer, Renewal
from quorate.core.authority.suspension import Limits, Suspension
from quorate.core.authority.timings import ENDING_FRACTION, FREEZING_FRACTION, LeaseTimes, Timings

EXPIRED: Final = "the lease expired"


@dataclass(frozen=True, slots=True)
class EndAll:
    """Effect: end every resource of the incarnation now, then call `all_ended`."""

    incarnation: str
    reason: str


@dataclass(frozen=True, slots=True)
class LeaseMoved:
    """Effect: resources may run until `until` (boot time).

    The caller writes this end time to the lease page, the address guard and the watchdog.
    """

    incarnation: str
    until: float
    ending_s: float
    """The time G in which resources must end after `until`."""


@dataclass(frozen=True, slots=True)
class Suspend:
    """Effect: freeze these groups, end all other resources, then call `settled`.

    Frozen resource hosts cannot end anything. So the kernel must kill the caller if it has not given all orders at
    `by`. If the hosts are frozen later than `freeze_by`, they may have begun to end their resources. The caller must
    then end the incarnation.
    """

    groups: frozenset[str]
    freeze_by: float
    by: float


@dataclass(frozen=True, slots=True)
class KeepOnly:
    """Effect: kill all frozen groups but these without thawing them, then call `settled`."""

    groups: frozenset[str]


@dataclass(frozen=True, slots=True)
class Resume:
    """Effect: let the frozen groups go on. The kernel must kill the caller if it has not thawed them at `by`."""

    by: float


@dataclass(frozen=True, slots=True)
class ServiceHung:
    """Effect: report that the service has made no progress for as long as the hang limit allows."""

    age_s: float


Effect = EndAll | LeaseMoved | Suspend | KeepOnly | Resume | ServiceHung


class Phase(Enum):
    """Says what an incarnation of this node may do.

    An incarnation goes through the phases in this order and can skip some. Only a suspension leads back.
    """

    NONE = "the daemon has not named an incarnation yet"
    WAITING = "the incarnation never had a lease, so nothing of it runs"
    GRANTED = "the incarnation has a lease; everything is killed or is frozen when the lease expires"
    SUSPENDING = "the lease has expired; some groups are being frozen, and the others are being killed"
    SUSPENDED = "everything is certainly frozen or has stopped; a renewal leads back to GRANTED"
    TERMINATING = "everything is being killed; the lease is revoked and never renewed"
    ENDED = "everything has certainly stopped; the sentinel confirms this to others"


@dataclass(frozen=True, slots=True)
class LeaseState:
    """Holds all that a new program of the sentinel must know about the node's authority.

    The fields have the same meaning as those of `Lease`.
    """

    order: Order
    lease_until: float
    ended: str
    released_epoch: int
    store_role_until: float
    acknowledged_at: tuple[tuple[Peer, float], ...]
    ending_s: float


MAY_RUN: Final = (Phase.GRANTED, Phase.SUSPENDING, Phase.SUSPENDED, Phase.TERMINATING)
"""The phases in which resources of the present incarnation can exist."""
REVOKED: Final = (Phase.NONE, Phase.TERMINATING, Phase.ENDED)
"""The phases in which no message can grant or renew a lease."""


class Lease:
    """Keeps the authority of one node, as its sentinel knows it. All times are seconds since the boot of this node."""

    def __init__(self, node: int, timings: Timings, now: float) -> None:
        self.node = node
        self.timings = timings
        self.order = Order(serial=0)
        """The service's order that the sentinel follows now.

        The order names a new incarnation only after the former one has ended.
        """
        self.lease_until = 0.0
        """When the lease ends; 0.0 if the incarnation never had a lease.

        The end of a lease only moves to later times, until all resources must end.
        """
        self.ending_s = timings.ending_s
        """The time G that belongs to `lease_until`."""
        self.limits: Limits | None = None
        """How long each group may stay suspended. None if this node must end all resources with its lease."""
        self.suspension: Suspension | None = None
        self.lapsed_at = 0.0
        """When a lease last expired."""
        self.ended = ""
        """The last incarnation whose resources have certainly all ended.

        An ended incarnation never gets a lease again (rule 10).
        """
        self.released_epoch = 0
        """The latest epoch in which this node has given up the coordinator's role for good (rule 12)."""
        self._ending = ""
        """The incarnation whose resources are being ended, or an empty string.

        An incarnation that is being ended never gets a lease again.
        """
        self._next_order: Order | None = None
        """The newest order for another incarnation.

        The sentinel follows this order when the present incarnation has ended.
        """
        self._store_role_until = 0.0
        """Until when the database has confirmed this node as coordinator of the present epoch; 0.0 if it has not."""
        self._began_at = now
        """When this program of the sentinel began to follow the present incarnation."""
        self._acknowledged_at: dict[Peer, float] = {}
        """For each peer: when this node sent the newest heartbeat that the peer acknowledged in the present epoch."""
        self._all_acknowledged_at = 0.0
        """The last result of `_acknowledged_by_all`, calculated for the order in `_calculated_for`."""
        self._calculated_for: Order | None = None
        """The order for which `_all_acknowledged_at` was calculated; None if it must be calculated again."""
        self._progress_at = now
        """When the service last showed that it makes progress."""
        self._hung = False
        """True if `ServiceHung` was returned since the service last made progress."""

    # ---------------------------------------------------------------- the present state

    @property
    def phase(self) -> Phase:
        """The phase of the present incarnation."""
        incarnation = self.order.incarnation
        if incarnation == "":
            return Phase.NONE
        if incarnation == self.ended:
            return Phase.ENDED
        if incarnation == self._ending:
            return Phase.TERMINATING
        if self.suspension is not None:
            return Phase.SUSPENDED if self.suspension.settle_by is None else Phase.SUSPENDING
        return Phase.GRANTED if self.lease_until > 0.0 else Phase.WAITING

    @property
    def times(self) -> LeaseTimes:
        """The times of each further renewal. An incarnation that is up has them from its member record (rule 17)."""
        return self.order.lease_times or self.timings.lease_times

    @property
    def revoked(self) -> bool:
        """True if no message can grant or renew a lease of the present incarnation (rule 10)."""
        return self.phase in REVOKED

    def valid(self, now: float) -> bool:
        """Return True if resources of the present incarnation may run at `now` (rule 1)."""
        return now < self.lease_until and self.phase is Phase.GRANTED

    def safe(self, now: float) -> bool:
        """Return True if nothing runs that may not run: the lease is valid, or no resource can run."""
        return self.valid(now) or self.phase not in MAY_RUN or self.phase is Phase.SUSPENDED

    def goes_on(self, now: float) -> bool:
        """Return True if the lease is valid, or if the resource hosts are frozen until it is valid again."""
        about_to_freeze = self.phase is Phase.GRANTED and self.limits is not None and now < self._freeze_by
        return self.valid(now) or about_to_freeze or self.suspension is not None

    @property
    def _freeze_by(self) -> float:
        return self.lease_until + FREEZING_FRACTION * self.ending_s

    def acting(self, now: float) -> bool:
        """Return True if this node may act as coordinator at `now` (rule 4)."""
        return self._has_role and now < self._role_until()

    def acknowledged_since(self, peer: Peer) -> float:
        """Return when this node sent the last heartbeat that `peer` acknowledged in this epoch; 0.0 if none."""
        return self._acknowledged_at.get(peer, 0.0)

    @property
    def _has_role(self) -> bool:
        order = self.order
        return order.coordinator == self.node and order.up and not self._role_released and not self.revoked

    @property
    def _role_released(self) -> bool:
        """True if this node has given up the coordinator's role of the present epoch (rule 12)."""
        return self.order.epoch <= self.released_epoch

    def _role_until(self) -> float:
        """Return until when the database or the acknowledgements of all nodes let this node act as coordinator."""
        since = self._acknowledged_by_all()
        by_all = since + self.times.lease_s if since > 0.0 else 0.0
        return max(self._store_role_until, by_all)

    def _acknowledged_by_all(self) -> float:
        """Return since when every required node has acknowledged this node; 0.0 if acknowledgements do not count.

        The result is kept until the order changes, or until the node with the oldest acknowledgement acknowledges
        again. The result is kept because this function is called several times for every datagram.
        """
        order = self.order
        if self._calculated_for is not order:
            self._calculated_for, self._all_acknowledged_at = order, 0.0
            if order.votes_block and order.required:
                self._all_acknowledged_at = min(self._acknowledged_at.get(peer, 0.0) for peer in order.required)
        return self._all_acknowledged_at

    def deadline(self) -> float | None:
        """Return when `tick` must be called next, at the latest."""
        due = [] if self._hung else [self._progress_at + self.timings.hang_limit_s]
        if self.suspension is not None:
            due.append(self.suspension.deadline(self.limits or {}))
        elif self.phase is Phase.GRANTED:
            due.append(self.lease_until)
        return min(due, default=None)

    # ---------------------------------------------------------------- a new program of the sentinel

    def state(self) -> LeaseState | None:
        """Return what the next program of this sentinel must know. None while resources are frozen or being ended."""
        if self._ending or self._next_order is not None or self.suspension is not None:
            return None
        return LeaseState(
            order=self.order,
            lease_until=self.lease_until,
            ended=self.ended,
            released_epoch=self.released_epoch,
            store_role_until=self._store_role_until,
            acknowledged_at=tuple(self._acknowledged_at.items()),
            ending_s=self.ending_s,
        )

    def resume(self, state: LeaseState) -> None:
        """Continue the lease of the sentinel's former program. No end time becomes later."""
        self.order, self.lease_until, self.ending_s = state.order, state.lease_until, state.ending_s
        self.ended, self.released_epoch = state.ended, state.released_epoch
        self._store_role_until, self._acknowledged_at = state.store_role_until, dict(state.acknowledged_at)
        self._calculated_for = None

    # ---------------------------------------------------------------- events

    def follow(self, order: Order, now: float) -> tuple[Effect, ...]:
        """Follow an order of the service. A new incarnation begins only after the former incarnation has ended."""
        self.progress(now)
        former = self.order.incarnation
        if order.incarnation == "" and former != "":
            return ()  # a service that does not know this node's incarnation yet cannot give orders about it
        if order.incarnation != former and self.phase in MAY_RUN:
            self._next_order = order
            return self._end("the daemon asks for a new incarnation", now)
        # the sentinel learned this epoch from a coordinator's heartbeat; the service does not know it yet
        if order.epoch < self.order.epoch:
            order = self._as_of_epoch(order, self.order.epoch, self.order.coordinator, self.order.acknowledge)
        if order.incarnation != former:
            self.lease_until = 0.0
            self._store_role_until = 0.0
            self._began_at = now
        if order.epoch != self.order.epoch:
            self._acknowledged_at.clear()
            self._calculated_for = None
            self._store_role_until = 0.0
        self.order = order
        if order.release_role:
            self.released_epoch = max(self.released_epoch, order.epoch)
        if order.end_all and not self.revoked:
            return self._end("ordered by the daemon", now)
        return self._renew_as_coordinator(now)

    def renew(self, renewal: Renewal, now: float) -> tuple[Effect, ...]:
        """Renew the lease, because the database answered a request about this node's member record (rules 3 and 4)."""
        self.progress(now)
        if self.revoked or renewal.incarnation != self.order.incarnation or not self.order.up:
            return ()
        until = renewal.since + self.times.lease_s
        if renewal.epoch and renewal.epoch == self.order.epoch:
            self._store_role_until = max(self._store_role_until, until)
        return self._extend(until, now)

    def learn_epoch(self, heartbeat: Heartbeat) -> None:
        """Follow an acting coordinator of a later epoch although the service has not reported that epoch yet.

        The new coordinator must be able to renew this node's lease while this node's service hangs (rule 12). Following
        the new coordinator is safe: a node that acts as coordinator has seen its epoch committed. So no transaction
        that is guarded by an earlier epoch can be executed any more.
        """
        if heartbeat.acting and heartbeat.epoch > self.order.epoch and self.order.up and not self.revoked:
            sender = heartbeat.sender
            self.order = self._as_of_epoch(self.order, heartbeat.epoch, sender.node, (sender,))
            self._acknowledged_at.clear()
            self._calculated_for = None
            self._store_role_until = 0.0

    @staticmethod
    def _as_of_epoch(order: Order, epoch: int, coordinator: int, acknowledge: tuple[Peer, ...]) -> Order:
        return replace(
            order,
            epoch=epoch,
            coordinator=coordinator,
            acknowledge=acknowledge,
            admitting=(),
            required=(),
            votes_block=False,
            unsettled=(),
        )

    def progress(self, now: float) -> None:
        """Record that the service has made progress."""
        self._progress_at, self._hung = now, False

    def acknowledge(self, heartbeat: Heartbeat, now: float) -> Acknowledgement | None:
        """Return the acknowledgement of a heartbeat; None if this node must not acknowledge it (rules 2 and 4)."""
        order = self.order
        sender = heartbeat.sender
        if heartbeat.epoch != order.epoch or sender not in order.acknowledge or not self._may_acknowledge(sender, now):
            return None
        return Acknowledgement(Peer(self.node, order.incarnation), sender, order.epoch, heartbeat.sent_at)

    def _may_acknowledge(self, sender: Peer, now: float) -> bool:
        """Return True if this node may acknowledge heartbeats of the peer `sender` now.

        The coordinator may acknowledge heartbeats while it has authority itself. All other nodes acknowledge only the
        coordinator.
        """
        if self.order.coordinator == self.node:
            return self.acting(now)
        return sender.node == self.order.coordinator and not self.revoked

    def acknowledgement_in(self, heartbeat: Heartbeat, sent_at: float) -> Acknowledgement | None:
        """Return the acknowledgement that a peer's heartbeat contains for our heartbeat that was sent at `sent_at`.

        None if our heartbeat may name an earlier incarnation. The peer only acknowledges heartbeats of its own epoch,
        and its heartbeat names this epoch.
        """
        if sent_at <= self._began_at:
            return None
        return Acknowledgement(heartbeat.sender, Peer(self.node, self.order.incarnation), heartbeat.epoch, sent_at)

    def acknowledged(self, answer: Acknowledgement, now: float) -> tuple[Effect, ...]:
        """Renew the lease, because a peer acknowledged one of our heartbeats."""
        order = self.order
        if (
            answer.to != Peer(self.node, order.incarnation)
            or answer.epoch != order.epoch
            or answer.sent_at > now
            or self.revoked
        ):
            return ()
        if order.coordinator == self.node:
            known = self._acknowledged_at.get(answer.sender, 0.0)
            self._acknowledged_at[answer.sender] = max(known, answer.sent_at)
            if known <= self._all_acknowledged_at:
                self._calculated_for = None
            return self._renew_as_coordinator(now)
        if answer.sender.node == order.coordinator and order.up:
            return self._extend(answer.sent_at + self.times.lease_s, now)
        return ()

    def all_ended(self, incarnation: str, now: float) -> tuple[Effect, ...]:
        """Record that all resources of `incarnation` have certainly ended.

        From now on the sentinel confirms to other nodes that this incarnation has ended.
        """
        self.ended = incarnation
        if self._ending == incarnation:
            self._ending = ""
        following, self._next_order = self._next_order, None
        return self.follow(following, now) if following is not None else ()

    def settled(self, frozen: frozenset[str], now: float) -> tuple[Effect, ...]:
        """Record that the groups in `frozen` are certainly frozen, and that all other resources have ended."""
        if self.suspension is None:
            return ()
        self.suspension = replace(self.suspension, groups=self.suspension.groups & frozen, settle_by=None)
        return self._check_suspension(self.suspension, now) or self._renew_as_coordinator(now)

    def tick(self, now: float) -> tuple[Effect, ...]:
        """Check whether the lease has expired, and whether the service has made no progress for too long (rule 12)."""
        effects: list[Effect] = []
        if self.phase is Phase.GRANTED and now >= self.lease_until:
            effects += self._expire(now)
        elif self.suspension is not None and now >= self.suspension.deadline(self.limits or {}):
            effects += self._check_suspension(self.suspension, now)
        age = now - self._progress_at
        if age >= self.timings.hang_limit_s and not self._hung:
            self._hung = True
            if self.order.coordinator == self.node:
                self.released_epoch = max(self.released_epoch, self.order.epoch)
            effects.append(ServiceHung(age))
        return tuple(effects)

    def release_role(self) -> None:
        """Give up the coordinator's role of the present epoch for good, for example when the service stops."""
        if self.order.coordinator == self.node:
            self.released_epoch = max(self.released_epoch, self.order.epoch)

    def end(self, reason: str, now: float) -> tuple[Effect, ...]:
        """End all resources of the present incarnation for good."""
        return () if self.revoked else self._end(reason, now)

    # ---------------------------------------------------------------- internals

    def _renew_as_coordinator(self, now: float) -> tuple[Effect, ...]:
        """Renew this node's lease for as long as it may act as coordinator (rule 4)."""
        return self._extend(self._role_until(), now) if self._has_role else ()

    def _extend(self, until: float, now: float) -> tuple[Effect, ...]:
        if until <= self.lease_until or until <= now:
            return ()
        resumes = self.suspension is not None
        if resumes and not self._may_resume(until, now):
            return ()
        self.lease_until, self.ending_s, self.suspension = until, self.times.ending_s, None
        moved = LeaseMoved(self.order.incarnation, until, self.ending_s)
        return (moved, Resume(until)) if resumes else (moved,)

    def _may_resume(self, until: float, now: float) -> bool:
        """Return True if all freezing and ending is finished, and the renewal leaves enough time to thaw."""
        return self.phase is Phase.SUSPENDED and until - now >= self.times.lease_s / 2

    def _expire(self, now: float) -> tuple[Effect, ...]:
        """Suspend the groups that allow it, unless the resource hosts may have begun to end them (rule 15)."""
        self.lapsed_at = self.lease_until
        if self.limits is not None and now < self._freeze_by:
            self.suspension = Suspension.begin(self.limits, self.lease_until, now)
        if self.suspension is None:
            return self._end(EXPIRED, now)
        return (Suspend(self.suspension.groups, self._freeze_by, self.lease_until + ENDING_FRACTION * self.ending_s),)

    def _check_suspension(self, suspension: Suspension, now: float) -> tuple[Effect, ...]:
        """End the groups that have reached their limit, and the incarnation if nothing is left."""
        if suspension.settle_by is not None and now >= suspension.settle_by:
            return self._end("something was neither frozen nor killed in time", now)
        kept = suspension.keeping(self.limits or {}, now)
        reduced = suspension.reduced_to(kept, now)
        if reduced.is_over(now):
            return self._end("no group may stay suspended any longer", now)
        if kept == suspension.groups:
            return ()
        self.suspension = reduced
        return (KeepOnly(kept),)

    def _end(self, reason: str, now: float) -> tuple[Effect, ...]:
        self._ending, self.suspension = self.order.incarnation, None
        self.lease_until = min(self.lease_until, now) if self.lease_until > 0.0 else now
        return (EndAll(self.order.incarnation, reason),)

"""Decide whether this node may run resources, act as coordinator (leader), and acknowledge a peer's heartbeats.

This state machine runs in the sentinel, the node's supervisor process, and follows the rules of design §4. The methods
of `Lease` do no I/O: they return effects, which the caller must execute.

A lease counts from when its renewal was requested. So even if the response is delayed, the lease expires before other
nodes take over.

When the lease expires, the sentinel freezes the groups that allow freezing, and stops the others (self-fencing). A
renewal thaws the frozen groups. If all groups have stopped instead, the sentinel tells the other nodes, which take over
immediately. This node must then rejoin the cluster to get a new lease.

If the node keeps running (rule 18), the sentinel extends the published expiry by itself, and nothing is stopped.

If a hypervisor has paused the machine, the lease is older than the clock says, and is shortened (rule 19).
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Enum
from typing import Final

from quorate.core.authority.clock_gap import ClockGap
from quorate.core.authority.messages import Acknowledgement, Heartbeat, Peer, RenewLease, SentinelDesiredState
from quorate.core.authority.suspension import SuspendLimitsByGroup, Suspension
from quorate.core.authority.timings import (
    FREEZE_DEADLINE_FRACTION,
    GAP_GRACE_FRACTION,
    KILL_DEADLINE_FRACTION,
    MAX_SUSPICION_DELAY_S,
    LeaseTimes,
    Timings,
)

LEASE_EXPIRED_REASON: Final = "the lease expired"
DECLARED_DOWN_REASON: Final = "another node reports that this incarnation was declared down"
LATE_FREEZE_REASON: Final = "this machine was too slow to freeze the resource hosts"


@dataclass(frozen=True, slots=True)
class StopAllResources:
    """Action that `Lease` requests: stop all resources on this node now, then call `confirm_stopped`."""

    incarnation: str
    reason: str


@dataclass(frozen=True, slots=True)
class PublishLeaseExpiry:
    """Action that `Lease` requests: announce that the lease expires at `until`, in seconds since boot.

    The caller passes this time on to the processes that run resources, the nftables filter and the watchdog.
    """

    incarnation: str
    until: float
    ending_s: float
    """Self-fencing time: seconds after `until` within which resources must stop."""
    granted_until: float = 0.0
    """The end of the real lease, if `until` is later because the node keeps running; otherwise 0.0."""


@dataclass(frozen=True, slots=True)
class FreezeGroups:
    """Action that `Lease` requests: freeze `groups`, stop all other resources, then call `confirm_frozen`.

    `by` is the deadline for issuing all freeze and stop commands. Frozen processes cannot self-fence, so the caller
    must arm a kernel timer that kills the caller at that deadline. If the freeze happens after `freeze_by`, the caller
    must revoke the lease, because resources may already be stopping.
    """

    groups: frozenset[str]
    freeze_by: float
    by: float


@dataclass(frozen=True, slots=True)
class KillFrozenGroups:
    """Action that `Lease` requests: keep only `groups` frozen, kill the others, then call `confirm_frozen`."""

    groups: frozenset[str]


@dataclass(frozen=True, slots=True)
class ThawGroups:
    """Action that `Lease` requests: thaw the frozen groups. The kernel kills a caller that misses the time `by`."""

    by: float


@dataclass(frozen=True, slots=True)
class ReportDaemonHang:
    """Action that `Lease` requests: report that the daemon has made no progress within the hang timeout."""

    age_s: float


LeaseEffect = StopAllResources | PublishLeaseExpiry | FreezeGroups | KillFrozenGroups | ThawGroups | ReportDaemonHang


class LeasePhase(Enum):
    """Lifecycle phase of a node's lease. Phases only advance, except that a renewal leads from SUSPENDED to GRANTED."""

    NONE = "the daemon has not named an incarnation yet"
    WAITING = "the incarnation never had a lease, so nothing of it runs"
    GRANTED = "the incarnation has a lease; everything is killed or is frozen when the lease expires"
    SUSPENDING = "the lease has expired; some groups are being frozen, and the others are being killed"
    SUSPENDED = "everything is certainly frozen or has stopped; a renewal leads back to GRANTED"
    TERMINATING = "everything is being killed; the lease is revoked and never renewed"
    ENDED = "everything has certainly stopped; the sentinel confirms this to others"


@dataclass(frozen=True, slots=True)
class LeaseState:
    """The fields of `Lease` that the sentinel preserves when it re-executes itself."""

    order: SentinelDesiredState
    lease_until: float
    ended: str
    released_epoch: int
    store_role_until: float
    acknowledged_at: tuple[tuple[Peer, float], ...]
    ending_s: float
    kept_until: float = 0.0
    lapsed_at: float = 0.0
    links_due_at: float = 0.0
    gap_at: float = 0.0


PHASES_WITH_RESOURCES: Final = (LeasePhase.GRANTED, LeasePhase.SUSPENDING, LeasePhase.SUSPENDED, LeasePhase.TERMINATING)
"""The phases in which resources of the current incarnation can exist."""
NON_RENEWABLE_PHASES: Final = (LeasePhase.NONE, LeasePhase.TERMINATING, LeasePhase.ENDED)
"""The phases in which no message can grant or renew a lease."""


class Lease:
    """The lease state machine of one node's sentinel. All times are seconds since this node booted."""

    def __init__(self, node: int, timings: Timings, now: float) -> None:
        self.node = node
        self.timings = timings
        self.order = SentinelDesiredState(serial=0)
        """The desired state from the daemon that is in effect. Its incarnation changes only after the old one ended."""
        self.lease_until = 0.0
        """When the lease expires; 0.0 if none was granted yet. Only a gap or a revocation makes it earlier."""
        self.kept_until = 0.0
        """Until when resources may run without a lease (design §4, rule 18). It gives no other right."""
        self.ending_s = timings.ending_s
        """Self-fencing time: seconds after `lease_until` within which resources must stop."""
        self.limits: SuspendLimitsByGroup | None = None
        """How long each group may stay suspended. None if all resources must stop when the lease expires."""
        self.suspension: Suspension | None = None
        self.lapsed_at = 0.0
        """When a lease last expired."""
        self.links_due_at = 0.0
        """Until when other nodes may still return from an outage (design §4, rule 16), for a daemon that starts."""
        self.paused_s = 0.0
        """The estimated length of the gaps in this node's clock since the last renewal (design §4, rule 19)."""
        self._gap_at = 0.0
        """When the last gap was noticed. A renewal that was requested earlier is of unknown age, and does not count."""
        self.ended = ""
        """The last incarnation whose resources are all confirmed stopped. It never gets a lease again, because other
        nodes take over its groups without waiting (design §4, rule 10)."""
        self.released_epoch = 0
        """The latest epoch in which this node has given up the coordinator role. This is permanent, because another
        node may take over without waiting (design §4, rule 12)."""
        self._ending = ""
        """The incarnation whose resources are being stopped, or an empty string. It never gets a lease again."""
        self._next_order: SentinelDesiredState | None = None
        """The daemon's latest order for a new incarnation; deferred until the current incarnation has ended."""
        self._store_role_until = 0.0
        """Until when the store has confirmed this node as coordinator of the current epoch; 0.0 if it has not."""
        self._began_at = now
        self._acknowledged_at: dict[Peer, float] = {}
        """For each peer: when this node sent the newest heartbeat that the peer acknowledged in the current epoch."""
        self._all_acknowledged_at = 0.0
        self._calculated_for: SentinelDesiredState | None = None
        """The order for which `_all_acknowledged_at` was calculated; None if it must be calculated again."""
        self._progress_at = now
        self._hung = False
        """True if `ReportDaemonHang` was returned since the daemon last made progress."""

    # ---------------------------------------------------------------- current state

    @property
    def phase(self) -> LeasePhase:
        """The lifecycle phase of this node's lease."""
        incarnation = self.order.incarnation
        if incarnation == "":
            return LeasePhase.NONE
        if incarnation == self.ended:
            return LeasePhase.ENDED
        if incarnation == self._ending:
            return LeasePhase.TERMINATING
        if self.suspension is not None:
            return LeasePhase.SUSPENDED if self.suspension.settle_by is None else LeasePhase.SUSPENDING
        return LeasePhase.GRANTED if self.lease_until > 0.0 else LeasePhase.WAITING

    @property
    def times(self) -> LeaseTimes:
        """The lease duration and self-fencing time that apply to the next renewals.

        A member uses the values in its etcd record, because other nodes wait according to them (design §4, rule 17).
        """
        return self.order.lease_times or self.timings.lease_times

    @property
    def revoked(self) -> bool:
        """True if this node cannot get a lease until it rejoins the cluster (design §4, rule 10)."""
        return self.phase in NON_RENEWABLE_PHASES

    @property
    def run_until(self) -> float:
        """The expiry time that the resource hosts and the address guard enforce."""
        return max(self.lease_until, self.kept_until)

    def keeps_running(self, now: float) -> bool:
        """Return True if resources may run beyond the end of the lease (design §4, rule 18)."""
        return self.kept_until > self.lease_until and self.is_valid(now)

    def is_valid(self, now: float) -> bool:
        """Return True if resources may run at `now` (design §4, rules 1 and 18)."""
        return now < self.run_until and self.phase is LeasePhase.GRANTED

    def is_safe(self, now: float) -> bool:
        """Return True if the lease is valid, or if this node has no running resources that would need one."""
        return self.is_valid(now) or self.phase not in PHASES_WITH_RESOURCES or self.phase is LeasePhase.SUSPENDED

    def is_valid_or_suspended(self, now: float) -> bool:
        """Return True if the lease is valid, or has expired but this node's groups are frozen or about to be."""
        about_to_freeze = self.phase is LeasePhase.GRANTED and self.limits is not None and now < self._freeze_by
        return self.is_valid(now) or about_to_freeze or self.suspension is not None

    @property
    def _freeze_by(self) -> float:
        return self.run_until + FREEZE_DEADLINE_FRACTION * self.ending_s

    def acting(self, now: float) -> bool:
        """Return True if this node may act as coordinator at `now` (design §4, rule 4).

        The role expires like a lease, so a partitioned coordinator stops granting leases before it is replaced.
        """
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
        return self.order.epoch <= self.released_epoch

    def _role_until(self) -> float:
        """Return when this node's role as coordinator (leader) expires.

        The role is renewed through etcd or, during an etcd outage, by heartbeat acks from all nodes. Acks are safe,
        because a node stops sending them before it tries to depose the coordinator (design §4, rules 4 and 12).
        """
        since = self._acknowledged_by_all()
        by_all = since + self.times.lease_s if since > 0.0 else 0.0
        return max(self._store_role_until, by_all)

    def _acknowledged_by_all(self) -> float:
        """Return the send time of the newest heartbeat that all required peers have acknowledged, or 0.0.

        The result is cached, because this method runs for every datagram.
        """
        order = self.order
        if self._calculated_for is not order:
            self._calculated_for, self._all_acknowledged_at = order, 0.0
            if order.votes_block and order.required:
                self._all_acknowledged_at = min(self._acknowledged_at.get(peer, 0.0) for peer in order.required)
        return self._all_acknowledged_at

    def deadline(self) -> float | None:
        """Return the latest time at which `tick` must be called next; None if no timer is pending."""
        due = [] if self._hung else [self._progress_at + self.timings.hang_limit_s]
        if self.suspension is not None:
            due.append(self.suspension.deadline(self.limits or {}))
        elif self.phase is LeasePhase.GRANTED:
            due.append(self._keep_at if self._may_keep_running else self.run_until)
        return min(due, default=None)

    # ---------------------------------------------------------------- re-execution of the sentinel

    def state(self) -> LeaseState | None:
        """Return the lease state to preserve across a re-exec; None after a gap, or while resources do not run."""
        if self._ending or self._next_order is not None or self.suspension is not None or self.paused_s:
            return None
        return LeaseState(
            order=self.order,
            lease_until=self.lease_until,
            ended=self.ended,
            released_epoch=self.released_epoch,
            store_role_until=self._store_role_until,
            acknowledged_at=tuple(self._acknowledged_at.items()),
            ending_s=self.ending_s,
            kept_until=self.kept_until,
            lapsed_at=self.lapsed_at,
            links_due_at=self.links_due_at,
            gap_at=self._gap_at,
        )

    def restore(self, state: LeaseState) -> None:
        """Restore the state from before the sentinel re-executed itself. No expiry time is extended."""
        self.order, self.lease_until, self.ending_s = state.order, state.lease_until, state.ending_s
        self.ended, self.released_epoch, self.kept_until = state.ended, state.released_epoch, state.kept_until
        self._store_role_until, self._acknowledged_at = state.store_role_until, dict(state.acknowledged_at)
        self.lapsed_at, self.links_due_at, self._gap_at = state.lapsed_at, state.links_due_at, state.gap_at
        self._calculated_for = None

    # ---------------------------------------------------------------- events

    def apply_order(self, order: SentinelDesiredState, now: float) -> tuple[LeaseEffect, ...]:
        """Apply the desired state `order` from the daemon, and return the effects for the caller to execute.

        If `order` makes this node rejoin the cluster, all resources are stopped first. This is necessary because other
        nodes take a rejoin as proof that the node's old resources are gone.
        """
        self.record_progress(now)
        previous = self.order.incarnation
        if order.incarnation == "" and previous != "":
            return ()  # a daemon that does not know this node's incarnation yet cannot give orders about it
        if order.incarnation != previous and self.phase in PHASES_WITH_RESOURCES:
            self._next_order = order
            return self._revoke("the daemon asks for a new incarnation", now)
        # The sentinel learned a newer epoch from a coordinator's heartbeat, and the daemon does not know it yet.
        if order.epoch < self.order.epoch:
            order = self._as_of_epoch(order, self.order.epoch, self.order.coordinator, self.order.acknowledge)
        if order.incarnation != previous:
            self.lease_until = self.kept_until = self.paused_s = 0.0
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
            return self._revoke("ordered by the daemon", now)
        return self._renew_as_coordinator(now)

    def renew(self, renewal: RenewLease, now: float) -> tuple[LeaseEffect, ...]:
        """Renew the lease, because the store has confirmed this node's member record (design §4, rules 3 and 4)."""
        self.record_progress(now)
        if self.revoked or renewal.incarnation != self.order.incarnation or not self.order.up:
            return ()
        if renewal.since < self._gap_at:
            return ()
        until = renewal.since + self.times.lease_s
        if renewal.epoch and renewal.epoch == self.order.epoch:
            self._store_role_until = max(self._store_role_until, until)
        return self._extend(until, now)

    def adopt_epoch(self, heartbeat: Heartbeat) -> None:
        """Switch to a newer epoch (coordinator term) that the new coordinator announces in its heartbeat.

        The lease can then be renewed even while this node's daemon hangs (design §4, rule 12). This is safe, because
        the new epoch is already committed in etcd, so no transaction from an earlier epoch can commit.
        """
        if heartbeat.acting and heartbeat.epoch > self.order.epoch and self.order.up and not self.revoked:
            sender = heartbeat.sender
            self.order = self._as_of_epoch(self.order, heartbeat.epoch, sender.node, (sender,))
            self._acknowledged_at.clear()
            self._calculated_for = None
            self._store_role_until = 0.0

    @staticmethod
    def _as_of_epoch(
        order: SentinelDesiredState, epoch: int, coordinator: int, acknowledge: tuple[Peer, ...]
    ) -> SentinelDesiredState:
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

    def record_progress(self, now: float) -> None:
        """Record that the daemon has made progress."""
        self._progress_at, self._hung = now, False

    def acknowledge(self, heartbeat: Heartbeat, now: float) -> Acknowledgement | None:
        """Return the acknowledgement of a heartbeat; None if this node must not acknowledge it.

        An acknowledgement extends the sender's lease. So a peer that is suspected to have failed gets none, and its
        lease can expire (design §4, rules 2 and 4).
        """
        order = self.order
        sender = heartbeat.sender
        if heartbeat.epoch != order.epoch or sender not in order.acknowledge or not self._may_acknowledge(sender, now):
            return None
        return Acknowledgement(Peer(self.node, order.incarnation), sender, order.epoch, heartbeat.sent_at)

    def _may_acknowledge(self, sender: Peer, now: float) -> bool:
        """Return True if this node may acknowledge heartbeats of `sender` now.

        The coordinator (leader) acknowledges peers until its role expires. Other nodes acknowledge only the
        coordinator.
        """
        if self.order.coordinator == self.node:
            return self.acting(now)
        return sender.node == self.order.coordinator and not self.revoked

    def acknowledgement_in(self, heartbeat: Heartbeat, sent_at: float) -> Acknowledgement | None:
        """Return the acknowledgement that is piggybacked on a peer's `heartbeat`.

        `sent_at` is when this node sent the acknowledged heartbeat. Return None if this node has rejoined since then.
        """
        if sent_at <= self._began_at:
            return None
        return Acknowledgement(heartbeat.sender, Peer(self.node, self.order.incarnation), heartbeat.epoch, sent_at)

    def handle_acknowledgement(self, ack: Acknowledgement, now: float) -> tuple[LeaseEffect, ...]:
        """Renew the lease, because a peer acknowledged one of our heartbeats.

        The lease counts from when the heartbeat was sent, so a delayed acknowledgement gains no time (design §4, rules
        1 and 2).
        """
        order = self.order
        if (
            ack.to != Peer(self.node, order.incarnation)
            or ack.epoch != order.epoch
            or not self._gap_at <= ack.sent_at <= now
            or self.revoked
        ):
            return ()
        if order.coordinator == self.node:
            known = self._acknowledged_at.get(ack.sender, 0.0)
            self._acknowledged_at[ack.sender] = max(known, ack.sent_at)
            if known <= self._all_acknowledged_at:
                self._calculated_for = None
            return self._renew_as_coordinator(now)
        if ack.sender.node == order.coordinator and order.up:
            return self._extend(ack.sent_at + self.times.lease_s, now)
        return ()

    @property
    def gap_grace_s(self) -> float:
        """Seconds in which a lease that a gap has used up can still be renewed."""
        return GAP_GRACE_FRACTION * self.times.ending_s

    def handle_gap(self, gap: ClockGap, now: float) -> tuple[LeaseEffect, ...]:
        """Take the time that this node's clock has missed off the coordinator role and the lease (design §4, rule 19).

        The gap may be false, because somebody has set a clock. So the lease keeps a grace period, in which a healthy
        node renews it. The self-fencing time is shorter by that period.
        """
        self._gap_at, self._calculated_for = now, None
        self._store_role_until = max(0.0, self._store_role_until - gap.max_s)
        self._acknowledged_at = {peer: max(0.0, at - gap.max_s) for peer, at in self._acknowledged_at.items()}
        if self.phase in PHASES_WITH_RESOURCES:
            self.paused_s += (gap.min_s + gap.max_s) / 2
        if self.phase is LeasePhase.TERMINATING:  # the daemon was quicker to learn of the takeover
            self.lapsed_at = self.lease_until
        if not self.is_valid(now):
            return ()
        # An RTC cannot tell a live migration of 0.2 s from a pause of 1.2 s. The doubtful part counts as far as a
        # takeover can have followed from it, which comes later than the end of the lease.
        lost_s = max(gap.min_s, gap.max_s - self.timings.suspicion_s - self.ending_s)
        grace_until = now + self.gap_grace_s
        self.lease_until = min(self.lease_until, max(self.lease_until - lost_s, grace_until))
        self.kept_until = min(self.kept_until, grace_until)
        if self.run_until == grace_until:
            self.ending_s = min(self.ending_s, self.times.ending_s - self.gap_grace_s)
        return (self._publish(),)

    def handle_down_notice(self, sent_at: float, now: float) -> tuple[LeaseEffect, ...]:
        """Revoke the lease, because the incarnation that sent a heartbeat at `sent_at` is down (design §4, rule 19).

        That state is final, so a late notice is still true. It is ignored if this node has rejoined since `sent_at`.
        """
        return self.revoke(DECLARED_DOWN_REASON, now) if sent_at > self._began_at else ()

    def confirm_stopped(self, incarnation: str, now: float) -> tuple[LeaseEffect, ...]:
        """Record that all resources of the membership session `incarnation` have stopped."""
        self.ended = incarnation
        if self._ending == incarnation:
            self._ending = ""
        following, self._next_order = self._next_order, None
        return self.apply_order(following, now) if following is not None else ()

    def confirm_frozen(self, frozen: frozenset[str], now: float) -> tuple[LeaseEffect, ...]:
        """Record that the groups in `frozen` are confirmed frozen, and that all other resources have stopped."""
        if self.suspension is None:
            return ()
        self.suspension = replace(self.suspension, groups=self.suspension.groups & frozen, settle_by=None)
        return self._enforce_suspend_limits(self.suspension, now) or self._renew_as_coordinator(now)

    def tick(self, now: float) -> tuple[LeaseEffect, ...]:
        """Check whether the lease has expired or the daemon hangs, and return the resulting effects.

        If the daemon hangs, this node resigns as coordinator, because it cannot fail groups over. Its groups stay up.
        """
        effects: list[LeaseEffect] = []
        if self.phase is LeasePhase.GRANTED and now >= self.run_until:
            effects += self._expire(now)
        elif self.phase is LeasePhase.GRANTED:
            effects += self._keep_running(now)
        elif self.suspension is not None and now >= self.suspension.deadline(self.limits or {}):
            effects += self._enforce_suspend_limits(self.suspension, now)
        age = now - self._progress_at
        if age >= self.timings.hang_limit_s and not self._hung:
            self._hung = True
            if self.order.coordinator == self.node:
                self.released_epoch = max(self.released_epoch, self.order.epoch)
            effects.append(ReportDaemonHang(age))
        return tuple(effects)

    def release_role(self) -> None:
        """Permanently give up the coordinator role of the current epoch, for example when the daemon stops."""
        if self.order.coordinator == self.node:
            self.released_epoch = max(self.released_epoch, self.order.epoch)

    def revoke(self, reason: str, now: float) -> tuple[LeaseEffect, ...]:
        """Revoke the lease of the current incarnation permanently, and stop all its resources."""
        return () if self.revoked else self._revoke(reason, now)

    # ---------------------------------------------------------------- internals

    def _renew_as_coordinator(self, now: float) -> tuple[LeaseEffect, ...]:
        return self._extend(self._role_until(), now) if self._has_role else ()

    def _extend(self, until: float, now: float) -> tuple[LeaseEffect, ...]:
        if until <= self.lease_until or until <= now:
            return ()
        resumes = self.suspension is not None
        if resumes and not self._may_resume(until, now):
            return ()
        if self.lapsed_at == self.lease_until > 0.0:
            self.links_due_at = max(self.links_due_at, now + min(now - self.lapsed_at, MAX_SUSPICION_DELAY_S))
        self.lease_until, self.ending_s, self.suspension = until, self.times.ending_s, None
        self.paused_s = 0.0
        return (self._publish(), ThawGroups(until)) if resumes else (self._publish(),)

    def _publish(self) -> PublishLeaseExpiry:
        granted_until = self.lease_until if self.kept_until > self.lease_until else 0.0
        return PublishLeaseExpiry(self.order.incarnation, self.run_until, self.ending_s, granted_until)

    @property
    def _may_keep_running(self) -> bool:
        """False from a gap until the next renewal: a fence device can take a saved guest for one that is off."""
        return self.order.keeps_running and not self.paused_s

    @property
    def _keep_at(self) -> float:
        """The time at which a renewal is overdue. Waiting for the expiry would leave no room for a stall."""
        return self.run_until - self.timings.with_lease(self.times).renew_margin_s

    def _keep_running(self, now: float) -> tuple[LeaseEffect, ...]:
        """Extend the published expiry by one lease. So a sentinel that hangs still stops its node's resources."""
        if now >= self.lease_until:
            self.lapsed_at = self.lease_until
        if not self._may_keep_running or now < self._keep_at:
            return ()
        self.kept_until, self.ending_s = now + self.times.lease_s, self.times.ending_s
        return (self._publish(),)

    def _may_resume(self, until: float, now: float) -> bool:
        """Return True if freezing has finished, and the renewed lease leaves enough time to thaw the groups."""
        return self.phase is LeasePhase.SUSPENDED and until - now >= self.times.lease_s / 2

    def _expire(self, now: float) -> tuple[LeaseEffect, ...]:
        """Handle lease expiry: freeze the groups that allow it, and stop all others.

        If it is too late to freeze, stop all groups. Frozen groups may resume later (design §4, rule 15).
        """
        self.lapsed_at = self.lease_until = self.run_until
        if self.limits is not None:
            self.suspension = Suspension.begin(self.limits, self.lease_until, now)
        if self.suspension is None:
            return self._revoke(LEASE_EXPIRED_REASON, now)
        if now >= self._freeze_by:
            return self._revoke(f"{LEASE_EXPIRED_REASON}, and {LATE_FREEZE_REASON}", now)
        return (
            FreezeGroups(
                self.suspension.groups, self._freeze_by, self.lease_until + KILL_DEADLINE_FRACTION * self.ending_s
            ),
        )

    def _enforce_suspend_limits(self, suspension: Suspension, now: float) -> tuple[LeaseEffect, ...]:
        if suspension.settle_by is not None and now >= suspension.settle_by:
            return self._revoke("something was neither frozen nor killed in time", now)
        kept = suspension.groups_within_limit(self.limits or {}, now)
        reduced = suspension.reduced_to(kept, now)
        if reduced.is_over(now):
            return self._revoke("no group may stay suspended any longer", now)
        if kept == suspension.groups:
            return ()
        self.suspension = reduced
        return (KillFrozenGroups(kept),)

    def _revoke(self, reason: str, now: float) -> tuple[LeaseEffect, ...]:
        self._ending, self.suspension = self.order.incarnation, None
        self.lease_until = min(self.run_until, now) if self.lease_until > 0.0 else now
        self.kept_until = 0.0
        if self.paused_s:  # for the incident: in true time, the lease has expired
            self.lapsed_at = self.lease_until
        return (StopAllResources(self.order.incarnation, reason),)

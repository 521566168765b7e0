"""Define the inputs and outputs of one step of the `Membership` state machine.

All modules of `core.authority` that take part in a step share one `StepContext`.
"""

from __future__ import annotations

from quorate.core.authority.authority_view import AuthorityView
from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.messages import Peer, PeerObservation, SentinelReport
from quorate.core.authority.purposes import MembershipPurpose, Purpose
from quorate.core.authority.timings import LeaseTimes, Timings
from quorate.model import keys
from quorate.model.base import LocalValue, MutableState, encode, replace
from quorate.model.cluster.membership import CoordinatorRecord, JoinRequest, MemberRecord, PowerOffAttestation
from quorate.model.records import CommitResult, Guard, KeyUnchanged, Put, StoreSnapshot, Write


class ReadRequest(LocalValue):
    """A request for a linearizable read of keys from etcd."""

    purpose: Purpose
    keys: tuple[str, ...]


class CommitRequest(LocalValue):
    """A transaction: the store applies the writes if all guards hold."""

    purpose: Purpose
    guards: tuple[Guard, ...]
    writes: tuple[Write, ...]


Request = ReadRequest | CommitRequest


class ResponseOutcome(LocalValue):
    """Outcome of an etcd request: a response arrived."""

    sent_at: float
    result: StoreSnapshot | CommitResult


class NotExecutedOutcome(LocalValue):
    """Outcome of an etcd request: it was definitely not executed."""


class UnknownOutcome(LocalValue):
    """Outcome of an etcd request: unknown. The request may have been executed, or may be executed later."""


Outcome = ResponseOutcome | NotExecutedOutcome | UnknownOutcome


class RuleLogEntry(LocalValue):
    """A log entry that says which numbered rule of the membership protocol (design §4) was applied, and how."""

    rule: int
    branch: str
    node: int = 0
    detail: str = ""


class StepContext(MutableState):
    """Inputs of one membership state-machine step, and the requests, log entries and timers it produces."""

    node: int
    timings: Timings
    now: float
    view: AuthorityView
    report: SentinelReport
    incarnation: str
    busy: frozenset[Purpose] = frozenset()
    requests: list[Request] = []
    notes: list[RuleLogEntry] = []
    deadlines: list[float] = []
    lease_margin_s: float | None = None
    """If set, another step is due as soon as the sentinel reports that less than this time is left of the lease."""
    confirmed_ends: frozenset[tuple[int, str]] | None = None
    """Incarnations whose sentinels confirm that all resources have stopped; computed on first use."""
    wall_s: float = 0.0
    """The wall-clock time in seconds, recorded for display only."""
    stopped_at_s: float = 0.0
    """When this node lost its right to run resources, see `MemberRecord.stopped_at_s`. 0.0 while it is up."""
    paces: PeerTimings | None = None
    """Heartbeat interval and suspicion time for each peer; None if `timings`, the slowest values, apply to all."""

    def commit(self, purpose: MembershipPurpose, guards: tuple[Guard, ...], writes: tuple[Write, ...]) -> bool:
        """Queue an etcd transaction. Return False instead if one with the same `purpose` is pending."""
        if purpose in self.busy or any(request.purpose == purpose for request in self.requests):
            return False
        self.requests.append(CommitRequest(purpose, guards, writes))
        return True

    def read(self, purpose: MembershipPurpose, wanted: tuple[str, ...]) -> bool:
        """Queue a read of etcd keys. Return False instead if one with the same `purpose` is pending."""
        if purpose in self.busy:
            return False
        self.requests.append(ReadRequest(purpose, wanted))
        return True

    def log_rule(self, rule: int, branch: str, node: int = 0, detail: str = "") -> None:
        """Add a log entry that says that rule number `rule` of the membership protocol (design §4) was applied."""
        self.notes.append(RuleLogEntry(rule, branch, node, detail))

    def suspicion_s(self, node: int) -> float:
        """Return how many seconds of missing heartbeats make this node suspect that `node` is down."""
        return self.timings.suspicion_s if self.paces is None else self.paces.of(node).suspicion_s

    def timings_with(self, node: int) -> Timings:
        """Return the heartbeat timings between this node and `node`."""
        return self.timings if self.paces is None else self.timings.with_heartbeat(self.paces.of(node))

    def declaration_wait_s(self, record: MemberRecord) -> float:
        """Return how many seconds a node must be under suspicion before it is declared down.

        The wait depends on the lease time in that node's member `record` (design §4, rules 7 and 17).
        """
        return lease_times_of(record, self.timings.lease_times).declaration_wait_s

    def schedule(self, when: float) -> None:
        """Schedule another step of the membership state machine at the time `when`."""
        self.deadlines.append(when)

    def heard(self, peer: Peer) -> PeerObservation | None:
        """Return the state that `peer` reported in its heartbeats, or None if it is unknown."""
        return next((peer_state for peer_state in self.report.heard if peer_state.peer == peer), None)

    def sentinel_confirmed(self, order_serial: int) -> bool:
        """Return True if the node's supervisor process has applied the message with this serial number."""
        return 0 < order_serial <= self.report.serial

    def has_confirmed_end(self, peer: Peer) -> bool:
        """Return True if the peer has confirmed that all its resources have stopped.

        The peer can then be declared down without waiting for its lease to expire (design §4, rule 10).
        """
        if peer.node == self.node:
            return self.report.ended == peer.incarnation
        if self.confirmed_ends is None:  # computed once per step, for all peers
            self.confirmed_ends = frozenset(
                (h.peer.node, h.ended) for h in self.report.heard if h.ended and not h.silent
            )
        return (peer.node, peer.incarnation) in self.confirmed_ends

    def stop_time(self, node: int) -> float:
        """Return the wall-clock time at which `node` lost its lease, or 0.0 if it is unknown.

        The time comes from the node's join request, and is converted to the local clock. It is used only for display.
        """
        join_request = self.view.joins.get(node)
        if join_request is None or not join_request.record.stopped_at_s:
            return 0.0
        # The request has the times of another clock, which may be wrong. That must not make a takeover look long.
        waited_s = min(max(0.0, self.wall_s - join_request.record.at_s), self.timings.takeover_bound_s)
        return self.wall_s - waited_s - (join_request.record.at_s - join_request.record.stopped_at_s)

    def common_stop_time(self) -> float:
        """Return the wall-clock time at which all nodes lost their leases, or 0.0 if that is unknown.

        The time is known only if this node has just formed the cluster again, and has not rebooted since the outage.
        """
        coordinator, own = self.view.coordinator, self.view.members.get(self.node)
        if coordinator is None or own is None or not coordinator.record.machine_kept_running:
            return 0.0
        is_recent = self.wall_s - own.record.at_s < self.timings.takeover_bound_s
        return own.record.stopped_at_s if coordinator.record.node == self.node and is_recent else 0.0

    def self_member_guard(self) -> tuple[Guard, ...]:
        """Return a guard that fails a transaction if this node's member record has changed.

        A delayed write then cannot commit after this node was suspected or declared down (design §4, rule 14).
        """
        me = self.view.members.get(self.node)
        return (KeyUnchanged(keys.member_key(self.node), me.revision),) if me else ()


def power_off_attestation_of(record: MemberRecord) -> PowerOffAttestation | None:
    """Return a fence device's or operator's confirmation that the suspected node is powered off, or None."""
    return record.suspicion.attestation if record.state == "up" and record.suspicion is not None else None


def lease_times_of(record: MemberRecord, otherwise: LeaseTimes) -> LeaseTimes:
    """Return the lease times in a node's member record, or the default `otherwise` if it has none."""
    return LeaseTimes(record.lease_ms / 1000, record.ending_ms / 1000) if record.lease_ms else otherwise


def with_lease_times[RecordWithLease: (MemberRecord, JoinRequest)](
    record: RecordWithLease, times: LeaseTimes
) -> RecordWithLease:
    """Return a copy of a member record or join request with the given lease and self-fencing times."""
    return replace(record, lease_ms=round(times.lease_s * 1000), ending_ms=round(times.ending_s * 1000))


def member_put_op(record: MemberRecord) -> Put:
    """Return the etcd put operation that stores a node's member record."""
    return Put(keys.member_key(record.node), encode(record))


def coordinator_put_op(node: int, epoch: int, *, has_formed: bool = False, machine_kept_running: bool = False) -> Put:
    """Return the etcd put operation that records `node` as the coordinator of `epoch`."""
    record = CoordinatorRecord(node=node, epoch=epoch, has_formed=has_formed, machine_kept_running=machine_kept_running)
    return Put(keys.COORDINATOR, encode(record))


def peer_of(record: MemberRecord) -> Peer:
    """Return the `Peer` (node number and membership session) that a member record describes."""
    return Peer(record.node, record.incarnation)

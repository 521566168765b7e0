"""Define the context of one step of `Membership`: the inputs, requests and notes of the step.

All modules of `core.authority` that a step uses share one `StepContext`. This module also defines the requests to the
database, their outcomes, and the notes that say which rule was applied.
"""

from __future__ import annotations

from typing import TypeVar

from quorate.core.authority.authority_view import AuthorityView
from quorate.core.authority.heartbeat_intervals import Paces
from quorate.core.authority.messages import Heard, Peer, Report
from quorate.core.authority.purposes import MembershipPurpose, Purpose
from quorate.core.authority.timings import LeaseTimes, Timings
from quorate.model import keys
from quorate.model.base import LocalValue, MutableState, encode, replace
from quorate.model.membership import Attestation, CoordinatorRecord, JoinRequest, MemberRecord
from quorate.model.records import Committed, Guard, Put, Snapshot, Unchanged, Write

Timed = TypeVar("Timed", MemberRecord, JoinRequest)


class ReadRequest(LocalValue):
    """Asks the database for the newest values of some keys. Only one request of each purpose is under way at a time."""

    purpose: Purpose
    keys: tuple[str, ...]


class CommitRequest(LocalValue):
    """Asks the database to execute writes if all guards are met."""

    purpose: Purpose
    guards: tuple[Guard, ...]
    writes: tuple[Write, ...]


Request = ReadRequest | CommitRequest


class Answered(LocalValue):
    """Outcome of a request: the database answered."""

    sent_at: float
    result: Snapshot | Committed


class NotExecuted(LocalValue):
    """Outcome of a request: the database has certainly not executed it."""


class Unknown(LocalValue):
    """Outcome of a request: the database may have executed it, or may still execute it (rule 8)."""


Outcome = Answered | NotExecuted | Unknown


class Note(LocalValue):
    """Records that a rule of design §4 was applied: its number, the branch, the node concerned, and a short detail."""

    rule: int
    branch: str
    node: int = 0
    detail: str = ""


class StepContext(MutableState):
    """Holds what one step reads, and collects its `requests`, `notes` and `deadlines`."""

    node: int
    timings: Timings
    now: float
    view: AuthorityView
    report: Report
    incarnation: str
    busy: frozenset[Purpose] = frozenset()
    requests: list[Request] = []
    notes: list[Note] = []
    deadlines: list[float] = []
    lease_margin_s: float | None = None
    """If it is set, another step is due as soon as the sentinel reports that less than this time is left of the lease.
    """
    confirmed_ends: frozenset[tuple[int, str]] | None = None
    """Incarnations of nodes that have ended, as the sentinels of these nodes confirm; None until a caller asks for
    them."""
    wall_s: float = 0.0
    """The wall time in seconds, which is only written for people."""
    stopped_at_s: float = 0.0
    """When this node lost its right to run resources, see `MemberRecord.stopped_at_s`. 0.0 while it is up."""
    paces: Paces | None = None
    """Heartbeat interval and suspicion time towards each other node; None if `timings` holds for all nodes.

    `timings` contains the slowest values of all nodes.
    """

    def commit(self, purpose: MembershipPurpose, guards: tuple[Guard, ...], writes: tuple[Write, ...]) -> bool:
        """Ask for a transaction, unless one with this purpose is under way.

        Return True if the transaction was asked for.
        """
        if purpose in self.busy or any(request.purpose == purpose for request in self.requests):
            return False
        self.requests.append(CommitRequest(purpose, guards, writes))
        return True

    def read(self, purpose: MembershipPurpose, wanted: tuple[str, ...]) -> bool:
        """Ask for a read of the database, unless one with this purpose is under way.

        Return True if the read was asked for.
        """
        if purpose in self.busy:
            return False
        self.requests.append(ReadRequest(purpose, wanted))
        return True

    def note(self, rule: int, branch: str, node: int = 0, detail: str = "") -> None:
        """Record that a rule of design §4 was applied."""
        self.notes.append(Note(rule, branch, node, detail))

    def suspicion_s(self, node: int) -> float:
        """Return the suspicion time between this node and `node` (rule 5)."""
        return self.timings.suspicion_s if self.paces is None else self.paces.of(node).suspicion_s

    def timings_with(self, node: int) -> Timings:
        """Return the heartbeat timings between this node and `node`."""
        return self.timings if self.paces is None else self.timings.at(self.paces.of(node))

    def wait_s(self, record: MemberRecord) -> float:
        """Return how long the node of `record` must be suspected before it is declared down (rules 7 and 17)."""
        return times_of(record, self.timings.lease_times).declaration_wait_s

    def due(self, when: float) -> None:
        """Ask for another step at the time `when`."""
        self.deadlines.append(when)

    def heard(self, peer: Peer) -> Heard | None:
        """Return what the sentinel knows of the node and incarnation `peer`."""
        return next((heard for heard in self.report.heard if heard.peer == peer), None)

    def sentinel_follows(self, order_serial: int) -> bool:
        """Return True if the sentinel has confirmed the order `order_serial` or a later one.

        The serial 0 means that no order was given yet.
        """
        return 0 < order_serial <= self.report.serial

    def has_confirmed_end(self, peer: Peer) -> bool:
        """Return True if the peer's sentinel confirms that all resources of this incarnation have ended (rule 10)."""
        if peer.node == self.node:
            return self.report.ended == peer.incarnation
        if self.confirmed_ends is None:  # the confirmed ends are collected once in a step, and used for every peer
            self.confirmed_ends = frozenset(
                (h.peer.node, h.ended) for h in self.report.heard if h.ended and not h.silent
            )
        return (peer.node, peer.incarnation) in self.confirmed_ends

    def stop_time(self, node: int) -> float:
        """Return when `node` lost its right to run resources, as its join request says. Return 0.0 if it has none.

        The result is a wall time in seconds on the clock of this node, which is only written for people.
        """
        asked = self.view.joins.get(node)
        if asked is None or not asked.record.stopped_at_s:
            return 0.0
        # The request has the times of another clock, which may be wrong. That must not make a takeover look long.
        waited_s = min(max(0.0, self.wall_s - asked.record.at_s), self.timings.takeover_bound_s)
        return self.wall_s - waited_s - (asked.record.at_s - asked.record.stopped_at_s)

    def common_stop_time(self) -> float:
        """Return when the whole cluster lost its leases, if this node has just formed it again. Otherwise return 0.0.

        This node was still recorded as up, so no coordinator has worked since the end of its lease. The result is a
        wall time like that of `stop_time`.
        """
        coordinator, own = self.view.coordinator, self.view.members.get(self.node)
        if coordinator is None or own is None or not coordinator.record.machine_kept_running:
            return 0.0
        is_recent = self.wall_s - own.record.at_s < self.timings.takeover_bound_s
        return own.record.stopped_at_s if coordinator.record.node == self.node and is_recent else 0.0

    def own_guard(self) -> tuple[Guard, ...]:
        """Return the guard that makes a write void if this node's member record changes.

        The result is empty if the view has no member record of this node.
        """
        me = self.view.members.get(self.node)
        return (Unchanged(keys.member(self.node), me.revision),) if me else ()


def attestation_of(record: MemberRecord) -> Attestation | None:
    """Return the report of a fence device or a person that the node is off; None if the node is not suspected."""
    return record.suspicion.attestation if record.state == "up" and record.suspicion is not None else None


def times_of(record: MemberRecord, otherwise: LeaseTimes) -> LeaseTimes:
    """Return the longest times on which the node of `record` may rely; `otherwise` if the record names none."""
    return LeaseTimes(record.lease_ms / 1000, record.ending_ms / 1000) if record.lease_ms else otherwise


def with_times(record: Timed, times: LeaseTimes) -> Timed:
    """Return the record with these times."""
    return replace(record, lease_ms=round(times.lease_s * 1000), ending_ms=round(times.ending_s * 1000))


def put_member(record: MemberRecord) -> Put:
    """Return the write of a member record."""
    return Put(keys.member(record.node), encode(record))


def put_coordinator(node: int, epoch: int, *, machine_kept_running: bool = False) -> Put:
    """Return the write of the coordinator record."""
    return Put(
        keys.COORDINATOR, encode(CoordinatorRecord(node=node, epoch=epoch, machine_kept_running=machine_kept_running))
    )


def peer_of(record: MemberRecord) -> Peer:
    """Return the node and the incarnation that a member record describes."""
    return Peer(record.node, record.incarnation)

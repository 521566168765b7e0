"""Replace parts of a simulated daemon or etcd member by broken ones. Each class breaks one rule on purpose."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator
from typing import override

from quorate.core.authority import purposes
from quorate.core.authority.admission import AdmissionController
from quorate.core.authority.authority_view import AuthorityView, Versioned
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.connectivity import PartitionRemedy, ResignAsCoordinator
from quorate.core.authority.coordinator_handover import CoordinatorHandover
from quorate.core.authority.failure_detection import FailureDetector, Suspicion
from quorate.core.authority.lease_change import LeaseTimeAdjuster
from quorate.core.authority.membership import Membership, MembershipStepResult
from quorate.core.authority.messages import Peer, RenewLease, SentinelReport
from quorate.core.authority.step_context import CommitRequest, Outcome, Request, ResponseOutcome, StepContext
from quorate.core.authority.suspicion_delay import SuspicionDelay
from quorate.core.authority.timings import LeaseTimes
from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.base import replace as changed
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.records import CommitResult, KeyValue, StorePosition, StoreSnapshot
from quorate.model.resources.workload import EMPTY_RESOURCE_FLAGS, GroupSpec, ResourceFlags, ResourceState
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from simulator.member_disk import MemberDisk

# -------------------------------------------------------------------- the node's own membership


class RenewsWhileSuspected(Membership):
    """Broken rule: a suspected node renews its lease by reading the store, without clearing the suspicion."""

    @override
    def step(
        self, now: float, view: AuthorityView, report: SentinelReport, busy: frozenset[purposes.Purpose]
    ) -> MembershipStepResult:
        known = view.members.get(self.node)
        if known is not None:
            view.members[self.node] = Versioned(_unsuspected(known.record), known.revision)
        return super().step(now, view, report, busy)

    @override
    def handle_outcome(self, request: Request, outcome: Outcome, now: float, view: AuthorityView) -> RenewLease | None:
        if isinstance(outcome, ResponseOutcome) and isinstance(outcome.result, StoreSnapshot):
            items = tuple(
                replace(item, value=encode(_unsuspected(decode(item.value, MemberRecord))))
                if item.key == keys.member_key(self.node)
                else item
                for item in outcome.result.items
            )
            outcome = replace(outcome, result=replace(outcome.result, items=items))
        return super().handle_outcome(request, outcome, now, view)


def _unsuspected(record: MemberRecord) -> MemberRecord:
    suspected = record.suspicion is not None and not record.suspicion.must_leave
    return changed(record, suspicion=None) if suspected else record


class AdoptsOldAnswers(Membership):
    """Broken rule: an old response of the store overwrites newer member records."""

    @override
    def handle_outcome(self, request: Request, outcome: Outcome, now: float, view: AuthorityView) -> RenewLease | None:
        renewal = super().handle_outcome(request, outcome, now, view)
        if isinstance(outcome, ResponseOutcome):
            result = outcome.result
            for item in result.items if isinstance(result, StoreSnapshot) else result.current:
                if item.key.startswith(keys.MEMBER):
                    record = decode(item.value, MemberRecord)
                    view.members[record.node] = Versioned(record, item.mod_revision)
        return renewal


class KeepsRoleAfterRelease(Membership):
    """Broken rule: the daemon continues to act as coordinator after its sentinel has released the role."""

    @override
    def is_coordinator(self, view: AuthorityView, report: SentinelReport) -> bool:
        return super().is_coordinator(view, dataclasses.replace(report, released_epoch=0))


# -------------------------------------------------------------------- other nodes


class WaitsHalf(Membership):
    """Broken rule: a node is declared down after half of the wait, because the wait seems to have begun earlier."""

    @override
    def handle_outcome(self, request: Request, outcome: Outcome, now: float, view: AuthorityView) -> RenewLease | None:
        return super().handle_outcome(request, outcome, now - self.timings.declaration_wait_s / 2, view)


class ForgetsUnknownOutcomes(Membership):
    """Broken rule: a transaction of unknown outcome that declares a node down or admits it counts as refused."""

    @override
    def handle_outcome(self, request: Request, outcome: Outcome, now: float, view: AuthorityView) -> RenewLease | None:
        if not isinstance(outcome, ResponseOutcome) and isinstance(
            request.purpose, purposes.DeclareDown | purposes.AdmitNode
        ):
            outcome = ResponseOutcome(now, CommitResult(view.position, succeeded=False))
        return super().handle_outcome(request, outcome, now, view)


class IgnoresExpulsionLimit(Membership):
    """Broken rule: nodes are declared down however many were declared down recently."""

    @override
    def step(
        self, now: float, view: AuthorityView, report: SentinelReport, busy: frozenset[purposes.Purpose]
    ) -> MembershipStepResult:
        view.expulsions_left = None
        return super().step(now, view, report, busy)


class RecordsSuspicionTooEarly(FailureDetector):
    """Broken rule: a suspicion is recorded before the sentinel has confirmed that it stopped acknowledging the node."""

    @override
    def advance(self, context: StepContext, silent: frozenset[Peer], *, takeover: bool) -> None:
        for suspicion in self.by_peer.values():
            suspicion.order_serial = 1  # every sentinel has confirmed an order with this serial
        super().advance(context, silent, takeover=takeover)


class AcknowledgesTooEarly(FailureDetector):
    """Broken rule: a node that is heard again is acknowledged, although the request to declare it down was sent."""

    @override
    def drop_obsolete(self, context: StepContext, silent: frozenset[Peer]) -> None:
        for peer, suspicion in self.by_peer.items():
            if peer not in silent and not context.has_confirmed_end(peer):
                suspicion.declaration_sent = False
        super().drop_obsolete(context, silent)


class AdmitsUncounted(AdmissionController):
    """Broken rule: the coordinator needs no acknowledgement of a node that it is admitting."""

    @override
    def counted(self) -> tuple[Peer, ...]:
        return ()


class FormsRegardless(ClusterFormation):
    """Broken rule: a starting node forms the cluster without waiting, whatever other nodes are recorded as up."""

    @staticmethod
    @override
    def _forming_condition(context: StepContext, old: Versioned[MemberRecord] | None) -> str:
        return "regardless"

    @override
    def _suspect_and_wait(self, context: StepContext, old: Versioned[MemberRecord], boot_id: str) -> None:
        self._commit(context, old, "lease_over", boot_id, "regardless")


class ResignsToSilentNode(CoordinatorHandover):
    """Broken rule: a coordinator that does not hear a node believes that this node is better connected, and resigns."""

    @override
    def _remedy(self, context: StepContext, up: frozenset[int]) -> PartitionRemedy | None:
        not_heard = up - {context.node} - {heard.peer.node for heard in context.report.heard if not heard.silent}
        return ResignAsCoordinator(min(not_heard)) if not_heard else super()._remedy(context, up)

    @override
    def take_over(self, context: StepContext, known: Versioned[CoordinatorRecord], why: str) -> None:
        self._successor = 0  # the role is not handed to a named node, so any node may take it
        super().take_over(context, known, why)


# -------------------------------------------------------------------- groups


class WritesUnguarded(DaemonStateMachine):
    """Broken rule: the writes of a coordinator have no guards, not even its epoch."""

    @override
    def _send(self, request: Request) -> None:
        unguarded = (purposes.AssignGroups, purposes.SuspectNode, purposes.DeclareDown, purposes.AdmitNode)
        if isinstance(request, CommitRequest) and isinstance(request.purpose, unguarded):
            request = replace(request, guards=())
        super()._send(request)


class IgnoresRequiredProof(DaemonStateMachine):
    """Broken rule: a group starts on another node without the proof that it requires."""

    @override
    def on_full_read(self, position: StorePosition, items: Iterable[KeyValue], sent_at: float | None = None) -> None:
        super().on_full_read(position, [_without_proof(item) for item in items], sent_at)


def _without_proof(item: KeyValue) -> KeyValue:
    if not item.key.startswith(keys.SPEC_GROUP):
        return item
    return replace(item, value=encode(changed(decode(item.value, GroupSpec), required_proof="lease")))


class ReportsHalfTimeout(DaemonStateMachine):
    """Broken rule: a node reports only half of its watchdog's time-out."""

    @override
    def on_report(self, on_report: SentinelReport) -> None:
        super().on_report(dataclasses.replace(on_report, watchdog_s=on_report.watchdog_s / 2))


class ForgetsStoppingCopies(DaemonStateMachine):
    """Broken rule: the coordinator does not count an instance any more as soon as it has told it to stop."""

    @override
    def _assign(self, touched: set[str], busy: frozenset[purposes.Purpose]) -> set[str]:
        view, real = self.view, self.view.instances
        view.instances = {
            group: {node: copy for node, copy in copies.items() if view.assignments[copy].record.phase == "run"}
            for group, copies in real.items()
        }
        try:
            return super()._assign(touched, busy)
        finally:
            view.instances = real


class IgnoresFailedStop(DaemonStateMachine):
    """Broken rule: a resource that does not stop counts as stopped."""

    @override
    def on_resource_state(
        self, group: str, resource: str, state: ResourceState, detail: str, flags: ResourceFlags = EMPTY_RESOURCE_FLAGS
    ) -> None:
        super().on_resource_state(group, resource, "offline" if state == "unable_to_stop" else state, detail, flags)


# -------------------------------------------------------------------- the node's etcd member


class VotesWithOldDisk(MemberDisk):
    """Broken rule: an etcd member votes although its disk is older than what other nodes saw of it."""

    @override
    def _decide(self, own: RaftLogPosition, report: SentinelReport, waited_s: float) -> None:
        self.runs = True


# -------------------------------------------------------------------- network outages and lease changes


class WaitsForNobody(SuspicionDelay):
    """Broken rule: a node that has a majority again suspects the nodes whose links have not returned yet."""

    @override
    def _track_lease_expiry(self, context: StepContext) -> None:
        pass


class LengthensFirst(LeaseTimeAdjuster):
    """Broken rule: a node uses a longer lease immediately, and records it only as it would a shorter one."""

    @override
    def _lengthen(self, context: StepContext, times: LeaseTimes) -> None:
        self.in_use = times


class ShortensAtOnce(LeaseTimeAdjuster):
    """Broken rule: a node records a shorter lease before its last long lease has expired."""

    @override
    def _shorten(self, context: StepContext, expired_at: float) -> None:
        super()._shorten(context, context.now)


class WaitsForOwnLease(FailureDetector):
    """Broken rule: a node waits for as long as its own lease is, whatever the record of the silent node says."""

    @override
    def _advance(
        self, suspicion: Suspicion, known: Versioned[MemberRecord], context: StepContext, *, takeover: bool
    ) -> None:
        super()._advance(
            suspicion, Versioned(replace(known.record, lease_ms=0), known.revision), context, takeover=takeover
        )


class TakesHeardForWorking(SuspicionDelay):
    """Never suspects a node that sends heartbeats, although its lease has expired permanently."""

    @override
    def _revoked(self, context: StepContext) -> Iterator[Peer]:
        return iter(())


class ForgetsWaitingGroups(DaemonStateMachine):
    """Decides about a group that waits only when a record changes, and not when its time has come."""

    @override
    def step(self, now: float) -> None:
        super().step(now)
        self._coordinator.next_check_s = None

"""Maintain this node's cluster membership, and detect failures of other nodes (design §4).

`Membership.step` is level-triggered: it acts on the current state, not on the last event. Each step returns etcd
requests, and the desired state for the sentinel (the process that enforces the lease). `Membership.handle_outcome`
processes the results of the requests. `Membership` also drives the other modules of this package.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from quorate.core.authority import purposes
from quorate.core.authority.admission import AdmissionController
from quorate.core.authority.authority_view import AuthorityView, Versioned
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.compose_order import MembershipOperations, build_sentinel_order
from quorate.core.authority.coordinator_handover import PARTITION_TIMEOUT_FACTOR, CoordinatorHandover
from quorate.core.authority.failure_detection import FailureDetector
from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.keep_running import KeepRunningSwitch
from quorate.core.authority.lease_change import LeaseTimeAdjuster
from quorate.core.authority.messages import Peer, RenewLease, SentinelDesiredState, SentinelReport
from quorate.core.authority.renewal import renew_lease_via_store, renewal_from_response, update_cache_from_response
from quorate.core.authority.single_node_lease import SingleNodeLease
from quorate.core.authority.step_context import (
    Outcome,
    Request,
    ResponseOutcome,
    RuleLogEntry,
    StepContext,
    member_put_op,
    peer_of,
    with_lease_times,
)
from quorate.core.authority.suspicion_delay import SuspicionDelay
from quorate.core.authority.timings import Timings
from quorate.model import keys
from quorate.model.base import LocalValue, encode
from quorate.model.cluster.membership import JoinRequest, MemberRecord, StopProof
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.model.records import KeyAbsent, KeyUnchanged, Put

MAX_JOIN_DELAY_S = 5.0
"""How long a starting node waits for its resource host and its etcd member before it joins the cluster anyway."""


class MembershipStepResult(LocalValue):
    """Output of one `Membership` step: the sentinel's desired state, etcd requests and the next deadline."""

    order: SentinelDesiredState
    requests: tuple[Request, ...]
    notes: tuple[RuleLogEntry, ...]
    deadline: float | None
    lease_margin_s: float | None = None
    """If set, run the next step when the remaining lease time falls below this many seconds."""


class Membership:
    """State machine that keeps a node in the cluster and, on the coordinator, admits and expels others."""

    def __init__(
        self,
        node: int,
        timings: Timings,
        *,
        boot_id: str,
        new_incarnation: Callable[[], str],
        now: float,
        suspicions: type[FailureDetector] = FailureDetector,
        admissions: type[AdmissionController] = AdmissionController,
        formation: type[ClusterFormation] = ClusterFormation,
        handover: type[CoordinatorHandover] = CoordinatorHandover,
        suspicion_delay: type[SuspicionDelay] = SuspicionDelay,
        lease_change: type[LeaseTimeAdjuster] = LeaseTimeAdjuster,
        keep_running: type[KeepRunningSwitch] = KeepRunningSwitch,
    ) -> None:
        """Initialize the state machine. The last seven arguments let a caller substitute its component classes."""
        self.node = node
        self.timings = timings
        """The configured lease and self-fencing times, and the slowest heartbeat timing with any peer."""
        self.paces: PeerTimings | None = None
        """Heartbeat interval and suspicion time for each peer; None if `timings` applies to all."""
        self.boot_id = boot_id
        self.wall_s = 0.0
        """The wall-clock time of the next step, in seconds. It is recorded for display only; no decision uses it."""
        self.incarnation = ""
        self.leaving = False
        """Set to True to leave the cluster cleanly: the node stops all resources and records a clean shutdown."""
        self.left = False
        self.can_host = True
        """True if the resource host is ready. Joining waits for it, because groups can be assigned immediately."""
        self.is_member_starting = False
        """True while the local etcd member starts. A voter joins afterwards, because its vote counts once it is up."""
        self.software = LOCAL_SOFTWARE_INFO
        """The software that this node runs, as reported in its join request."""
        self.compatible = True
        """True if this release supports the cluster's functional level. If not, the node leaves and stays out."""
        self.may_form = True
        """False if this node may only join an active cluster and must not form one (PreventQuorum)."""
        self.awaits_site = False
        """True while quorum may have been forced at a silent site (`core.membership.returning_site`)."""
        self.links_up = True
        """False while network links are still coming up after a start. The node forms no cluster until then."""
        self._given_up = ""
        """The incarnation that this node ends voluntarily, for example because a resource cannot be stopped."""
        self._incarnation_began_at = now
        self._stopped_at_s = 0.0
        """When this node lost its right to run resources, see `MemberRecord.stopped_at_s`. 0.0 while it is up."""
        self._adopted_expiry = 0.0
        """When the lease expired, in seconds since boot, if this daemon started without a lease. It is used once."""
        self._new_incarnation = new_incarnation
        self._new_tasks: Callable[[float], MembershipOperations] = lambda at: MembershipOperations(
            suspicions=suspicions(), admissions=admissions(), formation=formation(at), handover=handover()
        )
        self._tasks = self._new_tasks(now)
        self._suspicion_delay = suspicion_delay()
        self.single_node_lease = SingleNodeLease()
        self._new_lease_change = lease_change
        self._lease_change = lease_change(timings.lease_times)
        self.should_keep_running = False
        """True if the configuration wants this node's groups to keep running without a lease (design §4, rule 18)."""
        self._keep_running = keep_running()
        self._order = SentinelDesiredState(serial=0)
        self._proved_at = 0.0
        """When an etcd response last renewed this node's lease."""
        self._adopted = False
        self._epoch = 0

    # ---------------------------------------------------------------- queries

    def is_up(self, view: AuthorityView) -> bool:
        """Return True if etcd records this node as up in its current membership session."""
        me = view.members.get(self.node)
        return me is not None and me.record.state == "up" and me.record.incarnation == self.incarnation != ""

    def is_coordinator(self, view: AuthorityView, report: SentinelReport) -> bool:
        """Return True if this node is the coordinator, has not released the role, and its cache is current."""
        known = view.coordinator
        return (
            known is not None
            and known.record.node == self.node
            and known.record.epoch > report.released_epoch
            and self._tasks.handover.resigned_epoch != known.record.epoch
            and view.position.revision >= known.revision
            and self.is_up(view)
        )

    @property
    def timings_in_use(self) -> Timings:
        """The timings in effect. They differ from `timings` while the lease duration is being changed."""
        return self.timings.with_lease(self._lease_change.in_use) if self.incarnation else self.timings

    @property
    def awaited(self) -> frozenset[int]:
        """Unreachable nodes that are not suspected yet, because their links may return late after an outage."""
        return self._suspicion_delay.awaited

    @property
    def replaced_nodes(self) -> frozenset[int]:
        """The nodes that a forced quorum excluded and that may still run groups. They block cluster formation."""
        return self._tasks.formation.replaced_nodes

    @property
    def is_giving_up(self) -> bool:
        """True if this node is stopping all its resources in order to leave the cluster and join it again."""
        return self._given_up == self.incarnation != ""

    def give_up(self) -> bool:
        """Have this node stop all its resources, leave the cluster and join it again.

        Return False if that was already requested.
        """
        new = not self.is_giving_up
        self._given_up = self.incarnation
        return new

    # ---------------------------------------------------------------- the step

    def step(
        self, now: float, view: AuthorityView, report: SentinelReport, busy: frozenset[purposes.Purpose]
    ) -> MembershipStepResult:
        """Run one step of the membership protocol. `busy` identifies the etcd requests that are in flight."""
        if not self._adopted:  # send no new order until the previous daemon's state is known
            return MembershipStepResult(self._order, (), (), None)
        context = StepContext(self.node, self.timings_in_use, now, view, report, self.incarnation, busy)
        if view.position.revision == 0 and not self.leaving:
            self._suspicion_delay.observe_outage(context)
            # This daemon has read nothing from the store yet, so the previous daemon's order stays in effect. An order
            # built from an empty view would take the lease from a healthy node if the store is down, too.
            return MembershipStepResult(self._order, (), (), None)
        if self._adopted_expiry:
            self._stopped_at_s, self._adopted_expiry = self.wall_s - (now - self._adopted_expiry), 0.0
        context.paces, context.wall_s, context.stopped_at_s = self.paces, self.wall_s, self._stopped_at_s
        silent = self._suspicion_delay.unreachable_peers(context)
        self._step_incarnation(context)
        context.incarnation = self.incarnation
        if view.epoch != self._epoch:
            self._epoch = view.epoch
            self._tasks.suspicions.begin_epoch(view.epoch, context)
        up = self.is_up(view)
        self._stopped_at_s = 0.0 if up else self._stopped_at_s
        is_coordinator = up and self.is_coordinator(view, report)
        # A node that cannot get a lease any more must not clear a suspicion: nobody would take its groups over.
        if up and not (self.leaving or self.is_giving_up or report.is_ending):
            renew_lease_via_store(context, leads=is_coordinator, proved_at=self._proved_at)
            self._lease_change.step(
                context, self.single_node_lease.wanted(context, self.timings.lease_times), self._order
            )
            self._keep_running.step(context, self._order, wanted=self.should_keep_running)
            context.timings = self.timings_in_use
            if is_coordinator:
                self._step_as_coordinator(context, silent)
            else:
                self._monitor_coordinator(context, silent)
        serial = self._order.serial
        leaving = self.leaving or self.is_giving_up
        wanted = build_sentinel_order(
            context,
            self._tasks,
            serial=serial,
            up=up,
            leads=is_coordinator,
            leaving=leaving,
            keeps_running=self._keep_running.in_use,
        )
        order = self._order = self._order if wanted == self._order else replace(wanted, serial=serial + 1)
        self._tasks.suspicions.record_order(order.serial, context)
        self._tasks.admissions.record_order(order.serial, context)
        self._tasks.formation.record_order(order.serial, context)
        future = [when for when in context.deadlines if when > now]
        immediate = any(when <= now for when in context.deadlines) and report.serial >= order.serial
        deadline = now if immediate else min(future, default=None)
        return MembershipStepResult(
            order, tuple(context.requests), tuple(context.notes), deadline, context.lease_margin_s
        )

    def adopt(self, report: SentinelReport) -> None:
        """After a daemon restart, restore the previous daemon's state from the sentinel's first report.

        Later reports lack this state. The state lists the peers that a pending etcd transaction may still declare down.
        Those peers must get no heartbeat acks (design §4, rule 8).
        """
        previous = report.order
        if previous is None or self._adopted:
            return
        self._adopted = True
        self.incarnation = previous.incarnation
        self._order = previous
        if report.expiry_reports and report.expiry_reports[-1].lease_until <= report.lapsed_at:
            self._adopted_expiry = report.lapsed_at
        self._keep_running.in_use = previous.keeps_running
        self._lease_change.in_use = previous.lease_times or self._lease_change.in_use
        for unsettled in (*report.unsettled, *previous.unsettled):
            if unsettled.kind == "admission":
                self._tasks.admissions.adopt(unsettled)
            elif unsettled.kind == "forming":
                self._tasks.formation.unsettled = unsettled
            else:
                self._tasks.suspicions.adopt(unsettled)

    # ---------------------------------------------------------------- this node's own incarnation

    def _step_incarnation(self, context: StepContext) -> None:
        view, report = context.view, context.report
        if view.position.revision == 0:
            return
        me = view.members.get(self.node)
        if self.left:
            return
        if self.incarnation == "":
            self._begin_incarnation(context)
        ended = report.ended == self.incarnation
        replaced = me is not None and me.record.incarnation == self.incarnation and me.record.state == "down"
        suspicion = me.record.suspicion if me is not None and self.is_up(view) else None
        must_leave = suspicion is not None and suspicion.must_leave
        if self.is_up(view) and not self.compatible:
            self.give_up()  # the functional level was raised while this node joined with an older release
        if me is not None and self.is_up(view) and self._keeps_others_from_forming(context, me):
            self.give_up()  # after a stall, a sentinel can report an expired lease that it has not revoked yet
            if self._order.end_all and context.sentinel_confirmed(self._order.serial):
                self._declare_self_down(context, me, "lease_over")
        if self.leaving or must_leave or (self.is_giving_up and self.is_up(view)):
            if ended and self.is_up(view) and me is not None:
                self._declare_self_down(context, me, "released" if self.leaving else "ended")
            elif ended and self.leaving:
                self.left = True
            return
        if ended:
            context.log_rule(3, "new incarnation", self.node)
            self._begin_incarnation(context)
        if not self.is_up(view) and not replaced and self.compatible and view.is_listed(self.node):
            self._join_or_form(context)  # an evicted node neither asks to be admitted nor forms

    def _keeps_others_from_forming(self, context: StepContext, me: Versioned[MemberRecord]) -> bool:
        """Return True if this node must declare itself down, so that a joining node can form the cluster.

        Normally the coordinator declares a node down. Without a coordinator, a node that has lost its lease but cannot
        stop its resources does so itself. The node waits as long as a coordinator would (design §4, rule 13).
        """
        view, report = context.view, context.report
        if not report.is_ending or report.incarnation != self.incarnation or view.expulsions_left == 0:
            return False
        heard = [one for one in report.heard if not one.silent]
        joining = {one.peer.node for one in heard} & view.joins.keys() - view.up().keys()
        has_waited = report.now >= report.lease_until + context.declaration_wait_s(me.record)
        return bool(joining) and has_waited and not any(one.acting for one in heard)

    def _lease_end(self, context: StepContext) -> float:
        """Return the Unix time at which the lease expired. Without an earlier lease, return when joining began."""
        return context.wall_s - max(0.0, context.now - (context.report.lease_until or self._incarnation_began_at))

    def _begin_incarnation(self, context: StepContext) -> None:
        self._stopped_at_s = context.stopped_at_s = self._stopped_at_s or self._lease_end(context)
        self.incarnation = self._new_incarnation()
        self._lease_change = self._new_lease_change(self.timings.lease_times)
        self._keep_running = type(self._keep_running)()
        context.incarnation, context.timings = self.incarnation, self.timings
        previous, self._tasks = self._tasks, self._new_tasks(context.now)
        self._tasks.formation.unsettled = previous.formation.unsettled
        self._tasks.handover = previous.handover
        self._tasks.handover.resigned_epoch = 0
        self._incarnation_began_at = context.now

    def _declare_self_down(self, context: StepContext, me: Versioned[MemberRecord], end: StopProof) -> None:
        down = MemberRecord(
            node=self.node,
            state="down",
            incarnation=self.incarnation,
            proof=end,
            boot_id=self.boot_id,
            at_s=context.wall_s,
            stopped_at_s=self._lease_end(context),
        )
        guards = (KeyUnchanged(keys.member_key(self.node), me.revision),)
        if not context.commit(purposes.DeclareSelfDown(), guards, (member_put_op(down),)):
            return
        if end == "lease_over":
            context.log_rule(13, "declares itself down", self.node)
        elif self.leaving or self.is_giving_up:
            context.log_rule(10, "released" if self.leaving else "given up", self.node)
        else:
            context.log_rule(3, "order obeyed", self.node)

    def _join_or_form(self, context: StepContext) -> None:
        view = context.view
        mine = view.joins.get(self.node)
        is_ready = self.can_host and not (self.is_member_starting and self.node in view.voters)
        if not is_ready and context.now - self._incarnation_began_at < MAX_JOIN_DELAY_S:
            context.schedule(self._incarnation_began_at + MAX_JOIN_DELAY_S)
        elif mine is None or mine.record.incarnation != self.incarnation:
            request = JoinRequest(
                node=self.node,
                incarnation=self.incarnation,
                boot_id=self.boot_id,
                at_s=context.wall_s,
                stopped_at_s=context.stopped_at_s,
                software=self.software,
            )
            request = with_lease_times(request, self._lease_change.in_use)
            # Without the guard, a repeated request could arrive after the admission, and would never be deleted.
            known, key = view.members.get(self.node), keys.member_key(self.node)
            not_admitted = KeyAbsent(key) if known is None else KeyUnchanged(key, known.revision)
            context.commit(
                purposes.RequestJoin(), (not_admitted,), (Put(keys.join_request_key(self.node), encode(request)),)
            )
        formation = self._tasks.formation
        if self.awaits_site and formation.unsettled is None:
            return
        if self.may_form and (self.links_up or formation.unsettled is not None):
            formation.step(context, self.boot_id, self.awaited)
        elif self.may_form:
            formation.reset(context.now)  # the wait for a coordinator begins once heartbeats can arrive

    # ---------------------------------------------------------------- tasks concerning other nodes

    def _step_as_coordinator(self, context: StepContext, silent: frozenset[Peer]) -> None:
        view = context.view
        self._tasks.suspicions.drop_obsolete(context, silent)
        quiet = self._tasks.suspicions.unreachable_but_alive(context.now, context)
        for node, known in view.up().items():
            if node == self.node:
                continue
            peer = peer_of(known.record)
            if context.has_confirmed_end(peer) or (peer in silent and peer not in quiet):
                self._tasks.suspicions.start(peer, context)
        cut_off = self._tasks.suspicions.unreachable_but_alive(
            context.now, context, suspicions=PARTITION_TIMEOUT_FACTOR
        )
        for node in self._tasks.handover.resolve_partitions(context, cut_off):
            if context.view.expulsions_left == 0:
                break
            self._tasks.suspicions.start(peer_of(view.members[node].record), context, must_leave=True)
        self._tasks.suspicions.advance(context, silent, takeover=False)
        self._tasks.admissions.step(context)

    def _monitor_coordinator(self, context: StepContext, silent: frozenset[Peer]) -> None:
        known = context.view.coordinator
        if known is None:
            return
        coordinator = context.view.members.get(known.record.node)
        if coordinator is None or coordinator.record.state == "down":
            self._tasks.handover.take_over(context, known, "the coordinator has left")
            return
        if known.record.node == self.node:
            if context.report.released_epoch >= known.record.epoch:
                self._tasks.handover.take_over(context, known, "own role was released")
            return
        peer = peer_of(coordinator.record)
        heard = context.heard(peer)
        if heard is not None and heard.released_epoch >= known.record.epoch:
            self._tasks.handover.take_over(context, known, "the coordinator confirmed its role released")
        self._tasks.suspicions.drop_obsolete(context, silent)
        quiet = self._tasks.suspicions.unreachable_but_alive(context.now, context)
        if context.has_confirmed_end(peer) or (peer in silent and peer not in quiet):
            self._tasks.suspicions.start(peer, context)
        self._tasks.suspicions.advance(context, silent, takeover=True)

    # ---------------------------------------------------------------- responses

    def handle_outcome(self, request: Request, outcome: Outcome, now: float, view: AuthorityView) -> RenewLease | None:
        """Process the outcome of an etcd request. Return a `RenewLease` if the outcome renews the lease."""
        purpose = request.purpose
        assert isinstance(purpose, purposes.MembershipPurpose)
        if isinstance(outcome, ResponseOutcome):
            update_cache_from_response(request, outcome.result, view)
        match purpose:
            case purposes.SuspectNode() | purposes.DeclareDown() | purposes.CancelDeclareDown():
                self._tasks.suspicions.handle_outcome(purpose, outcome, now)
            case purposes.AdmitNode() | purposes.WithdrawAdmission():
                self._tasks.admissions.handle_outcome(purpose.node, outcome)
            case purposes.SuspectOldCoordinator() | purposes.FormCluster() | purposes.CancelFormCluster():
                self._tasks.formation.handle_outcome(purpose, outcome, now)
            case purposes.RenewLease() | purposes.ClearSuspicion():
                if isinstance(outcome, ResponseOutcome):
                    renewal = renewal_from_response(self.node, self.incarnation, request, outcome)
                    self._proved_at = now if renewal is not None else self._proved_at
                    return renewal
            case purposes.RecordLeaseTimes():
                self._lease_change.handle_outcome(request, outcome, self.incarnation)
            case purposes.RecordKeepsRunning():
                self._keep_running.handle_outcome(request, outcome, self.incarnation, wanted=self.should_keep_running)
            case purposes.RequestJoin() | purposes.DeclareSelfDown() | purposes.TakeCoordinatorRole():
                pass  # the next step finds the result in the view
        return None

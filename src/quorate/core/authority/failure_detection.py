"""Suspect unreachable nodes, and declare them down once nothing can run on them (design §4, rules 5 to 10).

A peer can renew its lease through heartbeat acknowledgements or through etcd, and both must be prevented. So this node
stops acknowledging the peer, and marks it as suspected in etcd. It then waits for the peer's lease to expire, and
declares the peer down.

Each step is derived from the current state, so a lost message can only cause a delay. The module `membership` decides
which peers to suspect.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.keep_running import may_run_without_lease
from quorate.core.authority.messages import InDoubtTransaction, Peer
from quorate.core.authority.step_context import (
    Outcome,
    ResponseOutcome,
    StepContext,
    coordinator_put_op,
    member_put_op,
    peer_of,
    power_off_attestation_of,
)
from quorate.model import keys
from quorate.model.base import MutableState, replace
from quorate.model.cluster.membership import MemberRecord, StopProof, SuspicionRecord
from quorate.model.records import CommitResult, Guard, KeyUnchanged, Put

SUSPICION_BACKOFF_FACTOR = 1.0
"""Backoff before a peer that cleared a suspicion is suspected again, in multiples of the lease wait.

Meanwhile `connectivity` decides what to do about the peer. The backoff is no longer than that needs, because the
peer may have died, even before its clearing write committed (design §4, rule 7; simulation seed 376)."""

IMMEDIATE_TAKEOVER_NODES = 2
"""How many nodes start a takeover immediately when the coordinator fails. Two, in case one is faulty."""


def takeover_stagger_s(context: StepContext, coordinator: int) -> float:
    """Return how long this node waits before it marks the coordinator as suspected in etcd.

    The nodes use different delays, because only one write can succeed, and the others would only add load to etcd.
    """
    heard = {one.peer.node for one in context.report.heard if one.up and not one.silent} - {coordinator}
    if (paces := context.paces) is not None:  # nodes at other sites may notice the silence later
        heard = {node for node in heard if paces.of(node) == paces.base}
    candidates = sorted({context.node, *heard}, key=lambda node: (node not in context.view.voters, node))
    return max(0, candidates.index(context.node) + 1 - IMMEDIATE_TAKEOVER_NODES) * context.timings.suspicion_s


class Suspicion(MutableState):
    """State of one peer that is suspected to be down, from its first missed heartbeats until it is declared down."""

    peer: Peer
    must_leave: bool = False
    """True if the peer must leave the cluster even if it is alive."""
    silent_since: float | None = None
    """When the peer was last known to be alive; None if missed heartbeats are not the reason for the suspicion."""
    began_at: float = 0.0
    order_serial: int = 0
    """Serial number of the first order that tells the sentinel to stop acknowledging the peer."""
    written_revision: int = 0
    """Revision of the peer's member record with the suspicion that began the wait; 0 if none is recorded. A later
    revision voids the wait, because the peer may have cleared the suspicion and renewed its lease (design §4, rule
    7)."""
    wait_began_at: float = 0.0
    """When the store confirmed that the suspicion is recorded; 0.0 if no suspicion is recorded."""
    bounded_since: float | None = None
    """Since when the peer's lease is known to limit its groups; None while it may keep running (rule 18)."""
    adopting: int = 0
    """Revision of another node's suspicion record that this node reuses; 0 if this node writes a new one."""
    was_sent: bool = False
    """True once this node has asked the store to record or confirm this suspicion."""
    declaration_sent: bool = False
    """True if this node sent a transaction that declares the peer down and does not know its outcome yet."""
    limit_logged: bool = False
    unsettled: InDoubtTransaction | None = None


class FailureDetector:
    """Suspects peers whose heartbeats are missing, waits for their leases to expire, and declares them down."""

    _may_run_without_lease = staticmethod(may_run_without_lease)

    def __init__(self) -> None:
        self.by_peer: dict[Peer, Suspicion] = {}
        self.cleared_at: dict[Peer, float] = {}
        """For each peer that cleared a suspicion through etcd but still sends no heartbeats: when it did so."""
        self._written_count = 0

    # ---------------------------------------------------------------- queries

    def unacknowledged(self) -> frozenset[Peer]:
        """Return the peers whose heartbeats the sentinel must not acknowledge."""
        return frozenset(self.by_peer)

    def unsettled(self) -> tuple[InDoubtTransaction, ...]:
        """Return the transactions that declare a node down and may still commit (design §4, rule 8)."""
        return tuple(one.unsettled for one in self.by_peer.values() if one.unsettled is not None)

    def unreachable_but_alive(self, now: float, context: StepContext, *, suspicions: int = 0) -> frozenset[Peer]:
        """Return the peers that proved through etcd that they are alive, but still send no heartbeats.

        After such a proof, a peer is not suspected again for a backoff period, and is returned only during that period.
        `suspicions` is a count: the number of suspicion timeouts that must have passed since the proof.
        """
        limit = SUSPICION_BACKOFF_FACTOR * context.timings.declaration_wait_s
        return frozenset(
            peer
            for peer, at in self.cleared_at.items()
            if suspicions * context.suspicion_s(peer.node) <= now - at < limit
        )

    # ---------------------------------------------------------------- steps

    def adopt(self, unsettled: InDoubtTransaction) -> None:
        """Resume a node-down transaction that was still in flight when the previous daemon process exited."""
        suspicion = Suspicion(unsettled.peer, declaration_sent=True, unsettled=unsettled)
        self.by_peer.setdefault(unsettled.peer, suspicion)

    def begin_epoch(self, epoch: int, context: StepContext) -> None:
        """Drop the suspicions from earlier epochs (coordinator terms), because their timers are no longer valid.

        A transaction that declares a node down cannot commit after its epoch has ended.
        """
        for peer, suspicion in list(self.by_peer.items()):
            if suspicion.unsettled is not None and suspicion.unsettled.epoch < epoch:
                context.log_rule(8, "settled by a later epoch", peer.node)
            if suspicion.unsettled is None or suspicion.unsettled.epoch < epoch:
                del self.by_peer[peer]
        self.cleared_at.clear()

    def start(self, peer: Peer, context: StepContext, *, must_leave: bool = False) -> None:
        """Start to suspect that a peer is down. With `must_leave`, the peer is expelled even if it is alive."""
        suspicion = self.by_peer.get(peer)
        if suspicion is None:
            quicker = context.suspicion_s(peer.node) < context.timings.suspicion_s
            context.log_rule(5, "suspect at a quicker pace" if quicker else "suspect", peer.node)
            heard = context.heard(peer)
            silent = not must_leave and (heard is None or heard.silent)
            last_at = context.now - context.suspicion_s(peer.node) if heard is None else heard.at
            self.by_peer[peer] = Suspicion(peer, must_leave, last_at if silent else None, context.now)
        elif must_leave:
            suspicion.must_leave = True

    def drop_obsolete(self, context: StepContext, silent: frozenset[Peer]) -> None:
        """Stop suspecting the peers that are reachable again, are recorded as down, or have rejoined.

        A peer stays suspected while a transaction that declares it down may still commit. Acknowledging its heartbeats
        would let it run groups that then also start elsewhere (design §4, rules 6 and 8).
        """
        for peer in list(self.cleared_at):
            if peer not in silent and context.heard(peer) is not None:
                del self.cleared_at[peer]
        for peer, suspicion in list(self.by_peer.items()):
            known = context.view.members.get(peer.node)
            if suspicion.unsettled is not None and self._settled_by_view(suspicion.unsettled, context):
                context.log_rule(8, "settled by the view", peer.node)
                suspicion.unsettled = None
                suspicion.declaration_sent = False
            if known is None or known.record.state == "down" or peer_of(known.record) != peer:
                if suspicion.unsettled is None:
                    del self.by_peer[peer]
                continue
            back = peer not in silent and not suspicion.must_leave and not context.has_confirmed_end(peer)
            if back and not suspicion.declaration_sent:
                context.log_rule(6, "heard again", peer.node)
                del self.by_peer[peer]

    @staticmethod
    def _settled_by_view(unsettled: InDoubtTransaction, context: StepContext) -> bool:
        return context.view.changed_since(unsettled.guarded_key, unsettled.guarded_revision)

    def record_order(self, serial: int, context: StepContext) -> None:
        """Record `serial`, the number of the message that tells the sentinel to stop acking the new suspects."""
        for suspicion in self.by_peer.values():
            if suspicion.order_serial == 0:
                suspicion.order_serial = serial
                context.schedule(context.now)

    def advance(self, context: StepContext, silent: frozenset[Peer], *, takeover: bool) -> None:
        """Take the next step for each suspected peer. With `takeover`, this node also becomes coordinator."""
        for suspicion in list(self.by_peer.values()):
            known = context.view.members.get(suspicion.peer.node)
            if suspicion.unsettled is not None and suspicion.declaration_sent:
                self._settle(suspicion, known, context, silent, takeover=takeover)
            elif known is not None:
                self._advance(suspicion, known, context, takeover=takeover)

    def _advance(
        self, suspicion: Suspicion, known: Versioned[MemberRecord], context: StepContext, *, takeover: bool
    ) -> None:
        peer = suspicion.peer
        # Write nothing until the sentinel confirms that it has stopped acknowledging the peer. A later acknowledgement
        # would give the peer a lease that outlasts the wait (rule 5).
        if not context.sentinel_confirmed(suspicion.order_serial):
            return
        attestation = power_off_attestation_of(known.record)
        confirmed = attestation is not None and attestation.is_from_operator
        suspended = not confirmed and self._limit_reached(suspicion, context)
        # No wait is needed: the peer's sentinel confirms that nothing runs, and never renews this lease (rule 10).
        if context.has_confirmed_end(peer) and not suspended:
            context.log_rule(10, "ended", peer.node)
            self._declare_down(suspicion, known, context, "ended", takeover=takeover)
            return
        if attestation is not None and not suspended:
            # A fence device or an operator says that the node is off, so no wait is needed (rule 10). The record with
            # this attestation guards the declaration, which fails if the node is alive and clears the suspicion first.
            context.log_rule(10, attestation.kind, peer.node)
            self._declare_down(suspicion, known, context, attestation.kind, takeover=takeover)
            return
        if suspicion.written_revision and known.revision > suspicion.written_revision:
            if known.record.suspicion is None:
                context.log_rule(3, "suspicion cleared by the node", peer.node)
                self.cleared_at[peer] = context.now
                if not suspicion.must_leave:
                    del self.by_peer[peer]
                    return
            suspicion.written_revision, suspicion.wait_began_at = 0, 0.0
        if not suspicion.written_revision:
            turn_at = suspicion.began_at + (takeover_stagger_s(context, peer.node) if takeover else 0.0)
            if context.now < turn_at:
                context.schedule(turn_at)
            else:
                self._record_or_adopt(suspicion, known, context)
            return
        if self._may_run_without_lease(context, known.record):
            suspicion.bounded_since = None
            return
        if suspicion.bounded_since is None:
            suspicion.bounded_since = context.now if known.record.keeps_running else 0.0
        # The peer requested its last renewal before the wait began. So after (L + G)(1 + ρ)/(1 − ρ), its lease has
        # expired and its resources are stopped or frozen, even with the worst clock drift (rule 7).
        due = max(suspicion.wait_began_at, suspicion.bounded_since) + context.declaration_wait_s(known.record)
        if context.now < due:
            context.schedule(due)
            return
        if suspended:
            return
        context.log_rule(7, "takeover" if takeover else "declaration", peer.node)
        self._declare_down(suspicion, known, context, "lease_over", takeover=takeover)

    def _limit_reached(self, suspicion: Suspicion, context: StepContext) -> bool:
        """Return True if the cluster has reached its limit on declaring nodes down without an operator.

        Many failures in a short time often have a common cause, which further failovers could spread. Uncommitted
        declarations count toward the limit. The result is always False if the suspected node has asked to rejoin.
        """
        left = context.view.expulsions_left
        if left is None or suspicion.peer.node in context.view.joins:
            return False
        under_way = sum(1 for one in self.by_peer.values() if one.unsettled is not None and one is not suspicion)
        if left > under_way:
            return False
        if not suspicion.limit_logged:
            context.log_rule(7, "failover suspended", suspicion.peer.node)
        suspicion.limit_logged = True
        return True

    def _record_or_adopt(self, suspicion: Suspicion, known: Versioned[MemberRecord], context: StepContext) -> None:
        coordinator = context.view.coordinator
        if coordinator is None:
            return
        record, peer = known.record, suspicion.peer
        guards = (
            KeyUnchanged(keys.COORDINATOR, coordinator.revision),
            KeyUnchanged(keys.member_key(peer.node), known.revision),
        )
        adoptable = record.suspicion is not None and (record.suspicion.must_leave or not suspicion.must_leave)
        if adoptable:
            if context.commit(purposes.SuspectNode(peer.node), guards, ()):
                suspicion.adopting, suspicion.was_sent = known.revision, True
                context.log_rule(5, "adopt suspicion", peer.node)
            return
        self._written_count += 1
        suspected = replace(
            record,
            suspicion=SuspicionRecord(
                id=f"{context.incarnation}.{self._written_count}",
                author=context.node,
                epoch=coordinator.record.epoch,
                must_leave=suspicion.must_leave,
                attestation=power_off_attestation_of(record),
                silent_ms=(
                    round(1000 * (context.now - suspicion.silent_since)) if suspicion.silent_since is not None else 0
                ),
                at_s=context.wall_s,
            ),
        )
        if context.commit(purposes.SuspectNode(peer.node), guards, (member_put_op(suspected),)):
            suspicion.adopting, suspicion.was_sent = 0, True
            context.log_rule(5, "order to leave" if suspicion.must_leave else "record suspicion", peer.node)

    def _declare_down(
        self,
        suspicion: Suspicion,
        known: Versioned[MemberRecord],
        context: StepContext,
        proof: StopProof,
        *,
        takeover: bool,
    ) -> None:
        coordinator = context.view.coordinator
        if coordinator is None:
            return
        peer = suspicion.peer
        ended_in_silence = proof == "ended" and suspicion.silent_since is not None
        silent_s = context.now - (suspicion.silent_since or 0.0) if ended_in_silence else 0.0
        # The peer's join request can come after the proof, or after a long wait for the store.
        times = (context.stop_time(peer.node), context.common_stop_time() if proof == "ended" else 0.0)
        down = MemberRecord(
            node=peer.node,
            state="down",
            incarnation=peer.incarnation,
            proof=context.view.recorded_proof(peer.node, proof),
            attestation=power_off_attestation_of(known.record) if proof in {"fenced", "confirmed"} else None,
            boot_id=known.record.boot_id,
            at_s=context.wall_s,
            stopped_at_s=min(filter(None, times), default=context.wall_s - silent_s),
        )
        # The declaration must fail if the peer has cleared the suspicion, or if there is a new coordinator. In both
        # cases the peer may have a new lease (rule 7).
        guards: tuple[Guard, ...] = (
            KeyUnchanged(keys.COORDINATOR, coordinator.revision),
            KeyUnchanged(keys.member_key(peer.node), known.revision),
        )
        writes: tuple[Put, ...] = (member_put_op(down),)
        if takeover:
            guards = (*guards, *context.self_member_guard())
            writes = (*writes, coordinator_put_op(context.node, coordinator.record.epoch + 1))
        if context.commit(purposes.DeclareDown(peer.node), guards, writes):
            suspicion.declaration_sent = True
            suspicion.unsettled = InDoubtTransaction(
                "takeover" if takeover else "declaration",
                peer,
                coordinator.record.epoch,
                keys.member_key(peer.node),
                known.revision,
            )

    def _settle(
        self,
        suspicion: Suspicion,
        known: Versioned[MemberRecord] | None,
        context: StepContext,
        silent: frozenset[Peer],
        *,
        takeover: bool,
    ) -> None:
        """Resolve a transaction that declares a peer down and whose outcome is unknown (design §4, rule 8).

        If the peer is still unreachable, repeat the transaction. Otherwise rewrite the peer's member record, so that
        the transaction can no longer commit. The peer gets no heartbeat acks until the outcome is known.
        """
        unsettled = suspicion.unsettled
        if unsettled is None or known is None or purposes.DeclareDown(suspicion.peer.node) in context.busy:
            return
        if known.revision < unsettled.guarded_revision:
            return  # our view is older than the record on which the transaction was based
        lost = suspicion.peer in silent or context.has_confirmed_end(suspicion.peer) or suspicion.must_leave
        if lost and context.sentinel_confirmed(suspicion.order_serial):
            context.log_rule(8, "repeat declaration", suspicion.peer.node)
            proof: StopProof = "lease_over"
            attestation = power_off_attestation_of(known.record)
            if context.has_confirmed_end(suspicion.peer):
                proof = "ended"
            elif attestation is not None:
                proof = attestation.kind
            if suspicion.wait_began_at or proof != "lease_over":
                self._declare_down(suspicion, known, context, proof, takeover=takeover)
                return
        context.log_rule(8, "consume declaration", suspicion.peer.node)
        record = known.record
        if not lost:  # keep the suspicion of a lost node, or others would believe that it is alive
            record = replace(record, suspicion=None)
        guards = (KeyUnchanged(keys.member_key(record.node), known.revision),)
        context.commit(purposes.CancelDeclareDown(suspicion.peer.node), guards, (member_put_op(record),))

    # ---------------------------------------------------------------- responses

    def handle_outcome(
        self,
        purpose: purposes.SuspectNode | purposes.DeclareDown | purposes.CancelDeclareDown,
        outcome: Outcome,
        now: float,
    ) -> None:
        """Process the outcome of an etcd write that suspects a node, declares it down, or cancels a declaration."""
        for suspicion in self.by_peer.values():
            if suspicion.peer.node != purpose.node:
                continue
            match outcome:
                case ResponseOutcome(result=CommitResult() as result):
                    if isinstance(purpose, purposes.SuspectNode):
                        if result.succeeded and suspicion.was_sent:  # else it is about an earlier suspicion
                            self._start_wait(suspicion, result, now)
                    else:
                        # The transaction committed, or its guard failed and can never hold again: the outcome is known.
                        suspicion.unsettled, suspicion.declaration_sent = None, False
                        suspicion.written_revision, suspicion.wait_began_at = 0, 0.0
                case _:
                    pass  # even if this transaction did not commit, an earlier one still may

    @staticmethod
    def _start_wait(suspicion: Suspicion, result: CommitResult, now: float) -> None:
        """Start the wait for the peer's lease to expire, now that etcd has marked the peer as suspected.

        An earlier start is unsafe, because the peer can renew its lease through etcd until it is marked (design §4,
        rules 5 and 7).
        """
        suspicion.wait_began_at, suspicion.bounded_since = now, None
        suspicion.written_revision = suspicion.adopting or result.position.revision

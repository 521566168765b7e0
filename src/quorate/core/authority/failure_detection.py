"""Suspect silent nodes, and declare them down when nothing can run on them any more (design §4 rules 5 to 8 and 10).

There is one `Suspicion` for each suspected peer in one incarnation. Each step finds out again, from the view and the
sentinel's report, which stage the suspicion has reached. So a lost message or answer delays the next stage, but never
causes a wrong stage.

`membership` decides whom to suspect: peers that are silent, that confirmed their end, or that are ordered to leave.
`unacknowledged` returns the peers that the sentinel must not acknowledge.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Known
from quorate.core.authority.messages import Peer, Unsettled
from quorate.core.authority.step_context import (
    Answered,
    Outcome,
    StepContext,
    attestation_of,
    peer_of,
    put_coordinator,
    put_member,
)
from quorate.model import keys
from quorate.model.base import MutableState, replace
from quorate.model.membership import MemberRecord, Proof, SuspicionRecord
from quorate.model.records import Committed, Guard, Put, Unchanged

QUIET_AFTER_CLEARING_WAITS = 1.0
"""How long a peer that cleared a suspicion but stays silent does not count as silent, in declaration waits (rule 7).

During this time, `connectivity` decides what to do about the peer. After this time, the peer counts as silent again,
because it may have died. The peer may even have been dead when it seemed to clear the suspicion, because the write was
executed late (simulation seed 376). So the time is not longer than `connectivity` needs.
"""

FIRST_CANDIDATES = 2
"""So many nodes act at once against a silent coordinator. One would do, but it can have a fault, too."""


def turn_s(context: StepContext, coordinator: int) -> float:
    """Return how long this node leaves the writes about a silent coordinator to others (decision 0269).

    Only one of these writes can succeed, and each of them costs time when the database has least of it.
    """
    heard = {one.peer.node for one in context.report.heard if one.up and not one.silent} - {coordinator}
    if (paces := context.paces) is not None:  # nodes at other sites may notice the silence later
        heard = {node for node in heard if paces.of(node) == paces.base}
    candidates = sorted({context.node, *heard}, key=lambda node: (node not in context.view.voters, node))
    return max(0, candidates.index(context.node) + 1 - FIRST_CANDIDATES) * context.timings.suspicion_s


class Suspicion(MutableState):
    """Tracks one suspected peer, from the first silence until the peer is declared down."""

    peer: Peer
    must_leave: bool = False
    """True if the peer must leave the cluster even if it is alive."""
    silent_since: float | None = None
    """When the peer gave its last known sign of life; None if the peer is not suspected because of silence."""
    began_at: float = 0.0
    order_serial: int = 0
    """Serial of the service's first order that forbids the sentinel to acknowledge the peer."""
    written_revision: int = 0
    """Revision of the peer's member record with the suspicion that began the declaration wait (rule 7).

    The revision is 0 if no suspicion is recorded.
    """
    wait_began_at: float = 0.0
    """When the database confirmed that the suspicion is recorded; 0.0 if no suspicion is recorded."""
    adopting: int = 0
    """Revision of another node's suspicion that this node uses as its own; 0 if this node records a new suspicion."""
    declaration_sent: bool = False
    """True if this node sent a transaction that declares the peer down and does not know its outcome yet."""
    noted_limit: bool = False
    unsettled: Unsettled | None = None


class Suspicions:
    """Suspects silent peers, records the suspicions and declares the peers down, step by step, for one node."""

    def __init__(self) -> None:
        self.by_peer: dict[Peer, Suspicion] = {}
        self.cleared_at: dict[Peer, float] = {}
        """For each peer that cleared a suspicion but is still not heard: when it cleared the suspicion."""
        self._written_count = 0

    # ---------------------------------------------------------------- questions

    def unacknowledged(self) -> frozenset[Peer]:
        """Return the peers whose heartbeats the sentinel must not acknowledge."""
        return frozenset(self.by_peer)

    def unsettled(self) -> tuple[Unsettled, ...]:
        """Return the transactions that declare a node down and may still be executed (rule 8)."""
        return tuple(one.unsettled for one in self.by_peer.values() if one.unsettled is not None)

    def silent_but_alive(self, now: float, context: StepContext, *, suspicions: int = 0) -> frozenset[Peer]:
        """Return the peers that cleared a suspicion through the database and are still not heard.

        A peer is returned from `suspicions` suspicion times after it cleared the suspicion, until
        `QUIET_AFTER_CLEARING_WAITS` declaration waits have passed.
        """
        limit = QUIET_AFTER_CLEARING_WAITS * context.timings.declaration_wait_s
        return frozenset(
            peer
            for peer, at in self.cleared_at.items()
            if suspicions * context.suspicion_s(peer.node) <= now - at < limit
        )

    # ---------------------------------------------------------------- steps

    def adopt(self, unsettled: Unsettled) -> None:
        """Take over a transaction of unknown outcome, which the sentinel kept when the former service ended."""
        suspicion = Suspicion(unsettled.peer, declaration_sent=True, unsettled=unsettled)
        self.by_peer.setdefault(unsettled.peer, suspicion)

    def begin_epoch(self, epoch: int, context: StepContext) -> None:
        """Drop the suspicions of former epochs, because they and their waits prove nothing in the new epoch.

        Transactions of former epochs that declare a node down can never be executed.
        """
        for peer, suspicion in list(self.by_peer.items()):
            if suspicion.unsettled is not None and suspicion.unsettled.epoch < epoch:
                context.note(8, "settled by a later epoch", peer.node)
            if suspicion.unsettled is None or suspicion.unsettled.epoch < epoch:
                del self.by_peer[peer]
        self.cleared_at.clear()

    def start(self, peer: Peer, context: StepContext, *, must_leave: bool = False) -> None:
        """Suspect a peer, or decide that an already suspected peer must leave."""
        suspicion = self.by_peer.get(peer)
        if suspicion is None:
            quicker = context.suspicion_s(peer.node) < context.timings.suspicion_s
            context.note(5, "suspect at a quicker pace" if quicker else "suspect", peer.node)
            heard = context.heard(peer)
            silent = not must_leave and (heard is None or heard.silent)
            last_at = context.now - context.suspicion_s(peer.node) if heard is None else heard.at
            self.by_peer[peer] = Suspicion(peer, must_leave, last_at if silent else None, context.now)
        elif must_leave:
            suspicion.must_leave = True

    def forget_heard(self, context: StepContext, silent: frozenset[Peer]) -> None:
        """Drop the suspicions about peers that were heard again, are recorded as down, or have a new incarnation.

        A peer stays suspected if the transaction that declares it down was sent before the peer was heard again (rule
        6).
        """
        for peer in list(self.cleared_at):
            if peer not in silent and context.heard(peer) is not None:
                del self.cleared_at[peer]
        for peer, suspicion in list(self.by_peer.items()):
            known = context.view.members.get(peer.node)
            if suspicion.unsettled is not None and self._settled_by_view(suspicion.unsettled, context):
                context.note(8, "settled by the view", peer.node)
                suspicion.unsettled = None
                suspicion.declaration_sent = False
            if known is None or known.record.state == "down" or peer_of(known.record) != peer:
                if suspicion.unsettled is None:
                    del self.by_peer[peer]
                continue
            back = peer not in silent and not suspicion.must_leave and not context.has_confirmed_end(peer)
            if back and not suspicion.declaration_sent:
                context.note(6, "heard again", peer.node)
                del self.by_peer[peer]

    @staticmethod
    def _settled_by_view(unsettled: Unsettled, context: StepContext) -> bool:
        return context.view.is_past(unsettled.guarded_key, unsettled.guarded_revision)

    def note_order(self, serial: int, context: StepContext) -> None:
        """Record that the order with the number `serial` is the first that forbids acknowledging the new suspects."""
        for suspicion in self.by_peer.values():
            if suspicion.order_serial == 0:
                suspicion.order_serial = serial
                context.due(context.now)

    def advance(self, context: StepContext, silent: frozenset[Peer], *, takeover: bool) -> None:
        """Take the next step of every suspicion.

        `takeover` is True if this node becomes coordinator when it declares the peer down.
        """
        for suspicion in list(self.by_peer.values()):
            known = context.view.members.get(suspicion.peer.node)
            if suspicion.unsettled is not None and suspicion.declaration_sent:
                self._settle(suspicion, known, context, silent, takeover=takeover)
            elif known is not None:
                self._advance(suspicion, known, context, takeover=takeover)

    def _advance(
        self, suspicion: Suspicion, known: Known[MemberRecord], context: StepContext, *, takeover: bool
    ) -> None:
        peer = suspicion.peer
        if not context.sentinel_follows(suspicion.order_serial):
            return  # the sentinel has not confirmed that it stopped acknowledging (rule 5)
        attestation = attestation_of(known.record)
        confirmed = attestation is not None and attestation.kind == "confirmed"
        suspended = not confirmed and self._limit_reached(suspicion, context)
        if context.has_confirmed_end(peer) and not suspended:
            context.note(10, "ended", peer.node)
            self._declare_down(suspicion, known, context, "ended", takeover=takeover)
            return
        if attestation is not None and not suspended:
            # The record that holds this statement guards the transaction that declares the node down. If the node is
            # alive and clears the suspicion in time, the transaction is void.
            context.note(10, attestation.kind, peer.node)
            self._declare_down(suspicion, known, context, attestation.kind, takeover=takeover)
            return
        if suspicion.written_revision and known.revision > suspicion.written_revision:
            if known.record.suspicion is None:
                context.note(3, "suspicion cleared by the node", peer.node)
                self.cleared_at[peer] = context.now
                if not suspicion.must_leave:
                    del self.by_peer[peer]
                    return
            suspicion.written_revision, suspicion.wait_began_at = 0, 0.0
        if not suspicion.written_revision:
            turn_at = suspicion.began_at + (turn_s(context, peer.node) if takeover else 0.0)
            if context.now < turn_at:
                context.due(turn_at)
            else:
                self._record(suspicion, known, context)
            return
        due = suspicion.wait_began_at + context.wait_s(known.record)
        if context.now < due:
            context.due(due)
            return
        if suspended:
            return
        context.note(7, "takeover" if takeover else "declaration", peer.node)
        self._declare_down(suspicion, known, context, "lease_over", takeover=takeover)

    def _limit_reached(self, suspicion: Suspicion, context: StepContext) -> bool:
        """Return True if the cluster declared so many nodes down recently that an operator must confirm the next one.

        A node that is back and asks to be admitted may always be declared down. Transactions that declare nodes down
        and are on their way count as executed.
        """
        left = context.view.expulsions_left
        if left is None or suspicion.peer.node in context.view.joins:
            return False
        under_way = sum(1 for one in self.by_peer.values() if one.unsettled is not None and one is not suspicion)
        if left > under_way:
            return False
        if not suspicion.noted_limit:
            context.note(7, "failover suspended", suspicion.peer.node)
        suspicion.noted_limit = True
        return True

    def _record(self, suspicion: Suspicion, known: Known[MemberRecord], context: StepContext) -> None:
        """Record the suspicion in the member record of the peer, or adopt the suspicion that is recorded there."""
        coordinator = context.view.coordinator
        if coordinator is None:
            return
        record, peer = known.record, suspicion.peer
        guards = (Unchanged(keys.COORDINATOR, coordinator.revision), Unchanged(keys.member(peer.node), known.revision))
        adoptable = record.suspicion is not None and (record.suspicion.must_leave or not suspicion.must_leave)
        if adoptable:
            if context.commit(purposes.Suspect(peer.node), guards, ()):
                suspicion.adopting = known.revision
                context.note(5, "adopt suspicion", peer.node)
            return
        self._written_count += 1
        suspected = replace(
            record,
            suspicion=SuspicionRecord(
                id=f"{context.incarnation}.{self._written_count}",
                author=context.node,
                epoch=coordinator.record.epoch,
                must_leave=suspicion.must_leave,
                attestation=attestation_of(record),
                silent_ms=(
                    round(1000 * (context.now - suspicion.silent_since)) if suspicion.silent_since is not None else 0
                ),
            ),
        )
        if context.commit(purposes.Suspect(peer.node), guards, (put_member(suspected),)):
            suspicion.adopting = 0
            context.note(5, "order to leave" if suspicion.must_leave else "record suspicion", peer.node)

    def _declare_down(
        self, suspicion: Suspicion, known: Known[MemberRecord], context: StepContext, proof: Proof, *, takeover: bool
    ) -> None:
        coordinator = context.view.coordinator
        if coordinator is None:
            return
        peer = suspicion.peer
        ended_in_silence = proof == "ended" and suspicion.silent_since is not None
        silent_s = context.now - (suspicion.silent_since or 0.0) if ended_in_silence else 0.0
        # The peer's join request can come after the proof, or after a long wait for the database.
        times = (context.stop_time(peer.node), context.common_stop_time() if proof == "ended" else 0.0)
        down = MemberRecord(
            node=peer.node,
            state="down",
            incarnation=peer.incarnation,
            proof=context.view.recorded_proof(peer.node, proof),
            attestation=attestation_of(known.record) if proof in {"fenced", "confirmed"} else None,
            boot_id=known.record.boot_id,
            at_s=context.wall_s,
            stopped_at_s=min(filter(None, times), default=context.wall_s - silent_s),
        )
        guards: tuple[Guard, ...] = (
            Unchanged(keys.COORDINATOR, coordinator.revision),
            Unchanged(keys.member(peer.node), known.revision),
        )
        writes: tuple[Put, ...] = (put_member(down),)
        if takeover:
            guards = (*guards, *context.own_guard())
            writes = (*writes, put_coordinator(context.node, coordinator.record.epoch + 1))
        if context.commit(purposes.DeclareDown(peer.node), guards, writes):
            suspicion.declaration_sent = True
            suspicion.unsettled = Unsettled(
                "takeover" if takeover else "declaration",
                peer,
                coordinator.record.epoch,
                keys.member(peer.node),
                known.revision,
            )

    def _settle(
        self,
        suspicion: Suspicion,
        known: Known[MemberRecord] | None,
        context: StepContext,
        silent: frozenset[Peer],
        *,
        takeover: bool,
    ) -> None:
        """Settle a transaction of unknown outcome that declares a node down (rule 8).

        Repeat the transaction if the node is still lost. If the node is not lost any more, make the transaction void by
        changing the record that guards the transaction.
        """
        unsettled = suspicion.unsettled
        if unsettled is None or known is None or purposes.DeclareDown(suspicion.peer.node) in context.busy:
            return
        if known.revision < unsettled.guarded_revision:
            return  # our view is older than the record on which the transaction was based
        lost = suspicion.peer in silent or context.has_confirmed_end(suspicion.peer) or suspicion.must_leave
        if lost and context.sentinel_follows(suspicion.order_serial):
            context.note(8, "repeat declaration", suspicion.peer.node)
            proof: Proof = "lease_over"
            attestation = attestation_of(known.record)
            if context.has_confirmed_end(suspicion.peer):
                proof = "ended"
            elif attestation is not None:
                proof = attestation.kind
            if suspicion.wait_began_at or proof != "lease_over":
                self._declare_down(suspicion, known, context, proof, takeover=takeover)
                return
        context.note(8, "consume declaration", suspicion.peer.node)
        record = known.record
        if not lost:  # the suspicion of a lost node stays: without it, others would believe that the node is alive
            record = replace(record, suspicion=None)
        guards = (Unchanged(keys.member(record.node), known.revision),)
        context.commit(purposes.SettleDeclaration(suspicion.peer.node), guards, (put_member(record),))

    # ---------------------------------------------------------------- answers

    def answered(
        self,
        purpose: purposes.Suspect | purposes.DeclareDown | purposes.SettleDeclaration,
        outcome: Outcome,
        now: float,
    ) -> None:
        """Process the outcome of a request about a suspected node."""
        for suspicion in self.by_peer.values():
            if suspicion.peer.node != purpose.node:
                continue
            match outcome:
                case Answered(result=Committed() as result):
                    if isinstance(purpose, purposes.Suspect):
                        if result.succeeded:
                            self._recorded(suspicion, result, now)
                    else:
                        # the transaction was executed, or it was refused because its guard can never be met again: in
                        # both cases the outcome is known
                        suspicion.unsettled, suspicion.declaration_sent = None, False
                        suspicion.written_revision, suspicion.wait_began_at = 0, 0.0
                case _:
                    pass  # even if this transaction was not executed, an earlier one may still be executed

    @staticmethod
    def _recorded(suspicion: Suspicion, result: Committed, now: float) -> None:
        """Start the wait before the peer is declared down: the database has recorded the suspicion (rules 5 and 7)."""
        suspicion.wait_began_at = now
        suspicion.written_revision = suspicion.adopting or result.position.revision

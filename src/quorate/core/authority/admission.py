"""Admit joining nodes to the cluster (design §4, rules 4 and 11).

During an etcd outage, the coordinator (the leader node) keeps its role only while all members acknowledge its
heartbeats. The coordinator therefore starts to require a joining node's acknowledgements before it admits that node.
Otherwise the new member could become coordinator while the old coordinator still renews leases.

This module does not validate tokens, names or versions.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.messages import InDoubtTransaction, Peer
from quorate.core.authority.step_context import Outcome, ResponseOutcome, StepContext, member_put_op
from quorate.model import keys
from quorate.model.base import MutableState
from quorate.model.cluster.membership import JoinRequest, MemberRecord
from quorate.model.records import CommitResult, Delete, Guard, KeyAbsent, KeyUnchanged


class JoinCandidate(MutableState):
    """A node that asks to be admitted."""

    peer: Peer
    order_serial: int = 0
    """Serial number of the first order to the sentinel that requires this candidate's acks; 0 if none."""
    counting: bool = False
    """True if the candidate acknowledges our heartbeats, so the sentinel should start to require its acks."""
    unsettled: InDoubtTransaction | None = None


class AdmissionController:
    """State machine that admits joining nodes while this node is the coordinator."""

    def __init__(self) -> None:
        self.candidates: dict[Peer, JoinCandidate] = {}

    def peers(self) -> tuple[Peer, ...]:
        """Return the joining nodes that this node sends heartbeats to and requests acknowledgements from."""
        return tuple(self.candidates)

    def counted(self) -> tuple[Peer, ...]:
        """Return the joining nodes that must already acknowledge this coordinator's heartbeats, as members do."""
        return tuple(c.peer for c in self.candidates.values() if c.counting or c.unsettled is not None)

    def unsettled(self) -> tuple[InDoubtTransaction, ...]:
        """Return the admissions that were sent to the store and may still commit."""
        return tuple(c.unsettled for c in self.candidates.values() if c.unsettled is not None)

    def adopt(self, unsettled: InDoubtTransaction) -> None:
        """Resume an admission transaction that was still in flight when the previous daemon process exited."""
        self.candidates.setdefault(unsettled.peer, JoinCandidate(unsettled.peer, unsettled=unsettled))

    def record_order(self, serial: int, context: StepContext) -> None:
        """Remember which message (`serial`) first told this node's supervisor to require each joining node's acks."""
        for candidate in self.candidates.values():
            if candidate.counting and candidate.order_serial == 0:
                candidate.order_serial = serial
                context.schedule(context.now)

    def step(self, context: StepContext) -> None:
        """Advance the admission of every node that has a pending join request."""
        view = context.view
        wanted = {
            Peer(node, known.record.incarnation): known
            for node, known in view.joins.items()
            if view.is_listed(node) and (node not in view.barred or self._may_be_admitted(node))
        }
        for peer, known in wanted.items():
            member = view.members.get(peer.node)
            if member is not None and member.record.state == "up":
                continue  # the previous incarnation must end first; `membership` declares it down
            self.candidates.setdefault(peer, JoinCandidate(peer))
            self._advance(self.candidates[peer], known, context)
        for peer, candidate in list(self.candidates.items()):
            unsettled = candidate.unsettled
            if unsettled is not None and view.changed_since(unsettled.guarded_key, unsettled.guarded_revision):
                context.log_rule(8, "admission settled by the view", peer.node)
                candidate.unsettled = None
            if candidate.unsettled is None and (peer not in wanted or self._is_up(peer, context)):
                del self.candidates[peer]

    def _may_be_admitted(self, node: int) -> bool:
        """Return True if an etcd transaction that admits `node` was sent, and its outcome is still unknown.

        Such a transaction must be resolved even if the node is no longer allowed to join (design §4, rule 8).
        """
        return any(peer.node == node and c.unsettled is not None for peer, c in self.candidates.items())

    @staticmethod
    def _is_up(peer: Peer, context: StepContext) -> bool:
        member = context.view.members.get(peer.node)
        return member is not None and member.record.state == "up"

    def _advance(self, candidate: JoinCandidate, known: Versioned[JoinRequest], context: StepContext) -> None:
        heard = context.heard(candidate.peer)
        responds = heard is not None and heard.acknowledged and not heard.silent
        if not responds:
            if candidate.unsettled is not None:
                self._withdraw(candidate, known, context)
            else:
                candidate.counting, candidate.order_serial = False, 0
            return
        candidate.counting = True
        if context.sentinel_confirmed(candidate.order_serial):
            self._admit(candidate, known, context)

    def _admit(self, candidate: JoinCandidate, known: Versioned[JoinRequest], context: StepContext) -> None:
        coordinator = context.view.coordinator
        if coordinator is None:
            return
        node = candidate.peer.node
        member = context.view.members.get(node)
        place: Guard = (
            KeyUnchanged(keys.member_key(node), member.revision) if member else KeyAbsent(keys.member_key(node))
        )
        # If only the daemon was restarted, the node keeps the time since which it has been up.
        stayed = member is not None and member.record.state == "up" and member.record.boot_id == known.record.boot_id
        admitted = MemberRecord(
            node=node,
            state="up",
            incarnation=candidate.peer.incarnation,
            boot_id=known.record.boot_id,
            at_s=(member.record.at_s if member is not None and stayed else 0.0) or context.wall_s,
            lease_ms=known.record.lease_ms,
            ending_ms=known.record.ending_ms,
        )
        guards = (
            KeyUnchanged(keys.COORDINATOR, coordinator.revision),
            KeyUnchanged(keys.join_request_key(node), known.revision),
            place,
            *context.view.eviction_guards(node),
        )
        if context.commit(
            purposes.AdmitNode(node), guards, (member_put_op(admitted), Delete(keys.join_request_key(node)))
        ):
            context.log_rule(11, "repeat admission" if candidate.unsettled else "admit", node)
            candidate.unsettled = InDoubtTransaction(
                "admission", candidate.peer, coordinator.record.epoch, keys.join_request_key(node), known.revision
            )

    @staticmethod
    def _withdraw(candidate: JoinCandidate, known: Versioned[JoinRequest], context: StepContext) -> None:
        """Delete a node's join request, so that an admission transaction with unknown outcome can no longer commit."""
        node = candidate.peer.node
        if purposes.AdmitNode(node) not in context.busy and context.commit(
            purposes.WithdrawAdmission(node),
            (KeyUnchanged(keys.join_request_key(node), known.revision),),
            (Delete(keys.join_request_key(node)),),
        ):
            context.log_rule(8, "consume join request", node)

    def handle_outcome(self, node: int, outcome: Outcome) -> None:
        """Process the outcome of the etcd write that admits `node`, or that cancels this admission."""
        for candidate in self.candidates.values():
            if candidate.peer.node != node:
                continue
            if isinstance(outcome, ResponseOutcome) and isinstance(outcome.result, CommitResult):
                candidate.unsettled = None
                candidate.counting, candidate.order_serial = False, 0

"""Admit nodes to the cluster (design §4 rule 11).

The coordinator asks a candidate to acknowledge the coordinator's heartbeats. If the candidate answers, the coordinator
counts the candidate: from then on, it needs the candidate's acknowledgements (rule 4). The coordinator writes the
admission only after its sentinel has confirmed that it counts the candidate. The candidate stays counted until the
coordinator knows whether the admission was written.

The admission of a node does not check tokens, names and versions, because they are checked where the join request is
written.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Known
from quorate.core.authority.messages import Peer, Unsettled
from quorate.core.authority.step_context import Answered, Outcome, StepContext, put_member
from quorate.model import keys
from quorate.model.base import MutableState
from quorate.model.membership import JoinRequest, MemberRecord
from quorate.model.records import Absent, Committed, Delete, Guard, Unchanged


class Candidate(MutableState):
    """A node that asks to be admitted."""

    peer: Peer
    order_serial: int = 0
    """Serial of the service's first order that counts the candidate; 0 while the candidate is not counted."""
    counting: bool = False
    """True if the candidate acknowledges our heartbeats, so that the next order to the sentinel counts the candidate.
    """
    unsettled: Unsettled | None = None


class Admissions:
    """Admits nodes step by step, while this node is the coordinator."""

    def __init__(self) -> None:
        self.candidates: dict[Peer, Candidate] = {}

    def asked(self) -> tuple[Peer, ...]:
        """Return the candidates that get our heartbeats and are asked to acknowledge them."""
        return tuple(self.candidates)

    def counted(self) -> tuple[Peer, ...]:
        """Return the candidates whose acknowledgements the coordinator needs although they are not yet up (rule 4)."""
        return tuple(c.peer for c in self.candidates.values() if c.counting or c.unsettled is not None)

    def unsettled(self) -> tuple[Unsettled, ...]:
        """Return the admissions that were sent to the database and may still be executed there."""
        return tuple(c.unsettled for c in self.candidates.values() if c.unsettled is not None)

    def adopt(self, unsettled: Unsettled) -> None:
        """Take over an admission of unknown outcome, which the sentinel kept after the former service ended."""
        self.candidates.setdefault(unsettled.peer, Candidate(unsettled.peer, unsettled=unsettled))

    def note_order(self, serial: int, context: StepContext) -> None:
        """Record that the order with the serial number `serial` is the first one that counts the new candidates."""
        for candidate in self.candidates.values():
            if candidate.counting and candidate.order_serial == 0:
                candidate.order_serial = serial
                context.due(context.now)

    def step(self, context: StepContext) -> None:
        """Take the next step of every admission. The view contains the join requests."""
        view = context.view
        wanted = {
            Peer(node, known.record.incarnation): known
            for node, known in view.joins.items()
            if view.is_listed(node) and (node not in view.barred or self._may_be_admitted(node))
        }
        for peer, known in wanted.items():
            member = view.members.get(peer.node)
            if member is not None and member.record.state == "up":
                continue  # the node's former incarnation must end first; `membership` declares it down
            self.candidates.setdefault(peer, Candidate(peer))
            self._advance(self.candidates[peer], known, context)
        for peer, candidate in list(self.candidates.items()):
            unsettled = candidate.unsettled
            if unsettled is not None and view.is_past(unsettled.guarded_key, unsettled.guarded_revision):
                context.note(8, "admission settled by the view", peer.node)
                candidate.unsettled = None
            if candidate.unsettled is None and (peer not in wanted or self._is_up(peer, context)):
                del self.candidates[peer]

    def _may_be_admitted(self, node: int) -> bool:
        """Return True if an admission of `node` was sent and may still be executed.

        An admission that was sent is continued even if the node has been barred since (rule 8).
        """
        return any(peer.node == node and c.unsettled is not None for peer, c in self.candidates.items())

    @staticmethod
    def _is_up(peer: Peer, context: StepContext) -> bool:
        member = context.view.members.get(peer.node)
        return member is not None and member.record.state == "up"

    def _advance(self, candidate: Candidate, known: Known[JoinRequest], context: StepContext) -> None:
        heard = context.heard(candidate.peer)
        answers = heard is not None and heard.acknowledged and not heard.silent
        if not answers:
            if candidate.unsettled is not None:
                self._withdraw(candidate, known, context)
            else:
                candidate.counting, candidate.order_serial = False, 0
            return
        candidate.counting = True
        if context.sentinel_follows(candidate.order_serial):
            self._admit(candidate, known, context)

    def _admit(self, candidate: Candidate, known: Known[JoinRequest], context: StepContext) -> None:
        coordinator = context.view.coordinator
        if coordinator is None:
            return
        node = candidate.peer.node
        member = context.view.members.get(node)
        place: Guard = Unchanged(keys.member(node), member.revision) if member else Absent(keys.member(node))
        # If only the service of a node was restarted, the node still counts as up since the former time.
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
            Unchanged(keys.COORDINATOR, coordinator.revision),
            Unchanged(keys.join(node), known.revision),
            place,
            *context.view.listing(node),
        )
        if context.commit(purposes.Admit(node), guards, (put_member(admitted), Delete(keys.join(node)))):
            context.note(11, "repeat admission" if candidate.unsettled else "admit", node)
            candidate.unsettled = Unsettled(
                "admission", candidate.peer, coordinator.record.epoch, keys.join(node), known.revision
            )

    @staticmethod
    def _withdraw(candidate: Candidate, known: Known[JoinRequest], context: StepContext) -> None:
        """Delete the join request, so that an admission of unknown outcome can never be executed (rule 8)."""
        node = candidate.peer.node
        if purposes.Admit(node) not in context.busy and context.commit(
            purposes.WithdrawAdmission(node), (Unchanged(keys.join(node), known.revision),), (Delete(keys.join(node)),)
        ):
            context.note(8, "consume join request", node)

    def answered(self, node: int, outcome: Outcome) -> None:
        """Process the outcome of the admission of `node`, or of its withdrawal."""
        for candidate in self.candidates.values():
            if candidate.peer.node != node:
                continue
            if isinstance(outcome, Answered) and isinstance(outcome.result, Committed):
                candidate.unsettled = None
                candidate.counting, candidate.order_serial = False, 0

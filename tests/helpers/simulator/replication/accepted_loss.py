"""The group goes on without its missing replicas, because a person has decided so, or because a setting allows it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from quorate.model.resources.workload import Assignment
from simulator.replication.cluster_records import Records
from simulator.replication.replicas import Node
from simulator.replication.rules import Broke, Broken


class AcceptedLoss:
    """The newest decision. It holds for one assignment, and covers only changes that were acknowledged before."""

    def __init__(self, broken: Broken | None) -> None:
        self.number = 0
        self._changes: frozenset[int] = frozenset()
        self._broken = broken
        self.kept: set[int] = set()
        """The changes that were given up. Some replica must keep each of them, until a person names that replica."""

    def accept(self, records: Records, nodes: Mapping[int, Node], acknowledged: set[int]) -> None:
        """Accept the loss for the current assignment, if all previous primaries have certainly stopped."""
        now = records.assignment
        if now.phase != "choose" or now.number == self.number:
            return
        previous = [nodes[node] for node in {one.primary for one in records.replication.durability}]
        if self._broken is Broken.PROOF_FOR_THE_OWNER_ALONE:
            previous = [nodes[now.owner]]
        if self._broken is Broken.ACCEPTED_WITHOUT_PROOF:
            previous = []
        if any(node.up and node.disk.number < now.number for node in previous):
            return
        for node in previous:
            if not node.up:
                node.ended = max(node.ended, now.number)  # its previous incarnation never runs again
        self.number, self._changes = now.number, frozenset(acknowledged)

    def holds_for(self, number: int) -> bool:
        """Return True if the decision holds for the assignment with this number."""
        return self.number == number or (self._broken is Broken.ACCEPTED_FOR_LATER and self.number > 0)

    def lost_with(self, owner: Node, acknowledged: set[int]) -> set[int]:
        """Return the changes that are lost when `owner` becomes primary.

        Raises Broke if they include changes that were acknowledged after the decision.
        """
        lost = acknowledged - owner.changes_at_promotion()
        if later := lost - self._changes:
            raise Broke(f"these changes were acknowledged after the loss was accepted: {sorted(later)}")
        self.kept |= lost
        return lost

    def check_overwrite(self, node: Node, nodes: Iterable[Node]) -> None:
        """Raise Broke if `node`, which is about to get a new copy, has the last copy of a change that must be kept."""
        elsewhere = {change.id for other in nodes if other is not node for change in other.disk.log}
        if last := self.kept & {change.id for change in node.disk.log} - elsewhere:
            raise Broke(f"node {node.number} has overwritten the only copy of these changes: {sorted(last)}")


class AcceptableLoss:
    """The setting `acceptable_loss=any`. The cluster goes on without missing replicas, and needs no proof for that.

    Only two kinds of changes may be lost: those that no responding replica has, and those that a previous primary
    acknowledges afterwards.
    """

    def __init__(self) -> None:
        self.number = 0
        """The number of the newest assignment that was made without the missing replicas."""
        self._choices: list[tuple[Assignment, frozenset[int]]] = []

    def chosen(self, assignment: Assignment, answering: Iterable[Node]) -> None:
        """Remember which changes the responding replicas have. The store may write the assignment later, or never."""
        self._choices.append((assignment, frozenset(change.id for node in answering for change in node.disk.log)))

    def lost_with(self, assignment: Assignment, owner: Node, acknowledged: set[int]) -> set[int]:
        """Return the changes that are lost by an assignment that was just written.

        Raises Broke if a replica that has responded has one of them. That holds only for the first loss: afterwards,
        the replicas can have different histories, and only one of them can go on.
        """
        answered = next((changes for made, changes in self._choices if made is assignment), None)
        if answered is None:
            return set()
        is_first, self.number = not self.number, assignment.number
        lost = acknowledged - owner.changes_at_promotion()
        if is_first and (needless := lost & answered):
            raise Broke(f"these changes were lost, although a replica with them has answered: {sorted(needless)}")
        return lost

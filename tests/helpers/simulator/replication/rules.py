"""Choose a primary by the rules of `core.replication`, or by rules that are broken on purpose."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import Enum

from quorate.core.replication.divergence import possible_holders, with_diverged_replicas
from quorate.core.replication.durability import DurabilityPolicy
from quorate.core.replication.primary_election import (
    candidate_positions,
    missing_position_reports,
    most_advanced_node,
    with_new_primary,
    without_discarded_replicas,
    without_never_primary,
)
from quorate.model.base import replace
from quorate.model.resources.replication import ReplicaStatus, ReplicationPosition, ReplicationRecord


class Broken(Enum):
    """Names a rule that a run leaves out on purpose, to show that the checks notice it."""

    RECORD_LATER = "a setting takes effect before it is recorded"
    REMOVE_AT_ONCE = "an older record is removed before the replicas have everything"
    FORGOTTEN_ORDER = "an older record is removed although a setting that needs it can still take effect"
    OLD_POSITIONS = "positions that were reported under an older number count"
    NO_SEALS = "replicas still accept changes of the former primary"
    SEAL_IN_MEMORY = "a restarted replica has forgotten which primaries it must not follow"
    FEWER_ANSWERS = "one answer less is enough"
    ANY_FORMER_OWNER = "the primary of any record is enough, also if other records need more answers"
    NO_GENERATION = "the longest log counts as the newest"
    OLD_GENERATIONS = "a new primary acknowledges old changes before a replica has one of its own"
    INCOMPLETE_COUNTS = "a replica that gets a new copy counts as an answer"
    REBUILD_AT_ONCE = "a replica gets a new copy although a record relies on it"
    NO_GUARD = "a former primary can still change the record"
    CREATE_AGAIN = "an owner without data creates new ones"
    ACCEPTED_WITHOUT_PROOF = "a loss can be accepted while the former primary may still run"
    PROOF_FOR_THE_OWNER_ALONE = (
        "a loss can be accepted if the last owner has ended, also if another node was the primary"
    )
    ACCEPTED_FOR_LATER = "an accepted loss also holds for later assignments"
    OTHERS_COUNT_AFTER_LOSS = "after an accepted loss, replicas count before they have caught up"
    GIVEN_UP_COUNTS = "a replica whose changes were given up becomes primary because of its generation"
    ANY_ANSWER_AFTER_LOSS = "after a loss, the preferred replica becomes primary instead of the newest one"
    AHEAD_IS_OVERWRITTEN = "after an accepted loss, a replica that is ahead gets a new copy without being named"
    ALONE_ALTHOUGH_STRICT = "a running primary goes on with fewer replicas than are required"
    STARTS_ALONE_ALTHOUGH_STRICT = "a primary that no replica follows starts with fewer replicas than are required"
    STARTS_WITHOUT_RECORD = "a primary that waits for replicas lets clients read, and no record names it alone"
    KEEPS_WAITING = "a primary still waits for replicas after the strict mode was switched off"
    MEMBER_NEVER_RELEASED = "while changes wait, a member that needs a new copy stays in the records"
    ABSENT_MEMBER_RELEASED = "while changes wait, a member that is only absent leaves the records"
    ONE_COPY_IS_ENOUGH = "a change waits for one replica, although more are wanted and follow"
    ASYNCHRONOUS_COUNTS = "a replica that is never synchronous counts as a copy"
    NEVER_PRIMARY_COUNTS = "a replica that is never primary counts as a copy"
    NEVER_PRIMARY_IS_CHOSEN = "a replica that is never primary is chosen if it is the newest"
    NAMED_REPLICA_IGNORED = "a replica that is never primary is ignored, although a record still names it"

    __hash__ = object.__hash__


OF_POLICIES = (
    Broken.ALONE_ALTHOUGH_STRICT,
    Broken.STARTS_ALONE_ALTHOUGH_STRICT,
    Broken.STARTS_WITHOUT_RECORD,
    Broken.KEEPS_WAITING,
    Broken.MEMBER_NEVER_RELEASED,
    Broken.ABSENT_MEMBER_RELEASED,
    Broken.ONE_COPY_IS_ENOUGH,
    Broken.ASYNCHRONOUS_COUNTS,
    Broken.NEVER_PRIMARY_COUNTS,
    Broken.NEVER_PRIMARY_IS_CHOSEN,
    Broken.NAMED_REPLICA_IGNORED,
)
"""The rules that matter only if the administrator has chosen another durability."""


class Broke(AssertionError):
    """Error: the simulated database broke a rule. The message says which one."""


class ChoiceRules:
    """Chooses a primary, without the rule that is broken in this run."""

    def __init__(self, broken: Broken | None) -> None:
        self.broken = broken
        self.policy = DurabilityPolicy()

    def positions(
        self, record: ReplicationRecord, statuses: Mapping[int, ReplicaStatus], number: int
    ) -> dict[int, ReplicationPosition]:
        """Return the positions that count for a choice under this number, by node."""
        if self.broken is Broken.INCOMPLETE_COUNTS:
            statuses = {node: replace(status, complete=True, data=record.data) for node, status in statuses.items()}
            record = replace(record, incomplete=())
        return candidate_positions(statuses, record, number)

    def chosen(
        self, record: ReplicationRecord, positions: Mapping[int, ReplicationPosition], preferred: Sequence[int]
    ) -> int:
        """Return the node that becomes primary if only these replicas respond; 0 if they are not enough."""
        missing = missing_position_reports(record, positions)
        if self.broken is Broken.FEWER_ANSWERS:
            missing = tuple(one for one in missing if one.needed > 1)
        if self.broken is Broken.ANY_FORMER_OWNER and any(one.primary in positions for one in record.durability):
            missing = ()
        if missing or not positions:
            return 0
        positions = self._candidates(record, positions)
        if not positions:
            return 0
        if self.broken is Broken.NO_GENERATION:
            positions = {node: position[1:] for node, position in positions.items()}
        return most_advanced_node(positions, preferred)

    def chosen_after_loss(
        self, record: ReplicationRecord, positions: Mapping[int, ReplicationPosition], preferred: Sequence[int]
    ) -> int:
        """Return the node that becomes primary if data loss is acceptable, and only these replicas respond."""
        if self.broken is Broken.ANY_ANSWER_AFTER_LOSS:
            positions = dict.fromkeys(positions, ())
        positions = self.may_lead(record, positions)
        return most_advanced_node(positions, preferred) if positions else 0

    def record_of(
        self, record: ReplicationRecord, primary: int, positions: Mapping[int, ReplicationPosition], *, after_loss: bool
    ) -> ReplicationRecord:
        """Return the record that makes this node the primary."""
        positions = positions if after_loss else self._candidates(record, positions)
        made = with_new_primary(record, primary, positions, self.policy, after_loss=after_loss)
        if after_loss and self.broken is Broken.OTHERS_COUNT_AFTER_LOSS:
            return replace(made, durability=made.durability[-1:])
        return made

    def keeping(
        self,
        before: ReplicationRecord,
        made: ReplicationRecord,
        positions: Mapping[int, ReplicationPosition],
        statuses: Mapping[int, ReplicaStatus],
    ) -> ReplicationRecord:
        """Return the record `made` with the replicas that keep their data after a person has accepted a loss."""
        holders = set() if self.broken is Broken.AHEAD_IS_OVERWRITTEN else possible_holders(before, statuses)
        return with_diverged_replicas(made, made.durability[-1].primary, positions, holders)

    def _candidates(
        self, record: ReplicationRecord, positions: Mapping[int, ReplicationPosition]
    ) -> Mapping[int, ReplicationPosition]:
        positions = self.may_lead(record, positions)
        return positions if self.broken is Broken.GIVEN_UP_COUNTS else without_discarded_replicas(record, positions)

    def may_lead(
        self, record: ReplicationRecord, positions: Mapping[int, ReplicationPosition]
    ) -> Mapping[int, ReplicationPosition]:
        """Return the responses of the replicas that can become primary."""
        if self.broken is Broken.NEVER_PRIMARY_IS_CHOSEN:
            return positions
        record = replace(record, durability=()) if self.broken is Broken.NAMED_REPLICA_IGNORED else record
        return without_never_primary(record, positions, self.policy)

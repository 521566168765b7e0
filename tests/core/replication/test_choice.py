"""Which replica becomes primary, in the histories that have lost changes without these rules."""

from __future__ import annotations

from quorate.core.replication.durability import DurabilityPolicy
from quorate.core.replication.primary_election import (
    MissingPositionReports,
    missing_position_reports,
    most_advanced_node,
    reported_positions,
    with_new_primary,
    without_discarded_replicas,
)
from quorate.model.resources.replication import (
    CommitQuorum,
    DurabilityRecord,
    ReplicaStatus,
    ReplicationPosition,
    ReplicationRecord,
)

A, B, C = 1, 2, 3


def at(generation: int, order: int) -> ReplicationPosition:
    return generation, order


def any_one_of(primary: int, *members: int) -> DurabilityRecord:
    return DurabilityRecord(primary=primary, setting=CommitQuorum(members=members, copies=1 if members else 0))


def record(*durability: DurabilityRecord) -> ReplicationRecord:
    return ReplicationRecord(data="data", durability=durability)


def test_survivors_with_equal_reports_before_the_end_are_asked_again() -> None:
    """The last reports say that B and C are equal. A then sends changes to B alone and dies."""
    statuses = {
        B: ReplicaStatus(incarnation="b", number=5, data="data", position=at(3, 150), complete=True),
        C: ReplicaStatus(incarnation="c", number=4, data="data", position=at(3, 100), complete=True),
    }
    durability = record(any_one_of(A, B, C))
    assert missing_position_reports(durability, reported_positions(statuses, durability, 5)) == (
        MissingPositionReports(primary=A, nodes=(C,), needed=1),
    )
    statuses[C] = ReplicaStatus(incarnation="c", number=5, data="data", position=at(3, 100), complete=True)
    assert most_advanced_node(reported_positions(statuses, durability, 5), (C,)) == B


def test_one_healthy_replica_is_not_enough_if_the_others_may_have_more() -> None:
    """A and B lose power together. Only C responds."""
    assert missing_position_reports(record(any_one_of(A, B, C)), {C: at(3, 100)})


def test_response_must_be_enough_for_every_record() -> None:
    """B was promoted with changes that only it has, and went on with C, which had not caught up. B dies."""
    promoted = with_new_primary(record(any_one_of(A, B, C)), B, {B: at(3, 150), C: at(3, 100)}, DurabilityPolicy())
    assert promoted.durability == (any_one_of(A, B, C), any_one_of(B, C))
    assert missing_position_reports(promoted, {C: at(3, 120)}) == (
        MissingPositionReports(primary=A, nodes=(B,), needed=1),
    )
    assert not missing_position_reports(promoted, {A: at(3, 150), C: at(3, 120)})


def test_primary_that_went_on_alone_is_needed() -> None:
    alone = record(any_one_of(A, B), any_one_of(A))
    assert missing_position_reports(alone, {B: at(3, 100)}) == (MissingPositionReports(primary=A, nodes=(), needed=0),)
    assert not missing_position_reports(alone, {A: at(3, 90)})


def test_longer_history_of_a_previous_primary_is_not_newer() -> None:
    assert most_advanced_node({A: at(3, 900), C: at(7, 400)}, (A,)) == C


def test_preferred_node_wins_between_equals_only() -> None:
    assert most_advanced_node({B: at(3, 100), C: at(3, 100)}, (C, B)) == C
    assert most_advanced_node({B: at(3, 101), C: at(3, 100)}, (C, B)) == B


def test_replica_that_has_less_than_it_reported_does_not_count() -> None:
    """The disk of B was put back to an older copy."""
    status = ReplicaStatus(
        incarnation="b", number=5, data="data", position=at(3, 80), highest=at(3, 100), complete=True
    )
    assert reported_positions({B: status}, record(any_one_of(A, B)), 5) == {}


def test_replica_whose_changes_were_given_up_is_not_chosen_for_its_generation() -> None:
    """The group went on with the older data of A, but A has not written yet. B returns with given up changes."""
    positions = {A: at(1, 9), B: at(2, 5), C: at(1, 12)}
    assert without_discarded_replicas(record(any_one_of(A)), positions) == {A: at(1, 9), C: at(1, 12)}
    assert without_discarded_replicas(record(any_one_of(A, B)), positions) == positions

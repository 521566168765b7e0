"""Test the votes of two nodes beside a light witness, and what its open record forbids."""

from __future__ import annotations

from quorate.core.quorum.votes import (
    NodeVote,
    RecordQuorumVote,
    RemoveMember,
    StoreMember,
    VoteState,
    VoteWait,
    is_configured_to_vote,
    may_become_voter,
    next_vote_step,
)
from quorate.model.base import replace


def two_beside_a_light_witness(
    record_open: str = "", *, up: frozenset[int] = frozenset({1, 2}), **nodes: NodeVote
) -> VoteState:
    votes = {n: nodes.get(f"node{n}", NodeVote(votes=True, pending=False, up=n in up)) for n in (1, 2)}
    members = tuple(StoreMember(10 + n, n, learner=False) for n in (1, 2))
    return VoteState(model="light_witness", nodes=votes, members=members, storage=True, record_open=record_open)


def test_no_vote_is_removed_while_the_record_of_the_light_witness_is_open() -> None:
    """A weight of 0 removes no vote then. A removal that has begun is neither completed nor undone."""
    for node2 in (
        NodeVote(votes=True, pending=False, weight=0),
        NodeVote(votes=False, pending=True, up=False),
        NodeVote(votes=False, pending=True, weight=0, up=False),
    ):
        assert next_vote_step(two_beside_a_light_witness("open", node2=node2)) is None
        assert next_vote_step(two_beside_a_light_witness(node2=node2)) is not None
    assert next_vote_step(two_beside_a_light_witness("open", up=frozenset({1}))) is None


def test_only_two_nodes_vote_beside_a_light_witness() -> None:
    nodes = {n: NodeVote(votes=n in {2, 3}, pending=False) for n in (1, 2, 3)}
    picture = VoteState(model="light_witness", nodes=nodes, members=(), storage=True)
    assert [n for n in nodes if is_configured_to_vote(n, picture)] == [2, 3], "whoever votes already stays"
    learner = StoreMember(11, 1, learner=True)
    assert next_vote_step(replace(picture, members=(*_voting(2, 3), learner), record_open="open")) == RemoveMember(
        11, 1
    )


def places_beside_a_light_witness(*able: NodeVote) -> list[int]:
    """Return which of the nodes 1, 2 … may vote beside a light witness."""
    nodes = dict(enumerate(able, start=1))
    picture = VoteState(model="light_witness", nodes=nodes, members=(), storage=True)
    return [n for n in nodes if is_configured_to_vote(n, picture)]


def test_node_that_is_up_gets_the_second_vote_beside_a_light_witness() -> None:
    voter, none = NodeVote(votes=True, pending=False), NodeVote(votes=False, pending=False)
    assert places_beside_a_light_witness(voter, none, none) == [1, 2]
    coming = NodeVote(votes=False, pending=True)
    assert places_beside_a_light_witness(voter, none, coming) == [1, 3], "its member may vote already"
    assert places_beside_a_light_witness(voter, replace(none, up=False), none) == [1, 3]
    assert places_beside_a_light_witness(voter, none, replace(coming, up=False)) == [1, 2]


def test_vote_beside_a_light_witness_is_reserved_while_its_member_is_rebuilt() -> None:
    voter, none = NodeVote(votes=True, pending=False), NodeVote(votes=False, pending=False)
    rebuilt = NodeVote(votes=True, pending=False, weight=0, returns=True)
    assert places_beside_a_light_witness(voter, none, rebuilt) == [1]
    assert places_beside_a_light_witness(voter, none, replace(rebuilt, votes=False)) == [1]
    assert places_beside_a_light_witness(voter, none, replace(rebuilt, returns=False)) == [1, 2], "it leaves"


def test_node_cannot_become_a_third_voter_beside_a_light_witness() -> None:
    """With three voting members, no node could remove another one's vote while the record is open."""
    leaving = NodeVote(votes=False, pending=True, weight=0)
    nodes = {1: NodeVote(votes=True, pending=False), 2: leaving, 3: NodeVote(votes=False, pending=False)}
    picture = VoteState(model="light_witness", nodes=nodes, members=_voting(1, 2), storage=True, record_open="open")
    assert is_configured_to_vote(3, picture)
    assert not may_become_voter(3, picture)
    learner = StoreMember(13, 3, learner=True)
    assert not may_become_voter(3, replace(picture, members=(*_voting(1, 2), learner)))
    assert may_become_voter(3, replace(picture, members=(*_voting(1), learner)))
    assert may_become_voter(3, replace(picture, model="node_majority"))


def _voting(*nodes: int) -> tuple[StoreMember, ...]:
    return tuple(StoreMember(10 + n, n, learner=False) for n in nodes)


def test_light_witness_is_forgotten_only_when_its_record_is_closed() -> None:
    picture = replace(two_beside_a_light_witness("open"), model="node_majority")
    assert next_vote_step(picture) == VoteWait("open")
    assert next_vote_step(replace(picture, record_open="")) == RecordQuorumVote(
        votes=False, pending=False, member="", forget_storage=True
    )

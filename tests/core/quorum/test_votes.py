"""Votes: the arithmetic against an independent calculation, and each step of `next_vote_step` in random histories."""

from __future__ import annotations

import itertools
import random
from typing import Any

import pytest

from quorate.core.quorum.votes import (
    AddQuorumMember,
    ClearForcedQuorum,
    MoveQuorumMember,
    NodeVote,
    PromoteLearner,
    RecordNodeVote,
    RecordQuorumVote,
    RemoveMember,
    StoreMember,
    VoteState,
    VoteStep,
    VoteWait,
    failure_tolerance,
    has_majority,
    is_configured_to_vote,
    may_become_voter,
    next_vote_step,
    removable_voters,
)
from quorate.model.base import replace
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID


def survives(voters: frozenset[int], up: frozenset[int], count: int) -> bool:
    """Return True if any `count` of the voters that are up may fail. Every combination is tried."""
    alive = sorted(voters & up)
    if count > len(alive):
        return False
    return all(2 * len(set(alive) - set(gone)) > len(voters) for gone in itertools.combinations(alive, count))


def margin_by_trying(voters: frozenset[int], up: frozenset[int]) -> int:
    """Return how many losses are survived, found by trying; -1 if there is no majority even without a loss."""
    return max((count for count in range(len(voters) + 1) if survives(voters, up, count)), default=-1)


@pytest.mark.parametrize("size", range(1, 8))
def test_number_of_losses_that_a_cluster_survives_is_calculated_correctly(size: int) -> None:
    voters = frozenset(range(size))
    for count in range(size + 1):
        for alive in itertools.combinations(voters, count):
            up = frozenset(alive)
            assert max(failure_tolerance(voters, up), -1) == margin_by_trying(voters, up)


@pytest.mark.parametrize("size", range(1, 8))
def test_votes_are_removed_only_if_the_cluster_then_survives_more_losses(size: int) -> None:
    voters = frozenset(range(1, size + 1))
    for count in range(size + 1):
        for alive in itertools.combinations(voters, count):
            up = frozenset(alive)
            gone = removable_voters(voters, up)
            now = margin_by_trying(voters, up)
            better = [
                len(some)
                for number in range(1, size + 1)
                for some in itertools.combinations(voters - up, number)
                if margin_by_trying(voters - set(some), up) > now
            ]
            if now < 0 or not better:
                assert not gone
            else:
                assert gone <= voters - up
                assert len(gone) == min(better)
                assert margin_by_trying(voters - gone, up) > now


def test_two_lost_voters_of_five_lose_their_votes_but_one_lost_of_three_does_not() -> None:
    assert removable_voters(frozenset({1, 2, 3, 4, 5}), frozenset({1, 2, 3})) == {4, 5}
    assert removable_voters(frozenset({1, 2, 3}), frozenset({1, 2})) == frozenset()
    assert removable_voters(frozenset({0, 1, 2}), frozenset({0, 1})) == frozenset()
    assert removable_voters(frozenset({1, 2, 3, 4, 5}), frozenset({1, 2})) == frozenset()


# ---------------------------------------------------------------- a store that executes the steps


class Store:
    """The etcd members and the records of votes. The steps change them like real ones."""

    def __init__(self, nodes: int) -> None:
        self.picture = VoteState(
            model="node_majority",
            nodes={n: NodeVote(votes=True, pending=False) for n in range(1, nodes + 1)},
            members=tuple(StoreMember(n, n, learner=False) for n in range(1, nodes + 1)),
        )
        self.next_id = 100
        self.removed: list[int] = []

    def change(self, **fields: Any) -> None:
        self.picture = replace(self.picture, **fields)

    def node(self, node: int, **fields: Any) -> None:
        self.change(nodes={**self.picture.nodes, node: replace(self.picture.nodes[node], **fields)})

    @property
    def voters(self) -> frozenset[int]:
        """Return the voters that really vote."""
        return frozenset(member.voter for member in self.picture.members if not member.learner)

    @property
    def up(self) -> frozenset[int]:
        up = {node for node, vote in self.picture.nodes.items() if vote.up}
        return frozenset(up | ({QUORUM_RESOURCE_VOTER_ID} if self.picture.runs else set()))

    def recorded(self) -> tuple[frozenset[int], frozenset[int]]:
        """Return the recorded voters and the pending ones."""
        picture = self.picture
        has = {node for node, vote in picture.nodes.items() if vote.votes}
        pending = {node for node, vote in picture.nodes.items() if vote.pending}
        has |= {QUORUM_RESOURCE_VOTER_ID} if picture.quorum_votes else set()
        pending |= {QUORUM_RESOURCE_VOTER_ID} if picture.quorum_pending else set()
        return frozenset(has), frozenset(pending)

    def take(self, step: VoteStep) -> None:
        """Carry out one step."""
        picture = self.picture
        match step:
            case AddQuorumMember():
                self.next_id += 1
                self.change(
                    members=(*picture.members, StoreMember(self.next_id, QUORUM_RESOURCE_VOTER_ID, learner=True))
                )
            case PromoteLearner(id=member):
                assert picture.runs
                self._members(lambda m: replace(m, learner=False) if m.id == member else m)
            case MoveQuorumMember(id=member):
                assert not any(m.learner for m in picture.members if m.id == member), "etcd would list it as a voter"
                self._members(lambda m: replace(m, in_place=True) if m.id == member else m)
            case RemoveMember(id=member, voter=voter):
                learner = next(m.learner for m in picture.members if m.id == member)
                self.removed.append(member)
                self.change(members=tuple(m for m in picture.members if m.id != member))
                if not learner:
                    assert has_majority(self.voters, self.up - {voter}), f"{step} cost the majority"
            case RecordQuorumVote(votes=votes, pending=pending, member=member, forget_storage=forget):
                self.change(quorum_votes=votes, quorum_pending=pending, quorum_member=member)
                if forget:
                    self.change(storage=False, placed=False, runs=False)
            case RecordNodeVote(node=node, votes=votes, pending=pending):
                self.node(node, votes=votes, pending=pending)
            case ClearForcedQuorum():
                self.change(forced_without=None)
            case VoteWait():
                pass

    def _members(self, change: object) -> None:
        assert callable(change)
        self.change(members=tuple(change(member) for member in self.picture.members))

    def nodes_join(self) -> None:
        """Give a vote to each node that may vote and has none, one after the other, as `node.etcd.member` does."""
        for node, vote in self.picture.nodes.items():
            wants = not vote.votes and vote.up and is_configured_to_vote(node, self.picture)
            if wants and has_majority(self.voters, self.up):
                if all(member.voter != node for member in self.picture.members):
                    self.next_id += 1
                    self.change(members=(*self.picture.members, StoreMember(self.next_id, node, learner=False)))
                self.node(node, votes=True, pending=False)

    def settle(self) -> list[VoteStep]:
        """Take steps until none is left. The records must agree with the real voters at every moment."""
        taken: list[VoteStep] = []
        for _ in range(100):
            if not has_majority(self.voters, self.up):
                return taken  # nothing can be changed
            has, pending = self.recorded()
            assert has - pending <= self.voters <= has | pending, (has, pending, self.voters)
            assert len(pending) <= 1
            step = next_vote_step(self.picture)
            if step is None or isinstance(step, VoteWait):
                return taken
            taken.append(step)
            self.take(step)
            if isinstance(step, AddQuorumMember):
                self.change(runs=True)
        raise AssertionError(f"never settled: {taken[-5:]}")


def two_nodes_and_disk() -> Store:
    store = Store(2)
    store.change(model="node_and_disk_majority", storage=True, placed=True)
    store.settle()
    return store


def test_quorum_resource_joins_as_a_learner_before_it_gets_its_vote() -> None:
    store = Store(2)
    store.change(model="node_and_disk_majority", storage=True, placed=True)
    kinds = [type(step) for step in store.settle()]
    assert kinds == [AddQuorumMember, RecordQuorumVote, PromoteLearner, RecordQuorumVote]
    assert store.voters == {0, 1, 2}


def test_two_nodes_with_a_quorum_resource_always_keep_all_three_votes() -> None:
    store = two_nodes_and_disk()
    store.node(2, up=False)
    assert store.settle() == []
    assert store.voters == {0, 1, 2}
    store.node(2, up=True)
    store.change(runs=False, placed=False)
    assert store.settle() == []
    assert store.voters == {0, 1, 2}


def test_failed_witness_host_loses_its_vote_before_the_stopping_node_and_gets_it_back() -> None:
    store = two_nodes_and_disk()
    witness = store.next_id
    store.change(runs=False, placed=False, quorum_must_leave=True)
    store.node(2, weight=0)
    store.settle()
    assert (store.removed, store.voters, store.picture.storage) == ([witness, 2], {1}, True)
    store.change(placed=True, quorum_must_leave=False)
    store.node(2, weight=1)
    store.nodes_join()
    store.settle()
    assert store.voters == {0, 1, 2}


def test_quorum_member_moves_to_the_node_that_controls_the_storage() -> None:
    store = two_nodes_and_disk()
    members = tuple(replace(m, in_place=m.voter != QUORUM_RESOURCE_VOTER_ID) for m in store.picture.members)
    store.change(placed=True, members=members)
    assert [type(step) for step in store.settle()] == [MoveQuorumMember]


def test_quorum_resource_is_removed_before_its_storage_is_forgotten() -> None:
    store = two_nodes_and_disk()
    store.change(model="node_majority")
    steps = store.settle()
    assert [type(step) for step in steps] == [RecordQuorumVote, RemoveMember, RecordQuorumVote]
    assert store.voters == {1, 2}
    assert not store.picture.storage


def test_vote_of_the_quorum_resource_stays_while_the_majority_needs_it() -> None:
    store = two_nodes_and_disk()
    store.node(2, up=False)
    store.change(model="node_majority")
    step = next_vote_step(store.picture)
    assert isinstance(step, VoteWait)
    assert "no majority" in step.why
    assert store.voters == {0, 1, 2}


def test_nodes_have_no_votes_in_model_disk_only_and_get_them_back_afterwards() -> None:
    store = two_nodes_and_disk()
    store.change(model="disk_only")
    store.settle()
    assert store.voters == {0}
    assert has_majority(store.voters, {0, 1}), "one node with the disk"
    assert not has_majority(store.voters, {1, 2}), "all nodes without the disk"
    store.change(model="node_and_disk_majority")
    store.nodes_join()
    store.settle()
    assert store.voters == {0, 1, 2}


def test_nodes_keep_their_votes_until_the_disk_of_model_disk_only_is_available() -> None:
    store = Store(2)
    store.change(model="disk_only", storage=True, placed=False)
    assert isinstance(next_vote_step(store.picture), VoteWait)
    assert store.voters == {1, 2}


def test_quorum_resource_that_lost_its_data_is_replaced() -> None:
    store = two_nodes_and_disk()
    previous = next(member.id for member in store.picture.members if member.voter == QUORUM_RESOURCE_VOTER_ID)
    store.change(lacks_data=True, runs=False)
    store.take(next_vote_step(store.picture) or VoteWait(""))  # recorded as pending
    store.take(next_vote_step(store.picture) or VoteWait(""))  # removed
    assert store.removed == [previous]
    store.take(next_vote_step(store.picture) or VoteWait(""))  # recorded as removed
    assert isinstance(next_vote_step(store.picture), VoteWait), "the old report would cost a new member its place"
    store.change(lacks_data=False, runs=False)
    store.settle()
    assert store.voters == {0, 1, 2}


def test_learner_of_the_quorum_resource_that_lost_its_data_is_replaced() -> None:
    store = Store(2)
    store.change(model="node_and_disk_majority", storage=True, placed=True)
    store.take(next_vote_step(store.picture) or VoteWait(""))  # announced
    store.take(next_vote_step(store.picture) or VoteWait(""))  # recorded as pending
    learner = next(member.id for member in store.picture.members if member.voter == QUORUM_RESOURCE_VOTER_ID)
    store.change(lacks_data=True, runs=False)
    store.take(next_vote_step(store.picture) or VoteWait(""))
    assert store.removed == [learner]
    store.change(lacks_data=False)
    store.settle()
    assert store.voters == {0, 1, 2}


def test_learner_is_removed_if_its_storage_was_emptied() -> None:
    """No node claims an empty storage while it has a member, so the learner would wait for ever."""
    store = Store(2)
    store.change(model="node_and_disk_majority", storage=True, placed=True)
    for _ in range(2):
        store.take(next_vote_step(store.picture) or VoteWait(""))
    store.change(placed=False, runs=False, is_empty=True)
    for _ in range(2):
        store.take(next_vote_step(store.picture) or VoteWait(""))
    assert (len(store.removed), store.picture.quorum_member) == (1, "")


def test_learner_is_replaced_if_another_node_takes_its_storage() -> None:
    """No node reaches the learner at its old address, so it would never get its vote."""
    store = Store(2)
    store.change(model="node_and_disk_majority", storage=True, placed=True)
    store.take(next_vote_step(store.picture) or VoteWait(""))  # announced
    store.take(next_vote_step(store.picture) or VoteWait(""))  # recorded as pending
    learner = next(member for member in store.picture.members if member.voter == QUORUM_RESOURCE_VOTER_ID)
    others = tuple(member for member in store.picture.members if member.voter != QUORUM_RESOURCE_VOTER_ID)
    store.change(members=(*others, replace(learner, in_place=False)))
    store.change(runs=True)
    store.settle()
    assert store.removed == [learner.id]
    assert store.voters == {QUORUM_RESOURCE_VOTER_ID, 1, 2}


def test_node_with_weight_0_has_no_vote_and_its_loss_costs_no_majority() -> None:
    store = Store(4)
    store.node(4, weight=0)
    store.settle()
    assert store.voters == {1, 2, 3}
    assert not is_configured_to_vote(4, store.picture)
    for node in (3, 4):
        store.node(node, up=False)
    assert has_majority(store.voters, store.up), "two of three; with the vote of node 4 it would be two of four"
    store.node(2, up=False)
    store.node(4, up=True)
    assert not has_majority(store.voters, store.up), "node 4 does not help"


def test_node_gets_no_vote_before_it_is_admitted() -> None:
    """The heartbeats of a machine were blocked.

    Every four seconds it got a vote and lost it, and a directory remained.
    """
    nodes = {n: NodeVote(votes=n < 4, pending=False, up=n < 4) for n in (1, 2, 3, 4)}
    picture = VoteState(model="node_majority", nodes=nodes, members=())
    assert not may_become_voter(4, picture)
    assert may_become_voter(4, replace(picture, nodes=nodes | {4: replace(nodes[4], up=True)}))


def test_node_of_lower_priority_loses_its_vote_if_the_number_of_voters_is_even() -> None:
    store = Store(4)
    store.change(lower_priority=2)
    store.settle()
    assert store.voters == {1, 3, 4}
    store = Store(3)
    store.change(lower_priority=2)
    assert store.settle() == []


def test_node_that_is_off_loses_its_vote_before_one_that_is_up() -> None:
    """The other order would leave one voter of two, and was waited for until the second node had gone, too."""
    store = Store(3)
    store.node(1, up=False, weight=0)
    store.node(3, weight=0)
    store.settle()
    assert store.voters == {2}
    assert store.removed == [1, 3]


def test_removal_of_a_vote_is_undone_if_its_reason_is_gone() -> None:
    store = Store(5)
    store.node(4, up=False)
    store.node(5, up=False, votes=False, pending=True)
    store.node(4, up=True)
    store.settle()
    assert store.voters == {1, 2, 3, 4, 5}
    assert store.picture.nodes[5] == NodeVote(votes=True, pending=False, up=False)


@pytest.mark.parametrize("seed", range(300))
def test_changes_of_votes_never_cost_the_majority_whatever_happens(seed: int) -> None:
    """Nodes start and fail, the quorum model changes, and the storage comes and goes.

    No step costs the majority, the records agree with the real voters, and at the end the right voters vote.
    """
    chance = random.Random(seed)
    store = Store(chance.randint(1, 7))
    for _ in range(40):
        node = chance.choice(list(store.picture.nodes))
        match chance.randrange(6):
            case 0:
                store.node(node, up=False)
            case 1 | 2:
                store.node(node, up=True)
            case 3:
                model = chance.choice(["node_majority", "node_and_disk_majority", "disk_only"])
                store.change(model=model, storage=store.picture.storage or model != "node_majority")
            case 4:
                holder = chance.choice([0, node]) if store.picture.storage else 0
                runs = bool(holder) and bool(store.picture.quorum_member)
                store.change(placed=bool(holder), runs=runs)
            case _:
                store.change(lower_priority=chance.choice([0, node]))
        store.settle()
        store.nodes_join()
        store.settle()
    for node in store.picture.nodes:
        store.node(node, up=True)
    if store.picture.storage:
        store.change(placed=True, runs=bool(store.picture.quorum_member))
    for _ in range(10):
        store.settle()
        store.nodes_join()
    if has_majority(store.voters, store.up):
        wanted = {node for node in store.picture.nodes if is_configured_to_vote(node, store.picture)}
        if store.picture.model != "node_majority":
            wanted.add(QUORUM_RESOURCE_VOTER_ID)
        assert store.voters == wanted


def test_forced_quorum_lasts_until_a_majority_of_the_previous_voters_is_back() -> None:
    store = Store(3)
    store.change(members=(StoreMember(1, 1, learner=False),), forced_without=frozenset({2, 3}))
    for node in (2, 3):
        store.node(node, votes=False, up=False)
    assert store.settle() == []
    store.node(2, up=True)
    store.nodes_join()
    assert store.settle() == [ClearForcedQuorum()]
    assert store.settle() == []


def test_two_of_three_voters_are_a_majority_and_one_is_not() -> None:
    assert has_majority({1, 2, 3}, {1, 2})
    assert not has_majority({1, 2, 3}, {1})


@pytest.mark.parametrize("dynamic", [False, True])
def test_one_of_two_voters_is_not_a_majority(dynamic: bool) -> None:
    store = Store(2)
    store.change(dynamic=dynamic)
    store.node(2, up=False)
    assert store.settle() == []
    assert not has_majority(store.voters, store.up)


def test_majority_is_lost_when_three_of_five_voters_fail_together() -> None:
    store = Store(5)
    for node in (3, 4, 5):
        store.node(node, up=False)
    assert store.settle() == []
    assert not has_majority(store.voters, store.up)


def test_third_loss_of_five_voters_costs_the_majority_without_dynamic_votes() -> None:
    store = Store(5)
    store.change(dynamic=False)
    for node in (5, 4, 3):
        assert has_majority(store.voters, store.up)
        store.node(node, up=False)
        store.settle()
    assert store.voters == {1, 2, 3, 4, 5}
    assert not has_majority(store.voters, store.up)


def test_five_voters_survive_three_losses_one_after_the_other_but_not_a_fourth() -> None:
    """There is time between the losses. The last two voters keep both votes."""
    store = Store(5)
    for node in (5, 4, 3):
        store.node(node, up=False)
        store.settle()
        assert has_majority(store.voters, store.up), node
    assert store.voters == {1, 2, 3}
    store.node(2, up=False)
    store.settle()
    assert not has_majority(store.voters, store.up)


def test_warning_of_a_forced_quorum_stays_while_the_last_voter_could_start_alone() -> None:
    store = Store(3)
    store.change(forced_without=frozenset({4}), forced_by_voter=False)
    assert next_vote_step(store.picture) is None
    store.change(forced_without=frozenset({3}))
    assert next_vote_step(store.picture) == ClearForcedQuorum()

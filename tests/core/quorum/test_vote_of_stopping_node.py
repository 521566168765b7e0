"""Test when a node that stops gives up its vote, so that the other nodes go on."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.quorum.vote_of_stopping_node import should_drop_vote_on_stop, votes_to_drop_for_stop
from quorate.model import keys
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID, QuorumSpec, QuorumStorageStatus


def voting(count: int, *, down: tuple[int, ...] = (), stopping: tuple[int, ...] = ()) -> Cluster:
    made = Cluster(count)
    for node in range(1, count + 1):
        made.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", votes=1))
        made.member(node, up=node not in down)
    for node in stopping:
        made.node(node, stopping=True)
    return made


def test_stopping_node_of_two_gives_up_its_vote_until_it_starts_again() -> None:
    """Before, the groups of the other node ended whenever a node was restarted."""
    two = voting(2, stopping=(2,))
    assert should_drop_vote_on_stop(two.view, 2)
    two.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", vote_pending=True))
    assert should_drop_vote_on_stop(two.view, 2), "it does not change its mind on the way"
    two.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2"))
    two.member(2, up=False)
    assert should_drop_vote_on_stop(two.view, 2)
    two.node(2, stopping=False)
    assert not should_drop_vote_on_stop(two.view, 2)


def test_last_of_three_nodes_continues_after_the_others_stopped_one_by_one() -> None:
    """All groups had moved to it, and ended with the second stop."""
    three = voting(3, stopping=(1,), down=(1,))
    assert not should_drop_vote_on_stop(three.view, 1), "the others have a majority"
    three.node(3, stopping=True)
    assert should_drop_vote_on_stop(three.view, 1)
    assert should_drop_vote_on_stop(three.view, 3)
    assert not should_drop_vote_on_stop(three.view, 2)


@pytest.mark.parametrize(
    ("made", "why"),
    [
        (voting(3, stopping=(2,)), "the others have a majority"),
        (voting(2, stopping=(1, 2)), "the whole cluster stops"),
        (voting(2, stopping=(2,), down=(1,)), "nobody is left"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_stopping_node_keeps_its_vote_if_the_others_gain_nothing(made: Cluster, why: str) -> None:
    assert not should_drop_vote_on_stop(made.view, 2), why


def test_stopping_node_keeps_its_vote_if_votes_are_static() -> None:
    two = voting(2, stopping=(2,))
    two.put(keys.SPEC_QUORUM, QuorumSpec(dynamic_votes=False))
    assert not should_drop_vote_on_stop(two.view, 2)


def test_two_stopping_nodes_do_not_leave_the_store_to_their_witness_host() -> None:
    """Both had given up their votes, and neither could read the store after its start."""
    two = voting(2, stopping=(1, 2), down=(1,))
    two.put(keys.SPEC_QUORUM, QuorumSpec(model="node_and_disk_majority", kind="witness", path="w:7422", votes=1))
    two.put(
        keys.node_status_key(2, "quorum"),
        QuorumStorageStatus(incarnation=two.view.authority.up()[2].record.incarnation, runs=True),
    )
    assert two.view.voters_up() == {2, QUORUM_RESOURCE_VOTER_ID}

    assert not any(should_drop_vote_on_stop(two.view, node) for node in (1, 2))


def test_failed_third_node_loses_its_vote_together_with_the_stopping_node() -> None:
    three = voting(3, down=(3,), stopping=(2,))
    assert votes_to_drop_for_stop(three.view, 2) == {2, 3}
    three.put(f"{keys.SPEC_NODE}3", NodeSpec(node=3, name="n3", votes=0, vote_pending=True))
    assert votes_to_drop_for_stop(three.view, 2) == {2, 3}, "it does not change its mind on the way"
    three.put(f"{keys.SPEC_NODE}3", NodeSpec(node=3, name="n3", votes=0))
    assert votes_to_drop_for_stop(three.view, 2) == {2}


def test_failed_node_keeps_its_vote_if_that_of_the_stopping_node_is_enough() -> None:
    assert votes_to_drop_for_stop(voting(4, down=(4,), stopping=(2,)).view, 2) == {2}


@pytest.mark.parametrize(
    ("kind", "reached", "dropped"),
    [
        ("witness", (False, False), {2, QUORUM_RESOURCE_VOTER_ID}),
        ("witness", (False,), set()),  # a node has not reported yet
        ("witness", (False, True), set()),
        ("directory", (False, False), set()),
    ],
)
def test_witness_host_loses_its_vote_for_a_stop_only_if_no_node_reaches_it(kind, reached, dropped) -> None:
    two = voting(2, stopping=(2,))
    two.put(keys.SPEC_QUORUM, QuorumSpec(model="node_and_disk_majority", kind=kind, path="w:7422", votes=1))
    for node, one in enumerate(reached, 1):
        incarnation = two.view.authority.up()[node].record.incarnation
        two.put(keys.node_status_key(node, "quorum"), QuorumStorageStatus(incarnation=incarnation, reached=one))
    assert votes_to_drop_for_stop(two.view, 2) == dropped

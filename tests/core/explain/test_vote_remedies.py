"""Test the steps that bring missing votes back, or let a cluster survive the loss of a voter."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.explain.remedies import (
    steps_before_vote_removal,
    steps_to_restore_coordinator,
    steps_to_restore_votes,
    steps_to_survive_voter_loss,
)
from quorate.model import keys
from quorate.model.cluster.membership import JoinRequest
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QuorumSpec


def voting(*votes: int, up: tuple[int, ...], quorum: QuorumSpec | None = None) -> Cluster:
    """Return a cluster whose node n has the n-th of these votes."""
    cluster = Cluster(len(votes))
    for node, has in enumerate(votes, 1):
        cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", votes=has))
        cluster.member(node, up=node in up)
    if quorum is not None:
        cluster.put(keys.SPEC_QUORUM, quorum)
    return cluster


def test_start_is_not_proposed_for_a_missing_voter_that_runs() -> None:
    cluster = voting(1, 1, 1, up=(1,))
    assert steps_to_restore_votes(cluster.view, 0.0) == "start nodes n2 and n3"
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b", boot_id="b"))
    assert steps_to_restore_votes(cluster.view, 0.0) == "start node n2; solve the reported problem of node n3"
    cluster = voting(1, 1, 0, up=(1, 2))
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b", boot_id="b"))
    assert steps_to_survive_voter_loss(cluster.view, 0.0) == "solve the reported problem of node n3"


def test_quorum_check_is_proposed_if_the_quorum_storage_is_missing() -> None:
    disk = QuorumSpec(model="node_and_disk_majority", kind="directory", path="/srv", votes=1)
    assert (
        steps_to_restore_votes(voting(1, 1, up=(1, 2), quorum=disk).view, 0.0)
        == "bring the quorum storage back: quorate quorum show"
    )


def test_start_of_a_node_that_would_vote_is_proposed_before_adding_a_node() -> None:
    assert steps_to_survive_voter_loss(voting(1, 1, 0, up=(1, 2)).view, 0.0) == "start node n3 to get another vote"
    assert (
        steps_to_survive_voter_loss(voting(1, 1, 0, up=(1, 2, 3)).view, 0.0)
        == "wait up to a minute: node n3 will get a vote; if not, see /var/log/quorate/service.log there"
    )
    assert steps_to_survive_voter_loss(voting(1, 1, up=(1, 2)).view, 0.0).startswith("add a node or a witness")


def test_no_additional_node_is_proposed_beside_a_light_witness() -> None:
    light = QuorumSpec(model="light_witness", kind="share", path="/srv")
    assert steps_to_survive_voter_loss(voting(1, 1, 0, up=(1, 2, 3), quorum=light).view, 0.0).startswith(
        "check that both nodes reach"
    )
    assert (
        steps_to_survive_voter_loss(voting(1, 0, up=(1,), quorum=light).view, 0.0)
        == "start node n2 to get another vote"
    )


def test_quorum_check_is_proposed_if_the_quorum_storage_does_not_vote_yet() -> None:
    disk = QuorumSpec(model="node_and_disk_majority", kind="directory", path="/srv")
    assert "quorate quorum show" in steps_to_survive_voter_loss(voting(1, 1, up=(1, 2), quorum=disk).view, 0.0)


def test_another_voter_is_proposed_before_the_vote_of_a_node_is_removed() -> None:
    assert steps_before_vote_removal(voting(1, 1, 1, up=(1, 2)).view, 0.0, 2) == "start node n3"
    assert steps_before_vote_removal(voting(1, 1, 0, up=(1, 2, 3)).view, 0.0, 2).startswith("wait up to")


def test_start_of_missing_voters_is_proposed_if_there_is_no_coordinator() -> None:
    assert steps_to_restore_coordinator(voting(1, 1, 1, up=(1,)).view, 0.0) == "start nodes n2 and n3"
    assert steps_to_restore_coordinator(voting(1, 1, 1, up=(1, 2)).view, 0.0).startswith("wait up to")

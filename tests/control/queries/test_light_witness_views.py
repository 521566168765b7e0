"""Views of a light witness, and reasons to refuse one, with fakes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.cluster.quorum import set_quorum
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.executor import execute, new_change_context
from quorate.control.execution.wait import are_votes_settled
from quorate.control.queries.quorum import check_voter_loss, show_quorum
from quorate.control.queries.status import cluster_status
from quorate.core.quorum.light_witness_view import desired_witness_holder, is_witness_unused
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.problems import Refused
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageStatus
from quorate.model.quorum.light_witness import WITNESS_ALLOWS_EITHER_NODE, WITNESS_ALLOWS_NO_NODE
from quorate.schema.quorum import QuorumRequest

SPEC = QuorumSpec(model="light_witness", kind="share", path="/mnt/witness", profile="fast")


@pytest.fixture
async def two(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    """Provide two nodes that are up and vote."""
    async with faces_world(tmp_path, nodes=2) as world:
        yield world


@pytest.fixture
async def three(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path, nodes=3) as world:
        yield world


def status(
    node: int, seen_holder: int = WITNESS_ALLOWS_EITHER_NODE, *, record_opened: bool = True, **fields: object
) -> tuple[str, QuorumStorageStatus]:
    told = QuorumStorageStatus(incarnation=f"{node}.a", seen_holder=seen_holder, record_opened=record_opened, **fields)
    return keys.node_status_key(node, "quorum"), told


async def down(world: NodeInMemory, node: int) -> None:
    await world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a")))


async def change(world: NodeInMemory, request: QuorumRequest) -> ChangeResult:
    change_context = new_change_context(world, "root", "")
    return await execute(
        world, lambda view, change_context: set_quorum(view, request, (), change_context), change_context
    )


async def refused(world: NodeInMemory, request: QuorumRequest) -> set[str]:
    before = world.view.quorum_spec
    with pytest.raises(Refused) as told:
        await change(world, request)
    assert world.view.quorum_spec == before
    assert all(problem.remedy for problem in told.value.problems)
    return {problem.code for problem in told.value.problems}


async def test_either_of_two_nodes_may_fail_while_the_light_witness_permits_both(two: NodeInMemory) -> None:
    await two.put((keys.SPEC_QUORUM, SPEC), status(1), status(2))
    shown = show_quorum(two)
    assert (shown.further_losses, shown.type, shown.settled) == (1, 2, True)
    assert {voter.name: voter.quorum_if_lost for voter in shown.voters} == {"node1": "kept", "node2": "kept"}
    assert check_voter_loss(two, ("node1",)).answer == 0
    assert check_voter_loss(two, ("node1", "node2")).answer == 1
    assert not {p.code for p in cluster_status(two).problems} & {"light_witness_trouble", "store_no_further_loss"}


@pytest.mark.parametrize(
    ("told", "says"),
    [
        ({"seen_holder": 1}, "only that node could continue alone"),
        ({"reached": False, "problem": "it is away"}, "does not reach the light witness: it is away"),
        (
            {"record_opened": False, "problem": "the record of the light witness is lost"},
            "the record of the light witness is lost",
        ),
    ],
    ids=["named", "unreached", "lost"],
)
async def test_status_explains_why_the_light_witness_cannot_help(
    two: NodeInMemory, told: dict[str, object], says: str
) -> None:
    await two.put((keys.SPEC_QUORUM, SPEC), status(1, **told), status(2, **told))
    problems = {p.code: p.what for p in cluster_status(two).problems}
    assert says in problems["light_witness_trouble"]
    assert says in " ".join(show_quorum(two).sentences)
    assert check_voter_loss(two, ("node1",)).answer == 1
    assert not are_votes_settled(two.view)


async def test_quorum_view_names_a_node_that_has_not_asked_the_light_witness(two: NodeInMemory) -> None:
    await two.put((keys.SPEC_QUORUM, SPEC), status(1))
    assert "has not contacted the light witness" in " ".join(show_quorum(two).sentences)


async def test_light_witness_is_refused_unless_the_cluster_has_two_nodes_that_are_up(
    two: NodeInMemory, three: NodeInMemory
) -> None:
    assert await refused(three, QuorumRequest(model="light_witness", share="/mnt/w")) == {"light_witness_not_two"}
    await down(two, 2)
    assert await refused(two, QuorumRequest(model="light_witness", share="/mnt/w")) == {"light_witness_voter_down"}


async def test_cluster_is_advised_to_remove_its_light_witness_if_a_third_node_can_vote(three: NodeInMemory) -> None:
    third = replace(three.view.nodes[3].record, votes=0)
    await three.put((keys.SPEC_QUORUM, SPEC), (f"{keys.SPEC_NODE}3", third), status(1), status(2), status(3))
    shown = show_quorum(three)
    assert (shown.further_losses, shown.settled) == (1, True)
    assert "quorate quorum set node_majority" in shown.sentences[-1]
    assert (await change(three, QuorumRequest(model="node_majority"))).changed
    await three.put((keys.SPEC_QUORUM, SPEC), (f"{keys.SPEC_NODE}3", replace(third, weight=0)))
    assert "set node_majority" not in show_quorum(three).sentences[-1]


async def test_storage_that_is_unfit_for_a_light_witness_is_refused(two: NodeInMemory) -> None:
    assert await refused(two, QuorumRequest(model="light_witness")) == {"light_witness_missing"}
    assert await refused(two, QuorumRequest(model="light_witness", directory="/srv")) == {"quorum_storage_unfit"}
    assert await refused(two, QuorumRequest(model="disk_only", share="/srv")) == {"quorum_storage_unfit"}
    twice = QuorumRequest(model="light_witness", share="/srv", s3="s3://b-1?region=x")
    assert "quorum_storage_twice" in await refused(two, twice)
    assert (await change(two, QuorumRequest(model="light_witness", share="/mnt//witness/"))).changed
    assert two.view.quorum_spec == SPEC
    other = QuorumRequest(model="light_witness", azure="azure://c?account=x")
    assert await refused(two, other) == {"quorum_storage_in_use"}


async def test_removal_of_a_light_witness_takes_until_both_nodes_have_released_it(two: NodeInMemory) -> None:
    await two.put((keys.SPEC_QUORUM, replace(SPEC, model="node_majority")), status(1), status(2))
    assert not are_votes_settled(two.view)
    assert "is being closed" in " ".join(show_quorum(two).sentences)
    assert not is_witness_unused(two.view)
    await two.put(status(1, stopped_using_witness=True), status(2, stopped_using_witness=True))
    assert is_witness_unused(two.view)


async def test_light_witness_names_the_remaining_node_if_the_other_one_is_stopping(two: NodeInMemory) -> None:
    await two.put((keys.SPEC_QUORUM, SPEC), status(1), status(2))
    assert (
        desired_witness_holder(two.view, 1, 2),
        desired_witness_holder(two.view, 2, 1),
        desired_witness_holder(two.view, 1, 0),
    ) == (0, 0, 1)
    await two.put((f"{keys.INTENT_NODE}2", NodeIntent(stopping=True)))
    assert (desired_witness_holder(two.view, 1, 2), desired_witness_holder(two.view, 2, 1)) == (1, 1)
    await two.put((f"{keys.INTENT_NODE}1", NodeIntent(stopping=True)))
    assert desired_witness_holder(two.view, 1, 2) == WITNESS_ALLOWS_EITHER_NODE, (
        "where both stop nobody takes the other's vote"
    )
    await two.put((keys.SPEC_QUORUM, replace(SPEC, model="node_majority")))
    assert desired_witness_holder(two.view, 1, 2) == WITNESS_ALLOWS_NO_NODE

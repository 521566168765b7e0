"""Set the weight of a node: refusals, warnings and the written record."""

from __future__ import annotations

from in_memory.commands_run import problems_of, run
from in_memory.node_in_memory import NodeInMemory, node_spec

from quorate.control.execution.change import ChangeResult
from quorate.control.execution.wait import until_vote_removed
from quorate.control.nodes.properties import change_node
from quorate.control.queries.objects import show_node
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange


async def weigh(world: NodeInMemory, name: str, **properties: PropertyValue) -> ChangeResult:
    request = PropertyChange(properties=properties)
    return await run(world, lambda v, o: change_node(v, name, request, o))


async def refused(world: NodeInMemory, name: str, **properties: PropertyValue) -> set[str]:
    return {problem.code for problem in await problems_of(world, weigh(world, name, **properties))}


async def down(world: NodeInMemory, node: int) -> None:
    await world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a")))


async def test_all_errors_in_node_properties_are_reported_together(world: NodeInMemory) -> None:
    assert await refused(world, "node9", weight=2, height=3) == {
        "name_unknown",
        "property_range",
        "property_unknown",
    }
    assert await refused(world, "node3") == {"no_property_given"}


async def test_node_weight_0_is_pending_until_the_vote_is_removed_and_can_be_reset(world: NodeInMemory) -> None:
    done = await weigh(world, "node3", NodeWeight=0)
    assert [problem.code for problem in done.warnings] == ["no_spare_vote"]
    assert world.view.nodes[3].record.weight == 0
    assert until_vote_removed(3)(world.view) == "pending", "its vote is taken by the coordinator"
    assert not (await weigh(world, "node3", weight=0)).changed
    await world.put((f"{keys.SPEC_NODE}3", replace(node_spec(3), weight=0, votes=0)))
    assert until_vote_removed(3)(world.view) == "done"
    assert (show_node(world, "node3").voter, show_node(world, "node3").weight) == (False, 0)
    assert (await weigh(world, "node3", weight=None)).changed
    assert world.view.nodes[3].record.weight == 1


async def test_node_weight_0_is_refused_if_the_remaining_votes_have_no_majority(world: NodeInMemory) -> None:
    await down(world, 2)
    assert await refused(world, "node3", weight=0) == {"store_would_lose_majority"}
    await weigh(world, "node2", weight=0)  # the vote of node2 is missing already


async def test_node_weight_0_is_checked_together_with_changes_still_in_progress(world: NodeInMemory) -> None:
    await weigh(world, "node1", weight=0)
    await weigh(world, "node2", weight=0)
    assert await refused(world, "node3", weight=0) == {"last_weight"}
    await down(world, 3)
    await weigh(world, "node1", weight=1)
    assert await refused(world, "node1", weight=0) == {"store_would_lose_majority"}

"""Operations that are under way are listed, and cancelled by their ids."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, refused, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.executor import new_change_context
from quorate.control.groups.group import start_group
from quorate.control.groups.move import move_group
from quorate.control.nodes.operations import cancel_operation, list_operations
from quorate.control.nodes.pause_drain_stop import drain_node, pause_node
from quorate.model.cluster.nodes import NodeIntent
from quorate.schema.groups import MoveRequest
from quorate.schema.nodes import DrainRequest


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        for name in ("db", "web"):
            await make_group(made, name)
            await make_resource(made, f"{name}-program", group=name)
            await made.assign(name, 1)
            await run(made, lambda v, o, name=name: start_group(v, name, o))
        yield made


async def test_a_move_and_a_drain_are_listed_with_their_ids_and_cancelled_by_them(world: NodeInMemory) -> None:
    await run(world, lambda v, o: pause_node(v, "node2", o))
    moved = await run(world, lambda v, o: move_group(v, "web", MoveRequest(to="node2", queue=True), o))
    drained = await run(world, lambda v, o: drain_node(v, "node1", DrainRequest(), o))
    move, drain = list_operations(world).operations
    assert (move.id, move.verb, move.kind, move.name, move.to) == (moved.operation, "move", "group", "web", "node2")
    assert (drain.id, drain.verb, drain.kind, drain.name) == (drained.operation, "drain", "node", "node1")
    for operation in (drain, move):
        await run(world, lambda v, o, known=operation.id: cancel_operation(v, known, o))
    assert list_operations(world).operations == ()
    cancelled = world.view.intent(world.group_id("web")).move
    assert cancelled is not None
    assert cancelled.cancels
    assert not world.view.node_intent(1).drain


async def test_an_id_of_nothing_and_a_rebuilt_member_are_refused(world: NodeInMemory) -> None:
    done = await run(world, lambda v, o: pause_node(v, "node2", o))
    assert await refused(world, lambda v, o: cancel_operation(v, done.id, o)) == {"operation_not_under_way"}
    await world.put(("intent/node/2", NodeIntent(rebuild="r1")))
    assert await refused(world, lambda v, o: cancel_operation(v, "r1", o)) == {"operation_cannot_be_cancelled"}


async def test_moves_of_one_change_have_one_id_and_are_cancelled_together(world: NodeInMemory) -> None:
    await run(world, lambda v, o: pause_node(v, "node2", o))
    for name in ("db", "web"):
        context = new_change_context(world, "ann", "", change_id="01KD0000000000000000000000")
        intent = move_group(world.view, name, MoveRequest(to="node2", queue=True), context)
        await world.engine.client("faces").commit([], [write for write in intent.writes if "audit" not in write.key])
        await world.caught_up()
    first, second = list_operations(world).operations
    assert first.id == second.id == "01KD0000000000000000000000"
    assert first.began_at.startswith("2025-12")
    await run(world, lambda v, o: cancel_operation(v, first.id, o))
    assert list_operations(world).operations == ()

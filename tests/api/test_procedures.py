"""The cluster finishes a change of several steps, although its client has gone."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from loop_clock import pass_time

from quorate.api.procedures import carry_out
from quorate.control.groups.group import start_group, stop_group
from quorate.control.groups.procedures import begin_deletion
from quorate.control.history.past_changes import read_history
from quorate.control.nodes.operations import cancel_operation, list_operations
from quorate.model import keys
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO, SoftwareInfo
from quorate.node.tasks.cluster.procedures import CHECK_INTERVAL_S, RESULT_TTL_S, ProcedureTask


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    """A cluster whose group `web` is stopping, because ann has asked for its deletion."""
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "site", common={"stop_failure_action": "hold"})
        await made.assign("web", 1)
        await run(made, lambda view, context: start_group(view, "web", context))
        await made.report_desired_states("web")
        await run(made, lambda view, context: begin_deletion(view, "web", context), author="ann", reason="retired")
        yield made


async def until(world: NodeInMemory, condition) -> None:
    async with asyncio.timeout(60):
        while not condition():
            await world.events.wait_for_change()


async def carry_on(world: NodeInMemory) -> None:
    (group,) = world.view.procedures
    await carry_out(world, group, "delete", 60)


@pytest.mark.parametrize("coordinator", ["this node", "a node of 2.0.1"])
async def test_group_is_deleted_when_it_has_stopped_and_the_record_later(world: NodeInMemory, coordinator: str) -> None:
    if coordinator != "this node":
        world.node, world.is_coordinator = 2, False
        releases = {1: SoftwareInfo(version="2.0.1", release=5), 2: LOCAL_SOFTWARE_INFO, 3: LOCAL_SOFTWARE_INFO}
        await world.put(*((keys.node_status_key(node, "software"), one) for node, one in releases.items()))
    task = ProcedureTask(world, is_ready := asyncio.Event())
    is_ready.set()
    running = asyncio.create_task(task.run())
    await pass_time(10 * CHECK_INTERVAL_S)
    assert [one.progress for one in list_operations(world).operations] == ["step 1 of 2: stopping web"]
    await world.report_desired_states("web")
    await until(world, lambda: not world.view.groups)
    deletion = (await read_history(world)).changes[0].record
    assert (deletion.verb, deletion.author, deletion.reason) == ("delete", "ann", "retired")
    assert [(one.name, one.state) for one in list_operations(world).ended] == [("web", "done")]
    world.now_s += RESULT_TTL_S + 1
    task.wake.trigger()
    await until(world, lambda: not world.view.procedures)
    running.cancel()


async def test_nodes_that_all_try_the_next_step_make_it_once(world: NodeInMemory) -> None:
    await world.report_desired_states("web")
    await asyncio.gather(*(carry_on(world) for _ in range(3)))
    assert [one.record.verb for one in (await read_history(world)).changes[:2]] == ["delete", "offline"]


@pytest.mark.parametrize("how", ["start", "start and stop", "cancel"])
async def test_later_request_keeps_the_group(world: NodeInMemory, how: str) -> None:
    (operation,) = list_operations(world).operations
    commands = {"start": (start_group, "web"), "stop": (stop_group, "web"), "cancel": (cancel_operation, operation.id)}
    for command, name in (commands[verb] for verb in how.split(" and ")):
        await run(world, lambda view, context, command=command, name=name: command(view, name, context))
    await world.report_desired_states("web")
    await carry_on(world)
    assert world.view.groups
    assert [one.state for one in list_operations(world).ended] == ["cancelled"]
    assert "deletion of group web has ended early" in (await read_history(world)).changes[0].record.detail


async def test_group_that_cannot_stop_stays_and_the_result_says_why(world: NodeInMemory) -> None:
    await world.report_states("web", {"site": "unable_to_stop"})
    await carry_on(world)
    (ended,) = list_operations(world).ended
    assert (ended.state, bool(world.view.groups)) == ("failed", True)
    assert "site" in ended.problems[0].what

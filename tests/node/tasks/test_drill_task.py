"""The coordinator begins a scheduled drill, undoes it, and records the result; the node causes its failure once."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext

from quorate.control.cluster.properties import change_cluster
from quorate.control.execution.pagination import PageRequest
from quorate.control.groups.group import start_group
from quorate.control.history.past_changes import list_history
from quorate.control.nodes.drills import list_drills, start_drill, stop_drill
from quorate.core.incidents.interruptions import InterruptionRecorder
from quorate.model.resources.properties import PropertyValue
from quorate.node.tasks.cluster.drills import DrillTask
from quorate.schema.changes import PropertyChange
from quorate.schema.drills import NewDrill
from quorate.wire.sentinel_channel import InjectFailure


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "site")
        await run(made, lambda v, o: start_group(v, "web", o))
        await made.assign("web", 1, cause="created")
        await made.report_desired_states("web")
        yield made


def task_of(world: NodeInMemory, *, leads: bool = True) -> tuple[GivenContext, DrillTask]:
    context, recorder = GivenContext(world.view, world.store), InterruptionRecorder()
    context.is_coordinator, context.clock = leads, world.wall_time_s
    recorder.update(world.view, None, world.now_s)
    return context, DrillTask(context, recorder)


async def step(world: NodeInMemory, task: DrillTask) -> str:
    """Let the task do what is due, and return the state of the newest drill."""
    await task.step()
    await world.caught_up()
    found = list_drills(world).drills
    return found[0].state if found else ""


async def test_scheduled_drill_drains_a_node_and_lets_it_take_groups_again(world: NodeInMemory) -> None:
    _, task = task_of(world)
    world.now_s = 1_800_000_000.0  # 8 o'clock
    wanted: dict[str, PropertyValue] = {"drill_interval_days": 7, "drill_hour": 9, "time_zone": "UTC"}
    await run(world, lambda v, c: change_cluster(v, PropertyChange(properties=wanted), c))
    assert await step(world, task) == "", "it is not the hour of drills"
    world.now_s += 3600
    assert [await step(world, task), await step(world, task)] == ["starting", "running"]
    assert world.view.node_intent(1).drain
    assert await step(world, task) == "running"
    await world.assign("web", 2, 2, cause="drained")
    await world.report_desired_states("web")
    assert await step(world, task) == "succeeded"
    assert not world.view.node_intent(1).paused
    newest = (await list_history(world, PageRequest(limit=1), "")).changes[0]
    assert (newest.record.author, newest.record.verb, newest.result) == (
        "schedule",
        "drill-drain",
        "the drill succeeded",
    )
    world.now_s += 120
    assert await step(world, task) == "succeeded", "the next one begins a week later"


async def test_node_causes_its_failure_only_once_and_a_stopped_drill_is_undone(world: NodeInMemory) -> None:
    context, task = task_of(world)
    await run(world, lambda v, c: start_drill(v, NewDrill(kind="crash", target="site"), c))
    for _ in range(4):
        assert await step(world, task) == "running"
    assert [type(message) for message in context.sent] == [InjectFailure]
    own = list_drills(world).drills[0].id
    await run(world, lambda v, c: stop_drill(v, own, c))
    assert await step(world, task) == "interrupted"
    assert list_drills(world).drills[0].summary == "the drill was interrupted: somebody stopped it"
    await run(world, lambda v, c: start_drill(v, NewDrill(kind="isolate", target="node1"), c))
    await world.report_states("web", {"site": "failed"})
    assert await step(world, task) == "refused"
    assert "web" in list_drills(world).drills[0].summary

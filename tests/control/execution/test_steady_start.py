"""A command that waits for a start reports `online` only if the programs keep running (decision 0154)."""

from __future__ import annotations

import asyncio
import selectors
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution import wait
from quorate.control.execution.steady_start import RECENT_START_S, STEADY_S, wait_until_steady
from quorate.control.groups import group as groups
from quorate.model import keys
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import GroupFact, Reason, ResourceFact
from quorate.runtime.overriding import override

PROGRAM: dict[str, PropertyValue] = {"command_line": "x", "user": "root"}
ADDRESS: dict[str, PropertyValue] = {"address": "192.0.2.7", "prefix_length": 24, "network": "a"}


class LeapingLoop(asyncio.SelectorEventLoop):
    """An event loop whose clock jumps to the next timer instead of waiting."""

    leapt_s = 0.0

    def __init__(self) -> None:
        loop = self

        class Leaping(selectors.DefaultSelector):
            @override
            def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
                loop.leapt_s += timeout or 0.0
                return super().select(0)

        super().__init__(Leaping())

    @override
    def time(self) -> float:
        return self.leapt_s


def in_leaping_time(folder: Path, story: Callable[[NodeInMemory, str], Awaitable[None]], type_name: str) -> float:
    """Run the story with group `web`, whose resource `site` should be online. Return its duration in seconds."""

    async def measured_s() -> float:
        async with faces_world(folder) as world:
            made = await make_group(world)
            given = PROGRAM if type_name == "generic_application" else ADDRESS
            await make_resource(world, "site", type=type_name, properties=given)
            await world.assign("web", 1, cause="created")
            await run(world, lambda v, o: groups.group_online(v, "web", o))
            began_s = asyncio.get_running_loop().time()
            await story(world, made.id)
            return asyncio.get_running_loop().time() - began_s

    with asyncio.Runner(loop_factory=LeapingLoop) as runner:
        return runner.run(measured_s())


async def comes_online(world: NodeInMemory, at_s: float) -> None:
    """Report that the resource came online at that wall time, as its owner would."""
    group, (site,) = world.group_id("web"), world.view.resources
    states, intent = {site: ResourceFact(state="online", changed_at_s=at_s)}, world.view.intents[group].revision
    fact = GroupFact(group=group, incarnation="1.a", number=1, intent=intent, resources=states)
    await world.put((keys.fact_group(1, group), fact))


@pytest.mark.parametrize("restart_seen", [True, False])
def test_program_that_ends_soon_after_each_start_is_not_online(tmp_path: Path, *, restart_seen: bool) -> None:
    """A program once ended after 0.4 s, but the wait reported `online`: it had checked only twice, 0.25 s apart."""

    async def story(world: NodeInMemory, group: str) -> None:
        await comes_online(world, world.now_s)
        waiting = asyncio.create_task(wait_until_steady(world, group, wait.group_online(group), 30))
        for restart in range(1, 8):
            await asyncio.sleep(0.4)
            if restart_seen:
                await world.report_states("web", {"site": "starting"})
            await comes_online(world, world.now_s + restart * 0.4)
        await asyncio.sleep(0.4)
        assert not waiting.done()
        gives_up = Reason(code="resource_failed_for_good", subject="site")
        await world.assign("web", 1, number=9, cause="resource_failed", failovers=(1.0, 2.0))
        await world.report_states("web", {"site": "failed"}, gives_up=gives_up)
        assert await waiting == "failed"

    in_leaping_time(tmp_path, story, "generic_application")


def test_program_that_keeps_running_is_online_after_the_steady_time(tmp_path: Path) -> None:
    async def story(world: NodeInMemory, group: str) -> None:
        await comes_online(world, world.now_s)
        assert await wait_until_steady(world, group, wait.group_online(group), 30) == "done"

    assert in_leaping_time(tmp_path, story, "generic_application") == pytest.approx(STEADY_S, abs=0.1)


def test_wait_reports_pending_if_its_time_limit_ends_before_the_steady_time(tmp_path: Path) -> None:
    async def story(world: NodeInMemory, group: str) -> None:
        await comes_online(world, world.now_s)
        assert await wait_until_steady(world, group, wait.group_online(group), STEADY_S / 2) == "pending"

    in_leaping_time(tmp_path, story, "generic_application")


@pytest.mark.parametrize(("type_name", "age_s"), [("ip_address", 0.0), ("generic_application", RECENT_START_S)])
def test_address_or_long_running_program_is_reported_online_at_once(
    tmp_path: Path, type_name: str, age_s: float
) -> None:
    async def story(world: NodeInMemory, group: str) -> None:
        await comes_online(world, world.now_s - age_s)
        assert await wait_until_steady(world, group, wait.group_online(group), 30) == "done"

    assert in_leaping_time(tmp_path, story, type_name) < STEADY_S / 2

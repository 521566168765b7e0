"""A command that waits for a start reports `online` only if the programs keep running."""

from __future__ import annotations

import asyncio
from typing import Literal

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.execution import wait
from quorate.control.execution.stable_start import RECENT_START_WINDOW_S, STABILITY_PERIOD_S, wait_until_stable
from quorate.control.groups import group as groups
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import SuspicionRecord
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import GroupStatus, Reason, ResourceStatus

PROGRAM: dict[str, PropertyValue] = {"command_line": "x", "user": "root"}
ADDRESS: dict[str, PropertyValue] = {"address": "192.0.2.7", "prefix_length": 24, "network": "a"}


pytestmark = pytest.mark.usefixtures("in_virtual_time")


async def should_be_online(world: NodeInMemory, type_name: str = "generic_application") -> str:
    """Return the id of the new group `web`, whose resource `site` should be online."""
    made = await make_group(world)
    given = {"generic_application": PROGRAM, "ip_address": ADDRESS}.get(type_name, {})
    await make_resource(world, "site", type=type_name, properties=given)
    await world.assign("web", 1, cause="created")
    await run(world, lambda v, o: groups.start_group(v, "web", o))
    return made.id


def now_s() -> float:
    return asyncio.get_running_loop().time()


async def comes_online(world: NodeInMemory, at_s: float) -> None:
    """Report that the resource came online at that wall time, as its owner would."""
    group, (site,) = world.group_id("web"), world.view.resources
    states, intent = {site: ResourceStatus(state="online", changed_at_s=at_s)}, world.view.intents[group].revision
    status = GroupStatus(group=group, incarnation="1.a", number=1, intent=intent, resources=states)
    await world.put((keys.group_status_key(1, group), status))


@pytest.mark.parametrize("restart_seen", [True, False])
async def test_program_that_ends_soon_after_each_start_is_not_online(
    world: NodeInMemory, *, restart_seen: bool
) -> None:
    """A program once ended after 0.4 s, but the wait reported `online`: it had checked only twice, 0.25 s apart."""

    group = await should_be_online(world)
    await comes_online(world, world.now_s)
    waiting = asyncio.create_task(wait_until_stable(world, {group}, wait.until_group_online(group), 30))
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


@pytest.mark.parametrize("type_name", ["generic_application", "systemd:app"])
async def test_program_that_keeps_running_is_online_after_the_steady_time(world: NodeInMemory, type_name: str) -> None:
    group = await should_be_online(world, type_name)
    await comes_online(world, world.now_s)
    began_s = now_s()
    assert await wait_until_stable(world, {group}, wait.until_group_online(group), 30) == "done"
    assert now_s() - began_s == pytest.approx(STABILITY_PERIOD_S, abs=0.1)


async def test_wait_reports_pending_if_its_timeout_expires_before_the_steady_time(world: NodeInMemory) -> None:
    group = await should_be_online(world)
    await comes_online(world, world.now_s)
    assert await wait_until_stable(world, {group}, wait.until_group_online(group), STABILITY_PERIOD_S / 2) == "pending"


@pytest.mark.parametrize(("type_name", "age_s"), [("ip_address", 0.0), ("generic_application", RECENT_START_WINDOW_S)])
async def test_address_or_long_running_program_is_reported_online_immediately(
    world: NodeInMemory, type_name: str, age_s: float
) -> None:
    group = await should_be_online(world, type_name)
    await comes_online(world, world.now_s - age_s)
    began_s = now_s()
    assert await wait_until_stable(world, {group}, wait.until_group_online(group), 30) == "done"
    assert now_s() - began_s < STABILITY_PERIOD_S / 2


@pytest.mark.parametrize("state", ["up", "down"])
async def test_program_on_a_node_that_falls_silent_is_not_online(
    world: NodeInMemory, state: Literal["up", "down"]
) -> None:
    """The new owner lost power a second after a move, and the command reported success."""
    group = await should_be_online(world)
    await comes_online(world, world.now_s)
    waiting = asyncio.create_task(wait_until_stable(world, {group}, wait.until_group_online(group), 30))
    await asyncio.sleep(STABILITY_PERIOD_S / 2)
    suspicion = SuspicionRecord(id="s", author=2, epoch=1) if state == "up" else None
    silent = replace(world.view.authority.members[1].record, state=state, suspicion=suspicion)
    await world.put((keys.member_key(1), silent))
    assert await waiting == "pending"

"""A node checks its readiness in a real subprocess, and gives way to a group that arrives."""

from __future__ import annotations

import asyncio
import contextlib
import os
import pwd
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext

from quorate.control.groups.resource_definition import change_resource
from quorate.core.placement.readiness import current_result
from quorate.node.tasks.monitoring.readiness import ReadinessTask
from quorate.schema.resources import ResourceChange

pytestmark = pytest.mark.slow
PROGRAM = {"command_line": "/bin/sleep 9", "user": pwd.getpwuid(os.geteuid()).pw_name}


@contextlib.asynccontextmanager
async def joined(root: Path, **common: str) -> AsyncIterator[tuple[NodeInMemory, ReadinessTask, str]]:
    async with faces_world(root) as world:
        await make_group(world)
        made = await make_resource(world, "r", type="generic_application", properties=PROGRAM, common=common)
        await world.assign("web", 2)
        context = GivenContext(world.view, world.store)
        context.membership.incarnation = "1.a"
        yield world, ReadinessTask(context, world.secret_keys), made.id


@contextlib.asynccontextmanager
async def checking(root: Path, **common: str) -> AsyncIterator[tuple[NodeInMemory, ReadinessTask, str]]:
    async with joined(root, **common) as (world, task, resource), asyncio.TaskGroup() as tasks:
        running = tasks.create_task(task.run())
        yield world, task, resource
        running.cancel()


async def until(holds: Callable[[], object]) -> None:
    async with asyncio.timeout(60):
        while not holds():  # noqa: ASYNC110
            await asyncio.sleep(0.02)


async def test_node_checks_without_a_request_and_again_on_request(tmp_path: Path) -> None:
    flag = tmp_path / "broken"
    async with checking(tmp_path, config_test=f"/bin/sh -c 'test ! -e {flag}'") as (world, task, resource):
        await until(lambda: current_result(world.view, resource, 1))
        assert world.view.failed_readiness == {}
        flag.mkdir(mode=0o700)
        ticket = task.request([world.group_id("web")])
        await until(lambda: world.view.readiness[1].record.requested_s == ticket)
        assert world.view.readiness[1].record.resources[resource].findings[0].code == "config_test"


async def test_running_test_is_killed_when_its_group_is_sent_to_the_node_and_repeated_later(tmp_path: Path) -> None:
    file = tmp_path / "pid"
    hangs_once = f"/bin/sh -c 'test -s {file} && exit; sleep 600 & echo $! >{file}; wait'"
    async with checking(tmp_path, config_test=hangs_once) as (world, task, resource):
        ticket = task.request([world.group_id("web")])
        await until(lambda: file.exists() and file.read_text())
        await world.assign("web", 1, number=2)
        task.wake.trigger()
        await until(lambda: 1 in world.view.readiness)
        assert world.view.failed_readiness == {}, "the test has not reached its timeout"
        assert world.view.readiness[1].record.requested_s != ticket, "there is no result yet"
        command = Path(f"/proc/{int(file.read_text())}/cmdline")
        await until(lambda: not command.exists() or not command.read_bytes())
        await world.report_desired_states("web")
        await until(lambda: world.view.readiness[1].record.requested_s == ticket)
        assert current_result(world.view, resource, 1) is not None


async def test_first_check_after_a_join_is_repeated_at_once_if_its_result_is_outdated(tmp_path: Path) -> None:
    """A failback waits for this result. If the inputs changed during the check, the retry used to wait 20 s."""
    flag = tmp_path / "running"
    waits_once = f"/bin/sh -c 'mkdir {tmp_path}/once || exit 0; touch {flag}; while test -e {flag}; do sleep 0.1; done'"
    async with joined(tmp_path, config_test=waits_once) as (world, task, resource):
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(task.run_round())
            await until(flag.exists)
            change = ResourceChange(properties={"command_line": "/bin/sleep 8"})
            await run(world, lambda view, context: change_resource(view, "r", change, context))
            flag.unlink()
        assert current_result(world.view, resource, 1) is None
        await task.run_round()
        assert current_result(world.view, resource, 1) is not None

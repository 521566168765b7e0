"""Processes that a daemon of the node has started for a resource, such as virtual machines."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from real_nodes.host_under_test import SentinelEnd
from real_nodes.hosted_processes import hosted_processes

from quorate.adapters.process.proc import start_time_ticks
from quorate.sdk.facilities import HoldRefused
from quorate.wire.handles import ProcessHandle

pytestmark = pytest.mark.root


@pytest.fixture
async def daemon() -> AsyncIterator[asyncio.subprocess.Process]:
    process = await asyncio.create_subprocess_exec("sleep", "86400")
    yield process
    if process.returncode is None:
        process.kill()
    await process.wait()


async def test_held_process_is_known_to_the_sentinel_until_it_has_ended(
    daemon: asyncio.subprocess.Process, tmp_path: Path
) -> None:
    sentinel, ended = SentinelEnd(tmp_path / "sentinel"), asyncio.Event()
    with hosted_processes(tmp_path, tmp_path / "sentinel") as processes:
        held = await processes.hold(daemon.pid, ended.set)
        assert sentinel.held == [ProcessHandle(daemon.pid, start_time_ticks(daemon.pid))]
        await processes.kill_all()
        assert (held.running, ended.is_set()) == (False, True)
        await daemon.wait()
        while sentinel.held:  # noqa: ASYNC110 - another thread changes the list
            await asyncio.sleep(0.01)


async def test_process_that_the_sentinel_refuses_is_killed(daemon: asyncio.subprocess.Process, tmp_path: Path) -> None:
    SentinelEnd(tmp_path / "sentinel", grants=False)
    with hosted_processes(tmp_path, tmp_path / "sentinel") as processes:
        with pytest.raises(HoldRefused):
            await processes.hold(daemon.pid, lambda: None)
        assert await daemon.wait() < 0
        with pytest.raises(HoldRefused):
            await processes.hold(daemon.pid, lambda: None)

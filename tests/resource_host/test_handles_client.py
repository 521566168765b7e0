"""The resource host registers what it uses with the sentinel."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

import pytest
from real_nodes.host_under_test import SentinelEnd

from quorate.resource_host.facilities.handles import HANDLE_REGISTRATION_TIMEOUT_S, HandlesClient
from quorate.wire.handles import ProcessHandle


async def test_response_of_the_sentinel_counts_if_the_host_could_not_read_it_in_time(tmp_path: Path) -> None:
    """On a busy machine, the host may not run for a while. It must not report that the sentinel is silent."""
    sentinel = SentinelEnd(tmp_path / "holdings.sock")
    client = HandlesClient("shared", tmp_path / "holdings.sock")
    await client.register("r", ProcessHandle(1, 1))
    request = asyncio.create_task(client.register("r", ProcessHandle(2, 2)))
    await asyncio.sleep(0)
    time.sleep(HANDLE_REGISTRATION_TIMEOUT_S + 0.1)  # noqa: ASYNC251 - nothing else may run
    await request
    assert len(sentinel.held) == 2
    client.close()


@pytest.mark.slow
async def test_first_requests_succeed_if_hundreds_of_resources_keep_the_host_busy(tmp_path: Path) -> None:
    sentinel = SentinelEnd(tmp_path / "holdings.sock")
    client = HandlesClient("shared", tmp_path / "holdings.sock")

    async def come_online(number: int) -> None:
        time.sleep(0.004)  # noqa: ASYNC251 - each resource has some work that cannot wait
        await client.register(f"r{number}", ProcessHandle(number, 1))

    await asyncio.gather(*(come_online(number) for number in range(300)))
    assert len(sentinel.held) == 300
    client.close()

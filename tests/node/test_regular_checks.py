"""Regular checks of the daemon happen soon after each step."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from in_memory.node_context import SmallNode

from quorate.node.context import MAX_PERIODIC_TASK_DELAY_S


@pytest.mark.usefixtures("in_virtual_time")
async def test_task_checks_again_if_the_daemon_took_a_step_during_its_check(tmp_path: Path) -> None:
    context = SmallNode(tmp_path).context
    asyncio.get_running_loop().call_soon(context.wake_waiting_tasks)
    await context.wait_for_next_check(0.0)
    context.wake_waiting_tasks()  # during the check
    async with asyncio.timeout(MAX_PERIODIC_TASK_DELAY_S / 3):  # without a further step
        await context.wait_for_next_check(0.0)

"""A process that the cluster did not start is ended, also if it resists or has gone already."""

from __future__ import annotations

import asyncio
import signal
from asyncio.subprocess import PIPE

from quorate.sdk.outside_process import OutsideProcess


async def test_process_that_ignores_the_stop_signal_is_killed() -> None:
    child = await asyncio.create_subprocess_exec("sh", "-c", "trap '' TERM; echo; exec sleep 60", stdout=PIPE)
    assert child.stdout is not None
    await child.stdout.readline()

    await OutsideProcess(child.pid, "sleep").end(signal.SIGTERM, grace_s=0.0)

    await child.communicate()
    assert child.returncode == -signal.SIGKILL


async def test_process_that_has_ended_since_it_was_opened_is_no_failure() -> None:
    child = await asyncio.create_subprocess_exec("cat", stdin=PIPE)
    found = OutsideProcess(child.pid, "cat")
    await child.communicate(b"\n")

    await found.end(signal.SIGTERM, grace_s=60.0)

    assert child.returncode == 0

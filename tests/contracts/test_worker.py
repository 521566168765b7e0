"""The contract of `ports.worker`, and the limits of the real process."""

from __future__ import annotations

import asyncio
import os
import re
import signal
import time
from collections.abc import AsyncIterator, Callable
from functools import partial
from operator import methodcaller
from pathlib import Path

import pytest
from fakes.worker_memory import MemoryWorker
from loop_clock import leap
from servers.rest_server import SITE, rest_server

from quorate.adapters.worker.process import JOB_CANCEL_GRACE_S, WORKER_IDLE_TIMEOUT_S, WorkerLimits, WorkerProcess
from quorate.control.execution.access import ANONYMOUS_CALLER, require_role
from quorate.model.problems import Refused
from quorate.model.security.users import Role
from quorate.ports.worker import Worker, pass_by_reference
from quorate.runtime.threads import cpu_time_callback

LIMITS = WorkerLimits(time_s=1000, memory_mib=200, nice=1)
ENDLESS = partial(re.compile("(a+)+b").match, "a" * 100)
"""A match that never releases the GIL."""


async def until(holds: Callable[[], object]) -> None:
    async with asyncio.timeout(60):
        while not holds():  # noqa: ASYNC110 - processes report no changes
            await asyncio.sleep(0.01)


def stat(pid: int, name: str) -> str:
    try:
        return Path(f"/proc/{pid}/{name}").read_text().strip()
    except OSError:
        return ""


@pytest.fixture
async def process() -> AsyncIterator[WorkerProcess]:
    yield WorkerProcess("viewer", LIMITS)
    leap(WORKER_IDLE_TIMEOUT_S)
    await until(lambda: all(task.get_name() != "worker viewer" for task in asyncio.all_tasks()))


async def endless_job(process: WorkerProcess) -> tuple[int, asyncio.Task[object]]:
    pid = await process.run(os.getpid)
    await until(lambda: ") S " in stat(pid, "stat"))
    job = asyncio.create_task(process.run(ENDLESS))
    await until(lambda: ") R " in stat(pid, "stat"))
    return pid, job


@pytest.mark.parametrize("is_real", [True, False], ids=["process", "twin"])
async def test_job_gets_copies_and_references_and_passes_errors_on(process: WorkerProcess, is_real: bool) -> None:
    worker: Worker = process if is_real else MemoryWorker()
    numbers, queue = list(range(100_000)), asyncio.Queue[int]()
    assert await worker.run(methodcaller("pop"), numbers) == numbers[-1]
    assert await worker.run(methodcaller("pop"), pass_by_reference(numbers)) == numbers[-1] + 1
    await worker.run(methodcaller("put", 7), pass_by_reference(queue))
    assert queue.get_nowait() == 7
    with pytest.raises(asyncio.QueueEmpty):
        await worker.run(methodcaller("get_nowait"), pass_by_reference(queue))
    with pytest.raises(Refused) as refused:
        await worker.run(require_role, ANONYMOUS_CALLER, Role.VIEWER)
    assert refused.value.problems[0].code == "certificate_unknown"


async def test_callback_counts_for_the_caller_and_ends_with_the_job() -> None:
    began, ended, steps_s = asyncio.Event(), asyncio.Event(), list[float]()

    async def read() -> None:
        until_s = time.thread_time() + 0.02
        while time.thread_time() < until_s:
            pass
        began.set()
        try:
            await asyncio.Event().wait()
        finally:
            ended.set()

    previous = cpu_time_callback.set(steps_s.append)
    job = asyncio.create_task(MemoryWorker().run(methodcaller("__call__"), pass_by_reference(read)))
    cpu_time_callback.reset(previous)
    await began.wait()
    assert sum(steps_s) >= 0.02
    job.cancel()
    await until(lambda: ended.is_set() and job.done())


async def test_worker_has_low_priority_is_reused_and_exits_when_idle(process: WorkerProcess) -> None:
    pid = await process.run(os.getpid)
    assert os.getpriority(os.PRIO_PROCESS, pid) >= LIMITS.nice
    assert stat(pid, "oom_score_adj") == "1000"
    assert await process.run(os.getpid) == pid
    leap(WORKER_IDLE_TIMEOUT_S)
    await until(lambda: not stat(pid, "stat"))
    assert await process.run(os.getpid) != pid


async def test_worker_is_killed_at_its_timeout_and_the_queue_has_a_limit(process: WorkerProcess) -> None:
    pid, job = await endless_job(process)
    waiting = asyncio.create_task(process.run(os.getpid))
    await asyncio.sleep(0)
    leap(LIMITS.time_s)
    with pytest.raises(Refused, match="needs more than 1000 s"):
        await job
    with pytest.raises(Refused, match="has waited 1000 s"):
        await waiting
    await until(lambda: not stat(pid, "stat"))


async def test_worker_is_killed_after_its_caller_has_left(process: WorkerProcess) -> None:
    pid, job = await endless_job(process)
    job.cancel()
    await asyncio.wait([job])
    leap(JOB_CANCEL_GRACE_S)
    await until(lambda: not stat(pid, "stat"))


async def test_worker_survives_a_short_job_whose_caller_has_left(process: WorkerProcess) -> None:
    pid = await process.run(os.getpid)
    job = asyncio.create_task(process.run(abs, -1))
    await asyncio.sleep(0)
    job.cancel()
    assert await process.run(os.getpid) == pid


async def test_worker_is_replaced_after_its_memory_limit_and_after_a_kill(process: WorkerProcess) -> None:
    with pytest.raises(Refused, match="200 MiB of memory"):
        await process.run(os.urandom, 300 << 20)
    with pytest.raises(Refused, match="exited with status -9"):
        await process.run(signal.raise_signal, signal.SIGKILL)
    assert await process.run(abs, -1) == 1


async def test_process_gives_the_same_responses_as_its_fake(process: WorkerProcess, tmp_path: Path) -> None:
    async with rest_server(tmp_path) as rest, rest.local() as root, rest.remote("viewer") as viewer:
        await root.post("/v1/groups", json={"name": "web"})
        await root.post("/v1/resources", json=SITE)

        async def responses() -> list[object]:
            text = (await viewer.get("/v1/configuration")).json()["text"]
            found = [
                await viewer.post("/v1/configuration/compare", json={"text": text.replace("root", "ann")}),
                await viewer.post("/v1/groups/web/start?preview=true"),
                await viewer.get("/v1/history?text=web"),
                await viewer.get("/v1/what-if/node-loss/node1"),
            ]
            return [one.raise_for_status().json() for one in found]

        expected = await responses()
        rest.world.workers["viewer"] = process
        assert await responses() == expected

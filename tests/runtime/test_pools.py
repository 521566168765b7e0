"""Pools of threads, and work for which nobody waits any more."""

from __future__ import annotations

import asyncio
import threading

import pytest

from quorate.runtime.disk_executor import DiskExecutor
from quorate.runtime.threads import ThreadCancelled, ThreadLimiter, in_thread, raise_if_cancelled, use_thread_limiter


async def turns() -> None:
    for _ in range(10):
        await asyncio.sleep(0)


def start(pool: ThreadLimiter | None, release: threading.Event) -> asyncio.Task[bool]:
    with use_thread_limiter(pool):
        return asyncio.create_task(in_thread(release.wait))


async def test_full_pool_delays_its_own_tasks_and_those_of_the_pools_within_it_but_no_others() -> None:
    outer, release, before = ThreadLimiter(3), threading.Event(), set(threading.enumerate())
    first, second = ThreadLimiter(2, parent=outer), ThreadLimiter(2, parent=outer)
    hanging = [start(first, release) for _ in range(5)]
    await turns()
    assert len(set(threading.enumerate()) - before) == 2  # threads of previous tests may exit meanwhile
    hanging += [start(second, release) for _ in range(5)]
    await turns()
    assert len(set(threading.enumerate()) - before) == 3
    assert await in_thread(divmod, 7, 2) == (3, 1)
    release.set()
    assert all(await asyncio.gather(*hanging))


async def test_abandoned_work_keeps_its_place_until_it_has_ended() -> None:
    pool, release, stopped = ThreadLimiter(1), threading.Event(), []

    def work() -> None:
        release.wait()
        with pytest.raises(ThreadCancelled):
            raise_if_cancelled()
        stopped.append(True)

    with use_thread_limiter(pool):
        abandoned = asyncio.create_task(in_thread(work))
        await turns()
        abandoned.cancel()
        later = asyncio.create_task(in_thread(stopped.copy))
    await turns()
    release.set()
    assert await later == [True]


@pytest.mark.parametrize("rounds", range(6))
async def test_work_on_a_disk_that_has_just_ended_does_not_hide_a_cancellation(rounds: int) -> None:
    """Otherwise the task would continue, and the daemon would wait for it when it stops."""
    before = set(threading.enumerate())
    task = asyncio.create_task(DiskExecutor("the disk", 100).run(int))
    await asyncio.sleep(0)
    for thread in set(threading.enumerate()) - before:
        thread.join()
    for _ in range(rounds):
        await asyncio.sleep(0)
    was_running = task.cancel()
    await asyncio.wait([task])
    assert task.cancelled() == was_running


async def test_error_of_the_work_frees_its_place() -> None:
    with use_thread_limiter(ThreadLimiter(1)):
        for _ in range(2):
            with pytest.raises(ZeroDivisionError):
                await in_thread(divmod, 1, 0)
        await in_thread(raise_if_cancelled)

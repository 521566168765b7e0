"""Tasks whose errors are noticed, and work that starts again."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import pytest

from quorate.runtime import tasks
from quorate.runtime.tasks import TASK_FAILURE_RETENTION_S, Supervisor, first_completed, start_task


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tasks, "MIN_RESTART_BACKOFF_S", 0.001)


async def fail(error: Exception) -> None:
    raise error


async def test_error_is_logged_unless_the_owner_handles_it(hidden_faults: Callable[[], str]) -> None:
    await asyncio.wait([start_task(fail(OSError()), "handled", raises=OSError)])
    assert hidden_faults() == ""
    await asyncio.wait([start_task(fail(KeyError("k")), "forgotten", raises=OSError)])
    assert "the task 'forgotten' has failed" in hidden_faults()


async def test_supervised_work_starts_again_and_its_error_is_remembered_for_a_while(
    hidden_faults: Callable[[], str],
) -> None:
    now_s, errors = 0.0, [ExceptionGroup("inner tasks", [LookupError("a secret")]), OSError()]

    async def work() -> None:
        if errors:
            raise errors.pop()

    supervisor = Supervisor(lambda: now_s)
    await supervisor.run("reports", work)
    assert (errors, supervisor.failures()) == ([], {"reports": "LookupError"})
    assert hidden_faults().count("the task 'reports' has failed") == 2
    now_s = TASK_FAILURE_RETENTION_S
    assert supervisor.failures() == {}


async def test_error_during_a_cancellation_does_not_start_the_work_again(hidden_faults: Callable[[], str]) -> None:
    starts = 0

    async def work() -> None:
        nonlocal starts
        starts += 1
        try:
            await asyncio.Event().wait()
        finally:
            if starts == 1:
                raise OSError("the clean-up fails")

    task = start_task(Supervisor().run("stopping", work), "stopping")
    await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait([task])
    assert (task.cancelled(), starts) == (True, 1)
    assert "the clean-up fails" in hidden_faults()


async def test_first_of_ends_the_other_work_before_it_returns_or_raises() -> None:
    ended = []

    async def endless() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            ended.append(True)

    assert await first_completed(endless(), asyncio.sleep(0, "first")) == "first"
    with pytest.raises(KeyError):
        await first_completed(endless(), fail(KeyError()))
    assert ended == [True, True]

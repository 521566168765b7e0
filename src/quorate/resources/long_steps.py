"""Wait for a long-running step of a start or stop, and report progress meanwhile."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Coroutine
from typing import Any, Final, TypeVar

from quorate.runtime.tasks import start_task
from quorate.sdk.resource_type import Context

PROGRESS_INTERVAL_S: Final = 5.0
"""The interval between progress reports, far below any sensible pending timeout."""

T = TypeVar("T")
_STEPS: Final = itertools.count(1)


def report_waiting(context: Context, detail: str) -> None:
    """Report progress that counts even if `detail` is unchanged. The caller must enforce its own timeout."""
    context.report_progress(detail, next(_STEPS))


async def with_timeout(timeout_s: float, step: Coroutine[Any, Any, T]) -> T:
    """Await `step` and return its result. On timeout, cancel it and raise TimeoutError."""
    async with asyncio.timeout(timeout_s):
        return await step


async def wait_with_progress(context: Context, detail: str, step: Coroutine[Any, Any, T]) -> T:
    """Await `step` and return its result. Report `detail` periodically, so that the pending timeout does not expire."""
    task = start_task(step, "long step", raises=Exception)
    try:
        while not (await asyncio.wait({task}, timeout=PROGRESS_INTERVAL_S))[0]:
            report_waiting(context, detail)
        return task.result()
    finally:
        task.cancel()

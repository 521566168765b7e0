"""Report progress during a slow start or stop, so that the cluster does not consider it hung."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Coroutine
from typing import Any, Final

from quorate.runtime.tasks import start_task
from quorate.sdk.resource_type import Context

PROGRESS_REPORT_INTERVAL_S: Final = 5.0
"""The interval between progress reports. It is far below the time after which a start or stop counts as hung."""

_STEPS: Final = itertools.count(1)


def report_waiting(context: Context, detail: str) -> None:
    """Tell the cluster that a start or stop is still making progress, even if `detail` is unchanged.

    Each call resets the cluster's start or stop timeout, so the caller must enforce its own overall timeout.
    """
    context.report_progress(detail, next(_STEPS))


async def await_with_timeout[T](timeout_s: float, step: Coroutine[Any, Any, T]) -> T:
    """Await `step` and return its result. On timeout, cancel it and raise TimeoutError."""
    async with asyncio.timeout(timeout_s):
        return await step


async def wait_with_progress[T](context: Context, detail: str, step: Coroutine[Any, Any, T]) -> T:
    """Await `step` and return its result, reporting progress so that the start or stop does not time out."""
    task = start_task(step, "long step", raises=Exception)
    try:
        while not (await asyncio.wait({task}, timeout=PROGRESS_REPORT_INTERVAL_S))[0]:
            report_waiting(context, detail)
        return task.result()
    finally:
        task.cancel()

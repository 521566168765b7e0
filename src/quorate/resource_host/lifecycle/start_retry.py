"""Retry the start of a resource while something that it needs is temporarily missing (decision 0217)."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.sdk.facilities import SHORT_FAULT_MS
from quorate.sdk.resource_type import MissingForNow

RETRY_DELAY_S: Final = 0.2


async def start_with_retry(start: Callable[[], Awaitable[None]], report: Callable[[str, int], None]) -> None:
    """Retry `start` while it raises MissingForNow. After `SHORT_FAULT_MS`, propagate the error."""
    clock = asyncio.get_running_loop()
    deadline_s = clock.time() + SHORT_FAULT_MS / 1000
    for attempt in itertools.count():
        try:
            return await start()
        except MissingForNow as problem:
            if clock.time() >= deadline_s:
                raise
            report(f"waiting: {problem}", attempt)
        await asyncio.sleep(min(RETRY_DELAY_S, deadline_s - clock.time()))

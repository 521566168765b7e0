"""Run disk I/O in a separate thread, so that a hung disk does not block the process.

Each disk runs one operation at a time. While it hangs, further ones fail immediately, so threads do not pile up. It is
a daemon thread, so a hung disk does not delay the exit of the process.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, TypeVar

from quorate.runtime.threads import start_thread

T = TypeVar("T")


class DiskNotResponding(Exception):
    """Raised if disk I/O times out. The operation may still complete later."""


class DiskExecutor:
    """Runs I/O for one disk in a separate thread, with a timeout. `name` identifies the disk in error messages.

    With `is_shared`, an operation waits for the previous one. Otherwise it fails at once if the previous one still
    runs.
    """

    def __init__(self, name: str, timeout_s: float, *, is_shared: bool = False) -> None:
        self._name = name
        self._wait_s = timeout_s if is_shared else 0.0
        self._timeout_s = timeout_s
        self._busy: asyncio.Future[Any] | None = None

    async def run(self, work: Callable[[], T]) -> T:
        """Run `work` in the thread and return its result. Raises its exceptions, or DiskNotResponding."""
        while self._busy is not None and not self._busy.done():
            if not self._wait_s or not (await asyncio.wait({self._busy}, timeout=self._wait_s))[0]:
                raise DiskNotResponding(f"{self._name} does not respond")
        self._busy = done = start_thread(work, self._name, daemon=True)
        try:
            async with asyncio.timeout(self._timeout_s):  # `wait_for` of Python 3.11 can hide a cancellation
                return await asyncio.shield(done)
        except TimeoutError as late:
            raise DiskNotResponding(f"{self._name} has not responded for {self._timeout_s:g} s") from late

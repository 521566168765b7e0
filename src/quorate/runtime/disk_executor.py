"""Run disk I/O in a separate thread, so that a hung disk does not block the process.

Each disk runs one operation at a time, so threads do not pile up while the disk hangs. The threads are daemon threads,
so a hung disk does not delay process exit.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from quorate.runtime.threads import start_thread


class DiskNotResponding(Exception):
    """Raised if disk I/O times out. The operation may still complete later."""


class DiskExecutor:
    """Runs I/O for one disk in a separate thread, with a timeout. Error messages call the disk `name`.

    While an operation is running, a second one fails immediately, or waits for its turn if `is_shared` is set.
    """

    def __init__(self, name: str, timeout_s: float, *, is_shared: bool = False) -> None:
        self._name = name
        self._wait_s = timeout_s if is_shared else 0.0
        self._timeout_s = timeout_s
        self._busy: asyncio.Future[Any] | None = None

    async def run[T](self, work: Callable[[], T]) -> T:
        """Run `work` in the thread and return the result. Raises DiskNotResponding, or whatever `work` raises."""
        while self._busy is not None and not self._busy.done():
            if not self._wait_s or not (await asyncio.wait({self._busy}, timeout=self._wait_s))[0]:
                raise DiskNotResponding(f"{self._name} does not respond")
        self._busy = done = start_thread(work, self._name, daemon=True)
        try:
            async with asyncio.timeout(self._timeout_s):
                return await asyncio.shield(done)
        except TimeoutError as late:
            raise DiskNotResponding(f"{self._name} has not responded for {self._timeout_s:g} s") from late

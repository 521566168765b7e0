"""Read and write on a disk in a separate thread, so that a disk that hangs does not block the whole process.

Only one piece of work runs at a time for each disk. While it hangs, all further work for this disk fails at once, so
the number of threads does not grow. The thread is a daemon, so a process that ends does not wait for a disk that hangs.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, TypeVar

from quorate.runtime.threads import start_thread

T = TypeVar("T")


class DiskNotResponding(Exception):
    """The disk has not answered in time. The work may still be done later, when the disk answers again."""


class DiskWork:
    """Runs work on one disk in a separate thread. `name` is the name of the disk in error messages.

    If it `is_shared` by several tasks, work waits for earlier work. Otherwise a busy disk counts as not answering.
    """

    def __init__(self, name: str, limit_s: float, *, is_shared: bool = False) -> None:
        self._name = name
        self._wait_s = limit_s if is_shared else 0.0
        self._limit_s = limit_s
        self._busy: asyncio.Future[Any] | None = None

    async def run(self, work: Callable[[], T]) -> T:
        """Run the function `work` in the thread, and return its result.

        Raises DiskNotResponding if the disk does not answer in time, and all exceptions of `work`.
        """
        while self._busy is not None and not self._busy.done():
            if not self._wait_s or not (await asyncio.wait({self._busy}, timeout=self._wait_s))[0]:
                raise DiskNotResponding(f"{self._name} does not respond")
        self._busy = done = start_thread(work, self._name, daemon=True)
        try:
            async with asyncio.timeout(self._limit_s):  # `wait_for` of Python 3.11 can hide a cancellation
                return await asyncio.shield(done)
        except TimeoutError as late:
            raise DiskNotResponding(f"{self._name} has not responded for {self._limit_s:g} s") from late

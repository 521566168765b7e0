"""Run all work on a storage in one thread, so that storage that hangs blocks nothing else.

While one piece of work hangs, every further piece of work fails at once. So the number of threads does not grow. Only
clean-up waits for its turn.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor  # noqa: TID251 - work on a storage keeps its order
from typing import TypeVar

from quorate.ports.quorum_storage import ClaimRefused, StorageLost

T = TypeVar("T")


class Worker:
    """Runs work in the thread for one storage. `name` is the name of the storage in error messages."""

    def __init__(self, name: str, limit_s: float, answers: tuple[type[Exception], ...] = (ClaimRefused,)) -> None:
        """`limit_s` is the time limit for one piece of work.

        `answers` are errors that the work raises on purpose. All other errors mean that the storage has failed.
        """
        self._name = name
        self._limit_s = limit_s
        self._pool = ThreadPoolExecutor(1, thread_name_prefix="quorum-storage")
        self._answers: tuple[type[Exception], ...] = (StorageLost, *answers)
        self._hangs: Callable[[], bool] = lambda: False

    async def run(self, work: Callable[[], T], limit_s: float | None = None) -> T:
        """Run one piece of work in the thread, and return its result. `limit_s` replaces the usual time limit.

        Raises StorageLost if the storage fails or the work takes too long, and the errors in `answers`. Other people
        may be able to write to the storage, and nothing that they write there may end the service.
        """
        if self._hangs():
            raise StorageLost(f"{self._name} does not respond")
        return await self._result(asyncio.get_running_loop().run_in_executor(self._pool, work), limit_s)

    async def clean_up(self, work: Callable[[], object]) -> None:
        """Run `work` after all earlier work, however long that hangs. Errors of the storage are ignored.

        Return when the work is done, or when the storage does not answer. Other work is refused until it is done.
        """
        task = asyncio.get_running_loop().run_in_executor(self._pool, work)
        if self._hangs():
            self._leave_behind(task)
            return
        with contextlib.suppress(StorageLost):
            await self._result(task)

    def _leave_behind(self, task: asyncio.Future[T]) -> None:
        self._hangs = lambda: not task.done()
        task.add_done_callback(_ignore_late_error)

    async def _result(self, task: asyncio.Future[T], limit_s: float | None = None) -> T:
        limit_s = limit_s or self._limit_s
        task.add_done_callback(_ignore_late_error)  # the caller can be cancelled
        await asyncio.wait([task], timeout=limit_s)  # unlike `timeout`, it takes an answer that a busy loop sees late
        if not task.done():
            self._leave_behind(task)
            raise StorageLost(f"{self._name} has not responded for {limit_s:g} s")
        try:
            return task.result()
        except self._answers:
            raise
        except Exception as problem:  # whatever the storage contains
            raise StorageLost(f"{self._name}: {problem}") from problem


def _ignore_late_error(late: asyncio.Future[T]) -> None:
    """Read the error of work that ended too late, so that Python does not report it. The next work shows its effect."""
    if not late.cancelled():
        late.exception()

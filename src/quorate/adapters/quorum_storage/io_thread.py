"""Run blocking I/O on quorum storage or a witness share in a dedicated thread, with timeouts.

While an operation hangs, new operations fail immediately instead of piling up. Only cleanup operations are queued.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor  # noqa: TID251 - work on a storage keeps its order

from quorate.ports.quorum_storage import ClaimRefused, StorageLost


class StorageIoThread:
    """Runs blocking storage I/O in a dedicated thread, with timeouts. `name` appears in error messages."""

    def __init__(
        self, name: str, timeout_s: float, expected_errors: tuple[type[Exception], ...] = (ClaimRefused,)
    ) -> None:
        """`timeout_s` limits each operation. Errors other than `expected_errors` are raised as StorageLost."""
        self._name = name
        self._timeout_s = timeout_s
        self._pool = ThreadPoolExecutor(1, thread_name_prefix="quorum-storage")
        self._expected_errors: tuple[type[Exception], ...] = (StorageLost, *expected_errors)
        self._hangs: Callable[[], bool] = lambda: False

    async def run[T](self, work: Callable[[], T], limit_s: float | None = None) -> T:
        """Run blocking I/O in the storage's thread and return its result. `limit_s` overrides the timeout.

        Raises the errors in `expected_errors`, and StorageLost on any other failure or a timeout, so that malformed
        data on the storage cannot crash the daemon.
        """
        if self._hangs():
            raise StorageLost(f"{self._name} does not respond")
        return await self._result(asyncio.get_running_loop().run_in_executor(self._pool, work), limit_s)

    async def clean_up(self, work: Callable[[], object]) -> None:
        """Queue the cleanup function `work` behind all earlier operations, even hung ones. Ignore storage errors.

        Return when `work` is done or the storage is unresponsive. Other operations fail while `work` hangs.
        """
        task = asyncio.get_running_loop().run_in_executor(self._pool, work)
        if self._hangs():
            self._abandon(task)
            return
        with contextlib.suppress(StorageLost):
            await self._result(task)

    def _abandon[T](self, task: asyncio.Future[T]) -> None:
        self._hangs = lambda: not task.done()
        task.add_done_callback(_ignore_late_error)

    async def _result[T](self, task: asyncio.Future[T], timeout_s: float | None = None) -> T:
        timeout_s = timeout_s or self._timeout_s
        task.add_done_callback(_ignore_late_error)  # the caller can be cancelled
        await asyncio.wait([task], timeout=timeout_s)  # unlike `timeout`, accepts a result that a busy loop sees late
        if not task.done():
            self._abandon(task)
            raise StorageLost(f"{self._name} has not responded for {timeout_s:g} s")
        try:
            return task.result()
        except self._expected_errors:
            raise
        except Exception as problem:  # whatever the storage contains
            raise StorageLost(f"{self._name}: {problem}") from problem


def _ignore_late_error[T](late: asyncio.Future[T]) -> None:
    if not late.cancelled():
        late.exception()

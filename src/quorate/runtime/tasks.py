"""Start asyncio tasks so that no error goes unnoticed, and no minor error crashes the process.

Essential tasks belong to an `asyncio.TaskGroup`, where an error terminates the process. Other background tasks run
under a `Supervisor`, which logs the error and restarts the task.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import Any, Final

from quorate.runtime.clock import boot_time_s

MIN_RESTART_BACKOFF_S: Final = 0.25
MAX_RESTART_BACKOFF_S: Final = 30.0
"""Maximum restart backoff. The delay doubles with each error that occurs soon after a start."""
TASK_FAILURE_RETENTION_S: Final = 600.0

log: Final = logging.getLogger("quorate.tasks")
_running: Final = set[asyncio.Task[Any]]()
"""Strong references to running tasks. The event loop keeps only weak ones."""


def start_task[T](
    work: Coroutine[Any, Any, T], name: str, *, raises: type[Exception] | tuple[type[Exception], ...] = ()
) -> asyncio.Task[T]:
    """Run `work` in a new task, without restarts. The caller must cancel the task when it is no longer needed.

    Exceptions are logged, except for the types in `raises`, which the caller handles when awaiting the task.
    """

    def ended(task: asyncio.Task[T]) -> None:
        _running.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None and not isinstance(error, raises):
            log.error("the task '%s' has failed", name, exc_info=error)

    task = asyncio.create_task(work, name=name)
    _running.add(task)
    task.add_done_callback(ended)
    return task


def start_supervised(name: str, work: Callable[[], Awaitable[object]]) -> asyncio.Task[None]:
    """Start a background task that is restarted with backoff after an error. Errors are only logged."""
    return start_task(Supervisor().run(name, work), name)


async def first_completed[T](*coroutines: Coroutine[Any, Any, T]) -> T:
    """Run coroutines concurrently, and return the first result or raise the first error. Cancel the rest."""
    tasks = [start_task(work, "one of several", raises=Exception) for work in coroutines]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
    return next(task for task in tasks if task in done).result()


class Supervisor:
    """Isolates the errors of non-essential tasks from the rest of the process."""

    def __init__(self, now_s: Callable[[], float] = boot_time_s) -> None:
        self._now_s = now_s
        self._failed: dict[str, tuple[float, str]] = {}

    async def run(self, name: str, work: Callable[[], Awaitable[object]]) -> None:
        """Await `work()` until it returns normally, restarting it with backoff after each error."""
        pause_s = 0.0
        while True:
            began_s = self._now_s()
            with self.catch_errors(name):
                await work()
                return
            if (task := asyncio.current_task()) is not None and task.cancelling():
                raise asyncio.CancelledError  # an error during cancellation has masked the CancelledError
            has_worked = self._now_s() - began_s >= MAX_RESTART_BACKOFF_S
            pause_s = min(2 * pause_s, MAX_RESTART_BACKOFF_S) if pause_s and not has_worked else MIN_RESTART_BACKOFF_S
            await asyncio.sleep(pause_s)

    @contextlib.contextmanager
    def catch_errors(self, name: str) -> Iterator[None]:
        """Suppress an exception in this block, and log and record it as a failure of the task `name`."""
        try:
            yield
        except Exception as error:
            log.exception("the task '%s' has failed", name)
            cause: BaseException = error
            while isinstance(cause, ExceptionGroup):
                cause = cause.exceptions[0]
            self._failed[name] = self._now_s(), type(cause).__name__

    def failures(self) -> dict[str, str]:
        """Map each recently failed task to its exception's type. The message is omitted, as it may hold secrets."""
        since_s = self._now_s() - TASK_FAILURE_RETENTION_S
        return {name: error for name, (at_s, error) in sorted(self._failed.items()) if at_s > since_s}

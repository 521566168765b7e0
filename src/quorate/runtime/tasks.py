"""Start asyncio tasks so that no error stays unnoticed, and no unimportant error ends the process.

An essential task belongs to an `asyncio.TaskGroup`, and its error ends the process. All other work is supervised: its
error is logged and remembered, and the work starts again.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import Any, Final, TypeVar

from quorate.runtime.clock import boot_time_s

T = TypeVar("T")

FIRST_PAUSE_S: Final = 0.25
LONGEST_PAUSE_S: Final = 30.0
"""The pause before a task starts again doubles with each error that follows soon after the start, up to this length."""
REMEMBERED_S: Final = 600.0
"""For how long the last error of a task counts as a problem."""

log: Final = logging.getLogger("quorate.tasks")
_running: Final = set[asyncio.Task[Any]]()
"""The event loop itself does not keep its tasks from the garbage collector."""


def start_task(
    work: Coroutine[Any, Any, T], name: str, *, raises: type[Exception] | tuple[type[Exception], ...] = ()
) -> asyncio.Task[T]:
    """Run `work` once. The caller owns the task, and cancels it when it is not needed any more.

    `raises` are the errors that the caller handles when it awaits the task. Every other error is logged.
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
    """Start a task that starts again after an error, in a part that has no status in which the error could be shown."""
    return start_task(Supervisor().run(name, work), name)


async def first_of(*works: Coroutine[Any, Any, T]) -> T:
    """Return the result of the work that ends first, or raise its error. The other works have ended by then, too."""
    tasks = [start_task(work, "one of several", raises=Exception) for work in works]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
    return next(task for task in tasks if task in done).result()


class Supervisor:
    """Keeps the errors of work that is not essential away from the rest of the process."""

    def __init__(self, now_s: Callable[[], float] = boot_time_s) -> None:
        self._now_s = now_s
        self._failed: dict[str, tuple[float, str]] = {}

    async def run(self, name: str, work: Callable[[], Awaitable[object]]) -> None:
        """Await `work()`. After an error, pause and call it again. Return when it has ended without an error."""
        pause_s = 0.0
        while True:
            began_s = self._now_s()
            with self.contained(name):
                await work()
                return
            if (task := asyncio.current_task()) is not None and task.cancelling():
                raise asyncio.CancelledError  # the error came while the work was being cancelled, and has hidden that
            has_worked = self._now_s() - began_s >= LONGEST_PAUSE_S
            pause_s = min(2 * pause_s, LONGEST_PAUSE_S) if pause_s and not has_worked else FIRST_PAUSE_S
            await asyncio.sleep(pause_s)

    @contextlib.contextmanager
    def contained(self, name: str) -> Iterator[None]:
        """Log and remember an error in this block as an error of the task `name`, and go on after the block."""
        try:
            yield
        except Exception as error:
            log.exception("the task '%s' has failed", name)
            cause: BaseException = error
            while isinstance(cause, ExceptionGroup):
                cause = cause.exceptions[0]
            self._failed[name] = self._now_s(), type(cause).__name__

    def failures(self) -> dict[str, str]:
        """Return the class of the last error of each task that has failed lately. Its text could contain a secret."""
        since_s = self._now_s() - REMEMBERED_S
        return {name: error for name, (at_s, error) in sorted(self._failed.items()) if at_s > since_s}

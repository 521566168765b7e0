"""Call the methods of a resource's type, such as `online`, one at a time and with a timeout.

Only `terminate` does not wait for its turn: any calls in progress are canceled, so that it can start immediately.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
import traceback
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from typing import Any, Final

from quorate.model.resources.resource_type import UINT32_MAX
from quorate.resource_host.lifecycle.calls import CallTable
from quorate.resource_host.secret_registry import MAX_LOG_LINE_LENGTH
from quorate.resource_host.type_code import call_type_method, sanitize_report_text
from quorate.runtime.tasks import start_task
from quorate.sdk.resource_type import LogLevel, ResourceFailed, ResourceProblem

INFINITE_TIMEOUT_S: Final = 10.0 * 365 * 24 * 3600


class ResourceTypeCaller:
    """Serializes and tracks the calls into one resource's type. `log` writes to the cluster log."""

    def __init__(
        self, resource_id: str, table: CallTable, log: Callable[[str, LogLevel, str], None], deadlock_timeout_ms: int
    ) -> None:
        self._resource_id, self._table, self._log = resource_id, table, log
        self._lock = asyncio.Lock()
        self._running: set[asyncio.Task[Any]] = set()
        self.set_timeout(deadlock_timeout_ms)

    def set_timeout(self, deadlock_timeout_ms: int) -> None:
        """Set how long future method calls into the resource type may run before they count as hung."""
        self._timeout_s = INFINITE_TIMEOUT_S if deadlock_timeout_ms == UINT32_MAX else deadlock_timeout_ms / 1000
        self._table.timeouts_s[self._resource_id] = self._timeout_s

    def close(self) -> None:
        """Unregister this resource's call timeout from the watchdog thread, which detects hung calls."""
        self._table.timeouts_s.pop(self._resource_id, None)

    @contextlib.asynccontextmanager
    async def exclusive(self, name: str, *, pending: bool = False) -> AsyncIterator[None]:
        """Context manager for a resource type call: wait for earlier calls to finish, then monitor for a hang."""
        async with self._lock:
            with self.tracked(name, pending=pending):
                yield

    @contextlib.contextmanager
    def tracked(self, name: str, *, pending: bool = False) -> Iterator[None]:
        """Context manager for a resource type call: monitor for a hang, but allow concurrent calls."""
        with self._table.track(self._resource_id, name, self._timeout_s, pending=pending):
            yield

    def spawn(self, name: str, work: Coroutine[Any, Any, None]) -> None:
        """Run `work` in its own task, which `interrupt` can cancel."""
        _ = self._start(name, work)

    def _start[ResultT](
        self, name: str, work: Coroutine[Any, Any, ResultT], *raises: type[Exception]
    ) -> asyncio.Task[ResultT]:
        task = start_task(work, f"{name} {self._resource_id}", raises=raises)
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        return task

    async def call[ResultT](self, name: str, call: Callable[[], Awaitable[ResultT]]) -> ResultT:
        """Run one method of the resource type after earlier calls have finished, and return its result.

        Exceptions from the method propagate. Raises ResourceFailed if `interrupt` cancels the call.
        """

        async def work() -> ResultT:
            async with self.exclusive(name, pending=True):
                return await call_type_method(call)

        task = self._start(name, work(), Exception)
        await asyncio.wait({task})
        if task.cancelled():
            raise ResourceFailed(f"{name} was interrupted")
        return task.result()

    def interrupt(self) -> list[asyncio.Task[Any]]:
        """Cancel all running calls, and return their tasks, which can take time to finish."""
        cancelled = [task for task in self._running if not task.done()]
        for task in cancelled:
            task.cancel()
        self._table.mark_cancelled(self._resource_id)
        return cancelled

    def log_traceback(self, name: str) -> None:
        """Log the current exception and its traceback. `name` is the resource type's method that raised it."""
        if isinstance(problem := sys.exception(), ResourceProblem):  # not a bug: the type has said what is wrong
            self._log(self._resource_id, "error", sanitize_report_text(f"{name}: {problem}"))
            return
        *before, text = traceback.format_exc().splitlines(keepends=True)
        while before and len(before[-1] + text) < MAX_LOG_LINE_LENGTH - 20:  # whole lines, so that no secret is split
            text = before.pop() + text
        self._log(self._resource_id, "error", sanitize_report_text(f"{name}: …{text}"))

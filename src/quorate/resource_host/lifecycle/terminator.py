"""Terminate a resource by calling its type's `terminate` method, and retry until that succeeds.

Calls in progress, such as `online`, are canceled first. A canceled call can still start a program before it returns, so
`terminate` is repeated if such a call returns late.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final

from quorate.resource_host.lifecycle.type_calls import ResourceTypeCaller
from quorate.resource_host.type_code import call_type_method, sanitize_report_text
from quorate.sdk.resource_type import LogLevel, ResourceType

CANCEL_WAIT_TIMEOUT_S: Final = 0.05
"""How long to wait for the resource type's canceled calls before `terminate` is called.

It must be short: the profile `fast` allows only 100 ms for stopping resources after the lease has expired."""
TERMINATE_RETRY_INTERVAL_S: Final = 0.25
MAX_TERMINATE_FAILURES: Final = 4
"""If `terminate` fails this many times, the resource counts as unable to stop.

Its programs and addresses are then removed by force, or the failure is reported."""
SLOW_TERMINATE_RETRY_DELAY_S: Final = 2.0
"""The interval between further `terminate` calls after a failed stop.

An administrator may fix the cause in the meantime."""


class ResourceTerminator:
    """Stops one resource immediately, by calling its type's `terminate` method until that succeeds.

    The callback `force_cleanup` is the fallback: it removes the resource's programs and addresses, or raises OSError.
    """

    def __init__(
        self,
        kind: ResourceType,
        calls: ResourceTypeCaller,
        force_cleanup: Callable[[], Awaitable[None]],
        log: Callable[[LogLevel, str], None],
    ) -> None:
        self._type, self._calls, self._force_cleanup, self._log = kind, calls, force_cleanup, log
        self._problem = ""

    async def run(self, may_force: Callable[[], bool], on_failure: Callable[[str], None]) -> None:
        """Call the resource type's `terminate` until the resource has stopped completely.

        After several failures, if `may_force()` is True, kill the resource's programs and remove its addresses. If the
        resource has still not stopped, call `on_failure` with the reason, and keep retrying.
        """
        cancelled = self._calls.interrupt()
        if cancelled:
            await asyncio.wait(cancelled, timeout=CANCEL_WAIT_TIMEOUT_S)
        failures = 0
        while not await self._try_terminate(cancelled):
            failures += 1
            if failures >= MAX_TERMINATE_FAILURES and may_force() and await self._try_force_cleanup():
                return
            if failures >= MAX_TERMINATE_FAILURES:
                on_failure(self._problem)
            await asyncio.sleep(
                TERMINATE_RETRY_INTERVAL_S if failures < MAX_TERMINATE_FAILURES else SLOW_TERMINATE_RETRY_DELAY_S
            )

    async def _try_terminate(self, cancelled: list[asyncio.Task[Any]]) -> bool:
        """Call the resource type's `terminate` method. Return False if it raises an exception.

        `cancelled` holds the resource's interrupted calls. If any is still running, wait for it and terminate again.
        """
        with self._calls.tracked("terminate"):
            while True:
                unwound = all(task.done() for task in cancelled)
                try:
                    await call_type_method(self._type.terminate)
                except Exception as cause:  # noqa: BLE001 - a type may raise anything, and something of it may be left
                    self._calls.log_traceback("terminate")
                    self._problem = sanitize_report_text(cause)
                    return False
                if unwound:
                    return True
                await asyncio.wait(cancelled)

    async def _try_force_cleanup(self) -> bool:
        """Kill the resource's programs and remove its addresses. Return True if the resource is then fully stopped."""
        with self._calls.tracked("end by force"):
            try:
                await self._force_cleanup()
            except OSError as cause:
                self._problem = f"it cannot be killed: {cause}"
                return False
        has_ended = not self._type.manifest.changes_more
        done = "it was killed" if has_ended else "its processes were killed, but its other changes remain"
        self._log("warning", sanitize_report_text(f"{done}: {self._problem}"))
        return has_ended

"""End everything of a resource with `terminate` of its type, again and again until that has succeeded.

The other functions of the type are cancelled before. If one of them has not ended by then, `terminate` is called again
after its end, because it may have started a program in between.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final

from quorate.resource_host.lifecycle.type_calls import TypeCalls
from quorate.resource_host.type_code import call_type, readable
from quorate.sdk.resource_type import LogLevel, ResourceType

UNWIND_LIMIT_S: Final = 0.05
"""Seconds to wait for cancelled functions of the resource type before `terminate` is called.

This limit must be short, because the time for ending resources (G) is only 100 ms in the profile `fast`.
"""
TERMINATE_AGAIN_S: Final = 0.25
"""Seconds until a `terminate` that raised an exception is called again."""
FAILURES_MOST: Final = 4
"""If `terminate` fails this many times, the resource counts as impossible to stop.

The programs and addresses of such a resource are ended by force, or the failure is reported.
"""
STOP_FAILED_AGAIN_S: Final = 2.0
"""Seconds between further calls of `terminate` after a stop has failed.

A person may remove the cause in the meantime.
"""


class TypeEnd:
    """Ends everything of one resource.

    `end_by_force` ends its programs and addresses without the code of its type, and raises OSError if that fails.
    """

    def __init__(
        self,
        kind: ResourceType,
        calls: TypeCalls,
        end_by_force: Callable[[], Awaitable[None]],
        log: Callable[[LogLevel, str], None],
    ) -> None:
        self._type, self._calls, self._end_by_force, self._log = kind, calls, end_by_force, log
        self._problem = ""

    async def run(self, may_force: Callable[[], bool], on_failure: Callable[[str], None]) -> None:
        """Return when everything has ended.

        If `terminate` has failed several times, end the resource by force as soon as `may_force` returns True. If that
        is not allowed or not enough, call `on_failure` with the reason, and go on.
        """
        cancelled = self._calls.interrupt()
        if cancelled:
            await asyncio.wait(cancelled, timeout=UNWIND_LIMIT_S)
        failures = 0
        while not await self._ends(cancelled):
            failures += 1
            if failures >= FAILURES_MOST and may_force() and await self._has_ended_by_force():
                return
            if failures >= FAILURES_MOST:
                on_failure(self._problem)
            await asyncio.sleep(TERMINATE_AGAIN_S if failures < FAILURES_MOST else STOP_FAILED_AGAIN_S)

    async def _ends(self, cancelled: list[asyncio.Task[Any]]) -> bool:
        """Call `terminate` of the resource type. Return True if all programs and addresses of the resource have ended.

        If a cancelled function was still running, call `terminate` again after the end of that function.
        """
        with self._calls.listed("terminate"):
            while True:
                unwound = all(task.done() for task in cancelled)
                try:
                    await call_type(self._type.terminate)
                except Exception as cause:  # noqa: BLE001 - a type may raise anything, and something of it may be left
                    self._calls.log_traceback("terminate")
                    self._problem = readable(cause)
                    return False
                if unwound:
                    return True
                await asyncio.wait(cancelled)

    async def _has_ended_by_force(self) -> bool:
        """End the programs and addresses of the resource without its type, in the same way as at the end of a lease.

        Return True if resources of this type use nothing else that would have to be ended.
        """
        with self._calls.listed("end by force"):
            try:
                await self._end_by_force()
            except OSError as cause:
                self._problem = f"it cannot be killed: {cause}"
                return False
        has_ended = not self._type.manifest.changes_more
        done = "it was killed" if has_ended else "its processes were killed, but its other changes remain"
        self._log("warning", readable(f"{done}: {self._problem}"))
        return has_ended

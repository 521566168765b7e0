"""Protect a resource host from the code of resource types: from what it raises, and from what it reports.

Without this module, `sys.exit()` in one resource type would end the resource host, and a text that cannot be sent would
hide the states of all its resources from the service.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

from quorate.model.shown_text import without_error_codes
from quorate.runtime.clock import boot_time_s
from quorate.runtime.overriding import override

Result = TypeVar("Result")

UNMASKED_LIMIT: Final = 100_000
"""The longest text that the host keeps, in characters. `KnownSecrets` shortens it further, after it has masked it."""


class WouldEndHost(Exception):
    """Stands for an exception that Python does not treat as an error, such as SystemExit. The cause is that exception.

    The resource host handles it like any other exception of a resource type.
    """

    @override
    def __repr__(self) -> str:
        return repr(self.__cause__)


async def call_type(call: Callable[[], Awaitable[Result]]) -> Result:
    """Call a function of a resource type. Raise only exceptions that the resource host handles.

    CancelledError is passed on only if the resource host has cancelled the call. A resource type can also raise it by
    mistake, for example if it waits for a task that it has cancelled itself.
    """
    try:
        return await call()
    except (SystemExit, KeyboardInterrupt) as cause:
        raise WouldEndHost from cause
    except asyncio.CancelledError as cause:
        task = asyncio.current_task()
        if task is None or task.cancelling():
            raise
        raise WouldEndHost from cause


def readable(what: object) -> str:
    """Return something that a resource type reports as text that can be sent and is not too long.

    For an exception without a text, return its name.
    """
    try:
        text = str(what) or (repr(what) if isinstance(what, BaseException) else "")
    except Exception:  # noqa: BLE001 - the function __str__ of a resource type can raise anything
        text = type(what).__name__
    return without_error_codes(text)[:UNMASKED_LIMIT].encode(errors="replace").decode()


class Allowance:
    """Allows a number of reports in each period. So a resource type that reports without end does not slow the node."""

    def __init__(self, reports: int, period_s: float) -> None:
        self._reports = reports
        self._period_s = period_s
        self._period_began_s = 0.0
        self._used = 0

    def take(self) -> bool:
        """Return True if one more report is allowed now."""
        now_s = boot_time_s()
        if now_s >= self._period_began_s + self._period_s:
            self._period_began_s, self._used = now_s, 0
        self._used += 1
        return self._used <= self._reports

    @property
    def is_last(self) -> bool:
        """True if no further report is allowed in this period."""
        return self._used == self._reports

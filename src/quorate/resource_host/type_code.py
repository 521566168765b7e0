"""Protect a resource host from faulty resource types: unusual exceptions, bad messages and report floods.

Without this module, `sys.exit()` in one type would exit the resource host, and one unserializable message would hide
the states of all its resources from the daemon.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, override

from quorate.model.text.formatting import without_error_codes
from quorate.runtime.clock import boot_time_s

MAX_REPORTED_TEXT_LENGTH: Final = 100_000
"""The maximum length of a text from a resource type. It is truncated further after its secrets are masked."""


class WrappedBaseException(Exception):
    """Wraps a BaseException, such as SystemExit, that a resource type raised. That exception is its `__cause__`.

    The resource host handles it like any other exception from a resource type.
    """

    @override
    def __repr__(self) -> str:
        return repr(self.__cause__)


async def call_type_method[ResultT](call: Callable[[], Awaitable[ResultT]]) -> ResultT:
    """Call a method of a resource type, wrapping SystemExit and similar exceptions in WrappedBaseException.

    CancelledError is wrapped as well, unless the current task is really being canceled.
    """
    try:
        return await call()
    except (SystemExit, KeyboardInterrupt) as cause:
        raise WrappedBaseException from cause
    except asyncio.CancelledError as cause:
        task = asyncio.current_task()
        if task is None or task.cancelling():
            raise
        raise WrappedBaseException from cause


def sanitize_report_text(what: object) -> str:
    """Convert a value that a resource type reports into a serializable string of limited length.

    For an exception without a message, return its repr.
    """
    try:
        text = str(what) or (repr(what) if isinstance(what, BaseException) else "")
    except Exception:  # noqa: BLE001 - the function __str__ of a resource type can raise anything
        text = type(what).__name__
    return without_error_codes(text)[:MAX_REPORTED_TEXT_LENGTH].encode(errors="replace").decode()


class RateLimiter:
    """A fixed-window rate limiter. It prevents a flood of reports from a resource type from slowing the node."""

    def __init__(self, reports: int, period_s: float) -> None:
        self._reports = reports
        self._period_s = period_s
        self._period_began_s = 0.0
        self._used = 0

    def allow(self) -> bool:
        """Count one event, and return True if it is within the rate limit."""
        now_s = boot_time_s()
        if now_s >= self._period_began_s + self._period_s:
            self._period_began_s, self._used = now_s, 0
        self._used += 1
        return self._used <= self._reports

    @property
    def is_last(self) -> bool:
        """True if the last event has used up the current window's quota."""
        return self._used == self._reports

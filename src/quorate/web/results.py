"""Flash messages that show each user the result of their last change in the console.

A message appears on every page until it expires.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.problems import Problem
from quorate.runtime.tasks import start_task
from quorate.schema.changes import ChangeResponse
from quorate.web.daemon_client import RequestFailed

FLASH_MESSAGE_TTL_S: Final = 60.0


class OperationResult(LocalValue):
    """The outcome of a user's last operation in the console, shown as a flash message."""

    what: str
    """A description of the change, such as `Move web`."""
    outcome: str
    """`done`, `failed`, or another value if the change has not taken effect yet."""
    problems: tuple[Problem, ...] = ()
    undo: str = ""
    """The path of the dialog that undoes the change, or "" if that is impossible."""
    failure: str = "the cluster tries, but this prevents it"
    """The message to show if the outcome is `failed`."""


class FlashMessageStore:
    """Stores each session's flash message. Runs the callback `changed` when a pending operation finishes."""

    def __init__(self, changed: Callable[[], None]) -> None:
        self._changed = changed
        self._results: dict[str, tuple[float, OperationResult]] = {}
        self._followed = set[asyncio.Task[None]]()

    def record(self, session: str, result: OperationResult) -> None:
        """Store a session's flash message, and drop expired ones."""
        now_s = time.monotonic()
        self._results = {key: kept for key, kept in self._results.items() if kept[0] > now_s}
        self._results[session] = (now_s + FLASH_MESSAGE_TTL_S, result)

    def get(self, session: str) -> OperationResult | None:
        """Return a session's flash message, or None if there is none or it has expired."""
        until_s, result = self._results.get(session, (0.0, None))
        return result if until_s > time.monotonic() else None

    def follow(self, session: str, result: OperationResult, end: Awaitable[ChangeResponse]) -> None:
        """Store a pending operation's flash message, and update it when the awaitable `end` completes."""
        self.record(session, result)

        async def wait() -> None:
            with contextlib.suppress(
                RequestFailed
            ):  # the outcome stays unknown, so the page keeps showing it as pending
                made = await end
                if self.get(session) is result:
                    self.record(session, replace(result, outcome=made.outcome, problems=made.problems))
                    self._changed()

        task = start_task(wait(), "result")
        self._followed.add(task)
        task.add_done_callback(self._followed.discard)

    def close(self) -> None:
        """Cancel the tasks that wait for pending operations."""
        for task in self._followed:
            task.cancel()

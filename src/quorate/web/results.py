"""Flash messages that show each user the results of their changes in the console.

A message appears on every page while its change is under way, and for a minute afterwards.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.model.base import LocalValue, MutableState, replace
from quorate.model.problems import Problem
from quorate.runtime.tasks import start_task
from quorate.schema.changes import ChangeResponse
from quorate.web.daemon_client import RequestFailed

FLASH_MESSAGE_TTL_S: Final = 60.0
MAX_FOLLOW_S: Final = 12 * 3600.0
"""No session lasts longer."""
MAX_FAILED_POLLS: Final = 60
POLL_INTERVAL_S: Final = 1.0


class OperationResult(LocalValue):
    """The outcome of a user's last operation in the console, shown as a flash message."""

    what: str
    """A description of the change, such as `Move web`."""
    outcome: str
    """`done`, `failed`, `cancelled`, `pending`, `accepted` if nobody follows the change, or `unknown`."""
    problems: tuple[Problem, ...] = ()
    undo: str = ""
    """The path of the dialog that undoes the change, or "" if that is impossible."""
    failure: str = "the cluster tries, but this prevents it"
    """The message to show if the outcome is `failed`."""
    operation: str = ""
    """The id of the cluster's operation, if the change has started one."""
    progress: str = ""
    cancel: str = ""
    """The path of the dialog that cancels the operation, or ""."""

    @property
    def words(self) -> str:
        """Return the outcome as the page says it."""
        pending = f"under way, {self.progress}" if self.progress else "under way"
        known = {"failed": self.failure, "pending": pending, "unknown": "its result is not known"}
        return known.get(self.outcome, self.outcome)


class _Message(MutableState):
    session: str
    result: OperationResult
    until_s: float


class FlashMessageStore:
    """Stores each session's flash messages. Runs the callback `changed` when one changes by itself."""

    def __init__(self, changed: Callable[[], None]) -> None:
        self._changed = changed
        self._messages = list[_Message]()
        self._followed = set[asyncio.Task[None]]()

    def record(self, session: str, result: OperationResult) -> _Message:
        """Store a flash message. It replaces the session's other messages, except those of unfinished changes."""
        now_s = time.monotonic()
        message = _Message(session, result, math.inf if result.outcome == "pending" else now_s + FLASH_MESSAGE_TTL_S)
        kept = (one for one in self._messages if one.until_s > now_s)
        self._messages = [*(one for one in kept if one.session != session or one.until_s == math.inf), message]
        return message

    def get(self, session: str) -> tuple[OperationResult, ...]:
        """Return a session's flash messages, oldest first."""
        return tuple(one.result for one in self._messages if one.session == session and one.until_s > time.monotonic())

    def follow(self, session: str, result: OperationResult, poll: Callable[[], Awaitable[ChangeResponse]]) -> None:
        """Store the flash message of a pending change, and update it from `poll` until the change has ended."""
        task = start_task(self._follow(self.record(session, result), poll), "result")
        self._followed.add(task)
        task.add_done_callback(self._followed.discard)

    async def _follow(self, message: _Message, poll: Callable[[], Awaitable[ChangeResponse]]) -> None:
        failures, end_s = 0, time.monotonic() + MAX_FOLLOW_S
        while message.result.outcome == "pending":
            try:
                made, failures = await poll(), 0
                outcome, problems = str(made.outcome), made.problems
            except RequestFailed as refused:  # the daemon may restart meanwhile
                failures += 1
                is_final = failures > MAX_FAILED_POLLS or (refused.status < 500 and refused.status != 429)
                outcome, problems = "unknown" if is_final else "pending", refused.problems
            outcome = "unknown" if outcome == "pending" and time.monotonic() > end_s else outcome
            if (now := replace(message.result, outcome=outcome, problems=problems)) != message.result:
                message.result = now
                self._changed()
            if outcome == "pending":
                await asyncio.sleep(POLL_INTERVAL_S)
        message.until_s = time.monotonic() + FLASH_MESSAGE_TTL_S

    def close(self) -> None:
        """Cancel the tasks that wait for pending operations."""
        for task in self._followed:
            task.cancel()

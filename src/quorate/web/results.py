"""What has become of the last change that each person made in the console.

The next pages of the person show it for a while, so that nobody has to look for it.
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
from quorate.web.service import NotDone

SHOWN_S: Final = 60.0
"""How long the pages show a result."""


class Result(LocalValue):
    """What has become of a change."""

    what: str
    """The change in words, such as `Move web`."""
    outcome: str
    """`done`, `failed`, or another word if the change has not taken effect yet."""
    problems: tuple[Problem, ...] = ()
    undo: str = ""
    """The path of the dialog that takes the change back, or an empty text if that is not possible."""
    failure: str = "the cluster tries, but this prevents it"
    """What the pages say if the outcome is `failed`."""


class Results:
    """Remembers the last result of each session. `changed` is called when a result has changed later."""

    def __init__(self, changed: Callable[[], None]) -> None:
        self._changed = changed
        self._kept: dict[str, tuple[float, Result]] = {}
        self._followed = set[asyncio.Task[None]]()

    def note(self, session: str, result: Result) -> None:
        """Remember a result, and forget old ones."""
        now_s = time.monotonic()
        self._kept = {key: kept for key, kept in self._kept.items() if kept[0] > now_s}
        self._kept[session] = (now_s + SHOWN_S, result)

    def of(self, session: str) -> Result | None:
        """Return the result that the pages of a session show now."""
        until_s, result = self._kept.get(session, (0.0, None))
        return result if until_s > time.monotonic() else None

    def follow(self, session: str, result: Result, end: Awaitable[ChangeResponse]) -> None:
        """Remember a result that is not known yet, and later the answer `end`."""
        self.note(session, result)

        async def wait() -> None:
            with contextlib.suppress(NotDone):  # then nobody knows, and the page goes on to say that it is under way
                made = await end
                if self.of(session) is result:
                    self.note(session, replace(result, outcome=made.outcome, problems=made.problems))
                    self._changed()

        task = start_task(wait(), "result")
        self._followed.add(task)
        task.add_done_callback(self._followed.discard)

    def close(self) -> None:
        """Stop waiting for results."""
        for task in self._followed:
            task.cancel()

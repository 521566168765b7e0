"""Track the running calls of resource type methods, so that hung calls can be detected.

The event loop writes the table of calls, and the watchdog thread reads it. No lock is needed, because the entries are
immutable.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from contextlib import contextmanager

from quorate.model.base import LocalValue, replace
from quorate.runtime.clock import unfrozen_time_s


class RunningCall(LocalValue):
    """A resource type's method call in progress, with its start time and deadline.

    `deadline_s` is None for a long operation, such as a start, which may continue as long as it reports progress.
    """

    resource_id: str
    call: str
    since_s: float
    timeout_s: float
    deadline_s: float | None
    last_report: tuple[str, int] | None = None


class CallTable:
    """Tracks the running method calls into resource types, so that the watchdog thread can detect hangs."""

    def __init__(self) -> None:
        self._calls: dict[int, RunningCall] = {}
        self._numbers = itertools.count()
        self.timeouts_s: dict[str, float] = {}
        """The call timeout of each open resource.

        A type's task or callback can also block the event loop while none of its methods is running."""

    @contextmanager
    def track(self, resource_id: str, call: str, timeout_s: float, *, pending: bool = False) -> Iterator[None]:
        """Track a method call into a resource type, with its deadline, for the duration of the `with` block."""
        now_s = unfrozen_time_s()
        number = next(self._numbers)
        self._calls[number] = RunningCall(resource_id, call, now_s, timeout_s, None if pending else now_s + timeout_s)
        try:
            yield
        finally:
            del self._calls[number]

    def mark_cancelled(self, resource_id: str) -> None:
        """Give each canceled call of a resource a deadline, to detect calls that keep running after cancellation."""
        now_s = unfrozen_time_s()
        for number, call in list(self._calls.items()):
            if call.resource_id == resource_id and call.deadline_s is None:
                self._calls[number] = replace(call, deadline_s=now_s + call.timeout_s)

    def renew(self, resource_id: str, report: tuple[str, int]) -> None:
        """Extend the deadlines of a resource's running calls, if `report` differs from its last progress report."""
        now_s = unfrozen_time_s()
        for number, call in list(self._calls.items()):
            if call.resource_id == resource_id and call.deadline_s is not None and report != call.last_report:
                self._calls[number] = replace(call, deadline_s=now_s + call.timeout_s, last_report=report)

    def find_overdue(self, now_s: float) -> RunningCall | None:
        """Return a call that has exceeded its deadline, or None."""
        calls = list(self._calls.values())
        return next((call for call in calls if call.deadline_s is not None and now_s > call.deadline_s), None)

    def longest_running(self) -> RunningCall | None:
        """Return the call that has run longest. If the event loop hangs, this call is the likely cause."""
        return min(list(self._calls.values()), key=lambda call: call.since_s, default=None)

    def shortest_timeout_s(self) -> float | None:
        """Return the shortest timeout of all running calls, in seconds.

        If no call is running, use the call timeouts of all loaded resources. Return None if there are no resources.
        """
        running = [call.timeout_s for call in list(self._calls.values())]
        return min(running or self.timeouts_s.copy().values(), default=None)

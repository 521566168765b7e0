"""Run the watchdog thread, which ends the resource host if its event loop no longer works.

The watchdog thread watches the lease page (design §2(a)), the running calls, and the event loop itself (behaviours 04
§1.1). The thread checks them at the end of the lease, and at least every SLEEP_LIMIT_S seconds while a resource runs.

At the end of the lease, the sentinel has a moment to freeze this process. After it, the thread orders the event loop to
end all resources that were started under that lease. If a resource has not ended within the limit on the lease page,
the thread ends the resource host. The kernel then also ends the programs of the resources.

This process can be frozen between any two steps. So it always reads the clock before the lease: an old time with a new
lease ends nothing.

The thread also ends the resource host if a call into a resource type exceeds its time limit. The thread also ends the
resource host if the event loop does not answer for as long as the shortest limit of the running calls. Before the end,
the thread writes the stacks of all threads to standard error. The thread writes the name of the hanging call to a file
beside the socket.
"""

from __future__ import annotations

import asyncio
import faulthandler
import json
import os
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.resource_host.lifecycle.calls import CallTable, RunningCall
from quorate.runtime.clock import boot_time_s, running_time_s
from quorate.wire.host_channel import EXIT_DEADLOCK, EXIT_LEASE_OVER
from quorate.wire.lease_page import LeaseReader

SLEEP_LIMIT_S: Final = 0.05
"""The longest time, in seconds, between two checks of the watchdog thread.

The thread cannot sleep until the end of the lease, because the lease may be revoked earlier. A sleep also lasts longer
if the machine is suspended.
"""

IDLE_SLEEP_S: Final = 1.0
"""The time between two checks while no resource runs, in seconds. Only the limits of calls must be checked then."""

FREEZING_CHECK_S: Final = 0.001
PING_INTERVAL_S: Final = 0.5


class WatchdogThread:
    """Ends the resource host if its event loop no longer works.

    At the end of the lease, `on_lease_over` is called in the event loop with the ids of the resources that must end.
    `on_resumed` is called there after a suspension.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        calls: CallTable,
        lease: LeaseReader | None,
        hanging_call_path: Path,
        on_lease_over: Callable[[frozenset[str]], None],
        on_resumed: Callable[[], None] = lambda: None,
    ) -> None:
        self._loop = loop
        self._calls = calls
        self._lease = lease
        self._hanging_call_path = hanging_call_path
        self._on_lease_over = on_lease_over
        self._on_resumed = on_resumed
        self._suspended_s = 0.0
        self._started_under: dict[str, int] = {}
        """The resources that must end when the lease is over, each with the incarnation under which it was started."""
        self.periodic_calls: list[Callable[[float, float], None]] = []
        """Functions that the watchdog thread calls at each check, with the time and the seconds left of the lease.

        These functions must be quick, because the thread checks nothing while they run.
        """
        self._lease_left_s = SLEEP_LIMIT_S
        self._expired: frozenset[str] = frozenset()
        self._expired_since_s = 0.0
        self._ping_sent_s: float | None = None
        self._ping_answered_s = running_time_s()
        self.idle_sleep_s = IDLE_SLEEP_S
        self._stops = False
        self._woken = threading.Event()
        self._thread = threading.Thread(target=self._run, name="watchdog", daemon=True)  # noqa: TID251 - a guard

    def start(self) -> None:
        """Start the watchdog thread."""
        self._thread.start()

    def stop(self) -> None:
        """Stop the watchdog thread. The event loop may still be running."""
        self._stops = True
        self._woken.set()
        self._thread.join()

    def lease_is_valid(self) -> bool:
        """Return True if resources may come online now, and may start programs or add addresses."""
        while self._lease is not None:
            now_s, lease = boot_time_s(), self._lease.read()
            if not lease.lease_until_s <= now_s < lease.lease_until_s + lease.freezing_s:
                return lease.is_valid_at(now_s)
            time.sleep(FREEZING_CHECK_S)  # a refusal would be a failure, although the resource may only be frozen
        return True

    def add_resource(self, resource_id: str) -> None:
        """Note that a resource starts now, so that it must end when the present lease is over."""
        if resource_id not in self._started_under:
            # Note the incarnation now, not at the next check of the thread. At that time, the lease may already belong
            # to another incarnation.
            self._started_under[resource_id] = 0 if self._lease is None else self._lease.read().incarnation_hash
            if len(self._started_under) == 1:
                self._woken.set()

    def remove_resource(self, resource_id: str) -> None:
        """Note that all programs and addresses of a resource have ended."""
        self._started_under.pop(resource_id, None)

    def _run(self) -> None:
        while not self._stops:
            now_s = boot_time_s()
            sleep_s = min(SLEEP_LIMIT_S, self.check_lease(now_s))
            if (hanging_call := self.find_hanging_call(running_time_s())) is not None:
                self._deadlock(hanging_call, running_time_s())
            for periodic_call in self.periodic_calls:
                periodic_call(now_s, self._lease_left_s)
            if self._started_under:
                time.sleep(sleep_s)  # needs less processor time than a wait for an event
            elif self._woken.wait(self.idle_sleep_s):
                self._woken.clear()

    def check_lease(self, now_s: float) -> float:
        """Check the lease, and return how many seconds the thread may sleep until the next check of the lease.

        The watchdog thread calls this function at each check.
        """
        if self._lease is None:
            return SLEEP_LIMIT_S
        lease = self._lease.read()
        started = self._started_under.copy()
        # Each resource belongs to the incarnation under which it was started. When a new incarnation begins, no
        # resource may be running (design §4 rule 3).
        if lease.suspended_s != self._suspended_s:
            self._suspended_s = lease.suspended_s
            self._call_in_loop(self._on_resumed)
        waits_s = lease.lease_until_s + lease.freezing_s - now_s
        over = frozenset(one for one, under in started.items() if waits_s <= 0 or under != lease.incarnation_hash)
        self._lease_left_s = 0.0 if over else max(0.0, lease.lease_until_s - now_s)
        if not over:
            self._expired = over
            return max(waits_s, 0.001) if started else SLEEP_LIMIT_S
        if not self._expired:
            self._expired_since_s = now_s - lease.freezing_s
        if over - self._expired:
            self._call_in_loop(lambda: self._on_lease_over(over))
        self._expired = over
        if now_s > self._expired_since_s + lease.end_limit_s:
            _end(
                EXIT_LEASE_OVER,
                lambda: _print_error(
                    f"the lease has expired, but these resources are not stopped yet: {', '.join(sorted(over))}"
                ),
            )
        return 0.005

    def find_hanging_call(self, now_s: float) -> RunningCall | None:
        """Return the call that has exceeded its time limit or blocks the event loop; None if there is none.

        The watchdog thread calls this function at each check.
        """
        return self._calls.overdue(now_s) or self._check_loop(now_s)

    def _check_loop(self, now_s: float) -> RunningCall | None:
        if self._ping_sent_s is None:
            if now_s >= self._ping_answered_s + PING_INTERVAL_S:
                self._ping_sent_s = now_s
                self._call_in_loop(self._answer_ping)
            return None
        limit_s = self._calls.shortest_limit_s()
        if limit_s is None or now_s <= self._ping_sent_s + limit_s:
            return None
        no_call = RunningCall(" ".join(self._calls.limits_s), "a task or callback", self._ping_sent_s, limit_s, None)
        return self._calls.longest() or no_call

    def _answer_ping(self) -> None:
        self._ping_answered_s = running_time_s()
        self._ping_sent_s = None

    def _call_in_loop(self, call: Callable[[], None]) -> None:
        try:
            self._loop.call_soon_threadsafe(call)
        except RuntimeError:
            self._stops = True  # the loop is closed, because the host is ending

    def _deadlock(self, hanging_call: RunningCall, now_s: float) -> None:
        """Report which call hangs, then end the resource host."""
        lasted_s = round(now_s - hanging_call.since_s, 3)
        named = {"resource_id": hanging_call.resource_id, "call": hanging_call.call, "lasted_s": lasted_s}

        def write_report() -> None:
            self._hanging_call_path.write_text(json.dumps(named))
            _print_error(f"deadlock: {named}")
            faulthandler.dump_traceback(file=sys.stderr, all_threads=True)

        _end(EXIT_DEADLOCK, write_report)


def _print_error(text: str) -> None:
    print(f"quorate host: {text}", file=sys.stderr, flush=True)  # noqa: T201 - it has no other voice any more


def _end(code: int, write_report: Callable[[], None]) -> None:
    """End the resource host, even if `write_report` fails, for example because the disk is full."""
    try:
        write_report()
    finally:
        os._exit(code)

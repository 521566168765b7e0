"""The watchdog thread, which enforces the lease of this node inside the process that runs resources.

When the lease expires, the thread waits briefly, because the node's supervisor may be about to freeze this process.
Then the thread tells the event loop to terminate all resources. If they do not stop in time, the thread exits the
process, and the kernel kills the resources' programs (design §2(a)).

The thread always reads the clock first and the lease second. In the other order, a freeze between the two reads could
make a renewed lease look expired.

The thread also exits the process if a resource type's method or the event loop hangs. Before exiting, the thread dumps
all stacks to stderr and writes the hung call's name to a file.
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
from quorate.runtime.clock import boot_time_s, unfrozen_time_s
from quorate.wire.host_channel import EXIT_DEADLOCK, EXIT_LEASE_EXPIRED
from quorate.wire.lease_page import LeaseReader

MAX_LEASE_CHECK_INTERVAL_S: Final = 0.05
"""The maximum interval between two checks of the watchdog thread.

The thread cannot sleep until the lease expires, because the lease may be revoked earlier. A sleep also lasts longer
if the machine is suspended."""

IDLE_WATCHDOG_INTERVAL_S: Final = 1.0
"""The interval between checks while no resource runs. Only call timeouts need checking then."""

FREEZE_POLL_INTERVAL_S: Final = 0.001
EVENT_LOOP_PING_INTERVAL_S: Final = 0.5


class WatchdogThread:
    """Makes the resource host exit if its event loop hangs, or if resources outlive the node's lease.

    Both callbacks run in the event loop. `on_lease_expired` gets the ids of the resources to terminate. `on_resumed` is
    called when the process continues after it was frozen.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        calls: CallTable,
        lease: LeaseReader | None,
        hanging_call_path: Path,
        on_lease_expired: Callable[[frozenset[str]], None],
        on_resumed: Callable[[], None] = lambda: None,
    ) -> None:
        self._loop = loop
        self._calls = calls
        self._lease = lease
        self._hanging_call_path = hanging_call_path
        self._on_lease_expired = on_lease_expired
        self._on_resumed = on_resumed
        self._suspended_s = 0.0
        self._started_under: dict[str, int] = {}
        """The resources to terminate on lease expiry, each with the node's incarnation (membership period) at its
        start."""
        self.periodic_calls: list[Callable[[float, float], None]] = []
        """Callbacks that the watchdog thread runs at each check, with the current time and the remaining lease time.

        They must be quick, because the thread checks nothing while they run."""
        self._lease_left_s = MAX_LEASE_CHECK_INTERVAL_S
        self._expired: frozenset[str] = frozenset()
        self._expired_since_s = 0.0
        self._ping_sent_s: float | None = None
        self._pong_s = unfrozen_time_s()
        self.idle_sleep_s = IDLE_WATCHDOG_INTERVAL_S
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
        """Return True if the node's lease is valid, so that resources may start programs and add virtual IPs."""
        while self._lease is not None:
            now_s, lease = boot_time_s(), self._lease.read()
            if not lease.lease_until_s <= now_s < lease.lease_until_s + lease.freezing_s:
                return lease.is_valid_at(now_s)
            time.sleep(FREEZE_POLL_INTERVAL_S)  # a refusal would be a failure, although the resource may only be frozen
        return True

    def add_resource(self, resource_id: str) -> None:
        """Register a starting resource, which must be terminated when the current lease expires."""
        if resource_id not in self._started_under:
            # Record the incarnation now. By the thread's next check, the lease may belong to another incarnation.
            self._started_under[resource_id] = 0 if self._lease is None else self._lease.read().incarnation_hash
            if len(self._started_under) == 1:
                self._woken.set()

    def remove_resource(self, resource_id: str) -> None:
        """Unregister a resource whose programs and addresses are all gone."""
        self._started_under.pop(resource_id, None)

    def _run(self) -> None:
        while not self._stops:
            now_s = boot_time_s()
            sleep_s = min(MAX_LEASE_CHECK_INTERVAL_S, self.check_lease(now_s))
            if (hanging_call := self.find_hanging_call(unfrozen_time_s())) is not None:
                self._exit_on_deadlock(hanging_call, unfrozen_time_s())
            for periodic_call in self.periodic_calls:
                periodic_call(now_s, self._lease_left_s)
            if self._started_under:
                time.sleep(sleep_s)  # uses less CPU time than waiting for an event
            elif self._woken.wait(self.idle_sleep_s):
                self._woken.clear()

    def check_lease(self, now_s: float) -> float:
        """If the node's lease has expired, tell the event loop to terminate the resources.

        Exit the process if they do not stop in time. Return the seconds until the next check.
        """
        if self._lease is None:
            return MAX_LEASE_CHECK_INTERVAL_S
        lease = self._lease.read()
        started = self._started_under.copy()
        # Each resource belongs to the incarnation under which it was started. When a new incarnation begins, no
        # resource may be running (design §4 rule 3).
        if lease.suspended_s != self._suspended_s:
            self._suspended_s = lease.suspended_s
            self._call_in_loop(self._on_resumed)
        waits_s = lease.lease_until_s + lease.freezing_s - now_s
        expired = frozenset(one for one, under in started.items() if waits_s <= 0 or under != lease.incarnation_hash)
        self._lease_left_s = 0.0 if expired else max(0.0, lease.lease_until_s - now_s)
        if not expired:
            self._expired = expired
            return max(waits_s, 0.001) if started else MAX_LEASE_CHECK_INTERVAL_S
        if not self._expired:
            self._expired_since_s = now_s - lease.freezing_s
        if expired - self._expired:
            self._call_in_loop(lambda: self._on_lease_expired(expired))
        self._expired = expired
        if now_s > self._expired_since_s + lease.end_limit_s:
            _exit(
                EXIT_LEASE_EXPIRED,
                lambda: _print_error(
                    f"the lease has expired, but these resources are not stopped yet: {', '.join(sorted(expired))}"
                ),
            )
        return 0.005

    def find_hanging_call(self, now_s: float) -> RunningCall | None:
        """Return a call into a resource type that has timed out or is blocking the event loop, or None."""
        return self._calls.find_overdue(now_s) or self._check_loop(now_s)

    def _check_loop(self, now_s: float) -> RunningCall | None:
        if self._ping_sent_s is None:
            if now_s >= self._pong_s + EVENT_LOOP_PING_INTERVAL_S:
                self._ping_sent_s = now_s
                self._call_in_loop(self._pong)
            return None
        timeout_s = self._calls.shortest_timeout_s()
        if timeout_s is None or now_s <= self._ping_sent_s + timeout_s:
            return None
        no_call = RunningCall(
            " ".join(self._calls.timeouts_s), "a task or callback", self._ping_sent_s, timeout_s, None
        )
        return self._calls.longest_running() or no_call

    def _pong(self) -> None:
        self._pong_s = unfrozen_time_s()
        self._ping_sent_s = None

    def _call_in_loop(self, call: Callable[[], None]) -> None:
        try:
            self._loop.call_soon_threadsafe(call)
        except RuntimeError:
            self._stops = True  # the loop is closed, because the host is exiting

    def _exit_on_deadlock(self, hanging_call: RunningCall, now_s: float) -> None:
        lasted_s = round(now_s - hanging_call.since_s, 3)
        named = {"resource_id": hanging_call.resource_id, "call": hanging_call.call, "lasted_s": lasted_s}

        def write_report() -> None:
            self._hanging_call_path.write_text(json.dumps(named))
            _print_error(f"deadlock: {named}")
            faulthandler.dump_traceback(file=sys.stderr, all_threads=True)

        _exit(EXIT_DEADLOCK, write_report)


def _print_error(text: str) -> None:
    print(f"quorate host: {text}", file=sys.stderr, flush=True)  # noqa: T201 - it has no other voice any more


def _exit(code: int, write_report: Callable[[], None]) -> None:
    """Exit the resource host, even if `write_report` fails, for example because the disk is full."""
    try:
        write_report()
    finally:
        os._exit(code)

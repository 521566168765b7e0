"""What the watchdog thread of a host reports at each check of the lease and of the running calls.

`test_host_process` tests the thread itself.
"""

from __future__ import annotations

import asyncio
import queue
from collections.abc import Iterator
from pathlib import Path

import pytest

from quorate.resource_host.lifecycle.calls import CallTable
from quorate.resource_host.watchdog_thread import EVENT_LOOP_PING_INTERVAL_S, MAX_LEASE_CHECK_INTERVAL_S, WatchdogThread
from quorate.runtime.clock import boot_time_s
from quorate.wire.lease_page import LeaseReader, LeaseWriter

NOW_S = 1000.0
LONG_S = NOW_S + 60.0


class Watched:
    """The watchdog of a host without its thread. The test calls its checks."""

    def __init__(self, directory: Path, loop: asyncio.AbstractEventLoop) -> None:
        self.page = LeaseWriter(directory / "lease")
        self.page.write(1, LONG_S, stop_timeout_s=0.15)
        self.loop = loop
        self.calls = CallTable()
        self.reported: list[set[str]] = []
        lease = LeaseReader(directory / "lease")
        self.keeper = WatchdogThread(
            loop, self.calls, lease, directory / "offender", lambda over: self.reported.append(set(over))
        )

    def check(self, now_s: float = NOW_S) -> list[set[str]]:
        """Check the lease once, and return what was reported since the last check."""
        self.keeper.check_lease(now_s)
        self.loop.run_until_complete(asyncio.sleep(0))
        reported, self.reported = self.reported, []
        return reported


@pytest.fixture
def watched(tmp_path: Path) -> Iterator[Watched]:
    loop = asyncio.new_event_loop()
    yield Watched(tmp_path, loop)
    loop.close()


def test_resource_must_end_if_the_incarnation_in_which_it_started_has_ended(watched: Watched) -> None:
    assert watched.check() == []
    watched.keeper.add_resource("r")
    watched.page.write(2, LONG_S)  # before the thread has seen the first incarnation with a running resource
    watched.keeper.add_resource("s")
    watched.keeper.add_resource("r")  # reported again at each step of the resource; only its start counts
    assert watched.check() == [{"r"}]
    assert watched.check() == [], "it is told once"
    watched.keeper.remove_resource("r")
    watched.keeper.add_resource("r")
    assert watched.check() == [], "what starts again belongs to the new one"


def test_all_running_resources_must_end_when_the_lease_expires(watched: Watched) -> None:
    watched.keeper.add_resource("r")
    watched.keeper.add_resource("s")
    assert watched.keeper.check_lease(LONG_S - 2.0) == 2.0, "it looks again when the lease ends"
    assert watched.check(LONG_S) == [{"r", "s"}]
    for resource in ("r", "s"):
        watched.keeper.remove_resource(resource)
    assert watched.keeper.check_lease(LONG_S + 1.0) == MAX_LEASE_CHECK_INTERVAL_S
    watched.page.write(1, LONG_S + 60.0)
    watched.keeper.add_resource("s")
    assert watched.check(LONG_S + 1.0) == []
    watched.page.write(1, 0.0)
    assert watched.check(LONG_S + 1.0) == [{"s"}], "a second end is told as the first was"


def test_call_counts_as_hanging_as_soon_as_its_timeout_expires(watched: Watched) -> None:
    with watched.calls.track("r", "is_alive", 7.0):
        call = watched.calls.longest_running()
        assert call is not None
        assert watched.keeper.find_hanging_call(call.since_s + 7.0) is None
        assert watched.keeper.find_hanging_call(call.since_s + 7.001) == call


@pytest.mark.parametrize("blocks", [True, False], ids=["blocks the host", "waits"])
def test_start_keeps_other_resources_waiting_no_longer_than_its_timeout(watched: Watched, blocks: bool) -> None:
    """A start may take long, but not block the event loop.

    The timeout counts from the first ping without a response.
    """
    with watched.calls.track("r", "online", 7.0, pending=True):
        call = watched.calls.longest_running()
        assert call is not None
        pinged_s = call.since_s + EVENT_LOOP_PING_INTERVAL_S
        assert watched.keeper.find_hanging_call(pinged_s) is None
        assert watched.keeper.find_hanging_call(pinged_s + 7.0) is None
        if not blocks:
            watched.loop.run_until_complete(asyncio.sleep(0))
        assert watched.keeper.find_hanging_call(pinged_s + 7.001) == (call if blocks else None)


def test_sleeping_thread_watches_the_lease_as_soon_as_a_resource_starts(watched: Watched) -> None:
    checks = queue.SimpleQueue[float]()
    watched.page.write(1, boot_time_s() + 3600.0)
    watched.keeper.idle_sleep_s = 3600.0
    watched.keeper.periodic_calls.append(lambda now_s, _: checks.put(now_s))
    watched.keeper.start()
    try:
        checks.get(timeout=30)
        watched.keeper.add_resource("r")
        for _ in range(3):
            checks.get(timeout=30)
    finally:
        watched.keeper.remove_resource("r")
        watched.keeper.stop()

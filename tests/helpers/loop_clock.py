"""The clock of all event loops in a test process. It makes timeouts independent of the machine.

- Time in which the test waits for a CPU does not count. This includes its threads and its child processes.
- `leap` lets a timeout expire at the moment that the test chooses.
- In `virtual_time`, the clock jumps to the next timer as soon as all tasks wait.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import time
from collections.abc import AsyncIterator, Iterator
from selectors import BaseSelector, SelectorKey
from typing import Final
from weakref import WeakKeyDictionary

import pytest

CHECK_INTERVAL_S: Final = 0.05
SLOWEST: Final = 0.05
"""The clock never runs slower than this part of real time, so that every limit ends."""
MAX_CARRIED_S: Final = 1.0
SMALLEST_STEP_S: Final = 1e-7
"""Like a real clock, a running clock never shows the same time twice, so times keep the order of their events."""


def _read(path: str) -> list[bytes]:
    file = os.open(path, os.O_RDONLY)
    try:
        return os.read(file, 65_536).split()
    finally:
        os.close(file)


def _cpu_waits_s() -> dict[str, float]:
    """Return how long each thread of this process and of its descendants has waited for a CPU so far."""
    waits_s, processes = dict[str, float](), [os.getpid()]
    for process in processes:
        with contextlib.suppress(OSError):  # the process has ended
            for thread in os.listdir(f"/proc/{process}/task"):  # noqa: PTH208 - Path is too slow for a clock
                with contextlib.suppress(OSError, IndexError):
                    waits_s[thread] = int(_read(f"/proc/{process}/task/{thread}/schedstat")[1]) / 1e9
                    processes += map(int, _read(f"/proc/{process}/task/{thread}/children"))
    return waits_s


class _Clock:
    def __init__(self) -> None:
        self._shown_s = time.monotonic()
        self._start()

    def _start(self) -> None:
        self._runs, self._waits_s, self._checked_s = True, _cpu_waits_s(), time.monotonic()
        self._ahead_s = self._shown_s - self._checked_s
        self._carried_s = 0.0
        """The kernel reports a wait when it ends, so a wait can be longer than the time since the last check."""

    def now_s(self) -> float:
        if not self._runs:
            return self._shown_s
        real_s = time.monotonic()
        if (passed_s := real_s - self._checked_s) >= CHECK_INTERVAL_S:
            previous, self._waits_s, self._checked_s = self._waits_s, _cpu_waits_s(), real_s
            self._carried_s += max([0.0, *(wait_s - previous.get(one, 0.0) for one, wait_s in self._waits_s.items())])
            lost_s = min(self._carried_s, passed_s * (1 - SLOWEST))
            self._carried_s = min(self._carried_s - lost_s, MAX_CARRIED_S)
            self._ahead_s -= lost_s
        self._shown_s = max(self._shown_s + SMALLEST_STEP_S, real_s + self._ahead_s)
        return self._shown_s

    def leap(self, seconds: float) -> None:
        self._shown_s += seconds
        self._ahead_s += seconds

    @contextlib.contextmanager
    def stopped(self) -> Iterator[None]:
        assert self._runs, "the time is virtual already"
        self._runs = False
        try:
            yield
        finally:
            self._start()


_clocks = WeakKeyDictionary[asyncio.AbstractEventLoop, _Clock]()


def _clock_of(loop: asyncio.AbstractEventLoop) -> _Clock:
    if (clock := _clocks.get(loop)) is None:
        clock = _clocks[loop] = _Clock()
    return clock


def leap(seconds: float) -> None:
    """Move the clock of the running event loop forward. All limits within that time end, also those of the test."""
    _clock_of(asyncio.get_running_loop()).leap(seconds)


@contextlib.contextmanager
def virtual_time() -> Iterator[None]:
    """Let time pass only while all tasks of the running event loop wait. Then the clock jumps to the next timer.

    The clock does not wait for threads or other processes, so their timeouts can expire immediately.
    """
    loop = asyncio.get_running_loop()
    selector: BaseSelector = loop._selector
    select, clock = selector.select, _clock_of(loop)

    def select_or_leap(timeout: float | None = None) -> list[tuple[SelectorKey, int]]:
        ready = select(None if timeout is None else 0)
        if timeout and not ready:
            clock.leap(timeout + 1e-6)  # without the addition, rounding can keep the clock just before the timer
        return ready

    with clock.stopped(), pytest.MonkeyPatch.context() as patch:
        patch.setattr(selector, "select", select_or_leap)
        yield


async def pass_time(seconds: float) -> None:
    """Let the other tasks do everything that they would do in that time. This takes no real time."""
    with virtual_time():
        await asyncio.sleep(seconds)


@pytest.fixture
async def in_virtual_time() -> AsyncIterator[None]:
    """Run the whole test in virtual time."""
    with virtual_time():
        yield


def pytest_configure() -> None:
    """Give the clock to every event loop of this process."""
    asyncio.BaseEventLoop.time = lambda self: _clock_of(self).now_s()

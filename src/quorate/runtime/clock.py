"""The clock for all durations and deadlines."""

from __future__ import annotations

import time
from collections.abc import Callable

_frozen_time_source: list[Callable[[], float]] = []


def boot_time_s() -> float:
    """Return the seconds since the machine started, including the time in which it was suspended."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def set_frozen_time_source(total_s: Callable[[], float]) -> None:
    """Register a callback that returns how long this process was frozen while the node had no lease."""
    _frozen_time_source[:] = [total_s]


def total_frozen_s() -> float:
    """Return the total seconds for which this process was frozen because the node had lost its lease."""
    return _frozen_time_source[0]() if _frozen_time_source else 0.0


def unfrozen_time_s(clock: Callable[[], float] = boot_time_s) -> float:
    """Return `clock()` minus the seconds for which this process was frozen. Never use this for lease deadlines."""
    while True:
        before_s, now_s = total_frozen_s(), clock()
        if total_frozen_s() == before_s:
            return now_s - before_s

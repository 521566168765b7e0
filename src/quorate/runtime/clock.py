"""The clock for all durations and deadlines."""

from __future__ import annotations

import time


def boot_time_s() -> float:
    """Return the seconds since the machine started, including the time in which it was suspended."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)

"""Measure when the machine itself stalls, as a virtual machine does while its host is busy or moves it.

A process of its own sleeps for a moment, again and again, and notes each sleep that took too long. The time in which
it waited for a CPU does not count. So a machine that is only busy, also with our own tests, has no stalls.
"""

from __future__ import annotations

import contextlib
import os
import select
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from quorate.core.authority.timings import DEFAULT_TIMINGS, FREEZE_DEADLINE_FRACTION
from quorate.runtime.clock import boot_time_s

SLEEP_S: Final = 0.02
SHORTEST_STALL_S: Final = 0.25
"""With default timings, nodes suspect each other after 0.3 s without heartbeats, of which 0.1 s are the interval."""
FREEZE_STALL_S: Final = FREEZE_DEADLINE_FRACTION * DEFAULT_TIMINGS.ending_s
"""If a node stalls for this long when its lease expires, it kills its groups instead of freezing them."""


class Stall(NamedTuple):
    """The machine stalled for `length_s` seconds, until the boot time `ended_s`."""

    ended_s: float
    length_s: float

    def is_within(self, began_s: float, ended_s: float) -> bool:
        return began_s < self.ended_s and self.ended_s - self.length_s < ended_s


def read_stalls(path: Path) -> list[Stall]:
    return [Stall(*map(float, line.split())) for line in path.read_text().splitlines()]


@contextlib.contextmanager
def measuring_stalls(path: Path) -> Iterator[int]:
    """Append stalls to this file while the block runs. Yield the id of the measuring process."""
    path.touch()
    words = (sys.executable, "-m", __name__, path)
    # The process ends with its input, so also if we are killed. Ctrl-Z of a terminal must not look like a stall.
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as meter:
        assert meter.stdout is not None
        meter.stdout.readline()
        yield meter.pid


def _own_time_s() -> tuple[float, float]:
    """Return the boot time, and the same without the seconds that this process has waited for a CPU."""
    figures = Path("/proc/self/schedstat")
    while True:
        before, now_s, after = figures.read_text().split()[1], boot_time_s(), figures.read_text().split()[1]
        if before == after:  # otherwise we do not know if the wait was before or after the look at the clock
            return now_s, now_s - int(after) / 1e9


def _measure(path: Path) -> None:
    with path.open("a", buffering=1) as file:
        _, last_s = _own_time_s()
        os.write(sys.stdout.fileno(), b"measuring\n")
        has_ended = False
        while not has_ended:
            has_ended = bool(select.select([sys.stdin], [], [], SLEEP_S)[0])
            now_s, own_s = _own_time_s()
            if (length_s := own_s - last_s - SLEEP_S) >= FREEZE_STALL_S:
                file.write(f"{now_s} {length_s}\n")
                _, own_s = _own_time_s()  # a slow disk is no stall of the machine
            last_s = own_s


if __name__ == "__main__":
    _measure(Path(sys.argv[1]))

"""Measure a process's run-queue delay: how long it was runnable without getting a CPU.

The kernel adds a wait to /proc/<thread>/schedstat only after the wait ends. So if a thread is runnable and its counters
are unchanged, this module counts the time since the previous sample as delay. Without schedstats, the delay is 0.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

from quorate.adapters.process.proc import process_state


@dataclass(frozen=True, slots=True)
class _ThreadTimes:
    counters: tuple[int, ...]
    """CPU time in ns, completed run-queue wait in ns, and number of timeslices."""
    ready: bool
    since: float

    def waited_s(self, now: float) -> float:
        """Return the seconds that the thread has waited for a CPU, including the current wait."""
        on_cpu, waited, *_ = self.counters
        return waited / 1e9 + (now - self.since if self.ready and on_cpu > 0 else 0.0)


class CpuWaitMeter:
    """Measures how long one process has waited for a CPU.

    Call `total_s` regularly: an ongoing wait counts only from the first call that observes it.
    """

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._threads: dict[int, _ThreadTimes] = {}
        self._read_at = 0.0
        self._ended_s = 0.0

    def total_s(self, now: float) -> float:
        """Return the total run-queue delay of the process's threads until `now`, in seconds.

        The total includes threads that have exited since the first call, so it never decreases.
        """
        try:
            threads = [int(name) for name in os.listdir(f"/proc/{self._pid}/task")]  # noqa: PTH208 - names alone
        except OSError:
            threads = []
        found = {thread: self._read_thread(thread, now) for thread in threads}
        current = {thread: seen for thread, seen in found.items() if seen is not None}
        ended = self._threads.keys() - current.keys()
        self._ended_s += sum(self._threads[thread].waited_s(self._read_at) for thread in ended)
        self._threads, self._read_at = current, now
        return self._ended_s + sum(seen.waited_s(now) for seen in current.values())

    def _read_thread(self, thread: int, now: float) -> _ThreadTimes | None:
        try:
            counters = tuple(map(int, Path(f"/proc/{thread}/schedstat").read_text().split()))
        except OSError, ValueError:
            return None  # the thread has exited, or the kernel has no schedstats
        previous, ready = self._threads.get(thread), process_state(thread) == "R"
        unchanged = previous is not None and (previous.counters, previous.ready) == (counters, ready)
        return previous if unchanged else _ThreadTimes(counters, ready, now)

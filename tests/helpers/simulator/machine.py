"""Simulate what all processes of a node share: the clock, the power, the lease page and the watchdog of its machine."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

from quorate.core.authority.clock_gap import ClockOffset
from simulator.checkers import Checker
from simulator.fault_effects import Troubles
from simulator.timeline import Timeline

ProcessName = Literal["sentinel", "service", "host", "kernel"]
"""The processes of a simulated node that can stall.

The kernel stalls only together with the whole machine.
"""


class Machine:
    """Simulates one machine without its processes.

    `generation` counts how often the machine was switched on or off. Events from before the last switch are ignored.
    """

    def __init__(
        self, timeline: Timeline, number: int, rate: float, offset: float, *, checker: Checker, troubles: Troubles
    ) -> None:
        self.timeline = timeline
        self.number = number
        self.rate = rate
        self.offset = offset
        self.generation = 0
        self.powered = False
        self.frozen_until = 0.0
        self.paused_until: dict[ProcessName, float] = {"sentinel": 0.0, "service": 0.0, "host": 0.0, "kernel": 0.0}
        self.lease_until = 0.0
        """The end of the node's lease, which a real node keeps in shared memory."""
        self.granted_until = 0.0
        """The end of the real lease, if `lease_until` is later because the node keeps running; otherwise 0.0."""
        self.ending_s = 0.0
        """The time G that belongs to this lease."""
        self.freezing_s = 0.0
        """How long a resource host waits after the end of the lease, because the sentinel may freeze it."""
        self.host_clock_offset_s = 0.0
        """How far the hypervisor's clock is ahead of the true time. Scripts set this clock."""
        self._checker = checker
        self._troubles = troubles
        self._clock_stopped_at: float | None = None
        self._boots = 0

    @property
    def boot_id(self) -> str:
        """The id of the machine's present boot."""
        return f"boot-{self.number}-{self._boots}"

    # ---------------------------------------------------------------- time

    def clock(self) -> float:
        """Return the time of this node's clock, in seconds."""
        return self.offset + self.rate * (
            self.timeline.now if self._clock_stopped_at is None else self._clock_stopped_at
        )

    def host_clock_offset(self, resolution_s: float) -> ClockOffset:
        """Compare this node's clock with that of the hypervisor, which also runs while the machine is paused."""
        shown_s, now = self.timeline.now + self.host_clock_offset_s, self.clock()
        shown_s -= shown_s % resolution_s if resolution_s else 0.0
        return ClockOffset(shown_s - now, shown_s + resolution_s - now, now)

    def true_time(self, local: float) -> float:
        """Return the true time at which this node's clock shows `local`."""
        return (local - self.offset) / self.rate

    def resumes_at(self, process: ProcessName) -> float:
        """Return the time from which a process of this node can run.

        The returned time is in the past if the process can run now.
        """
        return max(self.frozen_until, self.paused_until[process])

    def running(self, process: ProcessName) -> bool:
        """Return True if a process of this node can run now."""
        return self.powered and self.timeline.now >= self.resumes_at(process)

    def when_running(self, process: ProcessName, action: Callable[[], None]) -> None:
        """Call `action` now, or as soon as `process` runs again."""
        if self.running(process):
            action()
        elif self.powered:
            delay = self.resumes_at(process) - self.timeline.now + 1e-4
            self.after(delay, lambda: self.when_running(process, action))

    def after(self, delay: float, action: Callable[[], None]) -> None:
        """Call `action` after `delay` seconds, unless the machine loses power before."""
        generation = self.generation

        def guarded() -> None:
            if self.generation == generation:
                action()

        self.timeline.at(self.timeline.now + max(delay, 0.0), guarded)

    def pause(self, process: ProcessName, for_s: float) -> None:
        """Stop a process (SIGSTOP), and continue it later (SIGCONT)."""
        self.paused_until[process] = max(self.paused_until[process], self.timeline.now + for_s)
        if process != "host":
            self._troubles.interrupt(self.number, for_s)
        if process == "sentinel":
            self._checker.acts_no_more(self.number)


class Watchdog:
    """Simulates the watchdog of a machine. Its timeout also runs while the machine stalls."""

    def __init__(self, machine: Machine, timeout_s: float, reset: Callable[[], None]) -> None:
        self._machine = machine
        self._timeout_s = timeout_s
        self._reset = reset
        self._signals = 0
        self.is_armed = False

    def signal(self) -> None:
        """Arm the watchdog, or start its time-out again."""
        self.is_armed = True
        self._signals += 1
        signals = self._signals
        self._machine.after(self._timeout_s, lambda: self._reset() if self._signals == signals else None)

    def disarm(self) -> None:
        """Disarm the watchdog, so that it does not reset the machine."""
        self.is_armed = False
        self._signals += 1

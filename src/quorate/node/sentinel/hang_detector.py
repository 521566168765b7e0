"""Decide whether the daemon hangs and must be killed (design §2).

The daemon counts as hung if it reports no progress for too long. Time spent waiting for a CPU extends the timeout by up
to `MAX_CPU_WAIT_S`, because a restart would not help on an overloaded machine.
"""

from __future__ import annotations

from typing import Final

DAEMON_START_TIMEOUT_S: Final = 20.0
MAX_CPU_WAIT_S: Final = 5.0
"""The maximum run-queue wait that extends the hang timeout. Beyond it, the daemon itself may be hogging the CPUs."""
CPU_CHECK_AT_TIMEOUT_FRACTION: Final = 0.4


class HangDetector:
    """Detects a hung daemon. All times are seconds since boot."""

    def __init__(self, hang_limit_s: float) -> None:
        self.hang_limit_s = hang_limit_s
        self._since = 0.0
        self._timeout_s: float | None = None
        self._wait_before_s: float | None = None
        """The process's total CPU wait at the first measurement of the current silence."""
        self._waited_s = 0.0

    def on_start(self, now: float) -> None:
        """Start monitoring a new daemon process, which has not shown progress yet."""
        self._reset(now)
        self._timeout_s = DAEMON_START_TIMEOUT_S

    def on_progress(self, now: float) -> None:
        """Reset the hang timer, because the daemon has reported progress."""
        if self._timeout_s is not None:
            self._reset(now)
            self._timeout_s = self.hang_limit_s

    def on_stall(self, now: float) -> None:
        """Reset the hang timer, because this process itself stalled and may have missed the daemon's keepalives."""
        self._reset(now)

    def stop_watching(self) -> None:
        """Stop monitoring the daemon until its next start, because it has exited or is being killed."""
        self._timeout_s = None

    def needs_cpu_wait(self, now: float) -> bool:
        """Return True if the daemon's progress report is overdue, so its run-queue wait must be measured."""
        return self._timeout_s is not None and now - self._since >= CPU_CHECK_AT_TIMEOUT_FRACTION * self.hang_limit_s

    def record_cpu_wait(self, total_s: float, now: float) -> None:
        """Record the total time that the daemon has spent waiting for a CPU since its start, in seconds."""
        if self._wait_before_s is None:
            self._wait_before_s = total_s
        # A CPU wait that began before the first measurement counts in full when it is over. But a wait is never longer
        # than the daemon's silence.
        waited_s = min(total_s - self._wait_before_s, now - self._since, MAX_CPU_WAIT_S)
        self._waited_s = max(self._waited_s, waited_s)  # a wait that is not over yet is estimated

    def deadline(self) -> float | None:
        """Return when to check the daemon next: first to measure its CPU wait, then to declare it hung."""
        if self._timeout_s is None:
            return None
        if self._wait_before_s is None:
            return self._since + CPU_CHECK_AT_TIMEOUT_FRACTION * self.hang_limit_s
        return self._since + self._timeout_s + self._waited_s

    def detect_hang(self, now: float) -> float | None:
        """Return the seconds since the daemon's last progress if a new hang is detected. Otherwise return None."""
        if self._timeout_s is None or now - self._since < self._timeout_s + self._waited_s:
            return None
        self.stop_watching()
        return now - self._since

    def _reset(self, now: float) -> None:
        self._since, self._wait_before_s, self._waited_s = now, None, 0.0

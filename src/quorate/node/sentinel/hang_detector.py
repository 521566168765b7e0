"""Decide if the service process hangs and must be killed (design §2).

The service hangs if it shows no progress for too long, or if it shows no progress after its start.

A service that is ready to run but gets no processor does not hang. A new process would wait for a processor just as
long. Therefore up to `PROCESSOR_WAIT_LIMIT_S` seconds of waiting for a processor do not count as silence. The caller
measures this waiting time only if `needs_processor_wait` returns True, which is after some silence. So the waiting time
of a healthy service is never measured.

The role of coordinator does not depend on this module. `core.authority.lease` releases the role of a silent coordinator
sooner, even if its service only waited for a processor. The sentinel loads this module, so this module uses only
Python's standard library.
"""

from __future__ import annotations

from typing import Final

START_LIMIT_S: Final = 20.0
"""A service that shows no progress within 20 s after its start hangs. A healthy service needs one second for its start.
"""
PROCESSOR_WAIT_LIMIT_S: Final = 5.0
"""The most seconds of waiting for a processor that do not count as silence of the service.

After a longer wait, the service process is replaced, because that process itself may keep the processors busy.
"""
SILENT_FRACTION: Final = 0.4
"""After silence for this part of the hang limit, the sentinel measures how long the service waits for a processor.

A healthy service reports progress more often.
"""


class HangDetector:
    """Detects if the service process hangs. All times are boot times in seconds."""

    def __init__(self, hang_limit_s: float) -> None:
        self.hang_limit_s = hang_limit_s
        self._since = 0.0
        self._limit_s: float | None = None
        self._wait_before_s: float | None = None
        """How long the process had waited for a processor, from its start to the first measurement in the present
        silence."""
        self._waited_s = 0.0

    def started(self, now: float) -> None:
        """Note that a service process was started. The new process has not shown progress yet."""
        self._begin(now)
        self._limit_s = START_LIMIT_S

    def progress(self, now: float) -> None:
        """Note that the service has shown progress."""
        if self._limit_s is not None:
            self._begin(now)
            self._limit_s = self.hang_limit_s

    def stalled(self, now: float) -> None:
        """Begin again after the sentinel itself did not run, as on a frozen machine.

        The service may have worked while the sentinel did not run, so silence in that time proves nothing.
        """
        self._begin(now)

    def stop_watching(self) -> None:
        """Stop watching the service until its next start, because its process has ended or is being ended."""
        self._limit_s = None

    def needs_processor_wait(self, now: float) -> bool:
        """Return True if the service is silent, so that the caller must measure how long it waits for a processor."""
        return self._limit_s is not None and now - self._since >= SILENT_FRACTION * self.hang_limit_s

    def note_processor_wait(self, total_s: float, now: float) -> None:
        """Take the measured number of seconds that the service has waited for a processor since its start."""
        if self._wait_before_s is None:
            self._wait_before_s = total_s
        # A wait for a processor that began before the first measurement counts completely when it is over. A wait is
        # never longer than the silence of the service.
        waited_s = min(total_s - self._wait_before_s, now - self._since, PROCESSOR_WAIT_LIMIT_S)
        self._waited_s = max(self._waited_s, waited_s)  # a wait that is not over yet is estimated

    def deadline(self) -> float | None:
        """Return when to check the service next: when its silence must be measured, and later when it is too long."""
        if self._limit_s is None:
            return None
        if self._wait_before_s is None:
            return self._since + SILENT_FRACTION * self.hang_limit_s
        return self._since + self._limit_s + self._waited_s

    def silent_s(self, now: float) -> float | None:
        """Return how long the service has been silent if it hangs, otherwise None.

        The function reports a hanging service only once. Afterwards the service process counts as ended.
        """
        if self._limit_s is None or now - self._since < self._limit_s + self._waited_s:
            return None
        self.stop_watching()
        return now - self._since

    def _begin(self, now: float) -> None:
        self._since, self._wait_before_s, self._waited_s = now, None, 0.0

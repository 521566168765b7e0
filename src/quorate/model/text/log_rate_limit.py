"""Rate-limit log lines by kind, so that a flood of messages cannot push older lines out of a log."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final

MAX_LINES_PER_PERIOD: Final = 10
"""How many lines of one kind are written within `RATE_LIMIT_PERIOD_S`."""
RATE_LIMIT_PERIOD_S: Final = 60.0


class LogRateLimiter:
    """Rate-limits each kind of log line separately. Memory grows with the number of kinds, so use few."""

    def __init__(self, max_lines: int = MAX_LINES_PER_PERIOD) -> None:
        self._max_lines = max_lines
        self._counted: dict[Hashable, tuple[float, int]] = {}
        """For each kind: the start of its current period, and its line count since then."""

    def admit(self, kind: Hashable, now_s: float) -> dict[str, int] | None:
        """Count a log line. Return None if it must be suppressed, or else extra fields to log with it.

        The only extra field is `left_out`: the number of lines that were suppressed in the previous period.
        """
        since_s, lines = self._counted.get(kind, (now_s, 0))
        left_out = 0
        if now_s - since_s >= RATE_LIMIT_PERIOD_S:
            since_s, lines, left_out = now_s, 0, max(lines - self._max_lines, 0)
        self._counted[kind] = since_s, lines + 1
        if lines >= self._max_lines:
            return None
        return {"left_out": left_out} if left_out else {}

"""Limit how many log lines of one kind are written, so that nobody can push older lines out of a log."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final

MAX_LINES: Final = 10
"""How many lines of one kind are written within `PERIOD_S`."""
PERIOD_S: Final = 60.0


class LineLimit:
    """Counts the lines of each kind. The number of kinds must be limited."""

    def __init__(self, most: int = MAX_LINES) -> None:
        self._most = most
        self._counted: dict[Hashable, tuple[float, int]] = {}
        """For each kind: when its present period began, and how many lines it has caused since then."""

    def admit(self, kind: Hashable, now_s: float) -> dict[str, int] | None:
        """Count a log line. Return the extra fields for this line, or None if it is over the limit.

        The first line of a period has the field `left_out`, if lines of the previous period were left out.
        """
        since_s, lines = self._counted.get(kind, (now_s, 0))
        left_out = 0
        if now_s - since_s >= PERIOD_S:
            since_s, lines, left_out = now_s, 0, max(lines - self._most, 0)
        self._counted[kind] = since_s, lines + 1
        if lines >= self._most:
            return None
        return {"left_out": left_out} if left_out else {}

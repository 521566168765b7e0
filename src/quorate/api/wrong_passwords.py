"""Delay the attempts to sign in from an address that has sent wrong passwords.

A name alone is never blocked: otherwise, anybody could lock an administrator out.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

FREE_ATTEMPTS: Final = 3
"""Wrong passwords from one address that cause no delay."""
LONGEST_DELAY_S: Final = 60
FORGET_S: Final = 3600.0
"""The wrong passwords of an address are forgotten so many seconds after the last one."""
REMEMBERED_SOURCES: Final = 1000


class WrongPasswords:
    """Counts wrong passwords by address and name. The times come from a clock that never jumps."""

    def __init__(self) -> None:
        self._by_source: dict[str, tuple[Counter[str], float]] = {}
        """For each address: the wrong passwords by name, and the time of the last one. The oldest comes first."""

    def wait_s(self, source: str, now_s: float) -> float:
        """Return how many seconds an address must still wait. Its wrong passwords for all names count together."""
        by_name, last_s = self._by_source.get(source, (Counter[str](), now_s))
        beyond = by_name.total() - FREE_ATTEMPTS
        return max(last_s + min(1 << beyond, LONGEST_DELAY_S) - now_s, 0.0) if beyond > 0 else 0.0

    def add(self, source: str, name: str, now_s: float) -> None:
        """Count a wrong password. `name` is empty if no person has the name that was typed."""
        by_name, last_s = self._by_source.pop(source, (Counter[str](), now_s))
        if now_s - last_s >= FORGET_S:
            by_name.clear()
        by_name[name] += 1
        self._by_source[source] = by_name, now_s
        if len(self._by_source) > REMEMBERED_SOURCES:
            del self._by_source[next(iter(self._by_source))]

    def forgive(self, source: str, name: str) -> None:
        """Forget the wrong passwords for one name, because the right one came. Guesses for other names still count."""
        if source in self._by_source:
            del self._by_source[source][0][name]

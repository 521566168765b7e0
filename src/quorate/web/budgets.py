"""Limit how long the service works for the console.

Some views of a large cluster take the service half a second or more. So in a large cluster that changes all the time,
the pages show a state that is some seconds old. Single changes show at once.
"""

from __future__ import annotations

import asyncio
from typing import Final

SHARE: Final = 0.02
"""The largest part of the time in which the service works on one view in the long run."""
SHARES: Final = {"/v1/forecast": 0.1}
"""The same for views that a worker process makes. Their time includes its start."""
MOST_S: Final = 5.0
"""A request that took longer has waited for something, such as a majority. The service did not work all this time."""
BURST_S: Final = 30.0
"""So much of the time in which a view should not be asked for can be used in advance."""
Key = tuple[str, ...]
"""The path of a view and its parameters."""


class Budgets:
    """Remembers how long the service has worked on each view."""

    def __init__(self) -> None:
        self._paid_until_s: dict[Key, float] = {}
        """For each view, the time until which the service should do nothing more for it."""

    def add(self, key: Key, began_s: float, ended_s: float) -> None:
        """Remember that the service has worked on a view between these times of the event loop."""
        self._paid_until_s[key] = max(began_s, self._paid_until_s.get(key, 0.0)) + min(
            ended_s - began_s, MOST_S
        ) / SHARES.get(key[0], SHARE)

    def wait_s(self, *key: str) -> float:
        """Return how long it takes until the view may be asked for again."""
        now_s = asyncio.get_running_loop().time()
        return max(self._paid_until_s.get(key, 0.0) - BURST_S - now_s, 0.0)

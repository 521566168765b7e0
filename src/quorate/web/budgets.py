"""Limits how much of the daemon's time the console may use.

Some views of a large cluster take the daemon half a second or more. So if a large cluster changes constantly, pages lag
by a few seconds. Isolated changes appear immediately.
"""

from __future__ import annotations

import asyncio
from typing import Final

DEFAULT_SHARE: Final = 0.02
"""Maximum sustained fraction of the daemon's time for one view."""
WORKER_SHARES: Final = {"/v1/forecast": 0.1}
"""The fractions for views that a worker process computes. Their time includes the worker's startup."""
MAX_CHARGE_S: Final = 5.0
"""Cap on the time charged for one request. A slower one was waiting, e.g. for a majority, not working."""
BURST_S: Final = 30.0
"""Burst allowance: how much waiting time a view may owe before it is throttled."""
ViewKey = tuple[str, ...]
"""A view's path and query parameters."""


class ViewBudgets:
    """Tracks the daemon time spent on each view."""

    def __init__(self) -> None:
        self._paid_until_s: dict[ViewKey, float] = {}
        """Per view, the time until which its budget is used up."""

    def charge(self, key: ViewKey, began_s: float, ended_s: float) -> None:
        """Charge a view for the daemon's work between these two event loop times."""
        self._paid_until_s[key] = max(began_s, self._paid_until_s.get(key, 0.0)) + min(
            ended_s - began_s, MAX_CHARGE_S
        ) / WORKER_SHARES.get(key[0], DEFAULT_SHARE)

    def wait_s(self, *key: str) -> float:
        """Return the seconds until the view may be requested again."""
        now_s = asyncio.get_running_loop().time()
        return max(self._paid_until_s.get(key, 0.0) - BURST_S - now_s, 0.0)

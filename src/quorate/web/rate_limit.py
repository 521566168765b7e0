"""Rate-limits the web console's API requests, so that each endpoint uses only a small part of the daemon's time.

In a large cluster, one request can take half a second. The limit allows bursts, so pages normally update immediately.
If the cluster changes constantly, page updates are delayed by a few seconds.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.schema import api

MAX_DAEMON_TIME_FRACTION: Final = 0.02
MAX_TIME_FRACTION_BY_PATH: Final = {api.FORECAST.path: 0.1}
"""Time shares of the endpoints that a worker process computes. Their time includes the worker's startup."""
MAX_CHARGED_DURATION_S: Final = 5.0
"""Maximum time charged for one request. A slower one was blocked, e.g. waiting for quorum, not computing."""
BURST_ALLOWANCE_S: Final = 30.0
ViewKey = tuple[str, ...]
"""The path and query parameters of an API request."""


class EndpointRateLimiter:
    """A rate limiter per API endpoint, based on the time that the daemon took for previous requests."""

    def __init__(self) -> None:
        self._paid_until_s: dict[ViewKey, float] = {}
        """Per view, the time until which its budget is used up."""

    def charge(self, key: ViewKey, began_s: float, ended_s: float) -> None:
        """Charge a request's duration to the budget of its endpoint. The times are event loop times."""
        self._paid_until_s[key] = max(began_s, self._paid_until_s.get(key, 0.0)) + min(
            ended_s - began_s, MAX_CHARGED_DURATION_S
        ) / MAX_TIME_FRACTION_BY_PATH.get(key[0], MAX_DAEMON_TIME_FRACTION)

    def wait_s(self, *key: str) -> float:
        """Return the seconds until the rate limit allows another request to this endpoint."""
        now_s = asyncio.get_running_loop().time()
        return max(self._paid_until_s.get(key, 0.0) - BURST_ALLOWANCE_S - now_s, 0.0)

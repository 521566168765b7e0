"""Fetches the cluster state for `quorate top` in the background.

Each cluster event triggers a full refresh. Between events, a small request checks once per second that the displayed
state is still current.
"""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import time
from collections.abc import Callable
from typing import Final

from quorate.client import AsyncCluster, CallFailed
from quorate.model.base import LocalValue, replace
from quorate.model.base import replace as with_fields
from quorate.model.problems import Problem, Refused
from quorate.output.cluster_summary import ClusterSummary, summarize
from quorate.output.times import DisplayClock
from quorate.schema import api
from quorate.schema.history import PastChanges
from quorate.schema.incidents import IncidentList
from quorate.schema.objects import ClusterStatus, Freshness, WhoAmI
from quorate.schema.previews import Forecast

FRESHNESS_CHECK_INTERVAL_S: Final = 1.0
RETRY_INTERVAL_S: Final = 0.5
MAX_REFRESH_DUTY_CYCLE: Final = 0.25
"""Maximum fraction of a node's time that refreshes may use. In large clusters, one takes seconds."""
MAX_FORECAST_DUTY_CYCLE: Final = 0.1
FRESHNESS_CHECK_TIMEOUT_S: Final = 5.0


class FetchedState(LocalValue):
    """The API responses of the last full refresh."""

    status: ClusterStatus
    me: WhoAmI
    incidents: IncidentList
    read_s: float
    """The monotonic time when `status` was last known to be the current state."""


class ClusterFeed:
    """Fetches the cluster state for `quorate top` in the background. Use it from one event loop."""

    def __init__(self, cluster: AsyncCluster, updated: Callable[[], None]) -> None:
        """Initialize the feed without fetching yet. The callback `updated` is called when the fetched data changes."""
        self._cluster, self._updated = cluster, updated
        self._changed, self._forecast_is_due, self._history_is_due = asyncio.Event(), asyncio.Event(), asyncio.Event()
        self.state: FetchedState | None = None
        self.forecast: Forecast | None = None
        """The predicted effects of each possible failure. None until the first forecast has arrived."""
        self.changes: PastChanges | None = None
        """The latest configuration changes. None until the first response. Without a majority, they are not renewed."""
        self.problems: tuple[Problem, ...] = ()
        """Why the last request failed. Empty if it did not."""

    def summary(self) -> ClusterSummary | None:
        """Return a summary of the last fetched cluster state, including its age, or None before the first response."""
        known = self.state
        if known is None:
            return None
        status, as_of = known.status, known.status.as_of
        age_s = as_of.age_s + time.monotonic() - known.read_s
        me = with_fields(known.me, as_of=with_fields(as_of, age_s=age_s))
        clock = DisplayClock(dt.datetime.now(dt.UTC), str(status.properties.get("time_zone") or ""))
        forecast = self.forecast or Forecast(as_of=as_of, losses=())
        return summarize(status, me, forecast, known.incidents, clock)

    async def run(self) -> None:
        """Keep fetching the cluster's state, its events, its history and its failover forecast, until canceled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._refresh_loop())
            tasks.create_task(self._forecast_loop())
            tasks.create_task(self._history_loop())
            tasks.create_task(self._watch_events())

    async def _refresh_loop(self) -> None:
        while True:
            self._changed.clear()
            try:
                self.state, self.problems = await _read_state(self._cluster), ()
                self._forecast_is_due.set()
                self._history_is_due.set()
                self._updated()
                await asyncio.sleep((time.monotonic() - self.state.read_s) * (1 / MAX_REFRESH_DUTY_CYCLE - 1))
                while not await _wait_for_event(self._changed, FRESHNESS_CHECK_INTERVAL_S) and await self._is_current():
                    self._updated()
            except (CallFailed, Refused) as failure:
                self.problems = tuple(failure.problems)
                self._updated()
                await asyncio.sleep(RETRY_INTERVAL_S)

    async def _is_current(self) -> bool:
        found = await self._cluster.call(api.LIST_NODES(), timeout_s=FRESHNESS_CHECK_TIMEOUT_S)
        assert self.state is not None
        status = self.state.status
        if _position(found.as_of) != _position(status.as_of) or found.nodes != status.nodes:
            return False
        self.state = replace(self.state, status=with_fields(status, as_of=found.as_of), read_s=time.monotonic())
        return True

    async def _forecast_loop(self) -> None:
        while True:
            await self._forecast_is_due.wait()
            self._forecast_is_due.clear()
            began_s = time.monotonic()
            with contextlib.suppress(CallFailed, Refused):  # the other requests report the failure
                self.forecast = await self._cluster.call(api.FORECAST())
                self._updated()
            await asyncio.sleep((time.monotonic() - began_s) * (1 / MAX_FORECAST_DUTY_CYCLE - 1))

    async def _history_loop(self) -> None:
        # Only the history needs the cluster database. A node without a majority must still show what it knows.
        while True:
            await self._history_is_due.wait()
            self._history_is_due.clear()
            with contextlib.suppress(CallFailed, Refused):  # the status reports the failure
                self.changes = await self._cluster.call(api.LIST_HISTORY(limit=6))
                self._updated()

    async def _watch_events(self) -> None:
        while True:
            with contextlib.suppress(CallFailed, Refused):  # the other requests report the failure
                async for _ in self._cluster.watch():
                    self._changed.set()
            await asyncio.sleep(RETRY_INTERVAL_S)


async def _read_state(cluster: AsyncCluster) -> FetchedState:
    me = await cluster.call(api.WHO_AM_I())  # not timed: it includes the connection setup
    began_s = time.monotonic()
    return FetchedState(
        status=await cluster.status(),
        me=me,
        incidents=await cluster.call(api.LIST_INCIDENTS()),
        read_s=began_s,
    )


def _position(as_of: Freshness) -> tuple[str, int, int]:
    return as_of.answered_by, as_of.generation, as_of.revision


async def _wait_for_event(event: asyncio.Event, timeout_s: float) -> bool:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            return await event.wait()
    return False

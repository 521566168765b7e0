"""Keeps what the screen shows up to date.

Each event of the cluster is followed by a full read. Each second, a small request checks that the answer is still the
current state. So the screen can say how old everything is, also if the node does not answer any more.
"""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import time
from collections.abc import Callable
from typing import Final

from quorate.client import AsyncCluster, CallFailed
from quorate.client.connection import FORECAST_TIMEOUT_S
from quorate.model.base import LocalValue, replace
from quorate.model.base import replace as with_fields
from quorate.model.problems import Problem, Refused
from quorate.output.cluster_summary import ClusterSummary, summarize
from quorate.output.times import Clock
from quorate.schema.history import PastChanges
from quorate.schema.incidents import IncidentList
from quorate.schema.objects import AsOf, ClusterStatus, NodeList, WhoAmI
from quorate.schema.previews import Forecast

CHECK_S: Final = 1.0
"""The time between two checks that the screen shows the current state."""
RETRY_S: Final = 0.5
READ_SHARE: Final = 0.25
"""The largest share of the time in which a node works for this screen. In large clusters, one read takes seconds."""
FORECAST_SHARE: Final = 0.1
ANSWER_TIMEOUT_S: Final = 5.0
"""After this time without an answer to a small request, the connection counts as lost."""


class Answers(LocalValue):
    """The last answers of the cluster."""

    status: ClusterStatus
    me: WhoAmI
    incidents: IncidentList
    changes: PastChanges
    read_s: float
    """The monotonic time when `status` was last known to be the current state."""


class Feed:
    """The state of the cluster for the screen. Use it from one event loop."""

    def __init__(self, cluster: AsyncCluster, updated: Callable[[], None]) -> None:
        """Prepare to read. `updated` is called after each change of what is known."""
        self._cluster, self._updated = cluster, updated
        self._changed, self._is_new = asyncio.Event(), asyncio.Event()
        self.answers: Answers | None = None
        self.forecast: Forecast | None = None
        """What the next loss would do. None until the cluster has worked it out for the first time."""
        self.problems: tuple[Problem, ...] = ()
        """Why the last request failed. Empty if it did not."""

    def summary(self) -> ClusterSummary | None:
        """Return what to show now, with its current age. Return None before the first answer."""
        known = self.answers
        if known is None:
            return None
        status, as_of = known.status, known.status.as_of
        age_s = as_of.age_s + time.monotonic() - known.read_s
        me = with_fields(known.me, as_of=with_fields(as_of, age_s=age_s))
        clock = Clock(dt.datetime.now(dt.UTC), str(status.properties.get("time_zone") or ""))
        forecast = self.forecast or Forecast(as_of=as_of, losses=())
        return summarize(status, me, forecast, known.incidents, clock)

    async def run(self) -> None:
        """Read until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._read())
            tasks.create_task(self._forecast())
            tasks.create_task(self._follow())

    async def _read(self) -> None:
        """Read everything after each event, and whenever a check finds another state."""
        while True:
            self._changed.clear()
            try:
                self.answers, self.problems = await _read_everything(self._cluster), ()
                self._is_new.set()
                self._updated()
                await asyncio.sleep((time.monotonic() - self.answers.read_s) * (1 / READ_SHARE - 1))
                while not await _is_set(self._changed, CHECK_S) and await self._is_current():
                    self._updated()
            except (CallFailed, Refused) as failure:
                self.problems = tuple(failure.problems)
                self._updated()
                await asyncio.sleep(RETRY_S)

    async def _is_current(self) -> bool:
        """Ask for the nodes alone, and return True if nothing has changed since the last full read."""
        found = await self._cluster.fetch(NodeList, "nodes", timeout_s=ANSWER_TIMEOUT_S)
        assert self.answers is not None
        status = self.answers.status
        if _position(found.as_of) != _position(status.as_of) or found.nodes != status.nodes:
            return False
        self.answers = replace(self.answers, status=with_fields(status, as_of=found.as_of), read_s=time.monotonic())
        return True

    async def _forecast(self) -> None:
        """Ask for a new forecast after each full read."""
        while True:
            await self._is_new.wait()
            self._is_new.clear()
            began_s = time.monotonic()
            with contextlib.suppress(CallFailed, Refused):  # the other requests say so
                self.forecast = await self._cluster.fetch(Forecast, "forecast", timeout_s=FORECAST_TIMEOUT_S)
                self._updated()
            await asyncio.sleep((time.monotonic() - began_s) * (1 / FORECAST_SHARE - 1))

    async def _follow(self) -> None:
        """Ask for everything again after each event of the cluster."""
        while True:
            with contextlib.suppress(CallFailed, Refused):  # the other requests say so
                async for _ in self._cluster.watch():
                    self._changed.set()
            await asyncio.sleep(RETRY_S)


async def _read_everything(cluster: AsyncCluster) -> Answers:
    me = await cluster.fetch(WhoAmI, "me")  # the first request also connects, which takes time, but no work of the node
    began_s = time.monotonic()
    return Answers(
        status=await cluster.status(),
        me=me,
        incidents=await cluster.fetch(IncidentList, "incidents"),
        changes=await cluster.fetch(PastChanges, "history", query={"limit": "6"}),
        read_s=began_s,
    )


def _position(as_of: AsOf) -> tuple[str, int, int]:
    return as_of.answered_by, as_of.generation, as_of.revision


async def _is_set(event: asyncio.Event, timeout_s: float) -> bool:
    """Wait until the event is set, but not longer than the limit."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            return await event.wait()
    return False

"""Limits what a failover of Redis can lose to the changes of the last 3 s.

A replica that falls behind stops counting as a follower. The cluster records that, and a failover then no longer trusts
it. If the last one falls behind and nothing is recorded, as while the cluster database is down, the primary refuses
writes.

Redis's own `min-replicas-max-lag` cannot do that. It counts a replica that sends confirmations, however old the changes
that it confirms, and also one on which the cluster does not rely. And it refuses writes as soon as a replica restarts.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from typing import Final

from quorate.resources.redis.controlled_server import CommandFailed, ControlledServer
from quorate.resources.redis.state import RedisState
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.tasks import start_supervised

MAX_WRITE_LAG_S: Final = 1.8
"""The lag at which writes are refused. A change is up to a second old when the lag begins to count."""
MAX_FOLLOWER_LAG_S: Final = 1.4
"""Replicas confirm once a second. The rest of `MAX_WRITE_LAG_S` is the time to record that a replica is behind."""
DOUBTFUL_LAG_S: Final = 0.7
"""A replica with this lag can reach `MAX_WRITE_LAG_S` before the resource host asks again."""
LAG_POLL_INTERVAL_S: Final = 0.1
REFUSAL_POLL_INTERVAL_S: Final = 0.5


class ReplicaLags:
    """Measures for how long each replica has lacked changes that the primary was seen to have."""

    def __init__(self) -> None:
        self._samples = deque[tuple[float, int]]()
        """The times at which the primary was seen, with its replication offset."""
        self._confirmed = dict[str, int]()

    def note(self, now_s: float, state: RedisState) -> None:
        """Remember the offsets of the primary and of its connected replicas."""
        self._samples.append((now_s, state.offset))
        self._confirmed |= state.followers
        while len(self._samples) > 1 and self._samples[1][0] < now_s - MAX_WRITE_LAG_S:
            self._samples.popleft()

    def of(self, node: str, now_s: float) -> float:
        """Return the lag of a replica in seconds. Above `MAX_WRITE_LAG_S`, it is only a lower bound."""
        confirmed = self._confirmed.get(node, -1)
        return next((now_s - seen_s for seen_s, offset in self._samples if offset > confirmed), 0.0)


class LossLimit:
    """Watches the replicas of one primary, from its promotion until `close`."""

    def __init__(self, server: ControlledServer, name: str) -> None:
        self._server = server
        self._lags = ReplicaLags()
        self._members: tuple[str, ...] = ()
        self._task = start_supervised(f"loss limit of {name}", self._watch)

    async def rely_on(self, members: tuple[str, ...]) -> None:
        """Accept writes only while one of `members` keeps up, or always if there is none. May raise CommandFailed."""
        self._members = members
        await self._server.refuse_writes(self._time_left_s() <= 0)

    async def followers(self) -> dict[str, int]:
        """Return the confirmed offset of each replica that keeps up. May raise CommandFailed.

        If the last member is falling behind, wait for the outcome, so that the cluster drops it before writes fail.
        """
        until_s = unfrozen_time_s() + MAX_FOLLOWER_LAG_S - DOUBTFUL_LAG_S
        while True:
            offsets, now_s = (await self._measure()).followers, unfrozen_time_s()
            lags = {node: self._lags.of(node, now_s) for node in offsets}
            least_s = min((lags[node] for node in self._members if node in lags), default=0.0)
            if now_s > until_s or not DOUBTFUL_LAG_S < least_s <= MAX_FOLLOWER_LAG_S:
                return {node: offset for node, offset in offsets.items() if lags[node] <= MAX_FOLLOWER_LAG_S}
            await asyncio.sleep(LAG_POLL_INTERVAL_S)

    async def close(self) -> None:
        """Stop watching."""
        self._task.cancel()
        await asyncio.wait({self._task})

    async def _watch(self) -> None:
        while self._server.running:
            with contextlib.suppress(CommandFailed):  # a server that does not respond acknowledges nothing
                if self._time_left_s() <= 0:
                    await self._measure()
                await self._server.refuse_writes(self._time_left_s() <= 0)
            await asyncio.sleep(left_s if (left_s := self._time_left_s()) > 0 else REFUSAL_POLL_INTERVAL_S)

    async def _measure(self) -> RedisState:
        state = await self._server.offsets()
        self._lags.note(unfrozen_time_s(), state)
        return state

    def _time_left_s(self) -> float:
        now_s = unfrozen_time_s()
        return MAX_WRITE_LAG_S - min((self._lags.of(node, now_s) for node in self._members), default=0.0)

"""Manages a PostgreSQL primary's synchronous standbys, and reports which standbys are in sync."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Final

from quorate.model.base import replace
from quorate.resources.postgresql.config.configuration import (
    NONEXISTENT_STANDBY_NAME,
    STANDBY_NAME_PREFIX,
    ReplicationConfig,
    slot_name,
    standby_name,
    sync_standby_names,
)
from quorate.resources.postgresql.replication.lag import LagTracker
from quorate.resources.postgresql.replication.live_config import LiveConfigManager
from quorate.resources.postgresql.server import statements
from quorate.resources.postgresql.server.postmaster import Server
from quorate.resources.progress import report_waiting
from quorate.runtime.clock import unfrozen_time_s
from quorate.sdk.replicated_type import MembersDoNotFollow
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, Context

STANDBY_CATCH_UP_TIMEOUT_S: Final = 60.0
STANDBY_CONNECT_TIMEOUT_S: Final = 5.0
MAX_SYNC_LAG_BYTES: Final = 128 << 20
MAX_REJOIN_LAG_BYTES: Final = 16 << 20
"""A standby stops being synchronous when its replay lags the best ones by more than `MAX_SYNC_LAG_BYTES`. It becomes
synchronous again once the lag is within `MAX_REJOIN_LAG_BYTES`."""


def caught_up_standbys(applied: Mapping[str, int], members: Collection[str], num_sync: int) -> set[str]:
    """Return the standbys whose replay lag is small enough for them to be synchronous.

    `applied` maps each standby to its replay LSN, and `members` names the current synchronous standbys. Lag is measured
    against the `num_sync` most advanced of these, which always qualify, so that commits can complete. Lag matters
    because a failover waits for WAL replay.
    """
    best = min(sorted((end for node, end in applied.items() if node in members), reverse=True)[:num_sync], default=0)
    return {
        node
        for node, end in applied.items()
        if best - end <= (MAX_SYNC_LAG_BYTES if node in members else MAX_REJOIN_LAG_BYTES)
    }


class SyncStandbyManager:
    """The synchronous standbys of a primary. All methods raise QueryFailed or ResourceFailed."""

    def __init__(self, context: Context, server: Server, setting: LiveConfigManager) -> None:
        self.problem = ""
        """A warning about a session that has impersonated a standby since this primary started, or ""."""
        self.lags = LagTracker()
        self._context, self._server, self._setting = context, server, setting
        self._names: tuple[str, ...] = ()
        self._num_sync = 0
        self._unprotected_until = 0
        """Commits up to this LSN may have been acknowledged without waiting for the synchronous standbys."""

    async def admit_clients(self, names: tuple[str, ...], num_sync: int, end: int) -> None:
        """Admit clients to a new primary once `num_sync` of the standbys in `names` have flushed WAL up to `end`.

        If `names` has fewer than `num_sync` entries, admit clients immediately; their commits then block.
        """
        self._names, self._num_sync, self._unprotected_until = names, num_sync, 0
        self.problem, self.lags = "", LagTracker()
        if num_sync <= len(names):
            await self._wait_for(end)
        await self._setting.load(replace(self._wanted(), admits_clients=True))
        if wrong := await self._server.query(statements.HBA_ERRORS_QUERY):
            raise CannotComeOnlineAnywhere(f"access has a wrong line: {wrong[0][0]}")

    def _wanted(self) -> ReplicationConfig:
        slots = tuple(map(slot_name, self._names)) if self._server.syncs_slots else ()
        wanted = sync_standby_names(self._standbys(self._names), self._num_sync)
        wanted = wanted if self._num_sync <= len(self._names) else NONEXISTENT_STANDBY_NAME
        return replace(self._setting.current, sync_standby_names=wanted, standby_slots=slots, is_primary=True)

    def _standbys(self, nodes: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(map(standby_name, nodes))

    async def _wait_for(self, end: int) -> None:
        names, num_sync = self._standbys(self._names), self._num_sync
        nodes, now = ", ".join(self._names), asyncio.get_running_loop().time
        began_s = connected_s = now()
        while num_sync:
            report_waiting(self._context, f"waiting until {num_sync} of the nodes {nodes} follow")
            ((count,),) = await self._server.query(*statements.wait_for_standbys_sql(names, num_sync, end))
            if int(count) >= num_sync:
                return
            if len(await self._server.query(statements.connected_standbys_query(names))) >= num_sync:
                connected_s = now()
            if now() > min(began_s + STANDBY_CATCH_UP_TIMEOUT_S, connected_s + STANDBY_CONNECT_TIMEOUT_S):
                raise MembersDoNotFollow(
                    f"too few replicas follow the new primary (it waited for {nodes}); it starts again without them"
                )

    async def configure(self, names: tuple[str, ...], num_sync: int) -> None:
        """Set the synchronous standbys. Commits block briefly, until all backends have dropped the old setting."""
        self._names, self._num_sync = names, num_sync
        if self._setting.is_active(self._wanted()):
            return
        if num_sync:
            end = await self._setting.block_commits()
            if self._setting.was_overridden:
                self._unprotected_until = max(self._unprotected_until, end)
        await self._setting.load(self._wanted())
        self._setting.was_overridden = False
        if 0 < num_sync <= len(names):
            await self._server.query(*statements.unblock_commits_sql(self._standbys(names)))

    async def followers(self) -> Mapping[str, int]:
        """Return the flush LSN of each standby that is in sync, by node name.

        A standby is in sync if its lag is small and it has every commit that was acknowledged without a standby. As a
        side effect, undo ALTER SYSTEM changes to the settings that the cluster manages.
        """
        await self._terminate_impostors()
        await self._setting.check()
        await self.configure(self._names, self._num_sync)
        positions = await self._server.query(statements.REPLAY_LSNS_QUERY)
        applied = {name.removeprefix(STANDBY_NAME_PREFIX): int(lsn) for _, name, lsn in positions if name}
        self.lags.record(int(positions[0][0]), applied, unfrozen_time_s())
        rows = [
            (node, flush_lsn, end)
            for name, flush_lsn, end in await self._server.query(statements.STREAMING_STANDBYS_QUERY)
            if name in self._standbys((node := name.removeprefix(STANDBY_NAME_PREFIX),))
        ]
        has = {node: int(on_disk) for node, on_disk, _ in rows if int(on_disk) >= self._unprotected_until}
        applied = {node: int(end) for node, _, end in rows if node in has}
        return {node: has[node] for node in caught_up_standbys(applied, self._names, self._num_sync)}

    async def _terminate_impostors(self) -> None:
        """Terminate sessions that pose as a synchronous standby, and record the highest LSN that they confirmed.

        Until it restarts, PostgreSQL acknowledges commits below that LSN without waiting for any standby. So a real
        standby counts as in sync only after it has reached that LSN.
        """
        for user, address, confirmed, _ in await self._server.query(statements.TERMINATE_SPOOFED_STANDBYS_SQL):
            ((end,),) = await self._server.query(statements.FLUSH_LSN_QUERY)
            self._unprotected_until = max(self._unprotected_until, int(confirmed), int(end))
            self.problem = (
                f"the user {user} at {address} has posed as a replica, so commits may not wait for the real ones; "
                "take the right REPLICATION from this user, then take the resource offline and online"
            )
            self._context.log(f"ending a session: {self.problem}", level="warning")

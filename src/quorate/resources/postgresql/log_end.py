"""Finds the end of the log of a running server."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from quorate.resources.postgresql.positions import (
    PRIMARY_IDENTITY,
    STANDBY_IDENTITY,
    STATE_QUERY,
    LogState,
    entry_end,
    place_text,
    read_state,
)
from quorate.resources.postgresql.server import TELLS_TIMELINE, Server
from quorate.resources.postgresql.session import QueryFailed, QueryRefused
from quorate.resources.postgresql.statements import RELEASE_REPLAY, newest_file
from quorate.sdk.replicated_type import ReplicaPosition

LIMIT_S: Final = 1.0
"""The longest wait until the end is known."""
INTERVAL_S: Final = 0.01


class ServerLog:
    """The log of a running server."""

    def __init__(self, server: Server) -> None:
        self.refusal = ""
        """Why the server has refused the last question. Empty if it has answered, or if it is only starting."""
        self._server = server

    async def state(self, *, standby: bool = False) -> LogState | None:
        """Return what a primary or a standby says about its log, or None if it does not answer."""
        identity, kind = (STANDBY_IDENTITY, TELLS_TIMELINE) if standby else (PRIMARY_IDENTITY, "")
        try:
            rows = await self._server.query(STATE_QUERY, identity, kind=kind)
        except QueryFailed as problem:
            is_refused = isinstance(problem, QueryRefused)
            self.refusal = f"PostgreSQL does not say what it has: {problem}" if is_refused else ""
            return None
        self.refusal = ""
        return read_state(rows)

    async def end_of_primary(self) -> ReplicaPosition | None:
        """Return the end of an entry that is on the disk. Normally the newest one is written after a moment."""
        newest, deadline_s = 0, asyncio.get_running_loop().time() + LIMIT_S
        while asyncio.get_running_loop().time() < deadline_s:
            state = await self.state()
            if state is None or state.on_disk is None:
                return None
            newest = newest or entry_end(state.newest)
            if newest <= state.on_disk:
                return ReplicaPosition(state.data, (state.generation, newest))
            await asyncio.sleep(INTERVAL_S)
        return None

    async def end_of_standby(self, *, follows: bool) -> LogState | None:
        """Return the state of a standby when it has applied everything on its disk.

        If it follows a primary, it may have more. Otherwise a failover may wait for it, so readers must give way.
        Return None if that takes too long.
        """
        deadline_s = asyncio.get_running_loop().time() + LIMIT_S
        while asyncio.get_running_loop().time() < deadline_s:
            state = await self.state(standby=True)
            if state is not None and state.is_standby and await self._is_end(state, follows=follows):
                return state
            if self.refusal:
                return None
            if state is not None and not follows:
                with contextlib.suppress(QueryFailed):
                    await self._server.query(RELEASE_REPLAY)
            await asyncio.sleep(INTERVAL_S)
        return None

    async def _is_end(self, state: LogState, *, follows: bool) -> bool:
        if state.on_disk is None:  # it has received nothing since its start
            return state.waits
        if follows or state.newest >= state.on_disk:
            return True
        # What it has received last may be the beginning of an entry, which will never be complete.
        try:
            found = await self._server.query(newest_file(state.newest))
        except QueryFailed:
            return False
        ((file,),) = found
        if not file:
            return True
        path = f"{self._server.settings.data_folder}/pg_wal/{file}"
        end = await self._server.run("pg_waldump", "--limit", "1", "--start", place_text(state.newest), path)
        return end.exit_code == 1  # it has found no whole entry; after any other end, that is not known

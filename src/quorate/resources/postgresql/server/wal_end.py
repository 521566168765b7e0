"""Finds the end of a running server's WAL."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from quorate.resources.postgresql.server.positions import (
    PRIMARY_IDENTITY_QUERY,
    STANDBY_IDENTITY_QUERY,
    WAL_STATUS_QUERY,
    WalStatus,
    format_lsn,
    parse_wal_status,
    round_lsn_out_of_page_header,
)
from quorate.resources.postgresql.server.postmaster import REPLICATION_CONNINFO, Server
from quorate.resources.postgresql.server.session import QueryFailed, QueryRejected
from quorate.resources.postgresql.server.statements import UNBLOCK_REPLAY_SQL, newest_segment_query
from quorate.sdk.replicated_type import ReplicaPosition

FIND_WAL_END_TIMEOUT_S: Final = 1.0
WAL_POLL_INTERVAL_S: Final = 0.01


class WalInspector:
    """Queries the WAL position of a running server."""

    def __init__(self, server: Server) -> None:
        self.refusal = ""
        """Why the server rejected the last query. Empty if it responded, or if it is just starting up."""
        self._server = server

    async def state(self, *, standby: bool = False) -> WalStatus | None:
        """Return the WAL state of a primary or standby, or None if it does not respond."""
        identity, kind = (STANDBY_IDENTITY_QUERY, REPLICATION_CONNINFO) if standby else (PRIMARY_IDENTITY_QUERY, "")
        try:
            rows = await self._server.query(WAL_STATUS_QUERY, identity, kind=kind)
        except QueryFailed as problem:
            is_refused = isinstance(problem, QueryRejected)
            self.refusal = f"PostgreSQL does not say what it has: {problem}" if is_refused else ""
            return None
        self.refusal = ""
        return parse_wal_status(rows)

    async def end_of_primary(self) -> ReplicaPosition | None:
        """Wait until the newest WAL record is flushed, and return its end position. Return None on timeout."""
        newest, deadline_s = 0, asyncio.get_running_loop().time() + FIND_WAL_END_TIMEOUT_S
        while asyncio.get_running_loop().time() < deadline_s:
            state = await self.state()
            if state is None or state.flush_lsn is None:
                return None
            newest = newest or round_lsn_out_of_page_header(state.newest_lsn)
            if newest <= state.flush_lsn:
                return ReplicaPosition(state.system_id, (state.generation, newest))
            await asyncio.sleep(WAL_POLL_INTERVAL_S)
        return None

    async def end_of_standby(self, *, follows: bool) -> WalStatus | None:
        """Wait until a standby has replayed all its WAL, and return its WAL status; None on timeout.

        Queries that block replay are terminated, because they could delay a failover. Set `follows` if the standby is
        streaming from a primary: replay lag is then accepted, and no query is terminated.
        """
        deadline_s = asyncio.get_running_loop().time() + FIND_WAL_END_TIMEOUT_S
        while asyncio.get_running_loop().time() < deadline_s:
            state = await self.state(standby=True)
            if state is not None and state.is_standby and await self._is_end(state, follows=follows):
                return state
            if self.refusal:
                return None
            if state is not None and not follows:
                with contextlib.suppress(QueryFailed):
                    await self._server.query(UNBLOCK_REPLAY_SQL)
            await asyncio.sleep(WAL_POLL_INTERVAL_S)
        return None

    async def _is_end(self, state: WalStatus, *, follows: bool) -> bool:
        if state.flush_lsn is None:  # it has received nothing since its start
            return state.is_waiting
        if follows or state.newest_lsn >= state.flush_lsn:
            return True
        # The last data received may be the start of a WAL record that will never be complete.
        try:
            found = await self._server.query(newest_segment_query(state.newest_lsn))
        except QueryFailed:
            return False
        ((file,),) = found
        if not file:
            return True
        path = f"{self._server.settings.data_directory}/pg_wal/{file}"
        result = await self._server.run("pg_waldump", "--limit", "1", "--start", format_lsn(state.newest_lsn), path)
        return result.exit_code == 1  # no complete record found; any other exit status is inconclusive

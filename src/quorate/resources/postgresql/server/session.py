"""Asynchronous connections to PostgreSQL servers, using libpq through psycopg.

All waiting happens in the event loop, so a hung server blocks nothing else. A connection whose query was interrupted is
closed, because the result could still arrive.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import importlib
import re
from typing import TYPE_CHECKING, Final

from quorate.runtime.threads import in_thread

if TYPE_CHECKING:
    from psycopg.pq.abc import PGconn, PGresult

Row = tuple[str, ...]
"""The values of one row. NULL is ""."""

_REFUSAL: Final = re.compile(
    r"FATAL: (?!the database system is )|SSL error: (?!unexpected eof)|does not support SSL|channel binding|digest"
    r"|no password supplied|incorrect server signature"
)
"""Matches the error for a login that either side rejected, but not that of a server that is starting or stopping."""


class QueryFailed(Exception):
    """Raised if the server rejected a query or cannot be reached. The message says why."""


class QueryRejected(QueryFailed):
    """Raised if a running server rejects the login or query, or cannot be authenticated. Retries rarely help."""


@functools.cache
def _load_psycopg() -> None:
    """Import psycopg, which costs 10 MB and up to 0.5 s. It needs libpq, which every node with PostgreSQL has."""
    importlib.import_module("psycopg")


class Session:
    """One connection to a server. It executes one query at a time."""

    def __init__(self, connection: PGconn, timeout_s: float | None) -> None:
        self.warnings = list[str]()
        """The server's warnings, newest last."""
        self._connection, self._timeout_s = connection, timeout_s
        connection.notice_handler = self._on_warning

    @classmethod
    async def open(cls, conninfo: str, timeout_s: float | None = None) -> Session:
        """Connect to the server in the conninfo string `conninfo`. May raise QueryFailed.

        The connection raises TimeoutError whenever the server is silent for `timeout_s`.
        """
        if not _load_psycopg.cache_info().currsize:
            await in_thread(_load_psycopg)
        from psycopg import pq

        session = cls(pq.PGconn.connect_start(conninfo.encode()), timeout_s)
        connection = session._connection
        try:
            while (progress := connection.connect_poll()) in {pq.PollingStatus.READING, pq.PollingStatus.WRITING}:
                await session._wait(to_write=progress == pq.PollingStatus.WRITING)
        except BaseException:
            session.close()
            raise
        if progress == pq.PollingStatus.FAILED:
            problem = _one_line(connection.get_error_message())
            session.close()
            is_refused = bool(_REFUSAL.search(problem))
            raise (QueryRejected if is_refused else QueryFailed)(problem)
        connection.nonblocking = 1
        return session

    @property
    def is_open(self) -> bool:
        """Return False if either side has closed the connection."""
        from psycopg import Error, pq

        with contextlib.suppress(Error):
            for _ in range(2 if self._is_idle else 0):  # the last message of the server, and the end of the stream
                self._connection.consume_input()
        return self._connection.status == pq.ConnStatus.OK

    @property
    def _is_idle(self) -> bool:
        from psycopg import pq

        return self._connection.transaction_status == pq.TransactionStatus.IDLE

    async def execute(self, statement: str) -> list[Row]:
        """Execute a statement, and return its rows. May raise QueryFailed."""
        from psycopg import Error, pq

        try:
            self._connection.send_query(statement.encode())
            while self._connection.flush():
                await self._wait(to_write=True)
            rows, problem = list[Row](), ""
            while (result := await self._next_result()) is not None:
                if result.status == pq.ExecStatus.FATAL_ERROR:
                    problem = _one_line(result.get_error_message())
                rows += _rows(result)
        except Error as lost:
            self.close()
            raise QueryFailed(_one_line(str(lost))) from lost
        except BaseException:
            self.close()
            raise
        if problem:
            raise QueryRejected(problem)
        return rows

    async def execute_with_retry(self, statement: str) -> list[Row]:
        """Execute a statement, and retry it whenever the server cancels it. May raise QueryFailed.

        On a busy machine, a short `statement_timeout` can cancel any statement. Retry regardless of the reported cause,
        because PostgreSQL sometimes reports such a timeout as a "user request".
        """
        while True:
            try:
                return await self.execute(statement)
            except QueryRejected as problem:
                if "canceling statement" not in str(problem):
                    raise

    def close(self) -> None:
        """Close the connection without waiting for the server."""
        self._connection.finish()

    async def _next_result(self) -> PGresult | None:
        while self._connection.is_busy():
            await self._wait()
            self._connection.consume_input()
        return self._connection.get_result()

    async def _wait(self, *, to_write: bool = False) -> None:
        loop, ready, socket = asyncio.get_running_loop(), asyncio.Event(), self._connection.socket
        add, remove = (loop.add_writer, loop.remove_writer) if to_write else (loop.add_reader, loop.remove_reader)
        add(socket, ready.set)
        try:
            async with asyncio.timeout(self._timeout_s):
                await ready.wait()
        finally:
            remove(socket)

    def _on_warning(self, warning: PGresult) -> None:
        self.warnings.append(warning.get_error_message())


def _rows(result: PGresult) -> list[Row]:
    columns = range(result.nfields)
    return [
        tuple((result.get_value(row, column) or b"").decode(errors="replace") for column in columns)
        for row in range(result.ntuples)
    ]


def _one_line(text: str) -> str:
    return " ".join(text.split())

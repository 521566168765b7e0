"""Logs in to a running server as a new client does. An open connection keeps working when all logins fail."""

import asyncio
import contextlib
import re
from typing import Final

from quorate.resources.postgresql.server.postmaster import Server
from quorate.resources.postgresql.server.session import QueryFailed
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.tasks import start_task

LOGIN_INTERVAL_S: Final = 5.0
LOGIN_HANGS_AFTER_S: Final = 30.0
OTHER_DATABASES_QUERY: Final = (
    "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2 "
    "AND datname <> current_database()"
)
"""The query for the databases of clients. The limit -2 marks a database whose deletion was interrupted."""
MISSING_EXTENSIONS_QUERY: Final = """SELECT extname FROM pg_extension AS one
WHERE extname NOT IN (SELECT name FROM pg_available_extensions)
AND EXISTS (SELECT FROM pg_depend JOIN pg_proc ON classid = 'pg_proc'::regclass AND objid = pg_proc.oid
    WHERE refclassid = 'pg_extension'::regclass AND refobjid = one.oid AND probin IS NOT NULL) ORDER BY 1"""
"""The query for the extensions of a database whose library this node lacks."""
_NO_FAULT: Final = re.compile(
    r"the database system is|too many clients|connection slots are reserved|terminating connection"
    r'|canceling statement|conversion between|database "(?!postgres").*" (does not exist|is not currently accepting)'
)
_DAMAGE: Final = re.compile(
    r"FATAL: (could not (open|read|map|resize) |relation mapping file|invalid page|cache lookup failed)"
)
"""Matches what a restart or another replica can fix. A wrong setting or role is the same everywhere."""
_OTHER_COLLATION: Final = "collation version mismatch"


class LoginChecker:
    """Logs in to the database `postgres` and, in turn, to one other, in the background."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._task: asyncio.Task[None] | None = None
        self._began_s = -LOGIN_INTERVAL_S
        self._other = self._error = ""
        self._is_confirmed = self._is_damaged = False

    def start_if_due(self) -> None:
        """Start the next logins, if they are due. A first failure is tried again at once."""
        is_due = unfrozen_time_s() >= self._began_s + LOGIN_INTERVAL_S or (self._error and not self._is_confirmed)
        if self._task is None or (self._task.done() and is_due):
            self._began_s, self._task = unfrozen_time_s(), start_task(self._run(), "login to PostgreSQL")

    def stop(self) -> None:
        """Cancel a running login, and forget the results."""
        if self._task is not None:
            self._task.cancel()
        self._task, self._error, self._is_confirmed = None, "", False

    @property
    def problem(self) -> str:
        """Return what keeps clients out, or gives them wrong results. Otherwise ""."""
        if self._task is not None and not self._task.done() and unfrozen_time_s() > self._began_s + LOGIN_HANGS_AFTER_S:
            return f"a login has not finished within {LOGIN_HANGS_AFTER_S:g} s; look for locks on the system catalogs"
        return self._error if self._is_confirmed else ""

    @property
    def needs_restart(self) -> bool:
        """Return True if the server is damaged, for example because somebody has deleted its shared memory."""
        return self._is_confirmed and self._is_damaged

    async def _run(self) -> None:
        error, names = await self._log_in("postgres")
        is_damaged = bool(_DAMAGE.search(error))  # one other database is no reason to interrupt all clients
        if names and not error:
            if not self._error or self._other not in names:
                self._other = min((name for name in names if name > self._other), default=min(names))
            error, _ = await self._log_in(self._other)
        self._error, self._is_confirmed, self._is_damaged = error, bool(error and self._error), is_damaged

    async def _log_in(self, database: str) -> tuple[str, list[str]]:
        """Return what is wrong or "", and after a login to `postgres` the names of the other databases."""
        try:
            with contextlib.closing(await self._server.log_in(database)) as session:
                rows = await session.execute(OTHER_DATABASES_QUERY) if database == "postgres" else []
                missing = ", ".join(name for (name,) in await session.execute(MISSING_EXTENSIONS_QUERY))
        except QueryFailed as problem:
            why = str(problem).split(" failed: ", 1)[-1]
            is_fault = self._server.start_result == "answered" and not _NO_FAULT.search(why)
            return f"a login to the database {database} fails: {why}" if is_fault else "", []
        if missing:
            return f"the database {database} uses extensions that are not installed on this node: {missing}", []
        if any(_OTHER_COLLATION in warning for warning in session.warnings):
            return (
                f"this node sorts text by other rules than the indexes of the database {database}, so queries can "
                "miss rows; give all nodes the same version of libc and ICU, then run REINDEX DATABASE and "
                "ALTER DATABASE … REFRESH COLLATION VERSION"
            ), []
        return "", [name for (name,) in rows]

"""Rebuilds a replica from the primary: with pg_rewind if possible, otherwise with a base backup."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterator
from typing import Final

from quorate.model.text.amounts import format_size
from quorate.resources.existing_data import foreign_database_error
from quorate.resources.postgresql.config.configuration import MAIN_CONF, remote_conninfo, slot_name
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.replication.logins import LoginManager
from quorate.resources.postgresql.replication.slots import FAILOVER_SLOTS_QUERY, create_slot_sql
from quorate.resources.postgresql.server.directories import DirectoryManager
from quorate.resources.postgresql.server.positions import PRIMARY_STATE_QUERY, PrimaryState, parse_primary_state
from quorate.resources.postgresql.server.postmaster import STANDBY_MARKER, Server
from quorate.resources.postgresql.server.session import QueryFailed, QueryRejected, Row, Session
from quorate.resources.postgresql.server.statements import (
    AWAIT_PROMOTION_SQL,
    BASE_BACKUP_PROGRESS_QUERY,
    IS_PRIMARY_QUERY,
    TABLESPACE_PATHS_QUERY,
)
from quorate.resources.progress import wait_with_progress
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.connection_errors import connection_failure
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.runtime.tasks import start_task
from quorate.sdk.facilities import CallEnd
from quorate.sdk.replicated_type import Replica
from quorate.sdk.resource_type import Context, ResourceFailed, ResourceProblem

REBUILD_TIMEOUT_MS: Final = 7 * 24 * 3600 * 1000
PRIMARY_QUERY_TIMEOUT_S: Final = 1.0
"""The timeout for each response of the primary. It is short so that a pending query cannot delay a failover.

A login and its queries take seven round trips or more, which is longer than this between distant sites."""
MIN_REBUILD_BACKOFF_S: Final = 1.0
MAX_REBUILD_BACKOFF_S: Final = 300.0
"""The backoff after a failed rebuild doubles up to this value. Each attempt costs the primary a checkpoint."""
PROGRESS_POLL_INTERVAL_S: Final = 2.0
"""The polling interval for the progress of a base backup."""
CLEAR_DIRECTORIES_SCRIPT: Final = read_script(__file__, "empty")
CREATE_TABLESPACES_SCRIPT: Final = read_script(__file__, "make-tablespaces")
REMOVE_FILES_SCRIPT: Final = read_script(__file__, "remove-files")
SET_MODE_SCRIPT: Final = read_script(__file__, "set-mode")
CRASH_RECOVERY_SCRIPT: Final = read_script(__file__, "recover", MAIN=MAIN_CONF)


class Rebuilder:
    """Queries the primary on behalf of one replica, and rebuilds the replica from it."""

    def __init__(self, context: Context, directories: DirectoryManager, server: Server, logins: LoginManager) -> None:
        self.refusal = ""
        """Why the primary rejected the last query. Empty if it responded, or if it is not running."""
        self.query_error = ""
        """Why the last query to the primary got no result, for any reason. Empty if it got one."""
        self.progress = ""
        """The current step and progress of a running rebuild."""
        self._failed: tuple[Replica, ResourceProblem] | None = None
        self._pause_s = self._next_s = 0.0
        self._context = context
        self._directories = directories
        self._server = server
        self._logins = logins

    async def query_state(self, primary: Replica) -> PrimaryState | None:
        """Query the primary's WAL state. Return None if that server is unreachable or has not been promoted yet."""
        slot = [create_slot_sql(slot_name(self._context.node))] * self._server.syncs_slots
        try:
            rows = await self._query(
                primary, AWAIT_PROMOTION_SQL, *slot, PRIMARY_STATE_QUERY, timeout_s=PRIMARY_QUERY_TIMEOUT_S
            )
        except QueryFailed as problem:
            self.query_error = f"it cannot reach the primary on {primary.node}: {problem}"
            is_refused = isinstance(problem, QueryRejected)
            self.refusal = (
                f"this replica cannot log in to the primary on {primary.node}: {problem}" if is_refused else ""
            )
            return None
        self.refusal, self.query_error = "", "" if rows else f"the server on {primary.node} is no primary"
        return parse_primary_state(rows)

    async def responds_at(self, primary: Replica, wanted: Settings) -> bool:
        """Return True if the primary responds on the port that the settings `wanted` specify."""
        try:
            return bool(
                await self._query(primary, IS_PRIMARY_QUERY, timeout_s=PRIMARY_QUERY_TIMEOUT_S, settings=wanted)
            )
        except QueryFailed:
            return False

    async def failover_slots(self, primary: Replica) -> list[str]:
        """Return the logical slots of the primary that should survive a failover. May raise QueryFailed."""
        return [name for (name,) in await self._query(primary, FAILOVER_SLOTS_QUERY, timeout_s=PRIMARY_QUERY_TIMEOUT_S)]

    async def create_tablespaces(self, primary: Replica) -> None:
        """Create directories for the primary's new tablespaces, which the standby needs. May raise ResourceFailed."""
        with contextlib.suppress(QueryFailed):
            directories = [
                directory
                for (directory,) in await self._query(
                    primary, TABLESPACE_PATHS_QUERY, timeout_s=PRIMARY_QUERY_TIMEOUT_S
                )
            ]
            result = await self._server.run(
                *shell_command(CREATE_TABLESPACES_SCRIPT, self._server.settings.data_directory, *directories)
            )
            if result.exit_code != 0:
                user = self._server.settings.user
                raise ResourceFailed(f"a tablespace needs an empty directory that belongs to {user} ({result.error})")

    async def _query(
        self, primary: Replica, *statements: str, timeout_s: float, settings: Settings | None = None
    ) -> list[Row]:
        rows, settings = list[Row](), settings or self._server.settings
        try:
            with contextlib.closing(await self._connect(primary, settings, timeout_s)) as session:
                for statement in statements:
                    rows += await session.execute(statement)
        except QueryRejected:
            raise
        except (QueryFailed, TimeoutError) as problem:
            why = problem if isinstance(problem, TimeoutError) else str(problem).rpartition(" failed: ")[2]
            raise QueryFailed(connection_failure(primary.address, settings.port, why, timeout_s=timeout_s)) from None
        return rows

    async def _connect(self, primary: Replica, settings: Settings, timeout_s: float) -> Session:
        """Connect to the primary, trying each set of credentials. If all are rejected, raise the first error."""
        refusals = list[QueryRejected]()
        for login in self._logins.candidates:
            source = remote_conninfo(primary, login, settings, str(self._directories.run), password=login.password)
            try:
                # Clients cannot exhaust such sessions.
                session = await Session.open(f"{source} replication=database", timeout_s)
            except QueryRejected as refusal:
                refusals.append(refusal)
            else:
                self._logins.accepted = login
                return session
        raise refusals[0]

    async def check(self, primary: Replica) -> list[str]:
        """Check that a rebuild is possible, or raise ResourceProblem. Return the primary's tablespace paths."""
        found = await self._directories.inspect(self._server.settings)
        if found.usable or found.has_diverged:
            await self._require_same_database(primary)
        if await self.query_state(primary) is None:  # the response says which application_name the standby must use
            raise ResourceFailed(self.refusal or self.query_error)
        try:
            tablespaces = [
                directory
                for (directory,) in await self._query(
                    primary, TABLESPACE_PATHS_QUERY, timeout_s=PRIMARY_QUERY_TIMEOUT_S
                )
            ]
        except QueryFailed as problem:
            raise ResourceFailed(f"the primary does not respond: {problem}") from problem
        await self._directories.check_replaceable(self._server.settings, tablespaces)
        return tablespaces

    @contextlib.contextmanager
    def attempt(self, primary: Replica) -> Iterator[None]:
        """Wrap a rebuild attempt with exponential backoff. If it is too early to retry, raise the last error again."""
        if self._failed is None or self._failed[0] != primary:
            self._pause_s = MIN_REBUILD_BACKOFF_S
        elif unfrozen_time_s() < self._next_s:
            raise self._failed[1].with_traceback(None)
        try:
            yield
        except ResourceProblem as problem:
            self._failed, self._next_s = (primary, problem), unfrozen_time_s() + self._pause_s
            self._pause_s = min(2 * self._pause_s, MAX_REBUILD_BACKOFF_S)
            raise
        else:
            self._failed = None
        finally:
            self.progress = ""

    async def replace(
        self, primary: Replica, tablespaces: list[str], from_backup: Callable[[], Awaitable[bool]]
    ) -> None:
        """Replace the local data with the primary's, using pg_rewind, a backup restore or pg_basebackup.

        Call this after `check`, with the server stopped. The caller must mark the data directory as complete
        afterwards. The callback `from_backup` tries the restore, and returns True on success. May raise ResourceFailed.
        """
        found = await self._directories.inspect(self._server.settings)
        if found.usable:
            try:
                # pg_rewind sees a new timeline only after the primary's first checkpoint.
                await self._query(primary, "CHECKPOINT", timeout_s=REBUILD_TIMEOUT_MS / 1000)
            except QueryFailed as problem:
                raise ResourceFailed(f"the primary does not respond: {problem}") from problem
        assert self._logins.accepted is not None
        source = remote_conninfo(primary, self._logins.accepted, self._server.settings, str(self._directories.run))
        directories = await self._directories.mark_incomplete(self._server.settings, tablespaces)
        reason = await self._rewind(source) if found.usable else "there was no usable replica"
        if reason and self._server.settings.rebuild_from_backup:
            await self._empty("restoring a backup", directories)
            reason = "" if await from_backup() else reason
        if reason:
            self._context.log(f"getting a base backup from {primary.node}: {reason}")
            await self._base_backup(primary, source, directories)

    async def _require_same_database(self, primary: Replica) -> None:
        wanted, own = await self.query_state(primary), await self._server.control_data()
        if wanted is None:
            raise ResourceFailed(self.refusal or f"{primary.node} does not say which database it has")
        if own.system_id != wanted.system_id:
            raise foreign_database_error(self._server.settings.data_directory)

    async def _rewind(self, source: str) -> str:
        settings, file = self._server.settings, str(self._directories.run / MAIN_CONF)
        await self._remove_lock_and_files("standby.signal")  # after a crash, pg_rewind starts a server
        if not (await self._server.control_data()).has_checkpoint:
            await self._recover()  # otherwise pg_rewind would compare an earlier timeline
        arguments = ("--target-pgdata", settings.data_directory, "--source-server", source, "--config-file", file)
        result = await self._run("copying the differences", "pg_rewind", *arguments)
        if result.exit_code != 0:
            return f"the differences cannot be copied ({result.error})"
        # pg_rewind compares only timelines. If it finds nothing to do, the WAL records that recovery has just written
        # here remain, although the primary has different ones at those LSNs. It writes `backup_label` only if it has
        # actually rewound.
        copied = await self._server.run("/usr/bin/test", "-e", f"{settings.data_directory}/backup_label")
        return "" if copied.exit_code == 0 else "pg_rewind found no differences, which does not prove equal data"

    async def leave_standby_mode(self) -> None:
        """Take a stopped standby's data directory out of standby mode, for promotion. May raise ResourceFailed."""
        await self._remove_lock_and_files(STANDBY_MARKER, "standby.signal")
        result = await self._recover()
        self.progress = ""
        if result.exit_code != 0:
            raise ResourceFailed(f"the database of a previous replica cannot be used: {result.error}")

    async def _remove_lock_and_files(self, *files: str) -> None:
        """Delete a stale postmaster.pid and the given files. Raise ResourceProblem if PostgreSQL is still running."""
        await self._server.remove_stale_lock()
        result = await self._server.run(
            *shell_command(REMOVE_FILES_SCRIPT, self._server.settings.data_directory, *files)
        )
        if result.exit_code != 0:
            raise ResourceFailed(result.error)

    async def _empty(self, detail: str, directories: tuple[str, ...]) -> None:
        await self._server.require_unused(self._server.settings)  # a running server may be why pg_rewind failed
        await self._run(detail, *shell_command(CLEAR_DIRECTORIES_SCRIPT, *directories))

    async def _recover(self) -> CallEnd:
        directories = (self._server.settings.data_directory, str(self._directories.run))
        return await self._run(
            "replaying the WAL", *shell_command(CRASH_RECOVERY_SCRIPT, *directories, self._server.binary)
        )

    async def _base_backup(self, primary: Replica, source: str, directories: tuple[str, ...]) -> None:
        detail, settings = f"copying all data of {primary.node}", self._server.settings
        await self._empty(detail, directories)
        log = ("--waldir", settings.wal_directory) if settings.wal_directory else ()
        arguments = (
            "--pgdata",
            settings.data_directory,
            *log,
            "--checkpoint",
            "fast",
            "--no-password",
            "--dbname",
            source,
        )
        watch = start_task(self._poll_progress(primary, detail), "progress of a copy")
        try:
            result = await self._run(detail, "pg_basebackup", *arguments)
        finally:
            watch.cancel()
        if result.exit_code != 0:
            raise ResourceFailed(f"the data of {primary.node} cannot be copied: {result.error}")
        await self._server.run(*shell_command(SET_MODE_SCRIPT, settings.data_directory))  # else the start says why

    async def _poll_progress(self, primary: Replica, detail: str) -> None:
        while True:
            await asyncio.sleep(PROGRESS_POLL_INTERVAL_S)
            with contextlib.suppress(QueryFailed):
                for sent, total in await self._query(
                    primary, BASE_BACKUP_PROGRESS_QUERY, timeout_s=PRIMARY_QUERY_TIMEOUT_S
                ):
                    self.progress = f"{detail}: {100 * int(sent) // int(total)} % of {format_size(int(total))}"

    async def _run(self, detail: str, program: str, *arguments: str) -> CallEnd:
        self.progress = detail
        # The programs cannot use the passfile, because it is empty while the replica has no primary.
        environment = {"PGPASSWORD": self._logins.accepted.password if self._logins.accepted else ""}
        step = self._server.run(program, *arguments, environment=environment, limit_ms=REBUILD_TIMEOUT_MS)
        return await wait_with_progress(self._context, detail, step)

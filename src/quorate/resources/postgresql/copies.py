"""Gets the data of the primary: only the differences if possible, or a full copy."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from quorate.resources.existing_data import another_database
from quorate.resources.long_steps import wait_with_progress
from quorate.resources.postgresql.configuration import MAIN, connection, fingerprint
from quorate.resources.postgresql.folders import Folders
from quorate.resources.postgresql.logins import Logins
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.positions import PRIMARY_QUERY, PrimaryState, read_primary
from quorate.resources.postgresql.server import STANDBY_MARK, Server
from quorate.resources.postgresql.session import QueryFailed, QueryRefused, Row, Session
from quorate.resources.postgresql.statements import AWAIT_PROMOTION, FINGERPRINT
from quorate.sdk.facilities import CallEnd
from quorate.sdk.replicated_type import Replica
from quorate.sdk.resource_type import Context, ResourceFailed

COPY_LIMIT_MS: Final = 7 * 24 * 3600 * 1000
ASK_LIMIT_S: Final = 1.0
"""The longest wait for a primary. The cluster may want to seal this replica in the meantime."""
EMPTY: Final = 'find "$1" -mindepth 1 -delete'
RECOVER: Final = '"$3" --single -D "$1" -c config_file="$2" postgres </dev/null'
"""Lets PostgreSQL read its log to the end, and write a checkpoint."""


class Copies:
    """Gets data from the primary for one replica."""

    def __init__(self, context: Context, folders: Folders, server: Server, logins: Logins) -> None:
        self.refusal = ""
        """Why the primary has refused the last question. Empty if it has answered, or if it does not run."""
        self._context = context
        self._folders = folders
        self._server = server
        self._logins = logins
        self.knows_prefix = True
        """False if the primary that has answered last counts a replica only under the name of its node."""

    async def ask(self, primary: Replica) -> PrimaryState | None:
        """Ask a primary what it has. Return None if it does not answer, or if it does not become primary soon."""
        try:
            rows = await self._ask(primary, AWAIT_PROMOTION, PRIMARY_QUERY, limit_s=ASK_LIMIT_S)
        except QueryFailed as problem:
            is_refused = isinstance(problem, QueryRefused)
            self.refusal = (
                f"this replica cannot log in to the primary on {primary.node}: {problem}" if is_refused else ""
            )
            return None
        self.refusal = ""
        if (state := read_primary(rows)) is not None:
            self.knows_prefix = state.knows_prefix
        return state

    async def has_other_properties(self, primary: Replica, wanted: Settings) -> bool:
        """Return True if the primary answers at the wanted port, and runs with other properties than this replica."""
        try:
            rows = await self._ask(primary, FINGERPRINT, limit_s=ASK_LIMIT_S, settings=wanted)
        except QueryFailed:
            return False
        return bool(rows) and rows[0][0] != fingerprint(self._server.settings)

    async def _ask(
        self, primary: Replica, *statements: str, limit_s: float, settings: Settings | None = None
    ) -> list[Row]:
        rows = list[Row]()
        try:
            async with asyncio.timeout(limit_s):
                with contextlib.closing(await self._log_in(primary, settings or self._server.settings)) as session:
                    for statement in statements:
                        rows += await session.ask(statement)
        except TimeoutError:
            raise QueryFailed(f"no answer within {limit_s:g} s") from None
        return rows

    async def _log_in(self, primary: Replica, settings: Settings) -> Session:
        """Try each possible login. If all are refused, raise the error of the likeliest one."""
        refusals = list[QueryRefused]()
        for login in self._logins.possible:
            source = connection(primary, login, settings, str(self._folders.run), password=login.password)
            try:
                session = await Session.open(source)
            except QueryRefused as refusal:
                refusals.append(refusal)
            else:
                self._logins.accepted = login
                return session
        raise refusals[0]

    async def replace(self, primary: Replica) -> None:
        """Replace the data by those of the primary. The server is stopped. Raise ResourceFailed.

        Afterwards, the data still count as incomplete.
        """
        found = await self._folders.look(self._server.settings)
        if found.usable or found.has_diverged:
            await self._require_same_database(primary)
        try:
            # pg_rewind finds a new generation only after the first checkpoint of the primary.
            await self._ask(primary, "CHECKPOINT", limit_s=COPY_LIMIT_MS / 1000)
        except QueryFailed as problem:
            raise ResourceFailed(f"the primary does not answer: {problem}") from problem
        if await self.ask(primary) is None:  # the answer says under which name the copy must follow
            raise ResourceFailed(self.refusal or f"{primary.node} does not answer as primary")
        assert self._logins.accepted is not None
        source = connection(primary, self._logins.accepted, self._server.settings, str(self._folders.run))
        await self._folders.begin_copy(self._server.settings)
        reason = await self._rewind(source) if found.usable else "there was no usable copy"
        if reason:
            self._context.log(f"getting a full copy from {primary.node}: {reason}")
            await self._copy(primary, source)

    async def _require_same_database(self, primary: Replica) -> None:
        wanted, own = await self.ask(primary), await self._server.control_data()
        if wanted is None:
            raise ResourceFailed(self.refusal or f"{primary.node} does not say which database it has")
        if own.data != wanted.data:
            raise another_database(self._server.settings.data_folder)

    async def _rewind(self, source: str) -> str:
        """Copy the differences. Return why that is not possible, or an empty text."""
        settings, file = self._server.settings, str(self._folders.run / MAIN)
        await self._server.run("/bin/rm", "-f", f"{settings.data_folder}/standby.signal")
        if not (await self._server.control_data()).has_checkpoint:
            await self._recover()  # pg_rewind would look for the differences in an earlier generation
        words = ("--target-pgdata", settings.data_folder, "--source-server", source, "--config-file", file)
        end = await self._run("copying the differences", "pg_rewind", *words)
        if end.exit_code != 0:
            return f"the differences cannot be copied ({end.text})"
        # pg_rewind compares only generations. If it finds nothing to do, the entries stay that a recovery has just
        # written here, although the primary has others in their place. It writes this file only if it has copied.
        copied = await self._server.run("/usr/bin/test", "-e", f"{settings.data_folder}/backup_label")
        return "" if copied.exit_code == 0 else "pg_rewind found no differences, which does not prove equal data"

    async def end_standby(self) -> None:
        """Let the data of a former standby be those of a primary. The server is stopped. Raise ResourceFailed."""
        folder = self._server.settings.data_folder
        await self._server.run("/bin/rm", "-f", f"{folder}/{STANDBY_MARK}", f"{folder}/standby.signal")
        end = await self._recover()
        if end.exit_code != 0:
            raise ResourceFailed(f"the database of a former replica cannot be used: {end.text}")

    async def _recover(self) -> CallEnd:
        folder, file = self._server.settings.data_folder, str(self._folders.run / MAIN)
        return await self._run("reading the log", "/bin/sh", "-c", RECOVER, "sh", folder, file, self._server.program)

    async def _copy(self, primary: Replica, source: str) -> None:
        detail = f"copying all data of {primary.node}"
        await self._run(detail, "/bin/sh", "-c", EMPTY, "sh", self._server.settings.data_folder)
        words = (
            "--pgdata",
            self._server.settings.data_folder,
            "--checkpoint",
            "fast",
            "--no-password",
            "--dbname",
            source,
        )
        end = await self._run(detail, "pg_basebackup", *words)
        if end.exit_code != 0:
            raise ResourceFailed(f"the data of {primary.node} cannot be copied: {end.text}")

    async def _run(self, detail: str, program: str, *arguments: str) -> CallEnd:
        # The programs cannot use the file with the password, because a sealed replica has none.
        environment = {"PGPASSWORD": self._logins.accepted.password if self._logins.accepted else ""}
        step = self._server.run(program, *arguments, environment=environment, limit_ms=COPY_LIMIT_MS)
        return await wait_with_progress(self._context, detail, step)

"""Runs pgBackRest. Each call has a sandbox of its own, so it never delays or outlives what the server does."""

from __future__ import annotations

import base64
import shlex
import zlib
from typing import Final

from quorate.resources.postgresql.backup_properties import ARCHIVE_SCRIPT
from quorate.resources.postgresql.backups.catalog import Catalog, Database, History, read_catalog, read_history
from quorate.resources.postgresql.configuration import SOCKET_FOLDER
from quorate.resources.postgresql.folders import Folders
from quorate.resources.postgresql.history import file_name
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.own_settings import LOCAL_SESSION
from quorate.sdk.facilities import CallEnd, FacilityError, Program
from quorate.sdk.resource_type import Context, ResourceFailed

SHORT_LIMIT_MS: Final = 600_000
LONG_LIMIT_MS: Final = 7 * 24 * 3600 * 1000
MOST_BYTES: Final = 32 << 20
CONFIGURATION: Final = "pgbackrest.conf"
STARTER: Final = "pgbackrest"
"""The script that runs pgBackRest for this resource. Administrators can use it, too."""
_DEFAULTS: Final = {"log-level-console": "warn", "log-level-stderr": "off", "log-level-file": "off", "start-fast": "y"}

ARCHIVE: Final = f"""backrest() {{ /bin/sh "${{0%/*}}/{STARTER}" "$@"; }}
newest=$(ls pg_wal | grep -x '[0-9A-F]*\\.history' | tail -n 1)
[ $((0x$(printf %.8s "$2"))) -lt $((0x0$(printf %.8s "$newest"))) ] || {{ backrest archive-push "$1"; exit; }}
case $2 in *.history)
    backrest --no-archive-async archive-get "$2" "${{0%/*}}/{SOCKET_FOLDER}/history"
    status=$?; [ $status = 1 ] || exit $status
esac
backrest archive-push "$1"
status=$?; [ $status = 45 ] || exit $status
"""
"""Archives one file. If it is from an earlier timeline, the archive keeps a file of this name that it has already.

Another node can have archived that file with other bytes after its last entry. pgBackRest then fails with the status
45. The archiver would try this file for ever, and no other. A history file would be replaced without a warning.
"""
PACKED: Final = """said=$(/bin/sh "$@" 2>&1) || { printf %s "$said"; exit 1; }; printf %s "$said" | gzip | base64"""
"""Compresses the output of a script, because a call returns only its beginning."""


class Repository:
    """The repository of one resource, as this node reaches it. All functions raise ResourceProblem."""

    def __init__(self, context: Context, folders: Folders, settings: Settings) -> None:
        self.settings = settings
        self._context, self._folders = context, folders
        self._written: dict[str, str] = {}

    @property
    def starter(self) -> str:
        """Return the path of the script that runs pgBackRest."""
        return str(self._folders.run / STARTER)

    @property
    def _stanza(self) -> str:
        named = (entry.partition("=") for entry in self.settings.backup_options)
        return next((value.strip() for name, _, value in named if name.strip() == "stanza"), "main")

    async def configure(self, settings: Settings) -> bool:
        """Write the files for pgBackRest. Return True if they have changed."""
        if not settings.backup_options:
            raise ResourceFailed("this database has no backups; set its property backup_options")
        self.settings, run = settings, self._folders.run
        secrets = await self._context.secret("backup_secrets")
        entries = [*settings.backup_options, *map(str, secrets if isinstance(secrets, list) else ())]
        given = [(name.strip(), value.strip()) for name, _, value in (entry.partition("=") for entry in entries)]
        options = [*((name, _DEFAULTS[name]) for name in _DEFAULTS if name not in dict(given)), *given]
        lines = (
            "[global]",
            *(f"{name}={value}" for name, value in options if name != "stanza"),
            f"lock-path={run}/{SOCKET_FOLDER}/locks",
            f"[{self._stanza}]",
            f"pg1-path={settings.data_folder}",
            f"pg1-port={settings.port}",
            f"pg1-socket-path={run}/{SOCKET_FOLDER}",
        )
        session = " ".join("--{}={}".format(name, value.replace(" ", "\\ ")) for name, value in LOCAL_SESSION.items())
        variables = (f"PATH={self._folders.programs}:/usr/local/bin:/usr/bin:/bin", f"PGOPTIONS={session}")
        words = ("env", *variables, "pgbackrest", f"--config={run}/{CONFIGURATION}", f"--stanza={self._stanza}")
        files = {CONFIGURATION: "\n".join((*lines, "")), STARTER: f'exec {shlex.join(words)} "$@"\n'}
        files[ARCHIVE_SCRIPT] = ARCHIVE
        if files == self._written:
            return False
        await self._folders.write(settings, files)
        self._written = files
        return True

    async def run(self, *words: str, limit_ms: int = SHORT_LIMIT_MS) -> str:
        """Run a command of pgBackRest, and return its output."""
        end = await self.shell(PACKED, self.starter, *words, limit_ms=limit_ms)
        if end.exit_code != 0:
            before, mark, error = end.text.partition("ERROR: ")
            is_missing = not mark and "pgbackrest" in before and "No such file" in before
            raise ResourceFailed("pgBackRest is not installed" if is_missing else f"pgBackRest: {error or before}")
        try:
            return zlib.decompressobj(31).decompress(base64.b64decode(end.output), MOST_BYTES).decode(errors="replace")
        except (ValueError, zlib.error) as problem:
            raise ResourceFailed("the answer of pgBackRest is too long") from problem

    async def shell(self, script: str, *arguments: str, limit_ms: int = SHORT_LIMIT_MS) -> CallEnd:
        """Run a script as the user of the server."""
        words = ("/bin/sh", "-c", script, "sh", *arguments)
        program = Program(arguments=words, environment={"LC_ALL": "C"}, user=self.settings.user, uses_cluster=False)
        try:
            sandbox = await self._context.processes.open_sandbox(lambda: None)
            try:
                return await sandbox.call(program, limit_ms=limit_ms)
            finally:
                await sandbox.kill()
        except FacilityError as problem:
            raise ResourceFailed(str(problem)) from problem

    async def catalog(self, backup: str = "") -> Catalog:
        """Return what the first repository contains. With the name of a backup, return only it, with all details."""
        only = (f"--set={backup}",) if backup else ()
        return read_catalog(await self.run("--repo=1", "--output=json", "--log-level-console=error", *only, "info"))

    async def archived(self, database: Database, folder: str = "") -> list[str]:
        """Return the names in the archive of a database, or in one of its folders, without unfinished files."""
        path = f"archive/{self._stanza}/{database.archive}/{folder}".rstrip("/")
        names = (await self.run("--repo=1", "--log-level-console=error", "repo-ls", path)).split()
        return [name for name in names if not name.endswith(".tmp")]

    async def history(self, database: Database, timeline: int) -> History:
        """Return the history of a timeline. It has no ancestors if the archive has no file for it."""
        path = f"archive/{self._stanza}/{database.archive}/{file_name(timeline)}"
        is_there = file_name(timeline) in await self.archived(database)
        return read_history(timeline, await self.run("--repo=1", "repo-get", path) if is_there else "")

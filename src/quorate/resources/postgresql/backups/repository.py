"""Runs pgBackRest commands, each in its own sandbox so that it can be killed without affecting PostgreSQL."""

from __future__ import annotations

import base64
import copy
import hashlib
import re
import shlex
import zlib
from collections.abc import Awaitable, Callable, Iterator
from typing import Final, Literal

from quorate.model.base import CorruptData, decode
from quorate.model.resources.database_jobs import NO_BACKUPS_MESSAGE
from quorate.resources.postgresql.backups.catalog import (
    BackupCatalog,
    StanzaDatabase,
    TimelineHistory,
    parse_catalog,
    parse_history,
)
from quorate.resources.postgresql.backups.ownership import REPOSITORY_WRITER_FILE, RepositoryWriter
from quorate.resources.postgresql.config.backup_properties import (
    ARCHIVE_SCRIPT_NAME,
    PGBACKREST_SEARCH_PATH,
    local_repository_path,
    split_options,
)
from quorate.resources.postgresql.config.configuration import SOCKET_DIRECTORY
from quorate.resources.postgresql.config.managed_settings import LOCAL_SESSION_SETTINGS
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.replication.history import history_file_name
from quorate.resources.postgresql.server.directories import DirectoryManager
from quorate.runtime.shell_scripts import ShellScript, read_script, shell_command
from quorate.sdk.facilities import CallEnd, FacilityError, Program
from quorate.sdk.resource_type import Context, ResourceFailed

PGBACKREST_TIMEOUT_MS: Final = 600_000
BACKUP_RESTORE_TIMEOUT_MS: Final = 7 * 24 * 3600 * 1000
MAX_OUTPUT_BYTES: Final = 32 << 20
CONFIG_FILE: Final = "pgbackrest.conf"
ARCHIVER_CONFIG_FILE: Final = "pgbackrest-archive.conf"
"""The pgBackRest configuration for `archive_command`. It names a repository only once the primary has verified that
it may write there."""
_OVERFLOW: Final = "pgbackrest-overflow.conf"
"""Lets pgBackRest apply `archive-push-queue-max` while the archiver is paused. It names no usable repository."""
_DISCARD: Final = "# discard"
_LOCATION: Final = re.compile(r"repo1?-(type|path|(sftp-)?host|\w+-(account|bucket|container|endpoint))")
WRAPPER_SCRIPT_NAME: Final = "pgbackrest"
PGOPTIONS: Final = " ".join(
    "--{}={}".format(name, value.replace(" ", "\\ ")) for name, value in LOCAL_SESSION_SETTINGS.items()
)
_DEFAULTS: Final = {"log-level-console": "warn", "log-level-stderr": "off", "log-level-file": "off", "start-fast": "y"}

ARCHIVE_COMMAND_SCRIPT: Final = read_script(
    __file__,
    "archive",
    STARTER=WRAPPER_SCRIPT_NAME,
    ARCHIVER_CONFIGURATION=ARCHIVER_CONFIG_FILE,
    OVERFLOW=_OVERFLOW,
    DISCARD=_DISCARD,
    SOCKET_FOLDER=SOCKET_DIRECTORY,
)
WRITE_REPO_FILE_SCRIPT: Final = read_script(__file__, "put")
COMPRESS_OUTPUT_SCRIPT: Final = read_script(__file__, "packed")
CHECK_READ_ONLY_SCRIPT: Final = read_script(__file__, "is-read-only")


class Repository:
    """This node's access to the pgBackRest repository of one resource. All methods raise ResourceProblem."""

    def __init__(self, context: Context, directories: DirectoryManager, settings: Settings) -> None:
        self.settings = settings
        self.number = 1
        """The pgBackRest repository number (`--repo`) to read from."""
        self._context, self._directories, self._write = context, directories, directories.for_background_tasks().write
        self._written: dict[str, str] = {}
        self._archiver: str | None = None

    @property
    def wrapper(self) -> str:
        """Return the path of the pgBackRest wrapper script."""
        return str(self._directories.run / WRAPPER_SCRIPT_NAME)

    @property
    def unused_passphrases(self) -> list[str]:
        """Return the repositories (such as repo1) that have a passphrase but no cipher, and so are unencrypted."""
        text = self._written.get(CONFIG_FILE, "")
        return [one for one in re.findall(r"(?m)^(repo\d+)-cipher-pass=", text) if f"{one}-cipher-type=aes" not in text]

    @property
    def options(self) -> dict[str, str]:
        """Return the non-secret pgBackRest options, from the property `backup_options`."""
        return dict(split_options(self.settings.backup_options))

    @property
    def location(self) -> str:
        """Return a digest of the options that identify the repository's location."""
        named = sorted((name, value) for name, value in self.options.items() if _LOCATION.fullmatch(name))
        return hashlib.sha256(repr((self._stanza, named)).encode()).hexdigest()[:16]

    @property
    def _stanza(self) -> str:
        return self.options.get("stanza", "main")

    def additional_repositories(self) -> Iterator[Repository]:
        """Yield a read-only accessor for each additional pgBackRest repository (repo2, repo3 and so on)."""
        numbers = {int(found[1]) for name in self.options if (found := re.match(r"repo(\d+)-", name))}
        for number in sorted(numbers - {1}):
            other = copy.copy(self)
            other.number = number
            yield other

    async def is_read_only(self) -> bool:
        """Return True if the WAL archive is in a local directory that the PostgreSQL user cannot write to."""
        if not (directory := local_repository_path(self.options)):
            return False
        return (await self.shell(CHECK_READ_ONLY_SCRIPT, f"{directory}/archive/{self._stanza}")).exit_code == 0

    async def configure(self, settings: Settings, before_change: Callable[[], Awaitable[None]]) -> None:
        """Rewrite pgBackRest's configuration files if they are outdated. Await `before_change` before any rewrite."""
        if not settings.backup_options:
            raise ResourceFailed(NO_BACKUPS_MESSAGE)
        files = await self._files(settings)
        if files != self._written:
            await before_change()
            self._written, self.settings = {}, settings
            await self.set_archiver("wait")
            await self._write(settings, files)
        self._written, self.settings = files, settings

    async def set_archiver(self, action: Literal["wait", "write", "discard"]) -> None:
        """Set what PostgreSQL's `archive_command` does with WAL segments: wait, write or discard them."""
        text = {"wait": "", "write": self._written.get(CONFIG_FILE, ""), "discard": f"{_DISCARD}\n"}[action]
        if text != self._archiver:
            self._archiver = None
            await self._write(self.settings, {ARCHIVER_CONFIG_FILE: text})
            self._archiver = text

    async def _files(self, settings: Settings) -> dict[str, str]:
        run, secrets = self._directories.run, await self._context.secret("backup_secrets")
        given = split_options([*settings.backup_options, *map(str, secrets if isinstance(secrets, list) else ())])
        stanza = dict(split_options(settings.backup_options)).get("stanza", "main")
        options = [*((name, _DEFAULTS[name]) for name in _DEFAULTS if name not in dict(given)), *given]
        lines = [f"{name}={value}" for name, value in options if name != "stanza"]
        limit = [line for line in lines if line.startswith("archive-push-queue-max=")]
        own = (
            f"lock-path={run}/{SOCKET_DIRECTORY}/locks",
            f"[{stanza}]",
            f"pg1-path={settings.data_directory}",
            f"pg1-port={settings.port}",
            f"pg1-socket-path={run}/{SOCKET_DIRECTORY}",
        )
        # From 2.60, pgBackRest gives up at a damaged page. A restore may have no better backup, and warns first.
        # Backups expire only after a good one. Older versions ignore the option with a warning.
        commands = () if "checksum-page-error" in dict(given) else ("restore", "expire")
        lenient = (f"[global:{command}]\nchecksum-page-error=n" for command in commands)
        programs = settings.bin_directory or self._directories.bindir  # a node without data has no bindir yet
        variables = (f"PATH={programs}:{PGBACKREST_SEARCH_PATH}", f"PGOPTIONS={PGOPTIONS}")
        argv = shlex.join(("env", *variables, "pgbackrest", f"--stanza={stanza}"))
        wrapper = f'exec {argv} --config="${{QUORATE_PGBACKREST:-{run}/{CONFIG_FILE}}}" "$@"\n'
        return {
            CONFIG_FILE: "\n".join(("[global]", *lines, *own, *lenient, "")),
            _OVERFLOW: "\n".join(("[global]", "repo1-path=/dev/null", *limit, *own, "")) if limit else "",
            WRAPPER_SCRIPT_NAME: wrapper,
            ARCHIVE_SCRIPT_NAME: ARCHIVE_COMMAND_SCRIPT,
        }

    async def run(self, *argv: str, limit_ms: int = PGBACKREST_TIMEOUT_MS) -> str:
        """Run a pgBackRest command, and return its output."""
        result = await self.shell(COMPRESS_OUTPUT_SCRIPT, self.wrapper, *argv, timeout_ms=limit_ms)
        if result.exit_code != 0:
            before, mark, error = result.text.partition("ERROR: ")
            is_missing = not mark and "pgbackrest" in before and "No such file" in before
            raise ResourceFailed("pgBackRest is not installed" if is_missing else f"pgBackRest: {error or before}")
        try:
            return (
                zlib.decompressobj(31)
                .decompress(base64.b64decode(result.output), MAX_OUTPUT_BYTES)
                .decode(errors="replace")
            )
        except (ValueError, zlib.error) as problem:
            raise ResourceFailed("the response of pgBackRest is too long") from problem

    async def shell(
        self, script: ShellScript, *arguments: str, timeout_ms: int = PGBACKREST_TIMEOUT_MS, has_network: bool = True
    ) -> CallEnd:
        """Run a shell script as the operating system user that runs PostgreSQL."""
        argv = shell_command(script, *arguments)
        program = Program(
            arguments=argv,
            environment={"LC_ALL": "C"},
            user=self.settings.user,
            uses_cluster=False,
            has_network=has_network,
        )
        try:
            sandbox = await self._context.processes.open_sandbox(lambda: None)
            try:
                return await sandbox.call(program, limit_ms=timeout_ms)
            finally:
                await sandbox.kill()
        except FacilityError as problem:
            raise ResourceFailed(str(problem)) from problem

    async def catalog(self, backup: str = "") -> BackupCatalog:
        """Return the repository's catalog. Given a backup name, return only that backup, with all details."""
        only = (f"--set={backup}",) if backup else ()
        return parse_catalog(
            await self.run(f"--repo={self.number}", "--output=json", "--log-level-console=error", *only, "info")
        )

    async def list_archive(self, database: StanzaDatabase, directory: str = "") -> list[str]:
        """List a database's archive, or one of its subdirectories, omitting temporary files."""
        names = (await self._read("repo-ls", database, directory)).split()
        return [name for name in names if not name.endswith(".tmp")]

    async def timelines(self, database: StanzaDatabase) -> set[int]:
        """Return the timelines that have at least one file in the WAL archive."""
        names = (database.newest_segment, *await self.list_archive(database))
        return {int(name[:8], 16) for name in names if re.match("[0-9A-F]{8}", name)}

    async def history(self, database: StanzaDatabase, timeline: int) -> TimelineHistory:
        """Read a timeline's history from the WAL archive. If the history file is missing, assume no ancestors."""
        return parse_history(timeline, await self._text(database, history_file_name(timeline)) or "")

    async def newest_segment(self, database: StanzaDatabase, history: TimelineHistory) -> tuple[str, float]:
        """Return the newest archived WAL segment of a timeline or its ancestors, and when it was archived."""
        for directory in sorted(await self.list_archive(database), reverse=True):
            if re.fullmatch("[0-9A-F]{16}", directory) and int(directory[:8], 16) in {
                history.timeline,
                *history.ancestors,
            }:
                names = (name for name in await self.list_archive(database, directory) if name[24:25] == "-")
                if name := max(names, default=""):
                    listed = await self._read("repo-ls", database, directory, "--output=json", f"--filter=^{name[:25]}")
                    return name[:24], max(map(float, re.findall(r'"time":(\d+)', listed)), default=0.0)
        return "", 0.0

    async def read_writer(self, catalog: BackupCatalog) -> RepositoryWriter | None:
        """Read which resource may write to the repository. Return None if no WAL archive has that record.

        The archives of older PostgreSQL versions are searched too, because a major upgrade starts an empty archive.
        """
        for database in reversed(catalog.databases):
            if (text := await self._text(database, REPOSITORY_WRITER_FILE)) is not None:
                try:
                    return decode(text.encode(), RepositoryWriter)
                except CorruptData:
                    return RepositoryWriter()
        return None

    async def put(self, name: str, text: str) -> None:
        """Write a file into the archive of the current database."""
        result = await self.shell(WRITE_REPO_FILE_SCRIPT, self.wrapper, name, text)
        if result.exit_code != 0:
            raise ResourceFailed(f"{name} cannot be archived: {result.error}")

    async def _text(self, database: StanzaDatabase, name: str) -> str | None:
        return await self._read("repo-get", database, name) if name in await self.list_archive(database) else None

    async def _read(self, command: str, database: StanzaDatabase, name: str, *options: str) -> str:
        path = f"archive/{self._stanza}/{database.archive}/{name}".rstrip("/")
        return await self.run(f"--repo={self.number}", "--log-level-console=error", *options, command, path)

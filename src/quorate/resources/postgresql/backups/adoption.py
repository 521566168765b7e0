"""Replace a PostgreSQL resource's data directory with a restored backup, or with an administrator's own copy."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Final

from quorate.files.mounts import find_containing_mount
from quorate.files.paths import fsync_directory, locate_file, read_head
from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.model.resources.database_jobs import ReusableDataDirectory
from quorate.resources.postgresql.config.binaries import BinariesNotFound, find_bindir
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.server.directories import (
    DISK_TIMEOUT_S,
    INCOMPLETE_MARKER_SUFFIX,
    DirectoryManager,
    data_version,
)
from quorate.resources.postgresql.server.postmaster import STANDBY_MARKER, Server
from quorate.resources.server_processes import ServerSearchKey, find_server
from quorate.runtime import file_status
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.replicated_type import Adoption
from quorate.sdk.resource_type import ResourceFailed

DATA_ORIGIN_FILE: Final = "quorate.adopted"
"""The file in the data directory that holds its `DataOrigin`. Base backups and pgBackRest backups include it."""
WRITE_DATA_ORIGIN_SCRIPT: Final = read_script(
    __file__, "write-origin", ORIGIN=DATA_ORIGIN_FILE, STANDBY_MARK=STANDBY_MARKER
)


class DataOrigin(Value, frozen=True, kw_only=True):
    """Identifies the last restore or `replica adopt` command that replaced a PostgreSQL resource's data."""

    number: int = 0
    used_timeline: int = 0
    """The highest timeline before the adoption. Backups up to it may belong to another history."""
    given_up: tuple[str, ...] = ()


class DataDirectoryReplacer:
    """Replaces PostgreSQL's data directory with a restored or supplied one. Methods may raise ResourceProblem."""

    def __init__(self, directories: DirectoryManager, server: Server) -> None:
        self._directories, self._server = directories, server
        self._disk = DiskExecutor("the disk of PostgreSQL", DISK_TIMEOUT_S, is_shared=True)

    async def run_io[T](self, work: Callable[[], T]) -> T:
        """Run blocking disk I/O in a thread, and return its result."""
        try:
            return await self._disk.run(work)
        except BinariesNotFound as problem:
            raise ResourceFailed(str(problem)) from problem
        except (OSError, DiskNotResponding) as problem:
            raise ResourceFailed(f"the files of PostgreSQL cannot be read or written: {problem}") from problem

    async def origin(self, directory: str) -> DataOrigin:
        """Read which restore or `replica adopt` command produced the data. Return an empty record if none did."""

        def work() -> DataOrigin:
            try:
                return decode(read_head(f"{directory}/{DATA_ORIGIN_FILE}", 4096), DataOrigin, DATA_ORIGIN_FILE)
            except FileNotFoundError, CorruptData:
                return DataOrigin()

        return await self.run_io(work)

    async def inspect(self, settings: Settings, directory: str) -> ReusableDataDirectory:
        """Return the path and PostgreSQL version of the database in `directory` (default: the data directory).

        Raise ResourceFailed if it cannot be used as the resource's data.
        """
        data, named = Path(settings.data_directory), Path(directory or settings.data_directory)

        def work() -> ReusableDataDirectory:
            if named != data and (named.parent != data.parent or not named.name.startswith(f"{data.name}.")):
                raise ResourceFailed(f"{named} is not beside the data directory; give it a name such as {data}.new")
            there = replace(settings, data_directory=str(named))
            if not (version := data_version(there)) or not file_status.exists(named / "global/pg_control"):
                raise ResourceFailed(f"{named} has no database")
            if file_status.exists(Path(f"{named}{INCOMPLETE_MARKER_SUFFIX}")):
                raise ResourceFailed(f"the copy in {named} is not complete")
            if file_status.exists(named / "recovery.signal") or file_status.exists(named / "backup_label"):
                raise ResourceFailed(
                    f"the backup in {named} has not replayed its WAL; start it once, and stop it again"
                )
            is_own = named == data and self._server.running
            if not is_own and (found := find_server(ServerSearchKey("postgresql", str(named), settings.user))):
                raise ResourceFailed(f"{found.description} still runs in {named}; stop it with pg_ctl")
            lock = named / "postmaster.pid"  # an unmanaged server has crashed, or runs where this node cannot see it
            if file_status.exists(lock) and os.fsencode(self._directories.run) not in read_head(str(lock), 4096):
                raise ResourceFailed(f"the database in {named} still runs, or has crashed; stop it with pg_ctl")
            if named != data:
                require_renamable(named, data)
            find_bindir(there, version)
            return ReusableDataDirectory(directory=str(named), version=version)

        return await self.run_io(work)

    async def adopt(self, settings: Settings, adoption: Adoption) -> int:
        """Make the directory that the administrator chose the data directory. Return the highest timeline ID so far.

        The server must be stopped. The previous data is kept in a sibling directory. The call is safe to repeat.
        """
        data = settings.data_directory
        directory, current = adoption.folder or data, await self.origin(data)
        if current.number == adoption.number and not await self.run_io(lambda: file_status.exists(Path(directory))):
            return current.used_timeline
        await self.inspect(settings, directory)
        used = max(adoption.generation, (await self.origin(directory)).used_timeline)
        origin = DataOrigin(number=adoption.number, used_timeline=used, given_up=adoption.given_up)
        result = await self._server.run(*shell_command(WRITE_DATA_ORIGIN_SCRIPT, directory, encode(origin).decode()))
        await self._server.kill()
        if result.exit_code != 0:
            raise ResourceFailed(f"the user {settings.user} cannot write to {directory}: {result.error}")
        if Path(directory) != Path(data):
            await self.run_io(lambda: _swap(data, Path(directory).name, adoption.number))
        return used

    async def has_discarded_database(self, settings: Settings, given_up: Collection[str]) -> bool:
        """Return True if the local database's system identifier is in `given_up`, the list of replaced databases."""
        return bool(given_up) and await self.run_io(lambda: read_system_id(settings.data_directory)) in given_up

    async def discard(self, settings: Settings) -> None:
        """Invalidate the data directory (mark it incomplete, delete PG_VERSION) to force a new base backup."""
        await self._directories.mark_incomplete(settings)
        await self._server.run("/bin/rm", "-f", f"{settings.data_directory}/PG_VERSION")


def read_system_id(directory: str) -> str | None:
    """Return the system identifier of the database in a directory, or None if there is none. May raise OSError."""
    control = Path(directory, "global/pg_control")
    return str(int.from_bytes(read_head(str(control), 8), sys.byteorder)) if file_status.exists(control) else None


def require_renamable(*directories: Path) -> None:
    """Raise ResourceFailed if a directory is a mount point or bind mount, and so cannot be renamed."""
    for directory in directories:
        if not file_status.is_symlink(directory) and find_containing_mount(directory).point == directory.resolve():
            raise ResourceFailed(
                f"{directory} is a mount point, which cannot be renamed; restore with --directory-only, "
                "stop the group, "
                "put the files into the data directory yourself, and run `quorate replica adopt`"
            )


def _swap(data: str, new_name: str, number: int) -> None:
    with locate_file(data, follow=False) as place:
        names, kept = {one.name for one in Path(data).parent.iterdir()}, f"{place.name}.replaced-{number}"
        while place.name in names and kept in names:
            kept += "x"
        steps = (
            (place.name, kept),
            (place.name + INCOMPLETE_MARKER_SUFFIX, kept + INCOMPLETE_MARKER_SUFFIX),
            (new_name, place.name),
        )
        for old, new in steps:
            if old in names:
                os.rename(old, new, src_dir_fd=place.directory, dst_dir_fd=place.directory)
                fsync_directory(directory=place.directory)

"""The folders of the resource: the data, the configuration, and the note that a copy is not complete.

The note lies beside the data folder. Programs that copy data remove all files in the data folder that they do not know.
It contains the id of its resource: after this resource is deleted, somebody may restore a backup into the folder.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, TypeVar

from quorate.files.paths import flush_folder, locate_file, read_start, write_file
from quorate.model.base import LocalValue
from quorate.resources.postgresql.configuration import SOCKET_FOLDER
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.programs import NoPrograms, find_programs
from quorate.resources.postgresql.server import STANDBY_MARK
from quorate.resources.postgresql.tls import files_of_administrator
from quorate.runtime.disk_work import DiskNotResponding, DiskWork
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

T = TypeVar("T")

RUN_FOLDER: Final = Path("/run/quorate/postgresql")
"""Has a folder for each resource, with its configuration and the folder of its socket. Root owns it."""
INCOMPLETE: Final = ".incomplete"
"""The end of the name of the note. The rest is the name of the data folder."""
DISK_LIMIT_S: Final = 30.0
FULL_BYTES: Final = 1 << 20
"""A disk with less room than this is full."""


class DataFolder(LocalValue, kw_only=True):
    """What the data folder contains."""

    version: str = ""
    """The version of PostgreSQL that made the data. Empty if there are no data."""
    is_complete: bool = True
    """False if the data were being created or copied, and that did not end."""
    has_diverged: bool = False
    """True if the data have changes that no primary of the cluster has made, for example after `pg_promote`."""

    @property
    def usable(self) -> bool:
        """Return True if PostgreSQL can start with these data."""
        return bool(self.version) and self.is_complete and not self.has_diverged


class Folders:
    """Reads and changes the folders of one resource, in a thread of its own."""

    def __init__(self, resource_id: str) -> None:
        self.run = RUN_FOLDER / resource_id
        self.programs = Path("/nowhere")
        """The folder with the programs for the data that `look` has last found."""
        self._found_for: tuple[str, str] | None = None
        self._id = resource_id.encode()
        self._disk = DiskWork("the disk of PostgreSQL", DISK_LIMIT_S)

    async def look(self, settings: Settings) -> DataFolder:
        """Return what the data folder contains. Raise CannotComeOnlineHere if no program here can use the data."""

        def work() -> DataFolder:
            version, is_complete = data_version(settings), not _note(settings).exists()
            if (version, settings.program_folder) != self._found_for or not version:
                self.programs, self._found_for = find_programs(settings, version), (version, settings.program_folder)
            mark, signal = (Path(settings.data_folder, name).exists() for name in (STANDBY_MARK, "standby.signal"))
            return DataFolder(
                version=version, is_complete=is_complete, has_diverged=is_complete and mark and not signal
            )

        try:
            return await self._run(work)
        except NoPrograms as problem:
            raise CannotComeOnlineHere(str(problem)) from problem

    async def require_usable(self, settings: Settings) -> None:
        """Raise CannotComeOnlineHere if PostgreSQL must not start with the data."""
        found = await self.look(settings)
        if found.has_diverged:
            raise CannotComeOnlineHere(
                f"the database in {settings.data_folder} was promoted by hand, or is an older copy that was started; "
                "it gets a new copy from the primary"
            )
        if not found.usable:
            raise CannotComeOnlineHere(f"there is no complete copy of the database in {settings.data_folder}")

    async def has_database(self, settings: Settings) -> bool:
        """Return True if the data folder has a database, unless it is an unfinished copy of this resource."""
        return await self._run(lambda: bool(data_version(settings)) and not self._has_own_note(settings))

    def _has_own_note(self, settings: Settings) -> bool:
        return _note(settings).exists() and read_start(str(_note(settings)), 200) in {self._id, b""}

    async def is_full(self, settings: Settings) -> bool:
        """Return True if the disk with the data or with the log has no room for the user of the server."""

        def work() -> bool:
            try:
                disks = [os.statvfs(f"{settings.data_folder}/{part}") for part in ("base", "pg_wal")]
            except FileNotFoundError:
                return False
            return any(disk.f_blocks and disk.f_bavail * disk.f_frsize < FULL_BYTES for disk in disks)

        return await self._run(work)

    async def authorities_changed_ns(self, settings: Settings) -> int:
        """Return when the administrator's `ssl_ca_file` was changed last. Return 0 if there is no such file."""

        def work() -> int:
            with contextlib.suppress(OSError):
                return Path(settings.data_folder, given).stat().st_ctime_ns
            return 0

        given = files_of_administrator(settings).get("ssl_ca_file", "")
        return await self._run(work) if given else 0

    async def begin_copy(self, settings: Settings) -> None:
        """Note on the disk that the data are not complete, and create the data folder if it does not exist.

        Raise CannotComeOnlineHere if the folder has other files, because a copy would delete them.
        """

        def work() -> None:
            folder = Path(settings.data_folder)
            if not self._has_own_note(settings) and folder.exists() and any(folder.iterdir()):
                if not data_version(settings):
                    raise CannotComeOnlineHere(
                        f"{folder} has files that are no database; set data_folder to an empty folder"
                    )
                if _note(settings).exists():
                    raise CannotComeOnlineHere(
                        f"a former resource did not finish its copy in {folder}; if you have put a whole database "
                        f"there since, rename the file {_note(settings)}; otherwise rename the folder"
                    )
            with locate_file(str(_note(settings)), make_folders=True) as location:
                write_file(location.folder, location.name, self._id)
                if not folder.exists():
                    user = pwd.getpwnam(settings.user)
                    os.mkdir(folder.name, 0o700, dir_fd=location.folder)
                    os.chown(folder.name, user.pw_uid, user.pw_gid, dir_fd=location.folder, follow_symlinks=False)
                    flush_folder(folder=location.folder)

        await self._run(work)

    async def end_copy(self, settings: Settings) -> None:
        """Remove the note that the data are not complete."""

        def work() -> None:
            with locate_file(str(_note(settings))) as location:
                os.unlink(location.name, dir_fd=location.folder)
                flush_folder(folder=location.folder)

        await self._run(work)

    async def write(self, settings: Settings, files: Mapping[str, str]) -> None:
        """Write configuration files, which only the user of the server can read."""

        def work() -> None:
            user = pwd.getpwnam(settings.user)
            with locate_file(str(self.run / SOCKET_FOLDER), make_folders=True) as location:
                os.chown(self.run, os.geteuid(), os.getegid())  # before an upgrade, it belonged to the user
                with contextlib.suppress(FileExistsError):
                    os.mkdir(location.name, 0o755, dir_fd=location.folder)
                os.chown(location.name, user.pw_uid, user.pw_gid, dir_fd=location.folder, follow_symlinks=False)
            for name, text in files.items():
                with locate_file(str(self.run / name)) as location:
                    write_file(location.folder, name, text.encode(), lasting=False)  # each start writes them again
                    os.chown(name, user.pw_uid, user.pw_gid, dir_fd=location.folder, follow_symlinks=False)

        await self._run(work)

    async def remove(self) -> None:
        """Remove the configuration files. The data stay."""
        await self._run(lambda: shutil.rmtree(self.run, ignore_errors=True))

    async def _run(self, work: Callable[[], T]) -> T:
        try:
            return await self._disk.run(work)
        except KeyError as problem:
            raise CannotComeOnlineHere(f"this node has no such user: {problem}") from problem
        except (OSError, DiskNotResponding) as problem:
            raise ResourceFailed(f"the files of PostgreSQL cannot be read or written: {problem}") from problem


def data_version(settings: Settings) -> str:
    """Return the version of PostgreSQL that made the data, or an empty text if there are none. Raise OSError."""
    try:
        return read_start(f"{settings.data_folder}/PG_VERSION", 10).decode(errors="replace").strip()
    except (FileNotFoundError, NotADirectoryError):
        return ""


def _note(settings: Settings) -> Path:
    return Path(settings.data_folder + INCOMPLETE)

"""Manages a PostgreSQL resource's data and configuration directories.

During a base backup from the primary, a marker file flags the data directory as incomplete. The file is outside the
data directory, so that the copy tools cannot delete it. The file holds the id of the resource that wrote it. It also
lists the WAL and tablespace paths, because a partial copy may lack the symlinks to them.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Final

from quorate.files.paths import fsync_directory, locate_file, read_head, write_file
from quorate.model.base import LocalValue
from quorate.resources.postgresql.config.binaries import BinariesNotFound, find_bindir
from quorate.resources.postgresql.config.configuration import SOCKET_DIRECTORY
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.config.tls import custom_tls_files
from quorate.resources.postgresql.server.postmaster import DEFAULT_SOCKET_DIRECTORY, STANDBY_MARKER
from quorate.runtime import file_status
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

RUN_DIRECTORY: Final = Path("/run/quorate/postgresql")
"""The root-owned parent of one directory per resource, which holds its configuration and socket directory."""
INCOMPLETE_MARKER_SUFFIX: Final = ".incomplete"
"""The suffix that is appended to the data directory's name to form the marker's name."""
DISK_TIMEOUT_S: Final = 30.0
MIN_FREE_BYTES: Final = 1 << 20


class DataDirectoryState(LocalValue, kw_only=True):
    """The state of the data directory."""

    version: str = ""
    """The PostgreSQL major version of the data directory. Empty if it holds no database."""
    is_complete: bool = True
    """False if an initdb or a copy of the data has not finished."""
    has_diverged: bool = False
    """True if the database has changes that no primary of the cluster made, for example after a manual `pg_promote`."""
    is_shutting_down: bool = False
    """True if `postmaster.pid` says `stopping`. After SIGTERM, a server refuses new clients and waits for open
    sessions."""

    @property
    def usable(self) -> bool:
        """Return True if the data directory holds a complete database that has not diverged from the primary."""
        return bool(self.version) and self.is_complete and not self.has_diverged


class DirectoryManager:
    """Reads and modifies a PostgreSQL resource's data and configuration directories, in a dedicated thread."""

    def __init__(self, resource_id: str, *, is_shared: bool = False) -> None:
        self.run = RUN_DIRECTORY / resource_id
        self.bindir = Path("/nowhere")
        """The bindir for the data that `inspect` last found."""
        self.version = ""
        """The major version of the data directory that `inspect` last saw. Empty if it held no database."""
        self._found_for: tuple[str, str] | None = None
        self._id = resource_id
        self._disk = DiskExecutor("the disk of PostgreSQL", DISK_TIMEOUT_S, is_shared=is_shared)

    def for_background_tasks(self) -> DirectoryManager:
        """Return a second manager with its own thread, so that background disk I/O cannot delay a health check."""
        other = DirectoryManager(self._id, is_shared=True)
        other.run = self.run
        return other

    async def inspect(self, settings: Settings) -> DataDirectoryState:
        """Return the state of the data directory.

        Raise CannotComeOnlineHere if no installed version can use the data.
        """

        def work() -> DataDirectoryState:
            version, is_complete = data_version(settings), not file_status.exists(_marker_path(settings))
            if (version, settings.bin_directory) != self._found_for or not version:
                self.bindir, self._found_for = find_bindir(settings, version), (version, settings.bin_directory)
            self.version = version
            mark, signal = (
                file_status.exists(Path(settings.data_directory, name)) for name in (STANDBY_MARKER, "standby.signal")
            )
            return DataDirectoryState(
                version=version,
                is_complete=is_complete,
                has_diverged=is_complete and mark and not signal,
                is_shutting_down=_is_shutting_down(settings),
            )

        try:
            return await self._run(work)
        except BinariesNotFound as problem:
            raise CannotComeOnlineHere(str(problem)) from problem

    async def require_usable(self, settings: Settings) -> None:
        """Raise CannotComeOnlineHere if the data directory is empty, incomplete, or has diverged."""
        found = await self.inspect(settings)
        if found.has_diverged:
            raise CannotComeOnlineHere(
                f"the database in {settings.data_directory} was promoted by hand, or is an older copy that "
                "was started; "
                "it gets a new base backup from the primary"
            )
        if not found.usable:
            raise CannotComeOnlineHere(f"there is no complete copy of the database in {settings.data_directory}")

    async def has_database(self, settings: Settings) -> bool:
        """Return True if the data directory holds a database, other than this resource's unfinished base backup."""
        return await self._run(lambda: bool(data_version(settings)) and not self._has_own_marker(settings))

    async def was_served_by_others(self, settings: Settings) -> bool:
        """Return True if the data were last used, or backed up, by a server that did not belong to this resource."""

        def work() -> bool:
            options = Path(settings.data_directory, "postmaster.opts")  # the command line of the last start
            if file_status.exists(options):
                return os.fsencode(f"{self.run}/") not in read_head(str(options), 16_384)
            return file_status.exists(options.with_name("backup_label"))

        return await self._run(work)

    def _has_own_marker(self, settings: Settings) -> bool:
        return file_status.exists(_marker_path(settings)) and _read_marker(settings)[0] in {self._id, ""}

    async def binary_identity(self) -> tuple[int, int] | None:
        """Return a value that changes when a package upgrade replaces the `postgres` binary."""

        def work() -> tuple[int, int] | None:
            with contextlib.suppress(OSError):
                status = (self.bindir / "postgres").stat()
                return status.st_ino, status.st_mtime_ns
            return None

        return await self._run(work)

    async def wal_disk_bytes(self, settings: Settings) -> int:
        """Return the size of the disk that holds, or will hold, the WAL."""

        def work() -> int:
            wanted = Path(settings.wal_directory or settings.data_directory)
            places = (Path(settings.data_directory, "pg_wal"), wanted, *wanted.parents)
            return shutil.disk_usage(next(place for place in places if file_status.exists(place))).total

        return await self._run(work)

    async def is_full(self, settings: Settings) -> bool:
        """Return True if the data or WAL disk has no space left for the server's user."""

        def work() -> bool:
            try:
                disks = [os.statvfs(f"{settings.data_directory}/{part}") for part in ("base", "pg_wal")]
            except FileNotFoundError:
                return False
            return any(disk.f_blocks and disk.f_bavail * disk.f_frsize < MIN_FREE_BYTES for disk in disks)

        return await self._run(work)

    async def ca_file_ctime_ns(self, settings: Settings) -> int:
        """Return the ctime of the administrator's `ssl_ca_file`, or 0 if there is no such file."""

        def work() -> int:
            with contextlib.suppress(OSError):
                return Path(settings.data_directory, given).stat().st_ctime_ns
            return 0

        given = custom_tls_files(settings).get("ssl_ca_file", "")
        return await self._run(work) if given else 0

    async def check_replaceable(self, settings: Settings, tablespaces: Collection[str] = ()) -> tuple[str, ...]:
        """Check that a base backup would overwrite only this database. Return its WAL and tablespace directories.

        Raise CannotComeOnlineHere if the data, WAL or tablespace directories contain unrelated files.
        """

        def work() -> tuple[str, ...]:
            directory, has_marker = Path(settings.data_directory), self._has_own_marker(settings)
            if not has_marker and _entries(directory):
                if not data_version(settings):
                    raise CannotComeOnlineHere(
                        f"{directory} has files that are no database; set data_directory to an empty directory"
                    )
                if file_status.exists(_marker_path(settings)):
                    raise CannotComeOnlineHere(
                        f"a previous resource did not finish its base backup in {directory}; if you have put a whole "
                        f"database there since, rename the file {_marker_path(settings)}; "
                        "otherwise rename the directory"
                    )
            own = {*(_read_marker(settings)[1:] if has_marker else ()), *_linked_directories(settings)}
            for place in (*filter(None, [settings.wal_directory]), *tablespaces):
                if _entries(Path(place)) and os.path.realpath(place) not in own:
                    raise CannotComeOnlineHere(
                        f"the database needs {place}, which has other files; rename this directory"
                    )
                own.add(os.path.realpath(place))
            return tuple(sorted(own))

        return await self._run(work)

    async def mark_incomplete(self, settings: Settings, tablespaces: Collection[str] = ()) -> tuple[str, ...]:
        """Create the marker file that flags the data directory as incomplete, and any missing directories.

        Return the data, WAL and tablespace directories. Raise CannotComeOnlineHere if one contains unrelated files,
        because a base backup would delete them.
        """
        others = await self.check_replaceable(settings, tablespaces)

        def work() -> None:
            with locate_file(str(_marker_path(settings)), create_parents=True) as location:
                write_file(location.directory, location.name, os.fsencode("\0".join((self._id, *others))))
            for directory in filter(None, (settings.data_directory, settings.wal_directory)):
                _create_user_directory(settings.user, Path(directory), 0o700)

        await self._run(work)
        return settings.data_directory, *others

    async def mark_complete(self, settings: Settings) -> None:
        """Remove the marker file that flags the data directory as incomplete."""

        def work() -> None:
            with locate_file(str(_marker_path(settings))) as location:
                os.unlink(location.name, dir_fd=location.directory)
                fsync_directory(directory=location.directory)

        await self._run(work)

    async def write(self, settings: Settings, files: Mapping[str, str]) -> None:
        """Write configuration files that only the server's user can read."""

        def work() -> None:
            user = pwd.getpwnam(settings.user)
            with locate_file(str(self.run / SOCKET_DIRECTORY), create_parents=True) as location:
                with contextlib.suppress(FileExistsError):
                    os.mkdir(location.name, 0o755, dir_fd=location.directory)
                os.chown(location.name, user.pw_uid, user.pw_gid, dir_fd=location.directory, follow_symlinks=False)
            with contextlib.suppress(OSError):  # most PostgreSQL packages create it, but not all
                _create_user_directory(settings.user, Path(DEFAULT_SOCKET_DIRECTORY), 0o755)
            for name, text in files.items():
                with locate_file(str(self.run / name)) as location:
                    write_file(location.directory, name, text.encode(), durable=False)  # every start rewrites them
                    os.chown(name, user.pw_uid, user.pw_gid, dir_fd=location.directory, follow_symlinks=False)

        await self._run(work)

    async def remove(self) -> None:
        """Remove the configuration files and the symlink to the socket. Keep the data."""

        def work() -> None:
            shutil.rmtree(self.run, ignore_errors=True)
            for link in file_status.glob(Path(DEFAULT_SOCKET_DIRECTORY), ".s.PGSQL.*"):
                with contextlib.suppress(OSError):
                    if link.readlink().is_relative_to(self.run):
                        link.unlink()

        await self._run(work)

    async def _run[T](self, work: Callable[[], T]) -> T:
        try:
            return await self._disk.run(work)
        except KeyError as problem:
            raise CannotComeOnlineHere(f"this node has no such user: {problem}") from problem
        except (OSError, DiskNotResponding) as problem:
            raise ResourceFailed(f"the files of PostgreSQL cannot be read or written: {problem}") from problem


def data_version(settings: Settings) -> str:
    """Return the major version in the data directory's PG_VERSION, or "" if that is missing. May raise OSError."""
    try:
        return read_head(f"{settings.data_directory}/PG_VERSION", 10).decode(errors="replace").strip()
    except FileNotFoundError, NotADirectoryError:
        return ""


def _is_shutting_down(settings: Settings) -> bool:
    """Return True if the status line in PostgreSQL's `postmaster.pid` file says "stopping"."""
    try:
        lines = read_head(f"{settings.data_directory}/postmaster.pid", 16_384).split(b"\n")
    except OSError:
        return False
    return lines[7:8] == [b"stopping"]


def _entries(directory: Path) -> list[Path]:
    return list(directory.iterdir()) if file_status.exists(directory) else []


def _linked_directories(settings: Settings) -> list[str]:
    """Return the targets of the WAL and tablespace symlinks. Skip tablespaces shared with another major version."""
    data, own = Path(settings.data_directory), f"PG_{data_version(settings)}_"
    tablespaces = (one for one in _entries(data / "pg_tblspc") if all(p.name.startswith(own) for p in _entries(one)))
    return [os.path.realpath(link) for link in (data / "pg_wal", *tablespaces) if file_status.is_symlink(link)]


def _create_user_directory(user_name: str, directory: Path, mode: int) -> None:
    if not file_status.exists(directory):
        user = pwd.getpwnam(user_name)
        with locate_file(str(directory), create_parents=True) as location:
            os.mkdir(location.name, mode, dir_fd=location.directory)
            os.chown(location.name, user.pw_uid, user.pw_gid, dir_fd=location.directory, follow_symlinks=False)
            fsync_directory(directory=location.directory)


def _read_marker(settings: Settings) -> list[str]:
    """Read the marker file of an incomplete data directory: the resource id, then WAL and tablespace paths."""
    return os.fsdecode(read_head(str(_marker_path(settings)), 1 << 20)).split("\0")


def _marker_path(settings: Settings) -> Path:
    return Path(settings.data_directory + INCOMPLETE_MARKER_SUFFIX)

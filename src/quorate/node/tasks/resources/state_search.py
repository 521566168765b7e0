"""Search the node's own disk for the data of one service. Everything here may block on a disk."""

from __future__ import annotations

import contextlib
import math
import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Final

from quorate.files.mounts import Mount, all_mounts, is_in_fstab
from quorate.files.open_files import (
    CONTAINER_STORAGE,
    LOCAL_FILE_SYSTEMS,
    NETWORK_FILE_SYSTEMS,
    mount_of,
    read_write_files,
)
from quorate.model.base import replace
from quorate.model.resources.local_state import (
    MAX_STATE_PATHS,
    StatePath,
    is_in_transient_directory,
    is_transient,
    is_within,
)
from quorate.model.resources.redis_servers import REDIS_PROGRAMS
from quorate.model.text.formatting import printable_text

MAX_VISITED_FILES: Final = 1000
STOP_WINDOW_S: Final = 300.0
"""A database writes its files when it stops. Much older ones are left from the installation."""
_RUNTIME_DIRECTORIES: Final = (CONTAINER_STORAGE, "/var/lib/quorate")
"""Podman and Quorate keep their own records there. A container's volumes are found by its declarations."""


class StateSearch:
    """Finds data on the node's own disk, except in `ignored`.

    With `has_unknown_disk`, a file system that the machine does not mount by itself counts as a disk of the group.
    """

    def __init__(self, ignored: Sequence[str], mounts: Sequence[Mount] = (), *, has_unknown_disk: bool = False) -> None:
        self._ignored, self._has_unknown_disk = ignored, has_unknown_disk
        self._mounts = mounts or list(all_mounts())
        self._uses_shared_storage = False
        self.network_mounts = set[str]()
        """The mount points of the network file systems on which a search has found data of the service."""

    def before_creation(self, declared: Iterable[StatePath], pids: Iterable[int]) -> tuple[StatePath, ...]:
        """Return where a new resource would keep data. `pids` are those of its service, if that runs already."""
        found = [*self._used_by(pids)]
        for one in self._local(declared):
            if one.evidence == "declared" or (not self._uses_shared_storage and self._is_prepared(one.path)):
                found.append(one)
        return _shortest(found)

    def while_online(
        self, declared: Iterable[StatePath], pids: Iterable[int], since_s: float, earlier: Iterable[StatePath]
    ) -> tuple[StatePath, ...]:
        """Return the data of a resource that has been online since the Unix time `since_s`.

        What the service has used `earlier` counts until it is gone from the disk, also if it is closed.
        """
        found = [*self._used_by(pids)]
        found += (one for one in self._local(earlier) if one.evidence == "used" and _may_exist(one))
        for one in self._local(declared):
            if one.evidence == "guessed":  # what is left there from the installation is not the service's data
                changed = (path for path, status in self._files(one.path) if status.st_mtime > since_s)
                found += (StatePath(path=path) for path in changed)
            elif one.in_container or any(self._files(one.path)):
                found.append(one)
        return _shortest(found)

    def while_offline(
        self, declared: Iterable[StatePath], since_s: float, earlier: Iterable[StatePath]
    ) -> tuple[StatePath, ...]:
        """Return the data of a resource that stopped at the Unix time `since_s`, or at an unknown time (0).

        Nothing shows then that an `earlier` finding is over.
        """
        found = list(earlier)
        for one in self._local(one for one in declared if not one.in_container):
            after_s = since_s - STOP_WINDOW_S if one.evidence == "guessed" else -math.inf
            found += [one] if any(status.st_mtime > after_s for _, status in self._files(one.path)) else []
        return _shortest(found)

    def _used_by(self, pids: Iterable[int]) -> Iterator[StatePath]:
        pids = sorted(pids)
        for file in read_write_files(pids, self._mounts, self._skips):
            if self._is_own_disk(file.mount):
                yield StatePath(path=file.path, in_container=file.in_container)
            elif file.mount.type != "tmpfs":
                self._uses_shared_storage = True
                self._note_network_mount(file.mount)
        directories = [StatePath(path=path) for path in map(_save_directory, pids) if path]
        local = list(self._local(directories))
        self._uses_shared_storage |= bool(directories) and not local
        yield from local

    def note_network_paths(self, paths: Iterable[str]) -> None:
        """Add the network file systems of these paths to `network_mounts`. This touches no server."""
        for path in paths:
            if not is_within(path, self._ignored):
                self._note_network_mount(mount_of(path, self._mounts))

    def _note_network_mount(self, mount: Mount | None) -> None:
        if mount is not None and mount.type in NETWORK_FILE_SYSTEMS and "ro" not in mount.options:
            self.network_mounts.add(printable_text(str(mount.point)))

    def _skips(self, path: str) -> bool:
        return is_transient(path) or is_within(path, (*self._ignored, *_RUNTIME_DIRECTORIES))

    def _local(self, paths: Iterable[StatePath]) -> Iterator[StatePath]:
        """Yield the paths that lead to the node's own disk, with their symlinks resolved."""
        for one in paths:
            if one.in_container:
                yield one
            elif self._is_local(one.path) and self._is_local(real := os.path.realpath(one.path)):
                yield replace(one, path=real)

    def _is_local(self, path: str) -> bool:
        if is_within(path, self._ignored) or is_in_transient_directory(path):
            return False
        return path.startswith("/dev/tpm") or self._is_own_disk(mount_of(path, self._mounts))

    def _is_own_disk(self, mount: Mount | None) -> bool:
        if mount is None or mount.type not in LOCAL_FILE_SYSTEMS:
            return False
        return not self._has_unknown_disk or mount.point == Path("/") or is_in_fstab(str(mount.point))

    def _is_prepared(self, path: str) -> bool:
        """Return True for a directory with data, or an empty one that a package has created for a user's data."""
        with contextlib.suppress(OSError):
            return any(self._files(path)) or (Path(path).stat().st_uid != 0 and not any(Path(path).iterdir()))
        return False

    def _files(self, top: str) -> Iterator[tuple[str, os.stat_result]]:
        """Yield the files with data at or below `top`. A TPM of the node counts as such a file."""
        for path in islice(self._walk(top), MAX_VISITED_FILES):
            with contextlib.suppress(OSError):
                status = Path(path).lstat()
                has_data = stat.S_ISCHR(status.st_mode) or (stat.S_ISREG(status.st_mode) and status.st_size > 0)
                if has_data and not is_transient(path.removeprefix(top)):
                    yield path, status

    def _walk(self, top: str) -> Iterator[str]:
        yield top
        for directory, below, names in os.walk(top):
            below[:] = [name for name in below if self._is_local(f"{directory}/{name}")]
            yield from (path for name in names if not is_within(path := f"{directory}/{name}", self._ignored))


def _save_directory(pid: int) -> str:
    """Return where a Redis saves its dump. It opens the file only then, which may be an hour after a write."""
    with contextlib.suppress(OSError):
        process = Path(f"/proc/{pid}")
        name = (process / "comm").read_bytes().decode(errors="replace").strip()
        if name in REDIS_PROGRAMS and (process / "root/etc").samefile("/etc"):
            directory = str((process / "cwd").readlink())
            return "/dump.rdb" if directory == "/" else directory
    return ""


def _may_exist(one: StatePath) -> bool:
    try:
        return not one.in_container and bool(Path(one.path).lstat())
    except OSError as problem:
        return not isinstance(problem, FileNotFoundError | NotADirectoryError)  # a failing disk proves nothing


def _shortest(paths: Iterable[StatePath]) -> tuple[StatePath, ...]:
    """Return the paths nearest to the root, in a stable order. A program chooses their names, so they are escaped."""
    shown = {replace(one, path=printable_text(one.path)) for one in paths}
    return tuple(sorted(shown, key=lambda one: (one.path.count("/"), one))[:MAX_STATE_PATHS])

"""Mount a quorum disk so that the mount disappears with the processes that use it.

The mount is detached (fsmount(2)): it has no path, and is reachable only through a descriptor that etcd inherits. The
kernel unmounts the disk when the last copy of that descriptor is closed. So no other program or mount namespace can
keep the disk busy.
"""

from __future__ import annotations

import contextlib
import errno
import os
from pathlib import Path
from typing import Final

from quorate.adapters import file_systems
from quorate.adapters.disk_ids import read_blkid_tag
from quorate.files.paths import fsync_directory
from quorate.model.problems import Problem, error
from quorate.runtime import file_status

RAFT_PROGRESS_FILE: Final = "quorate-progress"


class DiskFileSystem:
    """The file system of a quorum disk, mounted without a mount point (fsmount(2)). Requires root."""

    def __init__(self, device: Path) -> None:
        self._device = str(device)
        self.descriptors: tuple[int, ...] = ()

    def problems(self) -> tuple[Problem, ...]:
        """Return problems if the device has no suitable file system, or is already mounted. May raise OSError."""
        found = []
        if (kind := self._probe_fs_type()) not in file_systems.SHUTDOWN_CAPABLE_FS_TYPES:
            has = kind or "no file system"
            found.append(error("quorum_disk_without_file_system", where="storage", path=self._device, found=has))
        if points := self._mount_points():
            found.append(error("quorum_disk_in_use", where="storage", problem=f"{self._device} is mounted on {points}"))
        return tuple(found)

    def require_unused(self) -> None:
        """Raise OSError if anything on this machine uses the device."""
        if not file_systems.is_released(self._device):
            points = self._mount_points()
            use = f"is mounted on {points}; unmount it" if points else "is still in use"
            raise OSError(f"{self._device} {use}")

    def attach(self) -> str:
        """Mount the file system of an unused device, and return its root directory. May raise OSError."""
        self.require_unused()  # otherwise the kernel would reuse the existing superblock and its stale cache
        kind = self._probe_fs_type()
        if kind not in file_systems.SHUTDOWN_CAPABLE_FS_TYPES:
            raise OSError(f"{self._device} has {kind or 'no file system'}, but needs ext4 or XFS")
        self.descriptors = (file_systems.mount_detached(self._device, kind),)
        return str(self._root())

    def detach(self, *, may_write: bool) -> None:
        """Unmount the file system, if it is mounted. If `may_write` is False, discard dirty data."""
        if not self.descriptors:
            return
        if not may_write:
            with contextlib.suppress(OSError):  # after errors, XFS has shut itself down, and opens nothing
                directory = os.open(self._root(), os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
                try:
                    file_systems.shut_down_fs_by_fd(directory)
                finally:
                    os.close(directory)
        (mount,), self.descriptors = self.descriptors, ()
        os.close(mount)

    def read_progress(self) -> bytes:
        """Return the stored record of the etcd member's Raft term and index, or b"" if none. May raise OSError."""
        path = self._root() / RAFT_PROGRESS_FILE
        return path.read_bytes() if file_status.exists(path) else b""

    def write_progress(self, block: bytes) -> None:
        """Replace and fsync the record of the etcd member's Raft term and index. May raise OSError."""
        is_first = not file_status.exists(self._root() / RAFT_PROGRESS_FILE)
        (self._root() / "member").mkdir(mode=0o700, exist_ok=True)
        descriptor = os.open(self._root() / RAFT_PROGRESS_FILE, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            os.pwrite(descriptor, block, 0)
            os.fdatasync(descriptor)
        finally:
            os.close(descriptor)
        if is_first:
            fsync_directory(self._root())

    def _root(self) -> Path:
        if not self.descriptors:
            raise OSError(errno.ESTALE, f"{self._device} is not mounted any more")
        return Path(f"/proc/self/fd/{self.descriptors[0]}")

    def _probe_fs_type(self) -> str:
        return read_blkid_tag(self._device, "TYPE")

    def _mount_points(self) -> str:
        return ", ".join(
            str(mount.point) for mount in file_systems.find_mounts(file_systems.resolve_device_path(self._device))
        )

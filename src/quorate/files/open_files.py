"""Find the files that processes have open for reading and writing, and tell whether they are on the node's own disk."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from quorate.files.mounts import Mount, all_mounts

LOCAL_FILE_SYSTEMS: Final = frozenset(
    {"bcachefs", "btrfs", "exfat", "ext2", "ext3", "ext4", "f2fs", "fuseblk", "jfs", "nilfs2", "ntfs3", "overlay"}
    | {"reiserfs", "vfat", "xfs", "zfs"}
)
"""The file systems that one machine mounts at a time. All others are shared, or in memory."""
NETWORK_FILE_SYSTEMS: Final = frozenset({"ceph", "cifs", "fuse.glusterfs", "fuse.sshfs", "nfs", "nfs4", "smb3"})
"""The file systems whose client keeps writes while its server is unreachable, and sends them later."""
CONTAINER_STORAGE: Final = "/var/lib/containers"


class OpenFile(NamedTuple):
    """A regular file with content. `in_container` is True if `path` exists only below the process's own root."""

    path: str
    mount: Mount
    in_container: bool = False


def mount_of(path: str, mounts: Sequence[Mount]) -> Mount | None:
    """Return the topmost of `mounts` that contains `path`. Unlike `find_containing_mount`, this touches no disk."""
    containing = (one for one in reversed(mounts) if Path(path).is_relative_to(one.point))
    return max(containing, key=lambda one: len(one.point.parts), default=None)


def read_write_files(pids: Iterable[int], mounts: Sequence[Mount], skips: Callable[[str], bool]) -> Iterator[OpenFile]:
    """Yield the files that the processes have open for reading and writing, but not for appending.

    On a network file system, every kind of writing counts.

    `mounts` are those of this process, and the paths are valid here. Files for which `skips` is true are not touched.
    """
    seen, known = set[str](), {one.mount_id: one for one in mounts}
    own = frozenset(known)
    for pid in pids:
        for number, path in _descriptors(pid):
            if path in seen or skips(path):
                continue
            with contextlib.suppress(OSError, KeyError):  # the file was closed, or its disk unmounted
                mount_id, mode = _mount_and_mode(pid, number)
                if mode & os.O_ACCMODE == os.O_RDONLY:
                    continue
                if mount_id not in known:
                    known |= {one.mount_id: one for one in all_mounts(Path(f"/proc/{pid}/mountinfo"))}
                if mode != os.O_RDWR and known[mount_id].type not in NETWORK_FILE_SYSTEMS:
                    continue  # the process only writes, or appends, as to a log
                seen.add(path)
                found = OpenFile(path, known[mount_id])
                found = found if mount_id in own else _seen_from_outside(found, mounts)
                if not skips(found.path) and _has_content(found, f"/proc/{pid}/fd/{number}"):
                    yield found


def _descriptors(pid: int) -> Iterator[tuple[str, str]]:
    with contextlib.suppress(OSError):  # the process has exited
        for number in os.listdir(f"/proc/{pid}/fd"):  # noqa: PTH208 - Path would take most of the time
            with contextlib.suppress(OSError):
                path = os.readlink(f"/proc/{pid}/fd/{number}")  # noqa: PTH115
                if path.startswith("/") and not path.startswith("/dev/") and not path.endswith(" (deleted)"):
                    yield number, path


def _mount_and_mode(pid: int, number: str) -> tuple[int, int]:
    lines = Path(f"/proc/{pid}/fdinfo/{number}").read_text().splitlines()
    fields = dict(line.partition(":")[::2] for line in lines)
    return int(fields["mnt_id"]), int(fields["flags"], 8) & (os.O_ACCMODE | os.O_APPEND)


def _seen_from_outside(file: OpenFile, mounts: Sequence[Mount]) -> OpenFile:
    """Translate a file of another mount namespace, such as that of a container or a unit with `PrivateTmp=`."""
    inner = file.mount
    if not Path(file.path).is_relative_to(inner.point):
        return file
    on_disk = inner.root / Path(file.path).relative_to(inner.point)
    same = [one for one in mounts if one.device == inner.device and on_disk.is_relative_to(one.root)]
    outer = min(same, key=lambda one: (one.point != inner.point, len(one.root.parts)), default=None)
    if outer is None:
        return file._replace(in_container=True)
    path = outer.point / on_disk.relative_to(outer.root)
    is_layer = inner.point == Path("/") and path.is_relative_to(CONTAINER_STORAGE)
    return file._replace(in_container=True) if is_layer else OpenFile(str(path), outer)


def _has_content(file: OpenFile, link: str) -> bool:
    if file.mount.type not in LOCAL_FILE_SYSTEMS:
        return True  # a look could hang
    status = Path(link).stat()
    return stat.S_ISREG(status.st_mode) and status.st_size > 0

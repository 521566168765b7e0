"""Unmount a file system and its submounts, safely against symlink attacks.

An unprivileged user may own a directory above the mount point, and swap it for a symlink at any time. So the parent
directory is opened and verified, and no symlink is followed from there.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from quorate.files.mounts import Mount, all_mounts

_LIBRARY: Final = ctypes.CDLL(None, use_errno=True)
_MNT_FORCE: Final = 1
_UMOUNT_NOFOLLOW: Final = 8
_MS_PRIVATE: Final = ctypes.c_ulong(1 << 18)


def with_submounts(mounts: Sequence[Mount]) -> list[Mount]:
    """Return these mounts and all their submounts, children before parents. May raise OSError."""
    children: dict[int, list[Mount]] = {}
    for mount in all_mounts():
        children.setdefault(mount.parent, []).append(mount)
    found: dict[int, Mount] = {}
    waiting = list(mounts)
    while waiting:
        mount = waiting.pop()
        found.pop(mount.mount_id, None)  # it is also inside another one of `mounts`
        found[mount.mount_id] = mount
        waiting += [child for child in children.get(mount.mount_id, ()) if child.mount_id != mount.mount_id]
    return list(reversed(found.values()))


def mounts_over(mount: Mount) -> list[Mount]:
    """Return the mounts that are stacked on this mount and show other files, the topmost first. May raise OSError."""
    stacked = (one for one in with_submounts([mount]) if one.point == mount.point)
    return [one for one in stacked if (one.device, one.root) != (mount.device, mount.root)]


def unmount_all(mounts: Sequence[Mount], *, force: bool = False) -> list[str]:
    """Unmount these mounts and their submounts. Return an error message for each failure. May raise OSError.

    With `force`, `mounts` are unmounted with MNT_FORCE, so that an unreachable file server cannot block the call.
    """
    tree, problems = with_submounts(mounts), list[str]()
    _make_private(tree)
    for mount in tree:
        try:
            if mount in all_mounts():  # a propagated unmount may have removed it
                flags = _UMOUNT_NOFOLLOW | (_MNT_FORCE if force and mount in mounts else 0)
                with _pinned_path(mount) as place:
                    _check(_LIBRARY.umount2(place, flags))
        except OSError as problem:
            problems.append(f"{mount.point} cannot be unmounted yet: {os.strerror(problem.errno or errno.EIO)}")
    return problems


def _make_private(tree: Sequence[Mount]) -> None:
    """Make the shared mounts in `tree` private, so that unmounting them affects no other mount. May raise OSError.

    Otherwise, after `mount --rbind /dev /srv/dev`, unmounting /srv/dev/pts would also unmount /dev/pts.
    """
    numbers, parents = {mount.mount_id for mount in tree}, {mount.parent for mount in tree}
    outside = {mount.peer_group for mount in all_mounts() if mount.mount_id not in numbers}
    for mount in tree:
        if mount.shared and mount.peer_group in outside and mount.mount_id in parents:
            with _pinned_path(mount) as place:
                opened = os.open(place, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC)
            try:
                _check(_LIBRARY.mount(None, b"/proc/self/fd/%d" % opened, None, _MS_PRIVATE, None))
            finally:
                os.close(opened)


def _check(result: int) -> None:
    if result == -1:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def _pinned_path(mount: Mount) -> Iterator[bytes]:
    directory = os.open(mount.point.parent, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        opened = Path(f"/proc/self/fd/{directory}")
        if opened.readlink() != mount.point.parent:
            raise OSError(errno.ESTALE, f"{mount.point.parent} was renamed")
        yield os.fsencode(opened / mount.point.name)
    finally:
        os.close(directory)

"""Parse /proc/self/mountinfo.

Mount point names are untrusted, because any user can create FUSE mounts. They need not be UTF-8, and the kernel escapes
only spaces, tabs, newlines and backslashes. So the parser splits only at spaces and newlines.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

MOUNTINFO_PATH: Final = Path("/proc/self/mountinfo")
SOURCE_TAG_PREFIXES: Final = ("UUID=", "LABEL=")
"""Prefixes of sources that identify a file system independently of its device."""


@dataclass(frozen=True, slots=True)
class Mount:
    """One mounted file system."""

    point: Path
    type: str
    source: str
    shared: bool = False
    """True if the mount has shared propagation."""
    mount_id: int = 0
    """The mount ID. The kernel can reuse it after an unmount."""
    device: int = 0
    """The number of the block device, as in `os.stat_result.st_rdev`. btrfs and network file systems have others."""
    options: frozenset[str] = frozenset()
    parent: int = 0
    """The ID of the parent mount."""
    peer_group: str = ""
    """The mount's propagation peer group. Empty if it is not `shared`."""
    root: Path = Path("/")
    """The directory of the file system that appears at `point`. A bind mount can show a part of it."""


def find_containing_mount(path: Path, mountinfo: Path = MOUNTINFO_PATH) -> Mount:
    """Return the mount that contains `path`, the topmost one if mounts are stacked. May raise OSError."""
    wanted = path.resolve()
    found: Mount | None = None
    for mount in all_mounts(mountinfo):
        longer = found is None or len(mount.point.parts) >= len(found.point.parts)
        if longer and (mount.point == wanted or mount.point in wanted.parents):
            found = mount
    if found is None:
        raise OSError(f"no file system was found for {path}")
    return found


def mounts_of_device(path: str, number: int, mountinfo: Path = MOUNTINFO_PATH) -> list[Mount]:
    """Return all mounts of the block device with this canonical path and device number. May raise OSError.

    btrfs mounts are matched by path, because btrfs reports an anonymous device number.
    """
    return [
        mount
        for mount in all_mounts(mountinfo)
        if mount.device == number or (mount.type == "btrfs" and os.path.realpath(mount.source) == path)
    ]


def is_network_source(device: str) -> bool:
    """Return True for the source of a network file system, such as server:/directory or //server/share."""
    return not device.startswith(("/", *SOURCE_TAG_PREFIXES)) or device.startswith("//")


def mounts_of_source(source: str, mountinfo: Path = MOUNTINFO_PATH) -> list[Mount]:
    """Return all mounts of the network file system with this source. May raise OSError."""
    return [mount for mount in all_mounts(mountinfo) if mount.source.rstrip("/") == source.rstrip("/")]


def is_in_fstab(point: str, fstab: Path = Path("/etc/fstab")) -> bool:
    """Return True if fstab(5) has an entry for this mount point.

    Entries with `noauto` count too, because systemd mounts them as soon as a unit needs the directory.
    """
    try:
        lines = [line.split() for line in fstab.read_text(errors="replace").splitlines()]
    except OSError:
        return False
    return any(Path(_unescaped(words[1])) == Path(point) for words in lines if words[1:] and words[0][0] != "#")


def is_mounted_anywhere(source: str, processes: Path = Path("/proc")) -> bool:
    """Return True if any process on this machine sees a mount of this network file system. May raise OSError.

    Other mount namespaces, for example those of containers, can keep a mount that this process does not see any more.
    """
    read = set[tuple[int, str, str]]()
    for process in processes.iterdir():
        if process.name.isdigit() and (view := _view_of(process)) not in read:
            with contextlib.suppress(OSError):  # the process has exited meanwhile
                if mounts_of_source(source, process / "mountinfo"):
                    return True
                if view is not None:
                    read.add(view)
    return False


def _view_of(process: Path) -> tuple[int, str, str] | None:
    """Return a value that identifies which mounts a process sees, or None if access to the process is denied.

    The value combines the process's mount namespace with the mount ID and path of its root directory.
    """
    try:
        root = os.open(process / "root", os.O_PATH | os.O_CLOEXEC)  # O_PATH does not contact a file server
        try:
            lines = Path(f"/proc/self/fdinfo/{root}").read_text().splitlines()
        finally:
            os.close(root)
        mount = next(line for line in lines if line.startswith("mnt_id:"))
        return (process / "ns/mnt").stat().st_ino, mount, str((process / "root").readlink())
    except OSError:
        return None


def is_root_mount_shared(mountinfo: Path = MOUNTINFO_PATH) -> bool:
    """Return True if the root mount has shared propagation, so that unmounts reach child mount namespaces.

    If False, child processes must not get their own mount namespace. Such a namespace would keep a file system mounted
    after a failover to another node.
    """
    return next((mount.shared for mount in all_mounts(mountinfo) if mount.point == Path("/")), False)


def all_mounts(mountinfo: Path = MOUNTINFO_PATH) -> Iterator[Mount]:
    """Return every mount of this process's mount namespace. May raise OSError."""
    for line in os.fsdecode(mountinfo.read_bytes()).split("\n")[:-1]:
        left, _, right = line.partition(" - ")
        number, parent, device, root, point, options = left.split(" ", 5)
        kind, source, more = right.split(" ", 2)
        major, _, minor = device.partition(":")
        yield Mount(
            Path(_unescaped(point)),
            kind,
            _unescaped(source),
            shared="shared:" in options,
            mount_id=int(number),
            device=os.makedev(int(major), int(minor)),
            options=frozenset((*options.partition(" ")[0].split(","), *more.split(","))),
            parent=int(parent),
            peer_group=options.partition(" shared:")[2].partition(" ")[0],
            root=Path(_unescaped(root)),
        )


def _unescaped(word: str) -> str:
    for code, character in (("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")):
        word = word.replace(code, character)
    return word

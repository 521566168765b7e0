"""Find out in /proc/self/mountinfo which file systems are mounted.

An ordinary user can mount a file system (FUSE) on a folder with any name. In such a name, the kernel replaces only
blanks, tabs, line feeds and backslashes. Therefore this module ends lines and fields at no other character, and accepts
names that are not UTF-8.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

MOUNTS: Final = Path("/proc/self/mountinfo")
TAGS: Final = ("UUID=", "LABEL=")
"""The beginnings of the names by which a file system can be found on any disk."""


@dataclass(frozen=True, slots=True)
class Mount:
    """One mounted file system."""

    point: Path
    type: str
    source: str
    shared: bool = False
    """True if mounts below this one also appear in copies of this mount namespace."""
    number: int = 0
    """The kernel's number of this mount. After an unmount, a new mount can get the same number."""
    device: int = 0
    """The number of the block device, as in `os.stat_result.st_rdev`. btrfs and network file systems have others."""
    options: frozenset[str] = frozenset()
    parent: int = 0
    """The number of the mount that contains the mount point."""
    peer_group: str = ""
    """Names the shared mounts that pass their mounts and unmounts on to one another. Empty if it is not `shared`."""


def mount_of(path: Path, mountinfo: Path = MOUNTS) -> Mount:
    """Return the mounted file system that contains `path`.

    Raises OSError. If several file systems are mounted on the same folder, return the one that was mounted last.
    """
    wanted = path.resolve()
    found: Mount | None = None
    for mount in all_mounts(mountinfo):
        longer = found is None or len(mount.point.parts) >= len(found.point.parts)
        if longer and (mount.point == wanted or mount.point in wanted.parents):
            found = mount
    if found is None:
        raise OSError(f"no file system was found for {path}")
    return found


def mounts_of_device(path: str, number: int, mountinfo: Path = MOUNTS) -> list[Mount]:
    """Return all mounts of the block device with this path and number. Raises OSError.

    The path is the one that the kernel uses. The kernel may show another name of the device, which is a link.
    """
    return [
        mount
        for mount in all_mounts(mountinfo)
        if mount.device == number or (mount.type == "btrfs" and os.path.realpath(mount.source) == path)
    ]


def is_network_source(device: str) -> bool:
    """Return True for the source of a network file system, such as server:/folder or //server/share."""
    return not device.startswith(("/", *TAGS)) or device.startswith("//")


def mounts_of_source(source: str, mountinfo: Path = MOUNTS) -> list[Mount]:
    """Return all mounts of the network file system with this source, such as server:/folder. Raises OSError."""
    return [mount for mount in all_mounts(mountinfo) if mount.source.rstrip("/") == source.rstrip("/")]


def is_in_fstab(point: str, fstab: Path = Path("/etc/fstab")) -> bool:
    """Return True if fstab(5) has a line for this mount point.

    Even with `noauto`, systemd mounts such a file system as soon as a unit needs the folder.
    """
    try:
        lines = [line.split() for line in fstab.read_text(errors="replace").splitlines()]
    except OSError:
        return False
    return any(Path(_unescaped(words[1])) == Path(point) for words in lines if words[1:] and words[0][0] != "#")


def is_mounted_anywhere(source: str, processes: Path = Path("/proc")) -> bool:
    """Return True if any process on this machine sees a mount of this network file system. Raises OSError.

    Other mount namespaces, for example those of containers, can keep a mount that this process does not see any more.
    """
    read = set[tuple[int, str, str]]()
    for process in processes.iterdir():
        if process.name.isdigit() and (view := _view_of(process)) not in read:
            with contextlib.suppress(OSError):  # the process has ended meanwhile
                if mounts_of_source(source, process / "mountinfo"):
                    return True
                if view is not None:
                    read.add(view)
    return False


def _view_of(process: Path) -> tuple[int, str, str] | None:
    """Return a value that is equal only for processes that see the same mounts. Return None if the kernel refuses.

    The name of the root folder is not enough: threads of the kernel also have the root "/", but on another mount.
    """
    try:
        root = os.open(process / "root", os.O_PATH | os.O_CLOEXEC)  # O_PATH does not ask a file server
        try:
            lines = Path(f"/proc/self/fdinfo/{root}").read_text().splitlines()
        finally:
            os.close(root)
        mount = next(line for line in lines if line.startswith("mnt_id:"))
        return (process / "ns/mnt").stat().st_ino, mount, str((process / "root").readlink())
    except OSError:
        return None


def mounts_are_shared(mountinfo: Path = MOUNTS) -> bool:
    """Return True if an unmount on this machine also affects copies of this process's mount namespace.

    Only if the result is True may another process get a mount namespace of its own. With private mounts, this namespace
    would keep a file system mounted after this node has unmounted it for another node.
    """
    return next((mount.shared for mount in all_mounts(mountinfo) if mount.point == Path("/")), False)


def all_mounts(mountinfo: Path = MOUNTS) -> Iterator[Mount]:
    """Return every mount of this process's mount namespace. Raises OSError."""
    for line in os.fsdecode(mountinfo.read_bytes()).split("\n")[:-1]:
        left, _, right = line.partition(" - ")
        number, parent, device, _, point, options = left.split(" ", 5)
        kind, source, more = right.split(" ", 2)
        major, _, minor = device.partition(":")
        yield Mount(
            Path(_unescaped(point)),
            kind,
            _unescaped(source),
            shared="shared:" in options,
            number=int(number),
            device=os.makedev(int(major), int(minor)),
            options=frozenset((*options.partition(" ")[0].split(","), *more.split(","))),
            parent=int(parent),
            peer_group=options.partition(" shared:")[2].partition(" ")[0],
        )


def _unescaped(word: str) -> str:
    """Return a word of mountinfo with its blanks, which the kernel writes as three octal digits."""
    for code, character in (("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")):
        word = word.replace(code, character)
    return word

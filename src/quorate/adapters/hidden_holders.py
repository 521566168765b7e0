"""Find the processes that keep a file system in use, although they have no open file on a mount of this node.

Any user can make a mount namespace with a private copy of every mount (`unshare -Urm`), which no unmount reaches. Such
processes are found for certain, so they are ended. Any user can also send an open file into a socket, and never receive
it. The kernel does not tell which file that is, so such processes are only named.

The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import re
import signal
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from quorate.files.mounts import is_network_source, mounts_of_device, mounts_of_source

_NS_GET_USERNS: Final = 0xB701
_NS_GET_OWNER_UID: Final = 0xB704
_FILES_IN_SOCKET: Final = re.compile(rb"^scm_fds:\s*[1-9]", re.MULTILINE)


def processes() -> Iterator[Path]:
    """Return the folder in /proc of each process."""
    return (entry for entry in Path("/proc").iterdir() if entry.name.isdigit())


def signal_namespaces_of_users(source: str, number: int, signal_number: int) -> list[str]:
    """Signal each process in a mount namespace of an ordinary user that has a mount of the file system. Name them.

    Call this only after the unmount, which removes the copies that are not private. `number` is that of the device, and
    has no meaning for a network file system. The namespaces of root are left alone: they belong to its services.
    """
    named = []
    for process in processes():
        with contextlib.suppress(OSError):  # the process has ended
            handle = os.pidfd_open(int(process.name))  # first, so that no later process with this id gets the signal
            try:
                if _namespace_owner(process) not in {0, os.geteuid()} and _has_mount(process, source, number):
                    named.append(_title(process))
                    signal.pidfd_send_signal(handle, signal_number)  # noqa: TID251 - it uses the disk
            finally:
                os.close(handle)
    return named


def suspects(source: str, number: int) -> list[str]:
    """Name the processes that may keep the file system in use, each with the reason. The certain ones are first."""
    certain, possible = list[str](), list[str]()
    own = Path("/proc/self/ns/mnt").readlink()
    device = b" %02x:%02x " % (os.major(number), os.minor(number))
    for process in processes():
        with contextlib.suppress(OSError):  # the process has ended
            is_elsewhere = (process / "ns/mnt").readlink() != own
            if (
                is_elsewhere
                and not _has_mount(Path("/proc/self"), source, number)
                and _has_mount(process, source, number)
            ):
                certain.append(f"{_title(process)} has it in another mount namespace")
            elif number and device in (process / "maps").read_bytes():
                certain.append(f"{_title(process)} has one of its files in memory")
            elif any(_FILES_IN_SOCKET.search(file.read_bytes()) for file in (process / "fdinfo").iterdir()):
                possible.append(f"{_title(process)} may have one of its files in a socket")
    return certain + possible


def _has_mount(process: Path, source: str, number: int) -> bool:
    table = process / "mountinfo"
    return bool(
        mounts_of_source(source, table) if is_network_source(source) else mounts_of_device(source, number, table)
    )


def _namespace_owner(process: Path) -> int:
    """Return the user who has made the user namespace to which the mount namespace of a process belongs."""
    with (process / "ns/mnt").open("rb") as mounts:
        users = fcntl.ioctl(mounts, _NS_GET_USERNS)
    try:
        return int(struct.unpack("I", fcntl.ioctl(users, _NS_GET_OWNER_UID, bytes(4)))[0])
    finally:
        os.close(users)


def _title(process: Path) -> str:
    """Return the name, the id and the user of a process. Its user chooses the name, so only plain characters stay."""
    status = (process / "status").read_bytes().decode("ascii", "replace")
    fields = dict(line.partition(":\t")[::2] for line in status.split("\n"))
    name, user = re.sub(r"[^\w.-]", "?", fields["Name"]), fields["Uid"].split()[0]
    with contextlib.suppress(KeyError):
        user = pwd.getpwuid(int(user)).pw_name
    return f"{name} (process {process.name} of user {user})"

"""Find processes that keep a file system busy, although they have no open file on its mount.

Such a process has the file system mounted in another namespace, has a file memory-mapped, or has a file descriptor
queued in a Unix socket. The kernel does not reveal which file a queued descriptor refers to, so those processes are
killed only as a last resort.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import re
import signal
import struct
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.files.mounts import is_network_source, mounts_of_device, mounts_of_source

_NS_GET_USERNS: Final = 0xB701
_NS_GET_OWNER_UID: Final = 0xB704
REASON_FD_IN_SOCKET: Final = "may have one of its files in a socket"
REASON_FILE_MAPPED: Final = "has one of its files in memory"
QUEUED_FD_GRACE_PERIOD_S: Final = 1.0
"""Seconds within which a normal program receives a file descriptor that was passed to it."""
QUEUED_FD_POLL_COUNT: Final = 50
UID_MIN: Final = 1000
"""The lowest UID of a regular user: the default of UID_MIN in login.defs(5)."""
_FILES_IN_SOCKET: Final = re.compile(rb"^scm_fds:\s*[1-9]", re.MULTILINE)


def iter_process_dirs() -> Iterator[Path]:
    """Iterate over the /proc directories of all processes."""
    return (entry for entry in Path("/proc").iterdir() if entry.name.isdigit())


def signal_namespace_holders(source: str, number: int, signal_number: int) -> list[str]:
    """Signal processes that have the file system mounted in a non-root user's namespace. Return their names.

    Call this only after unmounting, so that only private copies of the mount remain. `number` is the device number, and
    is ignored for a network file system. Root's namespaces are skipped, because they belong to system services.
    """
    named = []
    for process in iter_process_dirs():
        with contextlib.suppress(OSError):  # the process has exited
            handle = _compat.pidfd_open(int(process.name))  # first, to guard against PID reuse
            try:
                if _namespace_owner(process) not in {0, os.geteuid()} and _has_mount(process, source, number):
                    named.append(_describe(process))
                    _compat.pidfd_send_signal(handle, signal_number)  # noqa: TID251 - it uses the disk
            finally:
                os.close(handle)
    return named


def list_suspected_holders(source: str, number: int) -> list[str]:
    """Describe each process that may keep the file system busy, and why. List the confirmed ones first."""
    named = []
    for process, reason in sorted(_suspects(source, number).items(), key=lambda found: found[1] == REASON_FD_IN_SOCKET):
        with contextlib.suppress(OSError):  # the process has exited
            named.append(f"{_describe(process)} {reason}")
    return named


def kill_unprivileged_holders(source: str, number: int) -> list[str]:
    """Kill non-root processes that keep a file system busy without an open file. Return their descriptions.

    First kill those that have mapped one of its files. If none has, kill those with a file descriptor in flight
    (SCM_RIGHTS), which may be of this file system. That step spares system users, to whom anybody can send one.
    """
    found, named = _suspects(source, number), list[str]()
    chosen = REASON_FD_IN_SOCKET if set(found.values()) == {REASON_FD_IN_SOCKET} else REASON_FILE_MAPPED
    for _ in range(QUEUED_FD_POLL_COUNT if chosen == REASON_FD_IN_SOCKET else 0):
        time.sleep(QUEUED_FD_GRACE_PERIOD_S / QUEUED_FD_POLL_COUNT)
        found = {
            one: chosen for one in found if _is_regular_user(one) and _holding_reason(one, source, number) == chosen
        }
    for process in found:
        with contextlib.suppress(OSError):
            handle = _compat.pidfd_open(int(process.name))
            try:
                if (
                    process.stat().st_uid not in {0, os.geteuid()}
                    and _holding_reason(process, source, number) == chosen
                ):
                    named.append(f"{_describe(process)} {chosen}")
                    _compat.pidfd_send_signal(handle, signal.SIGKILL)  # noqa: TID251 - it uses the disk
            finally:
                os.close(handle)
    return named


def read_fdinfos(process: Path) -> Iterator[bytes]:
    """Yield the fdinfo of each open file of a process, skipping files that are closed meanwhile."""
    for file in (process / "fdinfo").iterdir():
        with contextlib.suppress(FileNotFoundError):
            yield file.read_bytes()


def _is_regular_user(process: Path) -> bool:
    """Return True if the process belongs to a regular user and is not in a sandbox or container created by root."""
    with contextlib.suppress(OSError):  # the process has exited
        is_contained = (process / "ns/pid").readlink() != Path("/proc/self/ns/pid").readlink()
        if is_contained and _namespace_owner(process) == 0:
            return False
        return process.stat().st_uid >= UID_MIN
    return False


def _suspects(source: str, number: int) -> dict[Path, str]:
    return {process: reason for process in iter_process_dirs() if (reason := _holding_reason(process, source, number))}


def _holding_reason(process: Path, source: str, number: int) -> str:
    with contextlib.suppress(OSError):  # the process has exited
        is_elsewhere = (process / "ns/mnt").readlink() != Path("/proc/self/ns/mnt").readlink()
        if is_elsewhere and not _has_mount(Path("/proc/self"), source, number) and _has_mount(process, source, number):
            return "has it in another mount namespace"
        mapping = rb"(?m)^\S+ \S+ \S+ %02x:%02x " % (os.major(number), os.minor(number))
        if number and re.search(mapping, (process / "maps").read_bytes()):
            return REASON_FILE_MAPPED
        if any(map(_FILES_IN_SOCKET.search, read_fdinfos(process))):
            return REASON_FD_IN_SOCKET
    return ""


def _has_mount(process: Path, source: str, number: int) -> bool:
    table = process / "mountinfo"
    return bool(
        mounts_of_source(source, table) if is_network_source(source) else mounts_of_device(source, number, table)
    )


def _namespace_owner(process: Path) -> int:
    """Return the UID that created the user namespace that owns a process's mount namespace."""
    with (process / "ns/mnt").open("rb") as mounts:
        users = fcntl.ioctl(mounts, _NS_GET_USERNS)
    try:
        return int(struct.unpack("I", fcntl.ioctl(users, _NS_GET_OWNER_UID, bytes(4)))[0])
    finally:
        os.close(users)


def _describe(process: Path) -> str:
    """Format the name, PID and user of a process. The name is user-controlled, so it is sanitized."""
    status = (process / "status").read_bytes().decode("ascii", "replace")
    fields = dict(line.partition(":\t")[::2] for line in status.split("\n"))
    name, user = re.sub(r"[^\w.-]", "?", fields["Name"]), fields["Uid"].split()[0]
    with contextlib.suppress(KeyError):
        user = pwd.getpwuid(int(user)).pw_name
    return f"{name} (process {process.name} of user {user})"

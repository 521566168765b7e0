"""Inspect processes that Quorate may not have started.

A process can forge its name and arguments, but not its real UID, parent or cgroup.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Final

from quorate import _compat
from quorate.files.cgroups import RESOURCE_CGROUP_PREFIX, cgroup_of

_EXITING: Final = 4
_KERNEL_THREAD: Final = 0x200000
"""PF_EXITING and PF_KTHREAD, in the flags of a process."""


@dataclass(frozen=True, slots=True)
class Process:
    """A snapshot of a process from /proc. `start_ticks` guards against PID reuse. Its methods raise OSError."""

    pid: int
    start_ticks: int
    parent: int
    user: int
    """The real UID, which a setuid program does not change."""
    name: str
    is_kernel_thread: bool
    is_dying: bool
    """True if the process is exiting or has SIGKILL pending. It may still be blocked on a disk."""

    def executable(self) -> str:
        """Return the file name of the executable, even if a package upgrade has replaced the file."""
        return Path(f"/proc/{self.pid}/exe").readlink().name.removesuffix(" (deleted)")

    def directory(self) -> os.stat_result:
        """Stat the working directory, regardless of the path under which the process sees it."""
        return Path(f"/proc/{self.pid}/cwd").stat()

    def arguments(self) -> list[str]:
        """Return the command line. Do not call this on an untrusted user's process, which can forge or block it."""
        return os.fsdecode(Path(f"/proc/{self.pid}/cmdline").read_bytes()).split("\0")


def read_process(pid: int) -> Process | None:
    """Return a process, or None if it has exited."""
    try:
        head, _, tail = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")
        status = dict(line.partition(b":")[::2] for line in Path(f"/proc/{pid}/status").read_bytes().split(b"\n"))
    except FileNotFoundError, ProcessLookupError, PermissionError:
        return None
    fields = tail.split()
    if fields[0] in b"ZX":
        return None
    is_killed = (int(status[b"SigPnd"], 16) | int(status[b"ShdPnd"], 16)) >> (signal.SIGKILL - 1) & 1
    return Process(
        pid=pid,
        start_ticks=int(fields[19]),
        parent=int(fields[1]),
        user=int(status[b"Uid"].split()[0]),
        name=os.fsdecode(head.partition(b"(")[2]),
        is_kernel_thread=bool(int(fields[6]) & _KERNEL_THREAD),
        is_dying=bool(is_killed or int(fields[6]) & _EXITING),
    )


def processes_of_users(users: Collection[int]) -> Iterator[tuple[int, int, int]]:
    """Yield (PID, UID, /proc inode) for each process whose effective UID is in `users`.

    The inode lets the caller detect PID reuse.
    """
    for name in filter(str.isdigit, os.listdir("/proc") if users else ()):  # noqa: PTH208 - Path is slow
        try:
            status = os.stat(f"/proc/{name}")  # noqa: PTH116
        except OSError:
            continue
        if status.st_uid in users:
            yield int(name), status.st_uid, status.st_ino


def is_managed(process: Process, sentinel: int) -> bool | None:
    """Return True if Quorate started the process: it is in a resource's cgroup, or descends from `sentinel`.

    `sentinel` is the PID of the node's supervisor. Return None if the process or an ancestor has just exited.
    """
    try:
        own, group = (PurePosixPath(cgroup_of(pid)) for pid in (sentinel, process.pid))
    except OSError:
        return None
    unit = next((one for one in (own, *own.parents) if one.suffix == ".service"), None)
    if (
        unit is not None
        and group.is_relative_to(unit)
        and any(one.startswith(RESOURCE_CGROUP_PREFIX) for one in group.parts)
    ):
        return True
    while process.parent not in {0, sentinel}:
        if (parent := read_process(process.parent)) is None:
            return None
        process = parent
    return process.parent == sentinel


def send_signal(process: Process, number: int) -> None:
    """Send a signal to a process. Safe against PID reuse. May raise OSError."""
    with contextlib.suppress(ProcessLookupError):
        handle = _compat.pidfd_open(process.pid)
        try:
            now = read_process(process.pid)
            if now is not None and (now.start_ticks, now.user) == (process.start_ticks, process.user):
                _compat.pidfd_send_signal(handle, number)  # noqa: TID251 - no file has named this process
        finally:
            os.close(handle)

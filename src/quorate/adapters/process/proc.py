"""Read information about processes from /proc.

Keep the imports minimal: the node's supervisor process (sentinel) and the fork server load this module.
"""

from __future__ import annotations

import contextlib
import io
import os
from pathlib import Path
from typing import Final

from quorate.runtime import file_status

_PROC: Final = Path("/proc")
_HAS_CHILDREN_FILES: Final = file_status.exists(Path("/proc/thread-self/children"))
"""These files need CONFIG_PROC_CHILDREN."""


def stat_fields(pid: int) -> list[str]:
    """Return the fields of /proc/<pid>/stat, beginning with the third one, the state.

    Raises OSError if there is no such process.
    """
    with io.FileIO(f"/proc/{pid}/stat") as file:
        return file.readall().rpartition(b")")[2].decode().split()


def process_state(pid: int) -> str:
    """Return the state letter of a process (T for stopped, Z for zombie), or "" if it does not exist."""
    try:
        return stat_fields(pid)[0]
    except OSError:
        return ""


def list_child_pids(parents: set[int]) -> list[int]:
    """Return the PIDs of the children of `parents`, excluding PIDs that are in `parents`.

    The result can be incomplete if the parents fork during the call, so freeze them first.
    """
    threads: list[str] = []
    for pid in parents:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            threads += [f"/proc/{pid}/task/{name}" for name in os.listdir(f"/proc/{pid}/task")]  # noqa: PTH208 - faster
    others = _PROC.stat().st_nlink - len(parents)  # /proc has one link for each process
    if len(threads) > others or not _HAS_CHILDREN_FILES:
        return _search_children(parents)
    found: list[int] = []
    for thread in threads:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), io.FileIO(f"{thread}/children") as file:
            found += map(int, file.readall().split())
    return [pid for pid in found if pid not in parents]


def list_descendants(parents: set[int]) -> set[int]:
    """Return the PIDs of the children of `parents`, of their children, and so on."""
    found: set[int] = set()
    while parents := set(list_child_pids(parents)) - found:
        found |= parents
    return found


def _search_children(parents: set[int]) -> list[int]:
    found: list[int] = []
    for name in os.listdir("/proc"):  # noqa: PTH208 - a machine has thousands of processes, and Path is slow
        if not name.isdigit() or int(name) in parents:
            continue
        try:
            file = os.open(f"/proc/{name}/stat", os.O_RDONLY | os.O_CLOEXEC)
            try:
                parent = os.read(file, 1024).rpartition(b")")[2].split(maxsplit=2)[1]
            finally:
                os.close(file)
        except FileNotFoundError, ProcessLookupError, IndexError:  # the process has exited
            continue
        if int(parent) in parents:
            found.append(int(name))
    return found


def start_time_ticks(pid: int) -> int:
    """Return a process's start time in clock ticks since boot, which detects PID reuse. May raise OSError."""
    return int(stat_fields(pid)[19])


def received_packet_count() -> int:
    """Return the number of packets received on all interfaces except loopback, or 0 if unavailable."""
    try:
        lines = [line.rpartition(":") for line in Path("/proc/self/net/dev").read_text().splitlines()[2:]]
    except OSError:
        return 0
    return sum(int(counters.split()[1]) for name, _, counters in lines if name.strip() != "lo")

"""Read facts about one process from /proc.

The second field of /proc/<pid>/stat is the name of the program. It may contain any bytes, also blanks and brackets. The
kernel cuts a long name after 15 bytes, even in the middle of a character. This module imports only the standard
library, and little of it, because the sentinel and the process helper load it.
"""

from __future__ import annotations

import contextlib
import io
import os
from pathlib import Path


def stat_fields(pid: int) -> list[str]:
    """Return the fields of /proc/<pid>/stat, beginning with the third one, the state.

    Raises OSError if there is no such process.
    """
    return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].decode().split()


def state_of(pid: int) -> str:
    """Return the state of a process as one letter, or an empty text if there is no such process.

    T means that a signal has stopped the process. Z means that the process has ended, but that its parent has not read
    its exit status yet.
    """
    try:
        return stat_fields(pid)[0]
    except OSError:
        return ""


def children_of(parents: set[int]) -> list[int]:
    """Return the processes whose parents are among `parents`, and which are not among them themselves.

    The parents should be frozen. The kernel lists children for each thread, and the parent for each process. This
    function reads whichever is fewer, so the processes of other users cannot make it slow.
    """
    threads: list[str] = []
    for pid in parents:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            threads += [f"/proc/{pid}/task/{name}" for name in os.listdir(f"/proc/{pid}/task")]  # noqa: PTH208 - faster
    others = Path("/proc").stat().st_nlink - len(parents)  # /proc has one link for each process
    if len(threads) > others or not Path("/proc/thread-self/children").exists():  # needs CONFIG_PROC_CHILDREN
        return _search_children(parents)
    found: list[int] = []
    for thread in threads:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), io.FileIO(f"{thread}/children") as file:
            found += map(int, file.readall().split())
    return [pid for pid in found if pid not in parents]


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
        except (FileNotFoundError, ProcessLookupError, IndexError):  # the process has ended
            continue
        if int(parent) in parents:
            found.append(int(name))
    return found


def start_time_ticks(pid: int) -> int:
    """Return the start time of a process, in clock ticks since the boot of the machine.

    Raises OSError. The start time distinguishes the process from a later one with the same pid.
    """
    return int(stat_fields(pid)[19])


def received_packets() -> int:
    """Return how many packets all network interfaces but loopback have received; 0 if the kernel does not say."""
    try:
        lines = [line.rpartition(":") for line in Path("/proc/self/net/dev").read_text().splitlines()[2:]]
    except OSError:
        return 0
    return sum(int(counters.split()[1]) for name, _, counters in lines if name.strip() != "lo")

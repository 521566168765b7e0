"""List and kill the processes of a control group of version 2 (Documentation/admin-guide/cgroup-v2.rst of the kernel).

The sentinel and the process helper load this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import contextlib
import errno
from pathlib import Path
from typing import Final

ROOT: Final = Path("/sys/fs/cgroup")
_REMOVED: Final = frozenset({errno.ENOENT, errno.ENODEV})
"""The errors for a file of a control group that was removed before, or while, the file was used."""


def control_group_folder(control_group: str) -> Path:
    """Return the folder of a control group, by its name below the root of all control groups."""
    return ROOT / control_group.lstrip("/")


def own_control_group() -> str:
    """Return the control group of this process, or "" if the kernel has no control groups of version 2."""
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    return next((line.removeprefix("0::") for line in lines if line.startswith("0::")), "")


def processes_in(folder: Path) -> list[int]:
    """Return the ids of all processes in a control group and below it. Return none if it does not exist."""
    found: list[int] = []
    with contextlib.suppress(OSError):  # the control group was removed a moment ago
        for procs in folder.rglob("cgroup.procs"):
            found += map(int, procs.read_text().split())
    return found


def kill_processes_in(folder: Path) -> bool:
    """Send SIGKILL to all processes in a control group and below it. Return False if it does not exist.

    Raises OSError.
    """
    try:
        (folder / "cgroup.kill").write_text("1")
    except OSError as problem:
        if problem.errno in _REMOVED:
            return False
        raise
    return True


def end_control_group(folder: Path) -> bool:
    """Kill all processes of a control group, and try to remove it. Call this again until it returns True.

    The kernel removes only a control group without processes, and no process can join it afterwards. So True proves
    that all processes have ended. Raises OSError.
    """
    if not kill_processes_in(folder):
        return True
    with contextlib.suppress(OSError):  # processes are still ending
        for procs in sorted(folder.rglob("cgroup.procs"), key=lambda path: len(path.parts), reverse=True):
            procs.parent.rmdir()
    return not folder.exists()

"""List, freeze and kill the processes of a control group of version 2 (admin-guide/cgroup-v2.rst of the kernel).

The sentinel and the process helper load this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import contextlib
import errno
import functools
import os
from pathlib import Path
from typing import Final

ROOT: Final = Path("/sys/fs/cgroup")
SANDBOX_PREFIX: Final = "sandbox-"
"""The beginning of the name of a machine sandbox's control group."""
_REMOVED: Final = frozenset({errno.ENOENT, errno.ENODEV})
"""The errors for a file of a control group that was removed before, or while, the file was used."""


@functools.cache
def unified_root() -> Path:
    """Return the root of the control groups of version 2. A machine that also has version 1 mounts it further down."""
    beside = ROOT / "unified"
    return beside if (beside / "cgroup.procs").exists() else ROOT


def control_group_folder(control_group: str) -> Path:
    """Return the folder of a control group, by its name below the root of all control groups."""
    return unified_root() / control_group.lstrip("/")


def control_group_of(pid: int | str = "self") -> str:
    """Return the control group of a process, or "" if the kernel has no control groups of version 2.

    Raises OSError if there is no such process.
    """
    lines = os.fsdecode(Path(f"/proc/{pid}/cgroup").read_bytes()).split("\n")  # users can name control groups
    return next((line.removeprefix("0::") for line in lines if line.startswith("0::")), "")


def folder_of_process(pid: int) -> Path | None:
    """Return the folder of the control group of a process; None if there is no such process."""
    try:
        return control_group_folder(control_group_of(pid))
    except OSError:
        return None


def processes_in(folder: Path) -> list[int]:
    """Return the ids of all processes in a control group and below it. Return none if it does not exist."""
    found: list[int] = []
    for below, _, _ in os.walk(folder):
        with contextlib.suppress(OSError):  # the control group was removed a moment ago
            found += map(int, Path(below, "cgroup.procs").read_text().split())
    return found


def freeze(folder: Path, *, frozen: bool) -> bool:
    """Order the kernel to freeze or thaw a control group. Return False if it does not exist. Raises OSError."""
    return _write(folder / "cgroup.freeze", str(int(frozen)))


def is_frozen(folder: Path) -> bool:
    """Return True if the kernel reports that no process of a control group can run. Raises OSError."""
    return "frozen 0" not in _read(folder / "cgroup.events")


def is_thawed(folder: Path) -> bool:
    """Return True if a control group exists, and no order to freeze it is in force. Raises OSError."""
    return _read(folder / "cgroup.freeze").strip() == "0"


def _read(path: Path) -> str:
    """Return a file of a control group, or "" if the control group does not exist."""
    try:
        return path.read_text()
    except OSError as problem:
        if problem.errno in _REMOVED:
            return ""
        raise


def _write(path: Path, text: str) -> bool:
    """Write a file of a control group. Return False if the control group does not exist."""
    try:
        path.write_text(text)
    except OSError as problem:
        if problem.errno in _REMOVED:
            return False
        raise
    return True


def kill_processes_in(folder: Path) -> bool:
    """Send SIGKILL to all processes in a control group and below it. Return False if it does not exist.

    Raises OSError.
    """
    return _write(folder / "cgroup.kill", "1")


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

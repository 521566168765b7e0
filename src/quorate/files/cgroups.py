"""List, freeze and kill the processes of a cgroup v2 (the kernel's admin-guide/cgroup-v2.rst)."""

from __future__ import annotations

import contextlib
import errno
import functools
import os
from pathlib import Path
from typing import Final

from quorate.runtime import file_status

CGROUP_ROOT: Final = Path("/sys/fs/cgroup")
RESOURCE_CGROUP_PREFIX: Final = "sandbox-"
"""The name prefix of a cgroup that holds all processes of one resource."""
_REMOVED: Final = frozenset({errno.ENOENT, errno.ENODEV})


@functools.cache
def cgroup2_mount_point() -> Path:
    """Return the cgroup v2 mount point: /sys/fs/cgroup, or /sys/fs/cgroup/unified on hybrid v1/v2 systems."""
    beside = CGROUP_ROOT / "unified"
    return beside if file_status.exists(beside / "cgroup.procs") else CGROUP_ROOT


def cgroup_directory(cgroup: str) -> Path:
    """Return the directory of a cgroup, given its path relative to the cgroup root."""
    return cgroup2_mount_point() / cgroup.lstrip("/")


def cgroup_of(pid: int | str = "self") -> str:
    """Return the cgroup of a process, or "" without cgroup v2. Raises OSError if there is no such process."""
    lines = os.fsdecode(Path(f"/proc/{pid}/cgroup").read_bytes()).split("\n")  # cgroup names are user-controlled
    return next((line.removeprefix("0::") for line in lines if line.startswith("0::")), "")


def cgroup_directory_of(pid: int) -> Path | None:
    """Return the cgroup directory of a process, or None if there is no such process."""
    try:
        return cgroup_directory(cgroup_of(pid))
    except OSError:
        return None


def cgroup_pids(directory: Path) -> list[int]:
    """Return the PIDs in a cgroup and its descendants, or [] if it does not exist."""
    found: list[int] = []
    for below, _, _ in os.walk(directory):
        with contextlib.suppress(OSError):  # the cgroup was just removed
            found += map(int, Path(below, "cgroup.procs").read_text().split())
    return found


def set_frozen(directory: Path, *, frozen: bool) -> bool:
    """Request a freeze or thaw of a cgroup. Return False if it does not exist. May raise OSError."""
    return _write(directory / "cgroup.freeze", str(int(frozen)))


def is_frozen(directory: Path) -> bool:
    """Return True if the cgroup is fully frozen, or does not exist. May raise OSError."""
    return "frozen 0" not in _read(directory / "cgroup.events")


def is_thawed(directory: Path) -> bool:
    """Return True if the cgroup exists, and no freeze is requested. May raise OSError."""
    return _read(directory / "cgroup.freeze").strip() == "0"


def _read(path: Path) -> str:
    try:
        return path.read_text()
    except OSError as problem:
        if problem.errno in _REMOVED:
            return ""
        raise


def _write(path: Path, text: str) -> bool:
    try:
        path.write_text(text)
    except OSError as problem:
        if problem.errno in _REMOVED:
            return False
        raise
    return True


def kill_cgroup_processes(directory: Path) -> bool:
    """Send SIGKILL to a cgroup and its descendants. Return False if it does not exist. May raise OSError."""
    return _write(directory / "cgroup.kill", "1")


def destroy_cgroup(directory: Path) -> bool:
    """Kill a cgroup's processes, and try to remove the cgroup. Return True once it is gone.

    Call this repeatedly until it returns True, which proves that all processes have exited. May raise OSError.
    """
    if not kill_cgroup_processes(directory):
        return True
    with contextlib.suppress(OSError):  # processes are still exiting
        for cgroup, _, _ in directory.walk(top_down=False):
            cgroup.rmdir()
    return not file_status.exists(directory)

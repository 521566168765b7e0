"""Lists, freezes and kills all processes of a lab machine together, using cgroup v2.

No cgroup controller is needed, so the parent cgroups stay unchanged. Freezing and killing block until the kernel
reports completion in `cgroup.events`.
"""

from __future__ import annotations

import contextlib
import errno
import os
import select
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

FREEZE_OR_KILL_TIMEOUT_S: Final = 10.0
KILL_RETRY_INTERVAL_S: Final = 0.1


def find_root() -> Path | None:
    """Return the writable cgroup v2 mount point, or None."""
    for line in Path("/proc/self/mounts").read_text().splitlines():
        _, place, kind, *_ = line.split()
        if kind == "cgroup2" and os.access(place, os.W_OK):
            return Path(place)
    return None


def processes(group: Path) -> list[int]:
    """Return the PIDs of all processes in a cgroup and its descendants."""
    found: list[int] = []
    for directory, _, _ in os.walk(group):
        with contextlib.suppress(OSError):  # the cgroup may disappear concurrently
            found += [int(line) for line in (Path(directory) / "cgroup.procs").read_text().split()]
    return found


def freeze(group: Path, *, frozen: bool) -> None:
    """Freeze or thaw a cgroup, and wait until the kernel reports completion."""
    (group / "cgroup.freeze").write_text("1" if frozen else "0")
    _wait(group, "frozen", "1" if frozen else "0")


def is_frozen(group: Path) -> bool:
    """Return True if the cgroup is frozen."""
    try:
        return (group / "cgroup.freeze").read_text().strip() == "1"
    except FileNotFoundError:
        return False


def kill(group: Path) -> bool:
    """Kill every process in a cgroup, frozen or not. Return True if it is empty afterwards.

    The kill is repeated, because a process that is just starting may join the cgroup after the first one.
    """
    deadline_s = time.monotonic() + FREEZE_OR_KILL_TIMEOUT_S
    while time.monotonic() < deadline_s:
        with _ignore_removed():
            (group / "cgroup.kill").write_text("1")
        if _wait(group, "populated", "0", KILL_RETRY_INTERVAL_S):
            return True
    return False


def remove(group: Path) -> bool:
    """Kill all processes in a cgroup, then remove it and its descendants. Return True if it is gone."""
    deadline_s = time.monotonic() + FREEZE_OR_KILL_TIMEOUT_S
    while group.exists() and time.monotonic() < deadline_s:
        if not kill(group):
            return False
        with contextlib.suppress(OSError):
            for directory, _, _ in os.walk(group, topdown=False):
                os.rmdir(directory)  # noqa: PTH106 - os.walk gives strings
    return not group.exists()


def _wait(group: Path, key: str, value: str, timeout_s: float = FREEZE_OR_KILL_TIMEOUT_S) -> bool:
    """Wait until `cgroup.events` reports `value` for `key`, or the cgroup is removed. Return False on timeout."""
    deadline_s = time.monotonic() + timeout_s
    with _ignore_removed(), (group / "cgroup.events").open("rb", buffering=0) as events:
        poller = select.poll()
        poller.register(events, select.POLLPRI)
        while True:
            reported = dict(line.split() for line in os.pread(events.fileno(), 4096, 0).decode().splitlines())
            if reported.get(key) == value:
                return True
            left_s = deadline_s - time.monotonic()
            if left_s <= 0:
                return False
            poller.poll(left_s * 1000)
    return True


@contextlib.contextmanager
def _ignore_removed() -> Iterator[None]:
    try:
        yield
    except OSError as problem:
        if problem.errno not in {errno.ENOENT, errno.ENODEV}:  # ENODEV: removed after its file was opened
            raise

"""Limit the processes and memory of a resource type that runs in its own resource host process.

A type should start programs with `context.processes`, to which these limits do not apply. But its code can also spawn
processes directly, for example with `subprocess`, and a bug can become a fork bomb. So directly spawned processes run
in a cgroup with a low `pids.max`. They are killed when the resource goes offline, and when the resource host restarts.

If cgroups cannot be created on this machine, only the memory is limited.
"""

from __future__ import annotations

import contextlib
import math
import os
import resource
import signal
import time
import uuid
from pathlib import Path
from typing import Final

from quorate.adapters.process.requests import HELPER_CGROUP_ENV_VAR
from quorate.adapters.program_cgroups import RESOURCE_HOSTS_CGROUP, LimitsUnavailable, cached_controllers
from quorate.runtime import file_status

MAX_PROCESSES_PER_TYPE: Final = 200
MAX_TYPE_MEMORY_BYTES: Final = 1 << 30
CGROUP_PREFIX: Final = "quorate-type-"
STALE_CGROUP_AGE_S: Final = 60.0
CGROUP_KILL_TIMEOUT_S: Final = 1.0
"""How long to wait for the next of the killed processes to exit. On a busy machine, hundreds need much longer."""


class ResourceTypeLimiter:
    """Limits and cleans up the processes that one resource type's code spawns directly."""

    def __init__(self, record: Path) -> None:
        """Apply the memory limit to this process, and move the process into a new cgroup with a PID limit.

        The cgroup's path is saved in the file `record`, so that a restarted resource host can remove the old cgroup.
        """
        self._cgroup: Path | None = None
        self._record = record
        self._is_active = False
        self._unreaped = set[int]()
        """The killed children that had not exited in time. As zombies, they would count against the limit forever."""
        with contextlib.suppress(OSError):
            previous = Path(record.read_text())
            _kill_processes(previous, set())
            previous.rmdir()
        _, hard = resource.getrlimit(resource.RLIMIT_DATA)
        resource.setrlimit(resource.RLIMIT_DATA, (MAX_TYPE_MEMORY_BYTES, hard))
        with contextlib.suppress(OSError, LimitsUnavailable):
            parent = cached_controllers().parent("pids")
            _remove_stale_cgroups(parent)
            home = parent / RESOURCE_HOSTS_CGROUP if file_status.exists(parent / RESOURCE_HOSTS_CGROUP) else parent
            cgroup = parent / f"{CGROUP_PREFIX}{uuid.uuid4().hex}"
            cgroup.mkdir()
            record.write_text(str(cgroup))
            (cgroup / "pids.max").write_text(str(MAX_PROCESSES_PER_TYPE))
            os.environ[HELPER_CGROUP_ENV_VAR] = str(home / "cgroup.procs")
            (cgroup / "cgroup.procs").write_text("0")
            self._cgroup = cgroup

    def set_active(self, *, active: bool) -> int:
        """Record whether the resource is active. When it goes offline, kill the processes that its type has spawned.

        Return the number of killed processes.
        """
        was_active, self._is_active = self._is_active, active
        self._unreaped = {pid for pid in self._unreaped if not _reap(pid)}
        is_over = was_active and not active
        return _kill_processes(self._cgroup, self._unreaped) if is_over and self._cgroup is not None else 0

    def close(self) -> None:
        """Kill the processes that the resource type has spawned, and remove their cgroup. Call at exit."""
        if self._cgroup is not None:
            with contextlib.suppress(OSError):
                _kill_processes(self._cgroup, self._unreaped)
                Path(os.environ[HELPER_CGROUP_ENV_VAR]).write_text("0")
                self._cgroup.rmdir()
                if self._record.read_text() == str(self._cgroup):  # after an upgrade, the file belongs to the next host
                    self._record.unlink()


def _remove_stale_cgroups(parent: Path) -> None:
    for cgroup in file_status.glob(parent, f"{CGROUP_PREFIX}*"):
        with contextlib.suppress(OSError):
            if time.time() > cgroup.stat().st_mtime + STALE_CGROUP_AGE_S:  # noqa: TID251 - as in the times of files
                cgroup.rmdir()


def _kill_processes(cgroup: Path, unreaped: set[int]) -> int:
    """Kill all processes in a cgroup except this one, and return their number. May raise OSError.

    The children that do not exit in time are left in `unreaped`.
    """
    pids_max = (cgroup / "pids.max").read_text()
    (cgroup / "pids.max").write_text("0")  # no process can fork meanwhile
    killed: set[int] = set()
    left = math.inf
    deadline_s = time.monotonic() + CGROUP_KILL_TIMEOUT_S
    try:
        while time.monotonic() < deadline_s:
            others = {int(pid) for pid in (cgroup / "cgroup.procs").read_text().split()} - {os.getpid()}
            for pid in others:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)  # noqa: TID251 - of its own cgroup
            killed |= others
            unreaped |= others
            unreaped -= {pid for pid in unreaped if _reap(pid)}
            if not (remaining := len(others | unreaped)):
                break
            if remaining < left:
                left, deadline_s = remaining, time.monotonic() + CGROUP_KILL_TIMEOUT_S
            time.sleep(0.001)
    finally:
        (cgroup / "pids.max").write_text(pids_max)
    return len(killed)


def _reap(pid: int) -> bool:
    """Reap a child process. A zombie stays in the cgroup until it is reaped.

    Return True if the process has exited, or is not our child.
    """
    try:
        return os.waitpid(pid, os.WNOHANG)[0] == pid
    except ChildProcessError:
        return True

"""Limit the processes and the memory of a resource type that has a resource host of its own.

The code should start programs with `context.processes`. These programs run outside of the limits, and end with the
resource. But the code can also start processes by itself, for example with `subprocess`, and a mistake can start them
without end. All processes that the host starts by itself are in a control group with few processes. They are ended when
the resource is offline, and before a new host starts. The process helpers of the host leave this group
(`adapters.process.helper`).

This machine may not let the node make control groups. Then only the memory is limited.
"""

from __future__ import annotations

import contextlib
import os
import resource
import signal
import time
import uuid
from pathlib import Path
from typing import Final

from quorate.adapters.process.requests import GROUP_VARIABLE
from quorate.adapters.program_groups import HOSTS, LimitsUnavailable, first_controllers

PROCESSES: Final = 200
"""The largest number of processes and threads of the host, together with those that the code of the type starts."""
MEMORY_BYTES: Final = 1 << 30
"""The largest memory for the data of one process. If the code needs more, it gets a MemoryError."""
NAME: Final = "quorate-type-"
"""The beginning of the name of each of these control groups."""
OLD_S: Final = 60.0
"""Seconds after which a control group without processes counts as left behind, and not as new."""
END_LIMIT_S: Final = 1.0
"""The longest time to wait for the end of killed processes."""


class OwnCode:
    """The processes that the code of one resource type starts by itself, and their limits."""

    def __init__(self, record: Path) -> None:
        """Limit this process. `record` is the file that names the control group for the next host of this name."""
        self._group: Path | None = None
        self._record = record
        self._is_active = False
        with contextlib.suppress(OSError):
            former = Path(record.read_text())
            _end_processes(former)
            former.rmdir()
        _, hard = resource.getrlimit(resource.RLIMIT_DATA)
        resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_BYTES, hard))
        with contextlib.suppress(OSError, LimitsUnavailable):
            parent = first_controllers().parent("pids")
            _remove_old_groups(parent)
            home = parent / HOSTS if (parent / HOSTS).exists() else parent
            group = parent / f"{NAME}{uuid.uuid4().hex}"
            group.mkdir()
            record.write_text(str(group))
            (group / "pids.max").write_text(str(PROCESSES))
            os.environ[GROUP_VARIABLE] = str(home / "cgroup.procs")
            (group / "cgroup.procs").write_text("0")
            self._group = group

    def note_state(self, *, active: bool) -> int:
        """Note if the resource is offline. When it becomes offline, kill the processes that its type has started.

        Return the number of killed processes.
        """
        was_active, self._is_active = self._is_active, active
        return _end_processes(self._group) if was_active and not active and self._group is not None else 0

    def close(self) -> None:
        """End the processes, and remove the control group, because this host ends."""
        if self._group is not None:
            with contextlib.suppress(OSError):
                _end_processes(self._group)
                Path(os.environ[GROUP_VARIABLE]).write_text("0")
                self._group.rmdir()
                if self._record.read_text() == str(self._group):  # after an upgrade, the file is that of the next host
                    self._record.unlink()


def _remove_old_groups(parent: Path) -> None:
    """Remove the control groups of hosts that were killed and never started again. Groups with processes stay."""
    for group in parent.glob(f"{NAME}*"):
        with contextlib.suppress(OSError):
            if time.time() > group.stat().st_mtime + OLD_S:  # noqa: TID251 - as in the times of files
                group.rmdir()


def _end_processes(group: Path) -> int:
    """Kill all processes of a control group but this one, and return their number. Raises OSError."""
    most = (group / "pids.max").read_text()
    (group / "pids.max").write_text("0")  # no process can start another one meanwhile
    killed: set[int] = set()
    unread: set[int] = set()
    deadline_s = time.monotonic() + END_LIMIT_S
    try:
        while time.monotonic() < deadline_s:
            others = {int(pid) for pid in (group / "cgroup.procs").read_text().split()} - {os.getpid()}
            for pid in others:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)  # noqa: TID251 - of its own control group
            killed |= others
            unread = {pid for pid in unread | others if not _has_ended(pid)}
            if not others and not unread:
                break
            time.sleep(0.001)
    finally:
        (group / "pids.max").write_text(most)
    return len(killed)


def _has_ended(pid: int) -> bool:
    """Read the exit status of a child of this process. Until this is done, an ended process stays in the control group.

    Return True if the process has ended, or is the child of another process.
    """
    try:
        return os.waitpid(pid, os.WNOHANG)[0] == pid
    except ChildProcessError:
        return True

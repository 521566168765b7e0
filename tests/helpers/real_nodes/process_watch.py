"""Check with process lists that a group is never active on two nodes at the same time (promise 1).

The prober finds two active nodes only if clients can reach both. Therefore this module also reads the process lists of
all machines, as often as this computer allows. A group is *active* if one of its processes can run (design §1), even if
no client sees it. A suspended process does not count, but only as long as the kernel says that it is frozen.

A group on a frozen machine without networks does not count as active. When the machine continues, the processes of the
group run until the resource host has read the clock and ends them. No lease can prevent that the processes run for this
moment. Therefore this module ignores processes that were frozen before. The prober checks that the kernel blocks the
address of such a group, and the test checks that its processes end.
"""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from quorate.adapters.process.proc import stat_fields
from quorate.files.cgroups import cgroup_directory_of, is_thawed
from quorate.lab.cluster import Lab
from quorate.lab.plan import Machine
from quorate.lab.scenario import group_processes, is_web_server
from quorate.runtime.clock import boot_time_s

EXITING = 0x4
"""The flag PF_EXITING of a process."""


@contextlib.contextmanager
def in_background(work: Callable[[threading.Event], None]) -> Iterator[None]:
    """Run `work` in a thread during this context. `work` must return soon after its event is set."""
    over = threading.Event()
    thread = threading.Thread(target=work, args=(over,))
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def can_run(pid: int) -> bool:
    """Return True unless the kernel says that the process is frozen, is being killed, or has ended.

    From the order to freeze or to kill on, a process runs no code of its own. A thaw of a killed process shows nothing.
    """
    directory = cgroup_directory_of(pid)
    if directory is None:
        return False
    above = (one for one in (directory, *directory.parents) if (one / "cgroup.freeze").exists())
    if not all(map(is_thawed, above)):
        return False
    try:
        lines = Path(f"/proc/{pid}/status").read_text().splitlines()
        is_exiting = int(stat_fields(pid)[6]) & EXITING
    except OSError:
        return False
    pending = (int(line.split()[1], 16) for line in lines if line.startswith(("SigPnd:", "ShdPnd:")))
    return not is_exiting and not any(signals >> (signal.SIGKILL - 1) & 1 for signals in pending)


class ProcessWatch:
    """Reads the process lists of all machines again and again, and notes when a group is active on two nodes."""

    def __init__(self, lab: Lab, is_of_group: Callable[[bytes], bool] = is_web_server, pause_s: float = 0.01) -> None:
        self.active_on_two_nodes: list[str] = []
        self.has_seen_group = False
        self._lab, self._is_of_group, self._pause_s = lab, is_of_group, pause_s
        self._thawing: set[int] = set()

    def running(self) -> contextlib.AbstractContextManager[None]:
        """Watch the process lists during this context."""
        return in_background(self._run)

    def _run(self, over: threading.Event) -> None:
        while not over.wait(self._pause_s):
            active = [machine for machine in self._lab.plan.node_machines if self._is_active(machine)]
            self.has_seen_group |= bool(active)
            # The process lists are read one after the other. So the group is active on two machines together only if it
            # is still active on the first machine after the others were read.
            if len(active) > 1 and self._is_active(active[0]):
                self.active_on_two_nodes.append(f"{' and '.join(m.name for m in active)} at {boot_time_s():.3f} s")

    def _is_active(self, machine: Machine) -> bool:
        found = set(group_processes(self._lab, machine, self._is_of_group))
        if self._lab.backend.is_frozen(machine):
            self._thawing |= found
        return any(map(can_run, found - self._thawing))

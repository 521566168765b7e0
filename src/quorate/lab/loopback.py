"""Run a lab for users without root: each node has only a folder and a loopback address of this computer.

A node has its own `QUORATE_ROOT` and an address 127.77.0.N, or an address of the block that QUORATE_LAB_BLOCK names.
Every process of a node has the node's folder in its environment, so that this module finds the process in /proc. A lab
without namespaces has no networks that could be cut, and no addresses for resources. `freeze` stops the processes of a
node, but the kernel still accepts connections for them.
"""

from __future__ import annotations

import os
import shutil
import signal
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from quorate.adapters.process.proc import children_of
from quorate.files.lab_isolation import MARKER
from quorate.lab.backends import Cut, SharedKernel, base_environment, is_stopped, kill, send, stop
from quorate.lab.commands import ExecutionTarget
from quorate.lab.plan import MACHINE_ENVIRONMENT, LabError, Machine
from quorate.lab.privileges import can_isolate_programs, why_no_namespaces
from quorate.runtime.overriding import override

WEAK_ISOLATION: Final = (
    "Weak isolation: this machine forbids PID namespaces, so a program could outlive its node. Only a lab allows this."
)
OFF_LIMIT_S: Final = 10.0
"""Most seconds for killing all processes of a node. A process that is blocked in the kernel does not end."""
_ON: Final = "on"


def notices() -> list[str]:
    """Return what a new lab on loopback cannot do, and why."""
    limits = (
        f"This lab has no network namespaces, because {why_no_namespaces() or 'you have used --loopback'}. All nodes "
        "use loopback addresses of this machine. IP address resources do not work, and connections cannot be cut."
    )
    return [limits] if can_isolate_programs() else [limits, WEAK_ISOLATION]


class Loopback(SharedKernel):
    """Runs the nodes of the lab in a folder without namespaces."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def power_on(self, machine: Machine, *, bare: bool = False) -> None:
        """Make the node's folder, and a file that marks it as switched on. The node never starts by itself."""
        del bare
        (self._folder / machine.name / "root").mkdir(parents=True, exist_ok=True)
        if not can_isolate_programs():
            (self._folder / machine.name / MARKER).touch()
        self._mark(machine).touch()

    def power_off(self, machine: Machine) -> None:
        """Kill the node's processes until none is left. A process may start another one just before its end.

        Raise LabError if some processes do not end within OFF_LIMIT_S seconds.
        """
        self._mark(machine).unlink(missing_ok=True)
        deadline_s = time.monotonic() + OFF_LIMIT_S
        while found := self.processes(machine):
            if time.monotonic() >= deadline_s:
                raise LabError("machine_not_killed", machine=machine.name, processes=", ".join(map(str, found)))
            kill(found)
        # Delete the folder /run of the node, because a reboot would also delete it.
        shutil.rmtree(self._folder / machine.name / "root/run", ignore_errors=True)

    def is_on(self, machine: Machine) -> bool:
        """Return True if the node is switched on."""
        return self._mark(machine).exists()

    def is_frozen(self, machine: Machine) -> bool:
        """Return True if all processes of the node are stopped."""
        found = self.processes(machine)
        return bool(found) and all(map(is_stopped, found))

    def command(self, machine: Machine, words: Sequence[str]) -> list[str]:
        """Return the command unchanged, because all nodes share this computer."""
        self.execution_target(machine)
        return list(words)

    def service_command(self, machine: Machine, words: Sequence[str]) -> list[str]:
        """Return a command that starts `words` on the machine, and does not wait for its end."""
        return self.command(machine, ("setsid", "--fork", *words))

    def execution_target(self, machine: Machine) -> ExecutionTarget:
        """Return an empty target, because there are no namespaces to join.

        Raise LabError if the node is switched off.
        """
        if not self.is_on(machine):
            raise LabError("machine_off", machine=machine.name)
        return ExecutionTarget()

    def network_command(self, machine: Machine, words: Sequence[str]) -> list[str]:
        """Return the command unchanged, because all nodes share one network."""
        return self.command(machine, words)

    def environment(self, machine: Machine) -> dict[str, str]:
        """Return environment variables with the node's root folder, and a mark that identifies the node's processes."""
        folder = self._folder / machine.name
        return {**base_environment(), "QUORATE_ROOT": str(folder / "root"), MACHINE_ENVIRONMENT: str(folder)}

    @override
    def processes(self, machine: Machine) -> list[int]:
        """Return the ids of all processes that have the node's mark in their environment, or may have it."""
        mark = f"{MACHINE_ENVIRONMENT}={self._folder / machine.name}".encode()
        found, unreadable = list[int](), set[int]()
        for entry in os.listdir("/proc"):  # noqa: PTH208 - a Path per process is slow
            try:
                if entry.isdigit() and mark in Path(f"/proc/{entry}/environ").read_bytes().split(b"\0"):
                    found.append(int(entry))
            except OSError as problem:
                if isinstance(problem, PermissionError):
                    unreadable.add(int(entry))
        # In a container, even root cannot read the environment of another user, such as that of the console.
        while children := unreadable.intersection(children_of(set(found))):
            found += children
        return found

    def freeze(self, machine: Machine) -> None:
        """Stop all processes of the node."""
        stop(self.processes(machine))

    def unfreeze(self, machine: Machine) -> None:
        """Continue all processes of the node."""
        send(self.processes(machine), signal.SIGCONT)

    def cut(self, cuts: Iterable[Cut]) -> None:
        """Raise LabError, because there are no networks to cut."""
        del cuts
        raise LabError("lab_without_namespaces", missing="connections to cut")

    def heal(self) -> None:
        """Do nothing, because a lab without namespaces has no cut connections."""

    def cuts(self) -> list[Cut]:
        """Return an empty list, because a lab without namespaces has no cut connections."""
        return []

    def _mark(self, machine: Machine) -> Path:
        return self._folder / machine.name / _ON

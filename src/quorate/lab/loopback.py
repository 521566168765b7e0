"""The unprivileged lab backend: each node has only a directory and a loopback address on the host.

Addresses are 127.77.X.N, unless QUORATE_LAB_BLOCK sets another prefix. A node's processes are recognized by a variable
in their environment. This backend supports neither network partitions nor virtual IPs.
"""

from __future__ import annotations

import os
import shutil
import signal
import socket
import time
import zlib
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, override

from quorate.adapters.process.proc import list_child_pids
from quorate.files.lab_isolation import WEAK_ISOLATION_MARKER
from quorate.lab.backends import Partition, SharedKernelBackend, base_environment, is_stopped, kill, send_signal, stop
from quorate.lab.commands import ExecutionTarget
from quorate.lab.plan import LOOPBACK_PREFIX_ENV_VAR, MACHINE_ENV_VAR, LabError, Machine
from quorate.lab.privileges import can_use_pid_namespaces, namespaces_unavailable_reason
from quorate.node.config.settings import Settings

WEAK_ISOLATION_WARNING: Final = (
    "Weak isolation: this machine forbids PID namespaces, so a program could outlive its node. Only a lab allows this."
)
POWER_OFF_TIMEOUT_S: Final = 10.0
_ON: Final = "on"


def describe_limitations() -> list[str]:
    """Return messages for the user on what a lab without namespaces cannot do, and why."""
    limits = (
        "This lab has no network namespaces, because "
        f"{namespaces_unavailable_reason() or 'you have used --loopback'}. All nodes "
        "use loopback addresses of this machine. IP address resources do not work, and connections cannot be cut."
    )
    return [limits] if can_use_pid_namespaces() else [limits, WEAK_ISOLATION_WARNING]


def choose_loopback_prefix(directory: Path, nodes: int) -> str:
    """Choose an unused /24 of loopback addresses for a new lab, and return its first three octets.

    The search starts at a hash of `directory`, so labs that are created concurrently rarely pick the same prefix.
    """
    first = zlib.crc32(bytes(directory))
    blocks = [f"127.77.{(first + step) % 256}" for step in range(256)]
    free = (block for block in blocks if all(_is_free(f"{block}.{node}") for node in range(1, nodes + 1)))
    return os.environ.get(LOOPBACK_PREFIX_ENV_VAR) or next(free, blocks[0])  # if none is free, the node names the port


def _is_free(address: str) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, Settings().heartbeat_port))
        except OSError:
            return False
    return True


class LoopbackBackend(SharedKernelBackend):
    """Runs a lab's nodes in directories, without namespaces."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def power_on(self, machine: Machine, *, bare: bool = False) -> None:
        """Create the node's directory and its power-on marker file. Quorate is not started."""
        del bare
        (self._directory / machine.name / "root").mkdir(parents=True, exist_ok=True)
        if not can_use_pid_namespaces():
            (self._directory / machine.name / WEAK_ISOLATION_MARKER).touch()
        self._power_marker(machine).touch()

    def power_off(self, machine: Machine) -> None:
        """Kill the node's processes repeatedly until none is left, because one may fork just before it dies.

        Raise LabError if some do not exit within `POWER_OFF_TIMEOUT_S`.
        """
        self._power_marker(machine).unlink(missing_ok=True)
        deadline_s = time.monotonic() + POWER_OFF_TIMEOUT_S
        while found := self.processes(machine):
            if time.monotonic() >= deadline_s:
                raise LabError("machine_not_killed", machine=machine.name, processes=", ".join(map(str, found)))
            kill(found)
        # Delete the node's /run, as a reboot would.
        shutil.rmtree(self._directory / machine.name / "root/run", ignore_errors=True)

    def is_on(self, machine: Machine) -> bool:
        """Return True if the node is powered on."""
        return self._power_marker(machine).exists()

    def is_frozen(self, machine: Machine) -> bool:
        """Return True if all processes of the node are stopped."""
        found = self.processes(machine)
        return bool(found) and all(map(is_stopped, found))

    def command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return the command unchanged, because all nodes share the host."""
        self.execution_target(machine)
        return list(argv)

    def service_command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return a command that starts `argv` on the machine in the background."""
        return self.command(machine, ("setsid", "--fork", *argv))

    def execution_target(self, machine: Machine) -> ExecutionTarget:
        """Return an empty target, because there are no namespaces to join. Raise LabError if the node is off."""
        if not self.is_on(machine):
            raise LabError("machine_off", machine=machine.name)
        return ExecutionTarget()

    def network_command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return the command unchanged, because all nodes share one network."""
        return self.command(machine, argv)

    def environment(self, machine: Machine) -> dict[str, str]:
        """Return the environment with the node's root directory, and a marker that identifies its processes."""
        directory = self._directory / machine.name
        return {**base_environment(), "QUORATE_ROOT": str(directory / "root"), MACHINE_ENV_VAR: str(directory)}

    @override
    def processes(self, machine: Machine) -> list[int]:
        """Return the PIDs of the node's processes, identified by an environment variable that the lab sets.

        If a process's environment is unreadable, the process belongs to the same node as its parent.
        """
        mark = f"{MACHINE_ENV_VAR}={self._directory / machine.name}".encode()
        found, unreadable = list[int](), set[int]()
        for entry in os.listdir("/proc"):  # noqa: PTH208 - a Path per process is slow
            try:
                if entry.isdigit() and mark in Path(f"/proc/{entry}/environ").read_bytes().split(b"\0"):
                    found.append(int(entry))
            except OSError as problem:
                if isinstance(problem, PermissionError):
                    unreadable.add(int(entry))
        # In a container, even root cannot read the environment of another user's process, such as the console.
        while children := unreadable.intersection(list_child_pids(set(found))):
            found += children
        return found

    def freeze(self, machine: Machine) -> None:
        """Send SIGSTOP to all processes of the node."""
        stop(self.processes(machine))

    def unfreeze(self, machine: Machine) -> None:
        """Send SIGCONT to all processes of the node."""
        send_signal(self.processes(machine), signal.SIGCONT)

    def partition(self, partitions: Iterable[Partition]) -> None:
        """Raise LabError, because there are no networks to partition."""
        del partitions
        raise LabError("lab_without_namespaces", missing="connections to cut")

    def heal(self) -> None:
        """Do nothing, because a lab without namespaces has no partitions."""

    def partitions(self) -> list[Partition]:
        """Return an empty list, because a lab without namespaces has no partitions."""
        return []

    def _power_marker(self, machine: Machine) -> Path:
        return self._directory / machine.name / _ON

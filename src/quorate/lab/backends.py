"""The interface of lab backends. A backend runs the machines of a lab (a test cluster) on this host.

The backends are `namespaces` and `virtual_machines`, which need root, and the unprivileged `loopback`.
"""

from __future__ import annotations

import abc
import contextlib
import os
import select
import signal
import subprocess
import sys
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from quorate import _compat
from quorate.adapters.process.proc import process_state
from quorate.lab import commands
from quorate.lab.plan import Machine
from quorate.model.quorum.configuration import QUORUM_MEMBER_NAME
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.virtualization import VIRTUAL_ENV_VAR

MODULE_BY_PROCESS_ROLE: Final = {
    "sentinel": "quorate.node.sentinel.sentinel",
    "daemon": "quorate.node.daemon.main",
    "host": "quorate.resource_host",
    "console": "quorate.web.server",
    "storage": "quorate.node.quorum.storage_process",
}
PROCESS_ROLES: Final = (*MODULE_BY_PROCESS_ROLE, "etcd", "quorum")
"""The names of a node's processes, by which fault injection selects them."""

SIGNAL_TIMEOUT_S: Final = 5.0
"""Seconds to wait for a signal to take effect. A process that takes longer is blocked in the kernel."""


@dataclass(frozen=True, slots=True)
class Partition:
    """A one-way partition: one network silently drops all frames from one machine to another."""

    sender: str
    receiver: str
    network: str


class Backend(Protocol):
    """Runs the machines and networks of a lab. Every method blocks until its effect is complete."""

    def power_on(self, machine: Machine, *, bare: bool = False) -> None:
        """Create a machine, start its init process, and connect its networks.

        If the init process is systemd, it starts the machine's services, including Quorate unless `bare` is True.
        """

    def power_off(self, machine: Machine) -> None:
        """Disconnect the machine's networks, then kill all its processes simultaneously.

        A namespace machine also loses its unsynced data.
        """

    def is_on(self, machine: Machine) -> bool:
        """Return True if the machine is powered on."""

    def is_frozen(self, machine: Machine) -> bool:
        """Return True if the machine is frozen."""

    def command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return the host command that runs `argv` on the machine."""

    def service_command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return a command that starts a background service on the machine.

        If possible, the service gets its own delegated cgroup, as it would under systemd.
        """

    def execution_target(self, machine: Machine) -> commands.ExecutionTarget:
        """Return the cgroup and namespaces that a process must join to run on the machine."""

    def network_command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return a command that runs `argv` on the host, but in the machine's network namespace.

        The command execs `argv`, so signals sent to its PID reach the program directly.
        """

    def environment(self, machine: Machine) -> dict[str, str]:
        """Return the environment variables for commands on the machine."""

    def processes(self, machine: Machine) -> list[int]:
        """Return the host PIDs of all of the machine's processes."""

    def node_processes(self, machine: Machine) -> dict[str, list[int]]:
        """Map the name of each process of the node, such as `sentinel` or `etcd`, to its PIDs."""

    def kill(self, machine: Machine, pids: Sequence[int]) -> None:
        """Kill processes of the machine's node with SIGKILL."""

    def stop(self, machine: Machine, pids: Sequence[int]) -> None:
        """Stop processes of the machine's node with SIGSTOP."""

    def freeze(self, machine: Machine) -> None:
        """Disconnect the machine's networks, then freeze all its processes."""

    def unfreeze(self, machine: Machine) -> None:
        """Reconnect the machine's networks, and thaw all its processes."""

    def partition(self, partitions: Iterable[Partition]) -> None:
        """Start dropping all frames in each of the given one-way partitions."""

    def heal(self) -> None:
        """Remove all partitions."""

    def partitions(self) -> list[Partition]:
        """Return all current partitions."""


class SharedKernelBackend(abc.ABC):
    """Base class of the backends that run a machine's processes directly on the host's kernel."""

    @abc.abstractmethod
    def processes(self, machine: Machine) -> list[int]:
        """Return the PIDs of all of the machine's processes."""

    def node_processes(self, machine: Machine) -> dict[str, list[int]]:
        """Map the name of each process of the node, such as `sentinel` or `etcd`, to its PIDs."""
        return processes_by_role(self.processes(machine))

    def kill(self, machine: Machine, pids: Sequence[int]) -> None:
        """Kill processes with SIGKILL, and wait until they have exited."""
        del machine
        kill(pids)

    def stop(self, machine: Machine, pids: Sequence[int]) -> None:
        """Send SIGSTOP to processes, and wait until they are stopped."""
        del machine
        stop(pids)


def run(
    backend: Backend, machine: Machine, argv: Sequence[str], *, timeout_s: float | None = None, capture: bool = False
) -> subprocess.CompletedProcess[str]:
    """Run a command on the machine and wait for it. With `capture`, return the output instead of showing it."""
    own = len(commands.QUORATE_ARGV)
    if capture and tuple(argv[:own]) == commands.QUORATE_ARGV:
        return commands.run(backend.execution_target(machine), argv[own:], backend.environment(machine), timeout_s)
    return subprocess.run(
        backend.command(machine, argv),
        env=backend.environment(machine),
        check=False,
        text=True,
        capture_output=capture,
        stdin=subprocess.DEVNULL if capture else None,
        timeout=timeout_s,
    )


def run_in_foreground(backend: Backend, machine: Machine, argv: Sequence[str]) -> int:
    """Run a command on the machine with the caller's terminal, and return its exit status."""
    with subprocess.Popen(backend.command(machine, argv), env=backend.environment(machine)) as process:
        try:
            # At a shutdown, systemd stops all processes. nsenter then stops itself, and would never reap the command.
            while os.waitid(os.P_PID, process.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT).si_code == os.CLD_STOPPED:  # type: ignore[union-attr]
                process.send_signal(signal.SIGCONT)
            return process.wait()
        finally:
            process.kill()


def error_text(done: subprocess.CompletedProcess[str]) -> str:
    """Return a failed program's output as one line."""
    return " ".join((done.stderr or done.stdout).split()) or f"exit status {done.returncode}"


def start(backend: Backend, machine: Machine, argv: Sequence[str], log: Path) -> None:
    """Start a background command on the machine, without a terminal, and append its output to `log`.

    The machine's init process becomes the command's parent, because the host's init can be slow to reap processes.
    """
    with log.open("ab") as file:
        subprocess.Popen(  # the program dies with its machine; nothing waits for it
            backend.service_command(machine, argv),
            env=backend.environment(machine),
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
        ).wait()


def base_environment() -> dict[str, str]:
    """Return the caller's environment, with this installation's programs first in PATH.

    Nodes with this environment count as hardware, unless the caller has chosen otherwise.
    """
    path = f"{Path(sys.executable).parent}:{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"
    return {VIRTUAL_ENV_VAR: "0", **os.environ, "PATH": path}


def process_role(arguments: Sequence[str]) -> str | None:
    """Identify a Quorate process, such as `sentinel` or `etcd`, by its argv. Return None for other programs."""
    if arguments and Path(arguments[0]).name == "etcd":
        return "quorum" if f"--name={QUORUM_MEMBER_NAME}" in arguments else "etcd"
    return next(
        (
            role
            for role, module in MODULE_BY_PROCESS_ROLE.items()
            if tuple(arguments[2:4]) == python_module_argv(module)[2:]
        ),
        None,
    )


def processes_by_role(pids: Iterable[int]) -> dict[str, list[int]]:
    """Group the Quorate processes among `pids` by kind, such as `sentinel` or `etcd`."""
    found: dict[str, list[int]] = {}
    for pid in pids:
        with contextlib.suppress(OSError):
            arguments = Path(f"/proc/{pid}/cmdline").read_bytes().decode(errors="replace").split("\0")
            if (role := process_role(arguments)) is not None:
                found.setdefault(role, []).append(pid)
    return found


def is_stopped(pid: int) -> bool:
    """Return True if the process was stopped by a signal (SIGSTOP) and can be continued."""
    return process_state(pid) == "T"


def send_signal(pids: Iterable[int], number: signal.Signals) -> None:
    """Send a signal to all `pids` in quick succession."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def kill(pids: Iterable[int]) -> None:
    """Send SIGKILL to all `pids` in quick succession, and wait until they have exited."""
    handles = []
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            handles.append(_compat.pidfd_open(pid))
    for handle in handles:
        with contextlib.suppress(ProcessLookupError):
            _compat.pidfd_send_signal(handle, signal.SIGKILL)
    deadline_s = time.monotonic() + SIGNAL_TIMEOUT_S
    for handle in handles:
        select.select([handle], [], [], max(0.0, deadline_s - time.monotonic()))
        os.close(handle)


def stop(pids: Sequence[int]) -> None:
    """Send SIGSTOP to all `pids`, and wait until they are stopped."""
    send_signal(pids, signal.SIGSTOP)
    deadline_s = time.monotonic() + SIGNAL_TIMEOUT_S
    while any(Path(f"/proc/{pid}").exists() and not is_stopped(pid) for pid in pids):
        if time.monotonic() >= deadline_s:
            return
        time.sleep(0.001)  # the kernel reports a stopped process only to its parent

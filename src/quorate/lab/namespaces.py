"""The lab backend that gives every machine its own Linux namespaces and cgroup. It needs root.

A machine is a cgroup that contains an init process (`lab.init_process`). A command joins the cgroup before it enters
the namespaces, so the lab's cleanup finds every process, even after an interruption.
"""

from __future__ import annotations

import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final, override

from quorate.lab import cgroup, init_process, machine_disk, systemd_machine
from quorate.lab.backends import SharedKernelBackend, base_environment, is_stopped, send_signal
from quorate.lab.cleanup_ledger import CleanupLedger, ProcessIdentity
from quorate.lab.commands import ExecutionTarget
from quorate.lab.plan import (
    LEDGER_FILE,
    MACHINE_ENV_VAR,
    PER_MACHINE_DIRECTORIES,
    SWITCH_MACHINE_NAME,
    LabError,
    LabPlan,
    Machine,
)
from quorate.lab.switch import Switch
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.runtime.virtualization import VIRTUAL_ENV_VAR

_JOIN: Final = read_script(__file__, "join-cgroup")
_ALL_NAMESPACES: Final = ("--net", "--mount", "--uts", "--ipc", "--pid", "--cgroup")
_COMMANDS: Final = "commands"
"""The cgroup for commands on a systemd machine, whose own cgroup must contain no processes."""
BOOT_TIMEOUT_S: Final = 120.0
"""Timeout for systemd's boot, in seconds. An idle host needs about 3 s."""


class NamespaceBackend(SharedKernelBackend):
    """The lab backend that runs each machine in its own Linux namespaces and cgroup. It needs root."""

    def __init__(self, plan: LabPlan, directory: Path) -> None:
        root = cgroup.find_root()
        if root is None:
            raise LabError("cgroups_missing")
        if any(directory.is_relative_to(hidden) for hidden in PER_MACHINE_DIRECTORIES):
            raise LabError("lab_directory_hidden", directory=directory, hidden=", ".join(PER_MACHINE_DIRECTORIES))
        self._directory = directory
        self._systemd = plan.systemd
        self._networks = plan.node_machines[0].networks
        self._group = root / f"quorate-lab-{plan.name}-{plan.word}"
        self._ledger = CleanupLedger(directory / LEDGER_FILE)
        self._switch_machine = Machine(SWITCH_MACHINE_NAME, 0, ())
        self._switch = switch = Switch(self._network_of(self._switch_machine))
        self.partition, self.heal, self.partitions = switch.cut, switch.heal, switch.partitions

    def power_on(self, machine: Machine, *, bare: bool = False) -> None:
        """Create a machine and connect its networks. With `bare`, systemd does not start Quorate."""
        systemd = self._has_systemd(machine)
        self._create_cgroups(self._cgroup_of(machine), self._command_cgroup(machine))
        directory = self._directory / machine.name
        directory.mkdir(exist_ok=True)
        argv = python_module_argv(
            "quorate.lab.init_process", machine.name, str(directory), str(self._directory / LEDGER_FILE)
        )
        if systemd:
            virtual = f"systemd.setenv={VIRTUAL_ENV_VAR}={base_environment()[VIRTUAL_ENV_VAR]}"
            argv += ("--systemd", virtual, *([f"systemd.mask={systemd_machine.QUORATE_UNIT}"] if bare else []))
        system = {name: value for name, value in os.environ.items() if name == systemd_machine.ROOTFS_ENV_VAR}
        starting = subprocess.Popen(
            wrap_in_cgroup(self._cgroup_of(machine), argv),
            env=self.environment(machine) | system,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
        output, errors = starting.communicate()  # both pipes close when the machine is ready or has failed
        if output.decode().strip() != init_process.READY_MESSAGE:
            why = " ".join(errors.decode().split()) or "its init process exited"
            raise LabError("machine_not_started", machine=machine.name, problem=why)
        if machine.name == SWITCH_MACHINE_NAME:
            self._switch.build(self._networks)
        else:
            # If the machine exited by itself, the kernel may not have deleted its previous network yet.
            self._switch.remove(machine)
            self._switch.connect(machine, self._init_process(machine).pid, self._network_of(machine))
        if systemd:
            os.kill(self._init_process(machine).pid, init_process.NETWORKS_CONNECTED_SIGNAL)
            if problem := systemd_machine.wait_for_boot(self.command(machine, ()), BOOT_TIMEOUT_S):
                raise LabError("machine_not_started", machine=machine.name, problem=problem)

    def power_off(self, machine: Machine) -> None:
        """Disconnect the machine's networks, kill all its processes simultaneously, and drop unsynced data.

        Killing only the init process could hang: init waits until all processes in its PID namespace are reaped, and
        their parents may be frozen. So this method kills the whole cgroup.
        """
        process = self._init_process(machine)
        self._switch.unplug(machine)
        with machine_disk.simulate_power_loss(self._directory / machine.name, process.pid):
            cgroup.kill(self._cgroup_of(machine))
            process.kill()
        cgroup.freeze(self._cgroup_of(machine), frozen=False)
        self._switch.remove(machine)

    def is_on(self, machine: Machine) -> bool:
        """Return True if the machine's init process is running."""
        return self._ledger.init_process(machine.name) is not None

    def is_frozen(self, machine: Machine) -> bool:
        """Return True if the machine's cgroup is frozen."""
        return cgroup.is_frozen(self._cgroup_of(machine))

    def command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return a command that joins the machine's cgroup, enters all its namespaces and runs `argv`."""
        target = str(self.execution_target(machine).first_process)
        return wrap_in_cgroup(
            self._command_cgroup(machine), ("nsenter", "--target", target, *_ALL_NAMESPACES, "--", *argv)
        )

    def service_command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return a command that starts `argv` on the machine, in a new delegated cgroup."""
        if self._has_systemd(machine):
            return self.command(machine, ("setsid", "--fork", *argv))
        group = Path(tempfile.mkdtemp(prefix="service-", dir=self._cgroup_of(machine)))
        os.setxattr(group, "trusted.delegate", b"1")
        return self.command(machine, ("setsid", "--fork", *wrap_in_cgroup(group, argv)))

    def execution_target(self, machine: Machine) -> ExecutionTarget:
        """Return the machine's cgroup and init process. Raise LabError if the machine is frozen."""
        if self.is_frozen(machine):
            raise LabError("machine_frozen", machine=machine.name)
        return ExecutionTarget(
            control_group=str(self._command_cgroup(machine)), first_process=self._init_process(machine).pid
        )

    def network_command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return a command that joins the machine's cgroup, enters only its network namespace and runs `argv`."""
        return wrap_in_cgroup(
            self._command_cgroup(machine),
            ("nsenter", "--target", str(self._init_process(machine).pid), "--net", "--", *argv),
        )

    def environment(self, machine: Machine) -> dict[str, str]:
        """Return an environment that contains no paths outside the machine."""
        inherited = {name: value for name, value in base_environment().items() if name != "QUORATE_ROOT"}
        if self._has_systemd(machine):  # the machine has its own programs and its own root user
            inherited = {
                "PATH": systemd_machine.DEFAULT_SEARCH_PATH,
                "HOME": "/root",
                "TERM": os.environ.get("TERM", "dumb"),
            }
        # The administrator's client contexts are kept in the lab's directory, and are deleted with the lab.
        home = str(self._directory / "administrator")
        return {**inherited, MACHINE_ENV_VAR: machine.name, "XDG_CONFIG_HOME": home}

    @override
    def processes(self, machine: Machine) -> list[int]:
        """Return the PIDs of all processes in the machine's cgroup."""
        return cgroup.processes(self._cgroup_of(machine))

    def freeze(self, machine: Machine) -> None:
        """Disconnect the machine's networks, so that the kernel stops answering packets, then freeze it."""
        self._init_process(machine)
        self._switch.unplug(machine)
        cgroup.freeze(self._cgroup_of(machine), frozen=True)

    def unfreeze(self, machine: Machine) -> None:
        """Reconnect the networks, then resume all processes, including those stopped by a signal.

        In this order, processes with outdated state reach the cluster at once, which tests the worst case.
        """
        self._init_process(machine)
        self._switch.plug(machine)
        cgroup.freeze(self._cgroup_of(machine), frozen=False)
        send_signal(filter(is_stopped, self.processes(machine)), signal.SIGCONT)

    def _create_cgroups(self, *groups: Path) -> None:
        for group in (self._group, *groups):
            if not group.exists():
                self._ledger.record_cgroup(group)
                group.mkdir()

    def _cgroup_of(self, machine: Machine) -> Path:
        return self._group / machine.name

    def _command_cgroup(self, machine: Machine) -> Path:
        return self._cgroup_of(machine) / _COMMANDS if self._has_systemd(machine) else self._cgroup_of(machine)

    def _has_systemd(self, machine: Machine) -> bool:
        return self._systemd and machine.number > 0

    def _init_process(self, machine: Machine) -> ProcessIdentity:
        process = self._ledger.init_process(machine.name)
        if process is None:
            raise LabError("machine_off", machine=machine.name)
        return process

    def _network_of(self, machine: Machine) -> Callable[[Sequence[str]], list[str]]:
        """Return a function that wraps a command to run on the host, in the machine's network namespace.

        The wrapped command stays in the host's PID namespace.
        """

        def inside(argv: Sequence[str]) -> list[str]:
            target = str(self._init_process(machine).pid)
            # Join the switch's cgroup: the machine may be frozen, and a command in its cgroup would freeze too.
            return wrap_in_cgroup(
                self._cgroup_of(self._switch_machine), ("nsenter", "--target", target, "--net", "--", *argv)
            )

        return inside


def wrap_in_cgroup(group: Path, argv: Sequence[str]) -> list[str]:
    """Return a command that joins a cgroup and then runs `argv`."""
    return list(shell_command(_JOIN, str(group), *argv))

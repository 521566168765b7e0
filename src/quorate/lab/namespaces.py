"""Run a lab for root: every machine has its own namespaces and its own control group.

A machine consists of a control group and a first process in this group (`lab.first_process`). To run a command on a
machine, a shell first joins the control group and then enters the namespaces. Therefore every process of the lab is in
a control group that the ledger lists, even if the lab is interrupted at any moment.
"""

from __future__ import annotations

import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from quorate.lab import cgroup, first_process, machine_disk, systemd_machine
from quorate.lab.backends import SharedKernel, base_environment, is_stopped, send
from quorate.lab.commands import ExecutionTarget
from quorate.lab.ledger import Ledger, Process
from quorate.lab.plan import HIDDEN, LEDGER_FILE, MACHINE_ENVIRONMENT, SWITCH, LabError, Machine, Plan
from quorate.lab.switch import Switch
from quorate.runtime.overriding import override
from quorate.runtime.own_programs import python_module
from quorate.runtime.shell_scripts import read_script, shell_command

_JOIN: Final = read_script(__file__, "join-cgroup")
_EVERYTHING: Final = ("--net", "--mount", "--uts", "--ipc", "--pid", "--cgroup")
_COMMANDS: Final = "commands"
"""The control group for commands on a machine with systemd, whose own control group may contain no processes."""
BOOT_LIMIT_S: Final = 120.0
"""Seconds in which systemd must boot. An idle computer needs about 3 s."""


class Namespaces(SharedKernel):
    """Runs the machines of the lab in a folder with namespaces."""

    def __init__(self, plan: Plan, folder: Path) -> None:
        root = cgroup.find_root()
        if root is None:
            raise LabError("control_groups_missing")
        if any(folder.is_relative_to(hidden) for hidden in HIDDEN):
            raise LabError("lab_folder_hidden", folder=folder, hidden=", ".join(HIDDEN))
        self._folder = folder
        self._systemd = plan.systemd
        self._networks = plan.node_machines[0].networks
        self._group = root / f"quorate-lab-{plan.name}-{plan.word}"
        self._ledger = Ledger(folder / LEDGER_FILE)
        self._switch_machine = Machine(SWITCH, 0, ())
        self._switch = switch = Switch(self._network_of(self._switch_machine))
        self.cut, self.heal, self.cuts = switch.cut, switch.heal, switch.cuts

    def power_on(self, machine: Machine, *, bare: bool = False) -> None:
        """Make a machine of the lab, and connect its networks. With `bare`, systemd does not start the node."""
        systemd = self._has_systemd(machine)
        self._make_groups(self._group_of(machine), self._commands_of(machine))
        folder = self._folder / machine.name
        folder.mkdir(exist_ok=True)
        words = python_module("quorate.lab.first_process", machine.name, str(folder), str(self._folder / LEDGER_FILE))
        if systemd:
            words += ("--systemd", *([f"systemd.mask={systemd_machine.UNIT}"] if bare else []))
        system = {name: value for name, value in os.environ.items() if name == systemd_machine.SYSTEM_ENVIRONMENT}
        starting = subprocess.Popen(
            in_group(self._group_of(machine), words),
            env=self.environment(machine) | system,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
        output, errors = starting.communicate()  # both outputs close when the machine is ready or has failed
        if output.decode().strip() != first_process.READY:
            why = " ".join(errors.decode().split()) or "its init process exited"
            raise LabError("machine_not_started", machine=machine.name, problem=why)
        if machine.name == SWITCH:
            self._switch.build(self._networks)
        else:
            # If the machine has ended by itself, the kernel may not have deleted its former network yet.
            self._switch.remove(machine)
            self._switch.connect(machine, self._first(machine).pid, self._network_of(machine))
        if systemd:
            os.kill(self._first(machine).pid, first_process.NETWORKS_CONNECTED)
            if problem := systemd_machine.wait_for_boot(self.command(machine, ()), BOOT_LIMIT_S):
                raise LabError("machine_not_started", machine=machine.name, problem=problem)

    def power_off(self, machine: Machine) -> None:
        """Disconnect the machine's networks, kill all its processes at once, and drop what they have not synced.

        The first process can end only after the parents of all other processes in its namespace have read their exit
        status. A process that entered from outside has a parent outside, which may be frozen. Therefore the whole
        control group is killed, and then continued.
        """
        first_process = self._first(machine)
        self._switch.unplug(machine)
        with machine_disk.losing_power(self._folder / machine.name, first_process.pid):
            cgroup.kill(self._group_of(machine))
            first_process.kill()
        cgroup.freeze(self._group_of(machine), frozen=False)
        self._switch.remove(machine)

    def is_on(self, machine: Machine) -> bool:
        """Return True if the machine's first process runs."""
        return self._ledger.first_process(machine.name) is not None

    def is_frozen(self, machine: Machine) -> bool:
        """Return True if the machine's control group is frozen."""
        return cgroup.is_frozen(self._group_of(machine))

    def command(self, machine: Machine, words: Sequence[str]) -> list[str]:
        """Return a command that joins the machine's control group, enters all its namespaces and runs `words`."""
        target = str(self.execution_target(machine).first_process)
        return in_group(self._commands_of(machine), ("nsenter", "--target", target, *_EVERYTHING, "--", *words))

    def service_command(self, machine: Machine, words: Sequence[str]) -> list[str]:
        """Return a command that starts `words` on the machine, in a new control group that is delegated to it."""
        if self._has_systemd(machine):
            return self.command(machine, ("setsid", "--fork", *words))
        group = Path(tempfile.mkdtemp(prefix="service-", dir=self._group_of(machine)))
        os.setxattr(group, "trusted.delegate", b"1")
        return self.command(machine, ("setsid", "--fork", *in_group(group, words)))

    def execution_target(self, machine: Machine) -> ExecutionTarget:
        """Return the machine's control group and first process. Raise LabError if the machine is frozen."""
        if self.is_frozen(machine):
            raise LabError("machine_frozen", machine=machine.name)
        return ExecutionTarget(control_group=str(self._commands_of(machine)), first_process=self._first(machine).pid)

    def network_command(self, machine: Machine, words: Sequence[str]) -> list[str]:
        """Return a command that joins the machine's control group, enters only its network and runs `words`."""
        return in_group(
            self._commands_of(machine), ("nsenter", "--target", str(self._first(machine).pid), "--net", "--", *words)
        )

    def environment(self, machine: Machine) -> dict[str, str]:
        """Return environment variables that contain no paths outside of the machine."""
        inherited = {name: value for name, value in base_environment().items() if name != "QUORATE_ROOT"}
        if self._has_systemd(machine):  # the machine has its own programs and its own root user
            inherited = {"PATH": systemd_machine.PATH, "HOME": "/root", "TERM": os.environ.get("TERM", "dumb")}
        # The profiles with which the administrator connects to the cluster are in the lab's folder, and are deleted
        # with the lab.
        home = str(self._folder / "administrator")
        return {**inherited, MACHINE_ENVIRONMENT: machine.name, "XDG_CONFIG_HOME": home}

    @override
    def processes(self, machine: Machine) -> list[int]:
        """Return the ids of all processes in the machine's control group."""
        return cgroup.processes(self._group_of(machine))

    def freeze(self, machine: Machine) -> None:
        """Disconnect the networks, then freeze the machine.

        If the networks stayed connected, the kernel would still answer for the frozen machine.
        """
        self._first(machine)
        self._switch.unplug(machine)
        cgroup.freeze(self._group_of(machine), frozen=True)

    def unfreeze(self, machine: Machine) -> None:
        """Connect the networks, then let all processes of the machine continue, also those that a signal stopped.

        The networks come first, because this order is a harder test for the cluster than the reverse order.
        """
        self._first(machine)
        self._switch.plug(machine)
        cgroup.freeze(self._group_of(machine), frozen=False)
        send(filter(is_stopped, self.processes(machine)), signal.SIGCONT)

    def _make_groups(self, *groups: Path) -> None:
        for group in (self._group, *groups):
            if not group.exists():
                self._ledger.record_cgroup(group)
                group.mkdir()

    def _group_of(self, machine: Machine) -> Path:
        return self._group / machine.name

    def _commands_of(self, machine: Machine) -> Path:
        """Return the control group in which commands on this machine run."""
        return self._group_of(machine) / _COMMANDS if self._has_systemd(machine) else self._group_of(machine)

    def _has_systemd(self, machine: Machine) -> bool:
        return self._systemd and machine.number > 0

    def _first(self, machine: Machine) -> Process:
        process = self._ledger.first_process(machine.name)
        if process is None:
            raise LabError("machine_off", machine=machine.name)
        return process

    def _network_of(self, machine: Machine) -> Callable[[Sequence[str]], list[str]]:
        """Return a function that changes a command, so that it runs on this computer with the network of the machine.

        The changed command uses the same process ids as this computer.
        """

        def inside(words: Sequence[str]) -> list[str]:
            target = str(self._first(machine).pid)
            # The machine may be frozen, and a command in its control group would freeze, too. So the command joins the
            # control group of the switch.
            return in_group(
                self._group_of(self._switch_machine), ("nsenter", "--target", target, "--net", "--", *words)
            )

        return inside


def in_group(group: Path, words: Sequence[str]) -> list[str]:
    """Return a command that joins a control group and then runs `words`."""
    return list(shell_command(_JOIN, str(group), *words))

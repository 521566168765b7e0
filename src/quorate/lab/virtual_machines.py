"""Runs a lab's nodes as virtual machines with Debian's kernel, a real boot, a watchdog device and data disks.

The lab's network switch and client machine run in Linux namespaces, and the switch simulates network partitions.
Commands reach a virtual machine by ssh, over a separate network that is never partitioned.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import subprocess
import time
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, override

from quorate.adapters.contexts import ClientContext, safe_file_name, write_context
from quorate.client.endpoints import DEFAULT_PORT
from quorate.lab import backends, qemu, systemd_machine
from quorate.lab.backends import error_text, process_role
from quorate.lab.cleanup_ledger import ProcessIdentity
from quorate.lab.namespaces import BOOT_TIMEOUT_S, NamespaceBackend, wrap_in_cgroup
from quorate.lab.plan import (
    CLIENT_MACHINE_NAME,
    CLIENT_NETWORK,
    CONTROL_NETWORK,
    IMAGE_DIRECTORY,
    LabError,
    LabPlan,
    Machine,
    Network,
    VirtualMachineSettings,
)
from quorate.model.base import decode, replace

SSH_COMMAND_TIMEOUT_S: Final = 60.0
"""Timeout for each command that this module runs on a machine, in guest seconds."""
CONSOLE_TAIL_LINES: Final = 3
_SSH_OPTIONS: Final = (
    "BatchMode=yes",
    "StrictHostKeyChecking=no",
    "UserKnownHostsFile=/dev/null",
    "LogLevel=error",
    "ConnectTimeout=60",
    "KexAlgorithms=curve25519-sha256",  # the default takes seconds without KVM
    "ControlMaster=auto",
    "ControlPersist=yes",
)


class VirtualMachineBackend(NamespaceBackend):
    """Runs a lab's machines with QEMU."""

    def __init__(self, plan: LabPlan, hardware: VirtualMachineSettings, directory: Path) -> None:
        super().__init__(plan, directory)
        self._plan, self._hardware = plan, hardware
        self._client = plan.machine(CLIENT_MACHINE_NAME)

    @override
    def power_on(self, machine: Machine, *, bare: bool = False) -> None:
        """Start a machine and connect its networks. Use `wait_for_boot` to wait until a node can run commands."""
        if not machine.number:
            super().power_on(machine)
            if machine == self._client and self._hardware.is_emulated:  # the client runs as long as the lab
                backends.start(self, machine, qemu.fast_forward_command(self._directory), self._directory / "clock.log")
            return
        own = self._directory / machine.name
        if not own.exists():
            self._make_disks(machine)
        self._create_cgroups(self._cgroup_of(machine))
        self._close_ssh(machine)
        options = [f"systemd.mask={systemd_machine.QUORATE_UNIT}"] if bare else []
        argv = qemu.command(self._directory, machine, self._hardware, options, datetime.now(UTC).timestamp())
        switch = str(self._init_process(self._switch_machine).pid)
        self._on_host(machine, wrap_in_cgroup(self._cgroup_of(machine), ("nsenter", "-t", switch, "--net", *argv)))
        self._ledger.record_process(machine.name, ProcessIdentity.from_pid(int((own / "pid").read_text())))
        self._switch.plug(machine)

    def wait_for_boot(self, machine: Machine) -> None:
        """Wait until systemd has started all units of a node. May raise LabError."""
        timeout_s = BOOT_TIMEOUT_S * self._hardware.slow
        deadline_s, output = time.monotonic() + timeout_s, "none"
        while (left_s := deadline_s - time.monotonic()) > 0:
            argv = ("systemctl", "is-system-running", "--wait")
            try:
                done = backends.run(self, machine, argv, timeout_s=left_s, capture=True)
            except subprocess.TimeoutExpired:
                break
            if done.stdout.strip() in {"running", "degraded"}:
                return
            output = error_text(done)
            time.sleep(1.0)  # the machine cannot signal that sshd is listening
        problem = f"it has not booted within {timeout_s:.0f} s (the last response: {output})"
        raise self._not_started(machine, problem)

    @override
    def power_off(self, machine: Machine) -> None:
        """Kill QEMU. The machine loses whatever its kernel has not written to disk."""
        self._require_node(machine)
        self._init_process(machine).kill()
        self._close_ssh(machine)

    @override
    def is_frozen(self, machine: Machine) -> bool:
        """Return True if the machine is paused."""
        if not machine.number:
            return super().is_frozen(machine)
        return self.is_on(machine) and not qemu.qmp_command(self._directory / machine.name, "query-status")["running"]

    @override
    def freeze(self, machine: Machine) -> None:
        """Pause the machine as a hypervisor does: its clocks stop too, and packets to it are lost."""
        self._require_node(machine)
        self._init_process(machine)
        qemu.qmp_command(self._directory / machine.name, "stop")
        self._switch.unplug(machine)

    @override
    def unfreeze(self, machine: Machine) -> None:
        """Resume a paused virtual machine, and send SIGCONT to all its processes."""
        self._require_node(machine)
        if self.is_frozen(machine):
            self._switch.plug(machine)
            qemu.qmp_command(self._directory / machine.name, "cont")
        self._on_machine(machine, "kill", "-CONT", "-1")

    @override
    def command(self, machine: Machine, argv: Sequence[str]) -> list[str]:
        """Return a command that runs `argv` on the machine, as root."""
        if not machine.number:
            return super().command(machine, argv)
        self._init_process(machine)
        if self.is_frozen(machine):
            raise LabError("machine_frozen", machine=machine.name)
        terminal = ("-t",) if os.isatty(0) and os.isatty(1) else ()
        return self._ssh(machine, *terminal, "--", shlex.join(argv))

    @override
    def environment(self, machine: Machine) -> dict[str, str]:
        """Return the environment for commands. The client machine's clock is slowed to match the emulated VMs."""
        slow = qemu.slow_clock_environment(self._directory, self._hardware) if machine == self._client else {}
        return super().environment(machine) | slow

    @override
    def node_processes(self, machine: Machine) -> dict[str, list[int]]:
        """Map each Quorate process on the machine to its guest PIDs. Empty if the machine does not respond."""
        found: dict[str, list[int]] = {}
        with contextlib.suppress(LabError):  # it is off, paused or booting
            lines = self._on_machine(machine, "ps", "-eww", "-o", "pid=,args=") if machine.number else []
            for pid, *arguments in map(str.split, lines):
                if role := process_role(arguments):
                    found.setdefault(role, []).append(int(pid))
        return found

    @override
    def kill(self, machine: Machine, pids: Sequence[int]) -> None:
        """Kill processes on the machine with SIGKILL."""
        self._on_machine(machine, "kill", "-KILL", *map(str, pids))

    @override
    def stop(self, machine: Machine, pids: Sequence[int]) -> None:
        """Stop processes on the machine with SIGSTOP."""
        self._on_machine(machine, "kill", "-STOP", *map(str, pids))

    def set_failing(self, machine: Machine, disk: str, *, failing: bool) -> None:
        """Make every read and write of a node's data disk fail, or make the disk work again."""
        known = self._hardware.disks if machine.number else ()
        if disk not in known:
            raise LabError("input_unknown", kind="data disk", name=repr(disk), known=", ".join(known) or "none")
        qemu.set_disk_failing(self._directory / machine.name, disk, failing=failing, running=self.is_on(machine))

    def delay(self, machine: Machine, networks: Sequence[Network], delay_ms: int, loss_percent: float) -> None:
        """Delay or drop the packets that a node sends on these networks, until the next call or reboot."""
        if not machine.number:
            known = ", ".join(one.name for one in self._plan.node_machines)
            raise LabError("input_unknown", kind="node", name=repr(machine.name), known=known)
        for network in networks:
            rule = ("netem", "delay", f"{delay_ms}ms", "loss", f"{loss_percent}%")
            self._on_machine(machine, "tc", "qdisc", "replace", "dev", network.interface, "root", *rule)

    def copy_client_context(self, machine: Machine) -> None:
        """Copy root's CLI credentials from a node's VM to the lab's client machine."""
        place = f"quorate/profiles/{safe_file_name(self._plan.name)}"
        text = "".join(self._on_machine(machine, "cat", f"/root/.config/{place}/profile.json"))
        # The client is not on the cluster's networks.
        endpoints = tuple(
            f"https://{CLIENT_NETWORK.address(one.host)}:{DEFAULT_PORT}" for one in self._plan.node_machines
        )
        home = Path(self.environment(self._client)["XDG_CONFIG_HOME"])
        write_context(home / place, replace(decode(text.encode(), ClientContext, place), endpoints=endpoints))

    def _require_node(self, machine: Machine) -> None:
        if not machine.number:
            raise LabError("lab_needs_client")

    def _make_disks(self, machine: Machine) -> None:
        own, below = self._directory / machine.name, self._directory / IMAGE_DIRECTORY / "system.qcow2"
        own.mkdir()
        argv = ("qemu-img", "create", "-f", "qcow2", "-F", "qcow2", "-b", str(below), str(own / "system.qcow2"))
        self._on_host(machine, argv)
        for disk, size_mib in zip(self._hardware.disks, self._hardware.disks_mib, strict=True):
            with qemu.disk_file(own, disk).open("wb") as file:
                file.truncate(size_mib << 20)

    def _ssh(self, machine: Machine, *argv: str) -> list[str]:
        options = (f"-o{option}" for option in (*_SSH_OPTIONS, f"ControlPath={self._directory / machine.name}/ssh"))
        key, address = self._directory / IMAGE_DIRECTORY / "key", CONTROL_NETWORK.address(machine.host)
        ssh = ("ssh", "-F", "none", "-i", str(key), *options, f"root@{address}")
        return self.network_command(self._client, (*ssh, *argv))

    def _close_ssh(self, machine: Machine) -> None:
        """Close the shared ssh master connection, which would not notice that the machine is off."""
        subprocess.run(self._ssh(machine, "-O", "exit"), capture_output=True, check=False, stdin=subprocess.DEVNULL)

    def _on_machine(self, machine: Machine, *argv: str) -> list[str]:
        try:
            done = backends.run(
                self, machine, argv, timeout_s=SSH_COMMAND_TIMEOUT_S * self._hardware.slow, capture=True
            )
            if not done.returncode:
                return done.stdout.splitlines()
            problem = error_text(done)
        except subprocess.TimeoutExpired:
            problem = "the machine does not respond"
        command, log = " ".join(argv), self._log(machine)
        raise LabError("lab_command_failed", command=command, machine=machine.name, problem=problem, log=log)

    def _on_host(self, machine: Machine, argv: Sequence[str]) -> None:
        done = subprocess.run(argv, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
        if done.returncode:
            raise self._not_started(machine, error_text(done))

    def _not_started(self, machine: Machine, problem: str) -> LabError:
        """Build the error for a failed boot. The error includes the last lines of the console log."""
        lines = self._log(machine).read_text(errors="replace").splitlines() if self._log(machine).exists() else []
        console = " / ".join(lines[-CONSOLE_TAIL_LINES:]) or "nothing"
        return LabError("virtual_machine_not_started", machine=machine.name, problem=problem, console=console)

    def _log(self, machine: Machine) -> Path:
        return self._directory / machine.name / qemu.CONSOLE_LOG

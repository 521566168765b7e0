"""Labs of virtual machines with Debian's kernel. Only the soak uses them: they need minutes without KVM.

All limits here are seconds of the machines. Each takes up to `Machines.slow` real seconds.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from promises import check_nothing_lost
from real_nodes.made_labs import lab_directory

from quorate.lab import backends, qemu
from quorate.lab.cluster import Lab
from quorate.lab.plan import CLIENT_MACHINE_NAME, CONTROL_NETWORK, SWITCH_MACHINE_NAME, LabError, VirtualMachineSettings
from quorate.runtime.clock import boot_time_s

ON_VIRTUAL_MACHINES = [pytest.mark.root, pytest.mark.needs("etcd", "qemu"), pytest.mark.soak]
"""The `pytestmark` of a test file."""
TIMEOUT_S = 90.0
LOGS = Path(__file__).parents[3] / "build/virtual-logs"
"""A run takes too long to repeat it only for its logs."""
WATCHDOG = 'watchdog = "/dev/watchdog0"'
"""A line for node.toml."""


class Machines:
    """The machines of a lab, by their numbers.

    `lab` has the faults: `power_off`, `partition`, `freeze` and the others.
    """

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.slow = lab.plan.slow
        self.nodes: tuple[int, ...] = ()
        """The machines that are nodes of the cluster."""
        self.voters = 0
        """How many voters the last call of `until_complete` has waited for."""

    def now_s(self) -> float:
        """Return the time on a clock that runs as fast as those of the machines."""
        return boot_time_s() / self.slow + qemu.skipped_idle_time_s(self.lab.directory)

    def until(self, what: str, holds: Callable[[], object], timeout_s: float = TIMEOUT_S, every_s: float = 1.0) -> None:
        """Wait until the condition is true. Fail after the limit."""
        deadline_s = self.now_s() + timeout_s
        while not holds():
            assert self.now_s() < deadline_s, f"after {timeout_s:.0f} s of the machines still not: {what}"
            next_s = self.now_s() + every_s  # the checks must not use the CPU time of the nodes
            while (left_s := next_s - self.now_s()) > 0:
                threading.Event().wait(max(left_s, 0.02))

    def attempt(
        self, number: int | str, script: str, *, text: str = "", timeout_s: float = TIMEOUT_S
    ) -> subprocess.CompletedProcess[str]:
        """Run a script with `sh -e` on a machine, or on "client". `text` is its input."""
        backend, machine = self.lab.backend, self.lab.machine(number)
        return subprocess.run(
            backend.command(machine, ("sh", "-ec", script)),
            env=backend.environment(machine),
            input=text,
            capture_output=True,
            errors="replace",
            timeout=timeout_s * self.slow,
            check=False,
        )

    def run(self, number: int | str, script: str, *, text: str = "", timeout_s: float = TIMEOUT_S) -> str:
        """Run a script as `attempt` does. Fail if it fails, and return its output."""
        done = self.attempt(number, script, text=text, timeout_s=timeout_s)
        assert done.returncode == 0, f"{script} on {number}: status {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout

    def copy(self, number: int, file: Path, target: str) -> None:
        """Copy a file of this computer to a machine."""
        command = self.lab.backend.command(self.lab.machine(number), ("sh", "-c", f"cat >{target}"))
        with file.open("rb") as content:
            subprocess.run(command, stdin=content, timeout=TIMEOUT_S * self.slow, check=True)

    def try_quorate(self, *words: str, on: int = 0) -> subprocess.CompletedProcess[str]:
        """Run `quorate ...` on the client, where it is quick. It asks node `on`, or else the first node that runs."""
        endpoint = f"https://{CONTROL_NETWORK.address(on or next(filter(self.is_running, self.nodes)))}:7400"
        command = ("quorate", *words, "--endpoint", endpoint)
        return backends.run(
            self.lab.backend, self.lab.machine(CLIENT_MACHINE_NAME), command, timeout_s=300 * self.slow, capture=True
        )

    def quorate(self, *words: str, on: int = 0) -> str:
        """Run `quorate ...` as `try_quorate` does. Fail if it fails, and return its output."""
        done = self.try_quorate(*words, on=on)
        assert done.returncode == 0, f"quorate {' '.join(words)}: {done.stdout}{done.stderr}"
        return done.stdout

    def shown(self, *words: str, on: int = 0) -> dict[str, Any]:
        """Return the output of `quorate ... --json`, or nothing if the node cannot respond."""
        done = self.try_quorate(*words, "--json", on=on)
        if done.returncode:
            print("quorate", *words, *(done.stdout + done.stderr).split())  # for the report of a failed test
        return {} if done.returncode else dict(json.loads(done.stdout))

    def is_running(self, number: int) -> bool:
        """Return True if a machine is on and not paused."""
        machine = self.lab.machine(number)
        return self.lab.backend.is_on(machine) and not self.lab.backend.is_frozen(machine)

    def form(self, nodes: int, *, settings: Sequence[str] = ()) -> None:
        """Make a cluster of the first machines, and wait until they are up. `settings` are lines for node.toml."""
        assert nodes > 1, "the API of a single node does not listen on the network control"
        self.nodes = tuple(range(1, nodes + 1))
        replace(self.lab.bootstrap(lambda _: None), settings=tuple(settings)).bring_up(nodes)
        self.until_complete(voters=3 if nodes == 3 else 1)
        self.run(CLIENT_MACHINE_NAME, "quorate node list")  # without an endpoint, as the manual says
        for number in self.nodes:
            self.run(number, "sync")

    def add_witness(self, number: int) -> None:
        """Make a machine the witness host of two nodes, on network a, and wait until it votes."""
        address, token = f"10.77.1.{number}", self.quorate("token", "create", "--witness", "--quiet")
        self.run(number, f"quorate witness join - --address {address}", text=token)
        self.run(number, "systemctl enable --now quorate-witness; sync")
        words = ("quorum", "set", "node_and_disk_majority", "--witness", f"{address}:7422", "--wait")
        self.until("the witness host gets its vote", lambda: self.try_quorate(*words).returncode == 0)
        self.until_complete(voters=3)

    def until_complete(self, *, voters: int) -> None:
        """Wait until each node says that all nodes and at least so many voters are up."""
        self.voters = voters

        def is_complete(number: int) -> bool:
            status = self.shown("status", on=number)
            states = [node["state"] for node in status.get("nodes", ())]
            return states == ["up"] * len(self.nodes) and len(status["store"]["voters_up"]) >= voters

        self.until(f"all nodes and {voters} voters are up", lambda: all(map(is_complete, self.nodes)), 2 * TIMEOUT_S)

    def holder(self) -> int:
        """Return the node that controls the quorum storage, or 0."""
        return int((self.shown("quorum", "show").get("holder") or "0").removeprefix("node"))

    def holder_and_other(self) -> tuple[int, int]:
        """Return the node that controls the quorum storage, and the other of two nodes."""
        return {1: (1, 2), 2: (2, 1)}[self.holder()]

    def change_without(self, number: int, text: str) -> None:
        """Cut two nodes apart, and make a change that only the other node and the quorum storage have."""
        self.lab.partition(1, 2)
        words = ("cluster", "set", f"description={text}")
        self.until("the change is accepted", lambda: self.try_quorate(*words, on=3 - number).returncode == 0)

    def check_change(self, text: str) -> None:
        """Fail permanently if the cluster lacks the change of `change_without`."""
        check_nothing_lost({text} - {self.shown("status")["properties"]["description"]})

    def restore(self) -> None:
        """Remove cuts, pauses and power losses, and wait until the cluster is complete."""
        self.lab.heal()
        for machine in self.lab.plan.node_machines:
            if not self.lab.backend.is_on(machine):
                self.lab.power_on(machine.number)
            elif self.lab.backend.is_frozen(machine):
                self.lab.unfreeze(machine.number)
        self.until_complete(voters=self.voters)

    def confirm_off(self, number: int) -> None:
        """Wait until a group needs an operator, and confirm that its lost node is off."""
        (asked,) = {*self.nodes} - {number}
        self.until(
            "a group waits for a proof",
            lambda: "required_proof_missing" in self.try_quorate("status", "--json", on=asked).stdout,
        )
        self.quorate("node", "confirm-off", f"node{number}", "--yes", on=asked)

    def boot_id(self, number: int) -> str:
        """Return the id of a machine's boot, or nothing if the machine does not respond."""
        return self.attempt(number, "cat /proc/sys/kernel/random/boot_id").stdout

    def until_booted_again(self, number: int, boot_id: str) -> None:
        """Wait until a machine has finished another boot than this one."""
        self.until(f"machine {number} boots", lambda: self.boot_id(number) not in {"", boot_id}, 2 * TIMEOUT_S)
        self.lab.vm_backend.wait_for_boot(self.lab.machine(number))

    def reboot(self, number: int) -> None:
        """Reboot a machine in order, and wait until it is back."""
        before = self.boot_id(number)
        self.attempt(number, "systemctl reboot")  # ssh can exit before the command has responded
        self.until_booted_again(number, before)

    def keep_logs(self, directory: Path) -> None:
        """Copy the console of each machine into a new directory, and also its logs if the machine responds."""
        directory.mkdir(parents=True)
        for machine in self.lab.plan.node_machines:
            shutil.copy(self.lab.directory / machine.name / qemu.CONSOLE_LOG, directory / f"{machine.name}.console")
            with contextlib.suppress(LabError, subprocess.TimeoutExpired):
                script = "journalctl -o short-precise; find /var/log/quorate -type f -exec tail -vn +1 {} +"
                (directory / f"{machine.name}.log").write_text(
                    self.attempt(machine.number, script, timeout_s=10).stdout
                )

    def disk_file(self, number: int, disk: str = "data1") -> Path:
        """Return the file on this computer that has the bytes of /dev/disk/by-id/virtio-`disk`."""
        return qemu.disk_file(self.lab.directory / self.lab.machine(number).name, disk)

    def set_failing(self, number: int, disk: str = "data1", *, failing: bool) -> None:
        """Let every read and write of a data disk end with an error, or let the disk work again."""
        self.lab.vm_backend.set_failing(self.lab.machine(number), disk, failing=failing)

    def on_switch(self, *words: str) -> None:
        """Run a command in the network of the switch."""
        switch = next(machine for machine in self.lab.plan.machines if machine.name == SWITCH_MACHINE_NAME)
        subprocess.run(self.lab.vm_backend.network_command(switch, words), check=True)

    def set_link(self, number: int, network: str, *, up: bool) -> None:
        """Pull or plug a cable. Other than with `lab.partition`, the machine sees that the link is lost."""
        qemu.qmp_command(self.lab.directory / self.lab.machine(number).name, "set_link", name=network, up=up)


@contextlib.contextmanager
def virtual_machines(count: int, *, disks_mib: Sequence[int] = ()) -> Iterator[Machines]:
    """Boot machines that have the package of this source tree, but no cluster. QUORATE_TEST_SLOW sets `slow`."""
    hardware = VirtualMachineSettings(disks_mib, int(os.environ.get("QUORATE_TEST_SLOW", "0")))
    with lab_directory():
        machines = Machines(Lab.create("virtual", count, "wide", namespaces=True, console=False, hardware=hardware))
        try:
            yield machines
        finally:
            machines.keep_logs(LOGS / f"{datetime.now(UTC):%Y%m%dT%H%M%S}")

"""Bootstraps a cluster on the machines of a new lab by running `quorate` commands.

Node 1 creates the cluster. Each other node then joins with its own single-use token. A node does not respond right
after its start, so failed commands are retried.
"""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate.lab import backends
from quorate.lab.backends import Backend, error_text
from quorate.lab.plan import CLIENT_NETWORK, CLUSTER_NETWORKS, LabError, LabPlan, Machine
from quorate.lab.qemu import CONSOLE_LOG
from quorate.lab.virtual_machines import VirtualMachineBackend
from quorate.node.config.paths import ROOT_ENV_VAR
from quorate.runtime.shell_scripts import read_script, shell_command

NODE_READY_TIMEOUT_S: Final = 30.0
CLI_TIMEOUT_S: Final = 60.0
CLI_RETRY_INTERVAL_S: Final = 0.1
MAX_NODES_WITHOUT_CPU_WAIT: Final = 10
"""Beyond this many nodes, each one joins only when CPU time is free, because a join loads every node."""
MIN_IDLE_CORES_FOR_JOIN: Final = 0.3
NODE_LOG_FILE: Final = "node.log"

ProgressCallback = Callable[[str], None]
_ENABLE_NODE: Final = read_script(__file__, "enable-node")
_WRITE_SETTINGS: Final = read_script(__file__, "write-settings")


def measure_idle_cores(seconds: float) -> float:
    """Return the average number of idle cores on this host over the next `seconds`."""

    def idle_s() -> float:
        return float(Path("/proc/uptime").read_text().split()[1])

    before_s = idle_s()
    time.sleep(seconds)
    return (idle_s() - before_s) / seconds


def wait_for_idle_cpu() -> None:
    """Wait until the host has at least `MIN_IDLE_CORES_FOR_JOIN` idle cores. Give up after `NODE_READY_TIMEOUT_S`."""
    for _ in range(int(NODE_READY_TIMEOUT_S)):
        if measure_idle_cores(1.0) >= MIN_IDLE_CORES_FOR_JOIN:
            return


@dataclass(frozen=True, slots=True)
class ClusterBootstrap:
    """Bootstraps the cluster of one lab. `program` is the argv prefix that runs the `quorate` CLI."""

    plan: LabPlan
    backend: Backend
    folder: Path
    say: ProgressCallback
    program: tuple[str, ...] = ("quorate",)
    settings: tuple[str, ...] = ()
    """Extra lines for node.toml."""

    def bring_up(self, nodes: int | None = None) -> None:
        """Form the cluster. Nodes join one by one, because etcd accepts only one new member at a time.

        `nodes` is the number of machines to use; None means all.
        """
        first, *others = self.plan.node_machines[:nodes]
        self.create(first)
        self.run(first)
        if isinstance(self.backend, VirtualMachineBackend):
            self.backend.copy_client_context(first)
            # no heartbeats on the storage and control networks
            self.run_with_retries(first, "cluster", "set", "default_network_role=none")
        else:
            self.run_with_retries(first, "status")
        for running, machine in enumerate(others, 1):
            if running >= MAX_NODES_WITHOUT_CPU_WAIT:
                wait_for_idle_cpu()
            self.join(machine, self.token(first))
            self.run(machine)
        if self.plan.quorum == "directory":
            self.set_up_quorum_storage(first)
        if self.plan.quorum == "share":
            self.set_up_light_witness(first)

    def wait_until_up(self) -> None:
        """Wait until the cluster has admitted all its nodes, or for at most `NODE_READY_TIMEOUT_S`."""
        deadline_s = time.monotonic() + NODE_READY_TIMEOUT_S * self.plan.slow
        while time.monotonic() < deadline_s:
            listed = json.loads(self.run_with_retries(self.plan.node_machines[0], "node", "list", "--json"))
            if all(node["state"] == "up" for node in listed["nodes"]):
                return
            time.sleep(CLI_RETRY_INTERVAL_S)
        self.say("not all nodes are up yet; see why: quorate lab exec 1 -- quorate status")

    def set_up_quorum_storage(self, machine: Machine) -> None:
        """Use the lab's shared directory as a quorum disk, and wait until it has a vote."""
        argv = ["quorum", "set", "node_and_disk_majority", "--directory", self.plan.quorum_path(self.folder)]
        self._run_checked(machine, *argv, "--wait", "--timeout", "50")
        self.say(f"the quorum resource votes; its storage is {self.plan.quorum_path(self.folder)} on every node")

    def set_up_light_witness(self, machine: Machine) -> None:
        """Configure a file share witness in the lab's shared directory, and wait until it is ready."""
        argv = ["quorum", "set", "light_witness", "--share", self.plan.quorum_path(self.folder)]
        self.run_with_retries(machine, *argv)  # the cluster refuses the command until the other node is up
        self.run_with_retries(machine, *argv, "--wait", "--timeout", "50")
        self.say(f"the light witness is ready; its record is in {self.plan.quorum_path(self.folder)} on every node")

    def create(self, machine: Machine) -> None:
        """Create the cluster on this machine."""
        argv = ["cluster", "create", self.plan.name, "--profile", self.plan.profile]
        if not self.plan.namespaces:
            argv.append("--no-fabric")
        self._write_settings(machine)
        if self.plan.namespaces:  # without this option, the cluster would also use this network for heartbeats
            argv += ["--client-network", f"{CLIENT_NETWORK.name}={CLIENT_NETWORK.address(machine.host)}/24"]
        self._run_checked(machine, *argv, "--node-name", machine.name, *self._networks(machine))
        self.say(f"{machine.name} has created cluster {self.plan.name}")

    def token(self, machine: Machine) -> str:
        """Create a join token on this node, retrying until it is ready."""
        return self.run_with_retries(machine, "token", "create", "--quiet").split()[-1]

    def run_with_retries(self, machine: Machine, *argv: str) -> str:
        """Retry a command until it succeeds, and return its output. A node does not respond right after its start."""
        deadline_s = time.monotonic() + NODE_READY_TIMEOUT_S * self.plan.slow
        while True:
            done = self._run_command(machine, *argv)
            if done.returncode == 0:
                return done.stdout
            if time.monotonic() >= deadline_s:
                raise self._failure(machine, ("quorate", *argv), done)
            time.sleep(CLI_RETRY_INTERVAL_S)

    def join(self, machine: Machine, create_token: str) -> None:
        """Join this machine to the cluster."""
        self._write_settings(machine)
        self._run_checked(machine, "node", "join", create_token, "--node-name", machine.name, *self._networks(machine))
        self.say(f"{machine.name} has joined the cluster")

    def run(self, machine: Machine) -> None:
        """Start the node on a machine. It runs until the machine loses power.

        On a machine with systemd, the node also starts at every boot.
        """
        if self.plan.systemd:
            argv = shell_command(_ENABLE_NODE)
            done = backends.run(self.backend, machine, argv, timeout_s=self._timeout_s, capture=True)
            if done.returncode:
                raise self._failure(machine, argv, done)
            self.say(f"{machine.name} is started")
            return
        backends.start(self.backend, machine, (*self.program, "node", "run"), self.log_path(machine))
        self.say(f"{machine.name} is started")

    def log_path(self, machine: Machine) -> Path:
        """Return the path of the node's log file."""
        return self.folder / machine.name / (CONSOLE_LOG if self.plan.hardware else NODE_LOG_FILE)

    @property
    def _timeout_s(self) -> float:
        return CLI_TIMEOUT_S * self.plan.slow

    def _write_settings(self, machine: Machine) -> None:
        """Write the lab-specific settings to the machine's node.toml.

        In a lab without namespaces, these settings forbid the node to change the host's network configuration.
        """
        lines = [] if self.plan.namespaces else ["address_guard = false", "manage_fabric = false"]
        lines += [] if self.plan.console else ["console_port = 0"]
        lines += self.settings
        if not lines:
            return
        root = self.backend.environment(machine).get(ROOT_ENV_VAR, "")
        argv = shell_command(_WRITE_SETTINGS, f"{root}/etc/quorate", "\n".join(lines))
        done = backends.run(self.backend, machine, argv, timeout_s=self._timeout_s)
        if done.returncode:
            raise self._failure(machine, ("sh",), done)

    def _networks(self, machine: Machine) -> list[str]:
        if not self.plan.namespaces:
            return ["--network", f"a={machine.loopback_address}/8"]
        networks = [f"{network.name}={network.address(machine.host)}/24" for network in CLUSTER_NETWORKS]
        return [word for network in networks for word in ("--network", network)]

    def _run_checked(self, machine: Machine, *argv: str) -> None:
        done = self._run_command(machine, *argv)
        if done.returncode:
            raise self._failure(machine, ("quorate", *argv[:2]), done)  # later arguments may contain a secret token

    def _failure(self, machine: Machine, argv: Sequence[str], done: subprocess.CompletedProcess[str]) -> LabError:
        command, problem = " ".join(argv), error_text(done)
        return LabError(
            "lab_command_failed", command=command, machine=machine.name, problem=problem, log=self.log_path(machine)
        )

    def _run_command(self, machine: Machine, *argv: str) -> subprocess.CompletedProcess[str]:
        return backends.run(self.backend, machine, (*self.program, *argv), timeout_s=self._timeout_s, capture=True)

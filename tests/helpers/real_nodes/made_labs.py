"""Labs for tests. Each has its own directory, uses the programs of this environment, and is removed at the end."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from own_user import OWN_USER
from real_nodes.logs_of_failed_tests import ends_of_logs

from quorate.adapters.etcd.member_config import ETCD_BINARY_ENV_VAR, find_binary
from quorate.lab import backends
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR
from quorate.lab.scenario import CLI_ARGV, Scenario
from quorate.node.config.paths import FilePaths

COMMAND_TIMEOUT_S = 60.0
PROFILE = os.environ.get("QUORATE_TEST_PROFILE", "default")
"""Timings of the labs. Nodes with the profile `fast` need twice the CPU time, so only the soak uses it."""
A_PROGRAM = ("--type", "Generic Application", "--set", f"user={OWN_USER}")
"""Options of `resource create`."""


@contextlib.contextmanager
def lab_directory() -> Iterator[Path]:
    """Choose the directory of a new lab, and remove the lab at the end."""
    # The path of a socket has at most 107 bytes, and the directories of pytest have long names.
    with (
        tempfile.TemporaryDirectory(prefix="q", ignore_cleanup_errors=True) as short,
        pytest.MonkeyPatch.context() as environment,
    ):
        directory = Path(short) / "lab"
        environment.setenv(LAB_DIRECTORY_ENV_VAR, str(directory))
        environment.setenv("PATH", f"{Path(sys.executable).parent}:{os.environ['PATH']}")
        environment.setenv("HOME", short)
        try:
            yield directory
        except Exception:
            for heading, lines in ends_of_logs(directory):  # the lab is gone when the report of the test is made
                print(f"--- {heading}\n{lines}")
            raise
        finally:
            destroy_lab(directory)


@contextlib.contextmanager
def namespaced(name: str, nodes: int = 3, *, quorum: str = "") -> Iterator[Scenario]:
    """Run a cluster in namespaces. Every node votes, and also the quorum resource if there is one."""
    with lab_directory():
        scenario = Scenario(
            Lab.create(name, nodes, PROFILE, namespaces=True, quorum=quorum, console=False), lambda _: None
        )
        scenario.bring_up()
        yield scenario


@contextlib.contextmanager
def with_systemd(name: str, nodes: int) -> Iterator[Lab]:
    """Prepare machines with a real systemd, without a cluster."""
    with lab_directory():
        yield Lab.create(name, nodes, PROFILE, namespaces=True, systemd=True)


@contextlib.contextmanager
def machine_alone(name: str, *, systemd: bool) -> Iterator[Lab]:
    """Prepare one machine in namespaces, without a cluster. Needs root."""
    with lab_directory():
        yield Lab.create(name, 1, PROFILE, namespaces=True, systemd=systemd)


@contextlib.contextmanager
def on_loopback(name: str, nodes: int, profile: str = PROFILE, *, console: bool = False) -> Iterator[Lab]:
    """Prepare machines on loopback, without a cluster."""
    with lab_directory():
        yield Lab.create(name, nodes, profile, namespaces=False, console=console)


def seen_from_here(lab: Lab, machine: str | int, path: str = "/var/lib/quorate") -> Path:
    """Return the path on this computer for a path on a machine in namespaces. It is valid until the machine is off."""
    return Path(f"/proc/{lab.backend.execution_target(lab.machine(machine)).first_process}/root{path}")


def sync_disk(lab: Lab, machine: str | int) -> None:
    """Write what a test has prepared on a machine to its disk, so that a power loss keeps it."""
    words = ("sync", "--file-system", "/" if lab.plan.systemd else "/var/lib/quorate")
    backends.run(lab.backend, lab.machine(machine), words).check_returncode()


@contextlib.contextmanager
def state_directory(lab: Lab, machine: str | int) -> Iterator[Path]:
    """Open /var/lib/quorate of a machine in namespaces, also if the machine is off. Changes survive a power loss."""
    is_off = not lab.backend.is_on(lab.machine(machine))
    if is_off:
        lab.power_on(machine, None)
    yield seen_from_here(lab, machine)
    sync_disk(lab, machine)
    if is_off:
        lab.power_off(machine)


def quorate(lab: Lab, number: int, *words: str) -> subprocess.CompletedProcess[str]:
    """Run `quorate ...` on a node."""
    return backends.run(
        lab.backend, lab.machine(number), (*CLI_ARGV, *words), timeout_s=COMMAND_TIMEOUT_S, capture=True
    )


def quorate_output(lab: Lab, number: int, *words: str) -> str:
    """Run `quorate ...` on a node. Fail if the command fails, and return what it printed."""
    done = quorate(lab, number, *words)
    assert done.returncode == 0, done.stderr
    return done.stdout


def run_long(lab: Lab, *words: str) -> str:
    """Run a command that may take minutes, such as a restore, on the first node. Return what it printed."""
    done = backends.run(lab.backend, lab.machine(1), (*CLI_ARGV, *words), timeout_s=600, capture=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def shown(lab: Lab, *words: str, on: int = 1) -> dict[str, Any]:
    """Run `quorate ... --json` on a node, and return what this node shows. Return nothing if the command fails.

    Without an endpoint, a machine whose node does not run yet can use root's context, and get another node's response.
    """
    root = Path(lab.backend.environment(lab.machine(on)).get("QUORATE_ROOT", "/"))
    done = quorate(lab, on, *words, "--json", "--endpoint", f"unix:{FilePaths(root).daemon_socket}")
    found: dict[str, Any] = json.loads(done.stdout) if done.returncode == 0 else {}
    return found


def voters_up(lab: Lab, on: int = 1) -> list[str]:
    """Return the voters that are up, as a node reports them. Return nothing if the node cannot tell."""
    return list(shown(lab, "status", on=on).get("store", {}).get("voters_up", ()))


def node_states(lab: Lab, on: int = 1) -> dict[str, str]:
    """Return the state of each node by its name, as a node reports them. Return nothing if the node cannot tell."""
    return {node["name"]: node["state"] for node in shown(lab, "node", "list", on=on).get("nodes", ())}


def group_names(listed: dict[str, Any]) -> set[str]:
    """Return the names in the output of `quorate group list --json`."""
    return {group["name"] for group in listed["groups"]}


def run_program(lab: Lab, group: str, command: str, *options: str, on: int = 1, resource: str = "sleeper") -> None:
    """Create a group with one program, and bring the group online. `options` are those of `group create`."""
    quorate_output(lab, on, "group", "create", group, *options)
    words = ("--group", group, *A_PROGRAM, "--set", f"command_line={command}")
    quorate_output(lab, on, "resource", "create", resource, *words)
    quorate_output(lab, on, "group", "start", group, "--wait")


def wrap_etcd(directory: Path, environment: pytest.MonkeyPatch, line: str) -> None:
    """Let the nodes of the next lab run this shell command before each start of etcd."""
    script = directory / "etcd"
    script.write_text(f'#!/bin/sh\n{line}\nexec {find_binary(os.environ)} "$@"\n')
    script.chmod(0o755)
    environment.setenv(ETCD_BINARY_ENV_VAR, str(script))

"""A node that is being stopped waits for its resources no longer than its shutdown limit."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import override

import pytest
from real_nodes.made_labs import on_loopback, quorate_output, shown, voters_up
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.lab.cluster_start import ClusterBootstrap
from quorate.lab.plan import Machine
from quorate.lab.scenario import CLI_ARGV
from quorate.node.config.paths import ROOT_ENV_VAR, FilePaths

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0
SHUTDOWN_TIMEOUT_S = 4


@dataclass(frozen=True, slots=True)
class Impatient(ClusterBootstrap):
    """Nodes with a short shutdown limit."""

    @override
    def _write_settings(self, machine: Machine) -> None:
        ClusterBootstrap._write_settings(self, machine)
        settings = FilePaths(Path(self.backend.environment(machine)[ROOT_ENV_VAR])).settings
        settings.write_text(f"{settings.read_text()}shutdown_limit_s = {SHUTDOWN_TIMEOUT_S}\n")


@pytest.fixture
def lab() -> Iterator[Lab]:
    with on_loopback("d-slow", 2) as made:
        Impatient(made.plan, made.backend, made.directory, lambda _: None, CLI_ARGV).bring_up()
        until("both vote", lambda: len(voters_up(made)) == 2, TIMEOUT_S)
        yield made


@pytest.mark.soak
def test_node_ends_after_its_shutdown_limit_if_a_resource_does_not_stop(lab: Lab) -> None:
    obstacle = lab.directory / "obstacle"
    quorate_output(lab, 1, "group", "create", "app", "--preferred", "node2,node1")
    words = ("--group", "app", "--type", "misbehaving_types:WillNotEnd", "--set", f"obstacle={obstacle}")
    quorate_output(lab, 1, "resource", "create", "part", *words)
    quorate_output(lab, 1, "group", "start", "app", "--wait")
    assert shown(lab, "group", "show", "app")["owner"] == "node2"
    obstacle.touch()
    quorate_output(lab, 1, "node", "stop", "node2")
    # The resource would block the stop for ever: it stops only when the obstacle is gone, and the obstacle stays.
    until("node2 has ended", lambda: lab.backend.processes(lab.machine(2)) == [], 5.0 * SHUTDOWN_TIMEOUT_S)
    assert obstacle.exists()

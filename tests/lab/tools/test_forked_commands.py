"""Commands that are forked from a process with loaded code behave like commands that are started."""

from __future__ import annotations

import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.made_labs import on_loopback

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.commands import QUORATE_ARGV
from quorate.lab.plan import LabError


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """One machine without a cluster."""
    with on_loopback("d-words", 1) as made:
        yield made


@pytest.mark.parametrize(
    ("words", "status"),
    [("node state --json", 0), ("node list", 4), ("node join", 2), ("no-such-noun --json", 2)],
)
def test_forked_command_has_the_same_output_and_status_as_a_started_one(lab: Lab, words: str, status: int) -> None:
    machine = lab.machine(1)
    forked = backends.run(lab.backend, machine, (*QUORATE_ARGV, *words.split()), timeout_s=30.0, capture=True)
    started = subprocess.run(
        [str(Path(QUORATE_ARGV[0]).with_name("quorate")), *words.split()],
        env=lab.backend.environment(machine),
        capture_output=True,
        text=True,
        check=False,
    )
    assert forked.returncode == started.returncode == status
    assert (forked.stdout, forked.stderr) == (started.stdout, started.stderr)


@pytest.mark.slow
def test_command_that_exceeds_its_timeout_is_killed(lab: Lab, tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(tmp_path / "silent"))
        silent.listen()
        words = (*QUORATE_ARGV, "node", "list", "--endpoint", f"unix:{tmp_path}/silent")
        with pytest.raises(subprocess.TimeoutExpired):
            backends.run(lab.backend, lab.machine(1), words, timeout_s=2.0, capture=True)
        connection, _ = silent.accept()
        with connection:
            connection.settimeout(10.0)
            while connection.recv(1000):
                pass  # the connection ends when the command ends


def test_command_on_a_machine_without_power_is_refused(lab: Lab) -> None:
    lab.power_off(1)
    with pytest.raises(LabError, match="node1 is powered off"):
        backends.run(lab.backend, lab.machine(1), (*QUORATE_ARGV, "node", "state"), capture=True)

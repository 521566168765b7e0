"""No acknowledged write is lost when etcd members are killed under load, one after the other and all at once.

The client logs every write that was acknowledged. The test compares this log with the store.
"""

from __future__ import annotations

import contextlib
import subprocess
import sys
from pathlib import Path

import pytest
from promises import check_nothing_lost
from real_nodes import store_writer
from real_nodes.under_watch import Cluster, until

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = [pytest.mark.root, pytest.mark.etcd]

NODES = ("node1", "node2", "node3")
WRITES = 40
"""Acknowledged writes between two kills: enough for a restarted member to take part again."""


def writer(lab: Lab, node: str, *words: str) -> list[str]:
    return lab.backend.command(lab.machine(node), (sys.executable, store_writer.__file__, *words))


def numbers(log: Path) -> list[int]:
    """Return the numbers in all complete lines. An incomplete last line does not count as acknowledged."""
    text = log.read_text() if log.exists() else ""
    return [int(line) for line in text.rpartition("\n")[0].splitlines()]


def is_writer(pid: int) -> bool:
    with contextlib.suppress(OSError):
        return store_writer.__file__ in Path(f"/proc/{pid}/cmdline").read_text()
    return False


def members(lab: Lab, node: str) -> list[int]:
    return backends.processes_by_role(lab.backend.processes(lab.machine(node))).get("etcd", [])


@pytest.mark.soak
def test_every_acknowledged_write_survives_the_kill_of_any_member(three_machines: Cluster, tmp_path: Path) -> None:
    lab, log = three_machines.lab, tmp_path / "acknowledged"
    writing = subprocess.Popen(
        writer(lab, "node2", "write", str(log)), env=lab.backend.environment(lab.machine("node2"))
    )
    try:
        for fallen in (("node1",), ("node2",), ("node3",), NODES, ("node3", "node1")):
            goal = len(numbers(log)) + WRITES
            until(f"{WRITES} more writes before the end of {fallen}", lambda g=goal: len(numbers(log)) >= g)
            for node in fallen:
                lab.kill(node, ["etcd"])
            until("the members are back", lambda f=fallen: all(members(lab, node) for node in f))
        goal = len(numbers(log)) + WRITES
        until("writes go on", lambda: len(numbers(log)) >= goal)
    finally:
        inside = (pid for pid in lab.backend.processes(lab.machine("node2")) if is_writer(pid))
        backends.kill([writing.pid, *inside])  # later tests share this cluster
        writing.wait()
    acknowledged = set(numbers(log))
    for node in NODES:
        done = subprocess.run(
            writer(lab, node, "read"),
            env=lab.backend.environment(lab.machine(node)),
            capture_output=True,
            text=True,
            check=True,
            timeout=30,
        )
        check_nothing_lost(acknowledged - {int(line) for line in done.stdout.split()})

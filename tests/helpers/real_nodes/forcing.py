"""Stop nodes cleanly, and force quorum with the command that the status prints."""

from __future__ import annotations

import os
import re
import signal
import subprocess
from pathlib import Path

from real_nodes.made_labs import quorate, voters_up
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.node.config.paths import FilePaths

TIMEOUT_S = 60.0


def stop_node(lab: Lab, node: int) -> None:
    """Stop Quorate on a machine, as systemd does."""
    machine = lab.machine(node)
    for pid in lab.backend.node_processes(machine)["sentinel"]:
        os.kill(pid, signal.SIGTERM)
    until(f"node{node} has stopped", lambda: "sentinel" not in lab.backend.node_processes(machine), TIMEOUT_S)


def shut_down(lab: Lab, *order: int) -> None:
    """Shut the machines down cleanly, one after the other."""
    for node in order:
        stop_node(lab, node)
        lab.power_off(node)


def start(lab: Lab, *nodes: int) -> None:
    """Switch these machines on."""
    for node in nodes:
        lab.power_on(node, CLI_ARGV)


def until_voting(lab: Lab, *nodes: int) -> None:
    """Wait until each of these nodes reports that all of them vote."""
    names = {f"node{node}" for node in nodes}
    until(f"{sorted(names)} vote", lambda: all(names <= set(voters_up(lab, node)) for node in nodes), TIMEOUT_S)


def until_status_says(lab: Lab, node: int, pattern: str) -> re.Match[str]:
    """Wait until the status of a node matches, and return the match."""
    root = Path(lab.backend.environment(lab.machine(node)).get("QUORATE_ROOT", "/"))
    said = [""]

    def matches() -> bool:
        done = quorate(lab, node, "status", "--endpoint", f"unix:{FilePaths(root).daemon_socket}")
        said.append(" ".join((done.stdout + done.stderr).split()))
        return re.search(pattern, said[-1]) is not None

    try:
        until(f"node{node} says: {pattern}", matches, TIMEOUT_S)
    finally:
        print(f"node{node}: {said[-1]}")
    return next(re.finditer(pattern, said[-1]))


def force_as_told(lab: Lab, *, asked: int, on: int) -> None:
    """Wait until the status proposes to force quorum `on` that node. Run its commands, and answer the question."""
    way = rf"on node{on}\b[^:]*: systemctl stop quorate; quorate (cluster start [^;]*); systemctl start quorate"
    words = until_status_says(lab, asked, way)[1].split()
    stop_node(lab, on)

    def answer(text: str) -> subprocess.CompletedProcess[str]:
        line = ("sh", "-c", 'echo "$0" | "$@"', text, *CLI_ARGV, *words)
        return backends.run(lab.backend, lab.machine(on), line, timeout_s=2 * TIMEOUT_S, capture=True)

    assert "cluster_name_differs" in answer("no").stderr
    done = answer(lab.plan.name)
    print(done.stderr, done.stdout)
    assert done.returncode == 0
    assert re.search(r"after \d{4}-.* are lost", done.stderr)
    lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(on))

"""Measure how long it takes to start many groups of one resource each, and to take over a third of them.

    sudo .venv/bin/python bench/many_groups.py [--groups 500] [--profile fast|default] [--runs 5]

Each of three nodes has a third of the groups. A start begins with the first of the requests that bring the groups
online, 100 groups in each request. A takeover begins when a node loses power.

`pacemaker.py` measures the same for Pacemaker.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Callable
from statistics import median

import client_programs
from figures import exit_status, report, sized
from quorate.lab import backends, failover_phases
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.cluster_start import wait_for_idle_cpu
from quorate.lab.plan import default_directory
from quorate.lab.scenario import CLI_ARGV, Scenario
from quorate.runtime.clock import boot_time_s

LAB = "bench"
NODES = 3
STARTED_S, TAKEN_OVER_S, ASSIGNED_MS = 8.0, 3.0, 1000.0
TIMEOUT_S = 240.0


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--groups", type=int, default=sized(500, 3))
    parser.add_argument("--profile", default="fast")
    parser.add_argument("--runs", type=int, default=sized(5, 2))
    chosen = parser.parse_args()
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, NODES, chosen.profile, namespaces=True), lambda _: None)
    try:
        scenario.bring_up()
        scenario.allow_repeated_failures()
        measure(scenario, chosen.groups, chosen.profile, chosen.runs)
    finally:
        destroy_lab(directory)


def measure(scenario: Scenario, groups: int, profile: str, runs: int) -> None:
    """Create and start the groups, switch a node off, and report the times from the logs."""
    report(f"{groups} groups: all created [{profile}]", create(scenario, groups), "s")
    report(f"{groups} groups: all started [{profile}]", start(scenario, groups), "s", STARTED_S)
    lost = len(range(1, groups, NODES))
    times = [take_over(scenario, lost)]
    for _ in range(runs - 1):
        scenario.lab.power_on(2, program=CLI_ARGV)
        scenario.wait_until("three nodes vote", lambda: scenario.has_voters_up(NODES), TIMEOUT_S)
        time.sleep(2.0)
        move_back(scenario, groups, lost)
        times.append(take_over(scenario, lost))
    taken_over_s, declared_ms, assigned_ms = zip(*times, strict=True)
    name = f"{lost} of {groups} groups lose their node [{profile}]"
    report(f"{name}: all taken over", median(taken_over_s), "s", TAKEN_OVER_S, note=f"median of {runs} runs")
    report(f"{name}: node declared down", median(declared_ms), "ms")
    report(f"{name}: all assigned after that", median(assigned_ms), "ms", ASSIGNED_MS)


def move_back(scenario: Scenario, groups: int, lost: int) -> None:
    """Give node2 its groups again, and wait until the nodes are calm."""
    began_s = boot_time_s()
    run(scenario, client_programs.move_back, groups, NODES)
    scenario.wait_until("all groups are back", lambda: len(online(scenario, began_s)) >= lost, TIMEOUT_S)
    wait_for_idle_cpu()


def take_over(scenario: Scenario, lost: int) -> tuple[float, float, float]:
    """Switch node2 off. Return the seconds of the takeover, and the ms for its declaration and its assignments."""
    off_s = boot_time_s()
    scenario.lab.power_off(2)
    scenario.wait_until("all are online again", lambda: len(online(scenario, off_s)) >= lost, TIMEOUT_S)
    taken_over_s = max(online(scenario, off_s).values()) - off_s
    entries = failover_phases.read_logs(scenario.lab.directory, off_s)
    ends = {"declaration", "takeover"}
    declaration_s = next(e.at_s for e in entries if e.event == "authority" and e.fields.get("branch") in ends)
    assigned = [e.at_s for e in entries if e.event == "assignment" and e.fields.get("cause") == "node_lost"]
    return taken_over_s, 1000 * (declaration_s - off_s), 1000 * (max(assigned) - declaration_s)


def create(scenario: Scenario, groups: int, nodes: int = NODES) -> float:
    """Create the groups on the first `nodes` nodes in turn. Return the seconds that this took."""
    began_s = boot_time_s()
    run(scenario, client_programs.create_groups, groups, nodes)
    return boot_time_s() - began_s


def start(scenario: Scenario, groups: int) -> float:
    """Bring all groups online. Return the seconds until the last one is online."""
    began_s = boot_time_s()
    run(scenario, client_programs.start_groups, groups)
    scenario.wait_until("all groups are online", lambda: len(online(scenario, began_s)) >= groups, TIMEOUT_S)
    return max(online(scenario, began_s).values()) - began_s


def run(scenario: Scenario, program: Callable[..., None], *numbers: int) -> None:
    """Run a Python program on the first node."""
    lab = scenario.lab
    words = client_programs.argv(program, *numbers)
    done = backends.run(lab.backend, lab.machine(1), words, timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stderr


def online(scenario: Scenario, since_s: float) -> dict[object, float]:
    """Return for each group when it first came online after `since_s`. All times are boot times in seconds."""
    entries = reversed(failover_phases.read_logs(scenario.lab.directory, since_s))
    return {e.fields.get("group"): e.at_s for e in entries if e.event == "group online"}


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

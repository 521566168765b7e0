"""Measure clusters of several sizes with real nodes: what an idle node costs, and what a power loss causes.

    sudo .venv/bin/python bench/sizes.py [--nodes 3,4,8,12,24] [--runs N] [--seconds 20]

All nodes share the CPUs of this machine, so a large cluster is slower here than on machines of its own. From four
nodes on, the last one has no vote. The owner that loses power is in turn the last node, a voter, and the coordinator.
More than twelve nodes start and lose power with the profile `wide`, because two cores are too few for them otherwise.
The CPU time is always that of the profile `default`.
"""

from __future__ import annotations

import argparse
import contextlib
import signal
import sys
import time
from collections.abc import Iterator
from typing import Any

from real_nodes.overload import NodeLogs

import idle
from figures import exit_status, report, report_runs, sized
from other_clusters import TIMEOUT_S, outage_ms
from quorate.core.quorum.votes import MAX_VOTERS
from quorate.lab.backends import processes_by_role
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.cluster_start import wait_for_idle_cpu
from quorate.lab.plan import MAX_NODES, default_directory
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, Scenario, prepend_venv_to_path

LAB = "sizes"
TARGET_NODES, TARGET_MS = 12, 3000.0
CALMING_S = sized(3.0, 0.5)
"""Seconds after which a node that has started has loaded all its code."""


def until_whole(scenario: Scenario) -> dict[str, Any]:
    """Wait until all nodes are up and have their votes. Return the status of the cluster."""
    nodes, status = len(scenario.lab.plan.node_machines), dict[str, Any]()

    def is_whole() -> bool:
        status.update(scenario.cli_json("status"))
        has_votes = len(status["store"]["voters_up"]) == min(MAX_VOTERS, max(3, nodes - 1))
        return has_votes and all(node["state"] == "up" for node in status["nodes"])

    scenario.wait_until("all nodes are up", is_whole, TIMEOUT_S)
    time.sleep(CALMING_S)
    wait_for_idle_cpu()
    return status


@contextlib.contextmanager
def cluster_of(nodes: int, profile: str) -> Iterator[Scenario]:
    """Run a cluster with one group."""
    destroy_lab(default_directory(LAB))
    try:
        scenario = Scenario(Lab.create(LAB, nodes, profile, namespaces=True), lambda _: None)
        scenario.bring_up()
        scenario.allow_repeated_failures()
        wait_for_idle_cpu()
        if nodes > 3:
            scenario.cli(1, "node", "set", f"node{nodes}", "weight=0")
        scenario.create_group(failback=False)
        until_whole(scenario)
        yield scenario
    finally:
        destroy_lab(default_directory(LAB))


def power_loss(scenario: Scenario, turn: int) -> tuple[float, list[str]]:
    """Switch an owner off and on. Return the outage in ms, and the lines about other nodes that lost their leases."""
    lab, status = scenario.lab, until_whole(scenario)
    voter = next(name for name in status["store"]["voters_up"] if name != status["coordinator"])
    owner = (lab.plan.node_machines[-1].name, voter, status["coordinator"])[turn % 3]
    if scenario.owner().name != owner:
        scenario.cli(1, "group", "move", GROUP_NAME, "--to", owner, "--wait")
    logs = NodeLogs(lab.directory)
    lost_ms = outage_ms(scenario, lambda: lab.power_off(owner))
    time.sleep(CALMING_S)
    stops = logs.stops()
    print(f"  {owner} lost power; the coordinator was {status['coordinator']}: {lost_ms:.0f} ms", *stops, sep="\n    ")
    lab.power_on(owner, program=CLI_ARGV)
    return lost_ms, stops


def has_default_profile(scenario: Scenario) -> bool:
    """Return True if no node relies on a longer lease any more. Pause first, because each query costs time."""
    time.sleep(CALMING_S)
    status: dict[str, Any] = scenario.cli_json("status")
    return bool(status["takeover_bound_s"] < TARGET_MS / 1000)


def idle_percent(scenario: Scenario, node: str, seconds: float) -> float:
    """Return a node's CPU time, in % of a core. If one of its processes exits, show the node's log and exit."""
    pids = idle.processes(scenario, node)[0]
    roles = processes_by_role(pids)
    try:
        return idle.cpu_percent(pids, seconds)
    except OSError as gone:
        log = (scenario.lab.directory / node / "node.log").read_text(errors="replace").splitlines()
        lines = [line for line in log if " over network " not in line][-8:]
        sys.exit("\n".join((*lines, f"a process of the idle {node} has ended ({gone}); it had {roles}")))


def measure(nodes: int, runs: int | None, seconds: float) -> float:
    """Report the figures of one size. Return the CPU time of the last node, in % of a core."""
    runs = runs if runs is not None else 10 if nodes == TARGET_NODES else 5
    profile = "default" if nodes <= TARGET_NODES else "wide"
    with cluster_of(nodes, profile) as scenario:
        name = f"{nodes} real nodes: power loss of the owner [{profile}]"
        if losses := [power_loss(scenario, turn) for turn in range(runs)]:
            report_runs(
                name, [lost_ms for lost_ms, _ in losses], "ms", worst=TARGET_MS if nodes <= TARGET_NODES else None
            )
            report(f"{name}, other leases that ended", sum(len(stops) for _, stops in losses), "", 0)
        if scenario.owner().name == f"node{nodes}":
            scenario.cli(1, "group", "move", GROUP_NAME, "--wait")
        if profile != "default":
            until_whole(scenario)
            scenario.cli(1, "cluster", "set", "profile=default")
            scenario.wait_until("the profile has changed", lambda: has_default_profile(scenario), 2 * TIMEOUT_S)
        until_whole(scenario)
        time.sleep(2 * CALMING_S)
        percent = idle_percent(scenario, f"node{nodes}", seconds)
        report(f"{nodes} real nodes: processor time of the last node", percent, "% of a core")
    return percent


def main() -> None:
    """Measure the chosen sizes."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", default=sized("3,4,8,12,24", "3"))
    parser.add_argument(
        "--runs", type=int, default=sized(None, 1), help=f"default: 10 with {TARGET_NODES} nodes, otherwise 5"
    )
    parser.add_argument("--seconds", type=float, default=sized(20.0, 1.0))
    options = parser.parse_args()
    sizes = options.nodes.split(",")
    if not all(size.isdecimal() and 3 <= int(size) <= MAX_NODES for size in sizes):
        parser.error(f"--nodes {options.nodes}: give sizes of 3 to {MAX_NODES} nodes, such as 4,12")
    prepend_venv_to_path()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    percent = {int(size): measure(int(size), options.runs, options.seconds) for size in sizes}
    if percent.keys() >= {4, 24}:
        report(
            "a node without a vote: its cost among 24 nodes, divided by that among 4", percent[24] / percent[4], "", 1.5
        )


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

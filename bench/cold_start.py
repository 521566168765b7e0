"""Measure on real nodes how long it takes to form a cluster, to join it, and to start after a complete loss of power.

    sudo .venv/bin/python bench/cold_start.py [--profile fast|default] [--runs 5]

Formation: from the first command on three machines without a cluster until all of them can run groups, and until all of
them vote.

Join: from the start of a node that already has its identity until the store says that it is up. Two other nodes are
idle.

Cold start: all three nodes power on together. Measured until the group responds, without the web server's own start.
"""

from __future__ import annotations

import argparse
import sys
import time

from figures import exit_status, report_runs, sized
from quorate.lab import failover_phases
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, PROBE_TARGET, Scenario, prepend_venv_to_path
from quorate.runtime.clock import boot_time_s
from server_start import server_start_ms

LAB = "bench-cold"


def formation(profile: str) -> tuple[Scenario, float, float]:
    """Create a cluster of three nodes, and measure how long that takes.

    Return the cluster, the seconds until all nodes can run groups, and the seconds until all nodes vote.
    """
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, 3, profile, namespaces=True), lambda _: None)
    began_s = boot_time_s()
    scenario.bring_up()
    scenario.allow_repeated_failures()
    entries = failover_phases.read_logs(scenario.lab.directory, began_s)
    # The logs have the times. Commands that poll would take the CPU time that the nodes need.
    up_s = max(entry.at_s for entry in entries if entry.fields.get("branch") in {"first forming", "admit"})
    voting_s = max(entry.at_s for entry in entries if str(entry.fields.get("detail", "")).endswith("and votes"))
    return scenario, up_s - began_s, voting_s - began_s


def joins(scenario: Scenario, runs: int) -> list[float]:
    """Return the seconds from each start of node3 until it is up. Before each start the node was stopped cleanly."""
    found = []
    for _ in range(runs):
        scenario.cli(3, "node", "stop", "node3", "--wait")
        scenario.lab.power_off(3)
        scenario.lab.power_on(3, program=None)
        time.sleep(1.0)
        began_s = boot_time_s()
        scenario.lab.bootstrap(lambda _: None, CLI_ARGV).run(scenario.lab.machine(3))
        scenario.wait_until("node3 is up", lambda: _state(scenario, "node3") == "up", eager=True)
        found.append(boot_time_s() - began_s)  # includes the command that asks: about 0.3 s
        scenario.wait_until("all vote", lambda: scenario.has_voters_up(3), 60.0)
    return found


def _state(scenario: Scenario, name: str) -> str:
    nodes = scenario.cli_json("node", "list")["nodes"]
    assert isinstance(nodes, list)
    return next((str(node["state"]) for node in nodes if node["name"] == name), "")


def cold(scenario: Scenario, runs: int, start_s: float) -> list[float]:
    """Return the seconds from power-on to the first response of the group."""
    found = []
    for _ in range(runs):
        for machine in scenario.lab.plan.node_machines:
            scenario.lab.power_off(machine.name)
        time.sleep(2.0)
        scenario.record_path.unlink(missing_ok=True)
        with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
            began_s = boot_time_s()
            for machine in scenario.lab.plan.node_machines:
                scenario.lab.power_on(machine.name, program=CLI_ARGV)
            scenario.wait_until("the group answers", lambda: bool(scenario.serving_node()), 60.0)
            found.append(boot_time_s() - began_s - start_s)
        scenario.wait_until("all vote", lambda: scenario.has_voters_up(3), 60.0)
        time.sleep(1.0)
    return found


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    options = parser.parse_args()
    prepend_venv_to_path()
    profile = options.profile
    try:
        scenarios, up_s, voting_s = zip(*(formation(profile) for _ in range(options.runs)), strict=True)
        scenario = scenarios[-1]
        report_runs(f"from nothing to three nodes that can run groups [{profile}]", up_s, "s", 4.0)
        report_runs(f"from nothing to three votes [{profile}]", voting_s, "s", 9.0)
        scenario.create_group(failback=False)
        start_s = server_start_ms() / 1000
        report_runs(f"join of a node to an idle cluster [{profile}]", joins(scenario, options.runs), "s", 1.5)
        values = cold(scenario, options.runs, start_s)
        report_runs(f"cold start of three nodes to the group online [{profile}]", values, "s", 4.0)
    finally:
        destroy_lab(default_directory(LAB))


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

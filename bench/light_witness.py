"""Measure the outage if one of two nodes with a light witness on a share loses power. Prints one line per figure.

    sudo .venv/bin/python bench/light_witness.py [--profile fast|default] [--runs 5]

The nodes are real, and the prober's record is used without the web server's own start. There is no target. A light
witness takes longer than a quorum storage, and the figures show how much longer.
"""

from __future__ import annotations

import argparse
import sys
import time

from figures import exit_status, report, report_runs, sized
from quorate.lab import outages
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import LabError, default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, PROBE_TARGET, Scenario, prepend_venv_to_path
from recovery_times import recovery_ms
from server_start import server_start_ms

LAB = "bench-light"


def settled(scenario: Scenario) -> bool:
    """Return True if either node may go on alone."""
    try:
        shown = scenario.cli_json("quorum", "show")
    except LabError:
        return False
    return bool(shown["settled"]) and shown["further_losses"] == 1


def measure(profile: str, runs: int, *, owner: bool) -> tuple[list[float], int]:
    """Return the outages in milliseconds, and the number of probes that prove two active nodes.

    The web server's own start is subtracted.
    """
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, 2, profile, namespaces=True, quorum="share"), lambda _: None)
    found: list[float] = []
    both = 0
    try:
        scenario.bring_up()
        scenario.allow_repeated_failures()
        scenario.create_group(failback=False)
        start_ms = server_start_ms()
        for _ in range(runs):
            home = scenario.owner().name
            victim = home if owner else next(m.name for m in scenario.lab.plan.node_machines if m.name != home)
            time.sleep(1.0)
            scenario.record_path.unlink(missing_ok=True)
            with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
                time.sleep(0.3)
                began_s = scenario.lab.power_off(victim)
                if owner:
                    scenario.wait_online(began_s)
                else:
                    time.sleep(6.0)
                time.sleep(0.5)
            probes = outages.read_probes(scenario.record_path)
            both += len(outages.find_split_brain(probes))
            found.append(max(0.0, recovery_ms(probes) - start_ms))
            scenario.lab.power_on(victim, program=CLI_ARGV)
            scenario.wait_until("either may go on alone", lambda: settled(scenario), 60.0)
    finally:
        destroy_lab(directory)
    return found, both


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    options = parser.parse_args()
    prepend_venv_to_path()
    for name, owner in (("owner of the group loses power", True), ("the other node loses power", False)):
        values, both = measure(options.profile, options.runs, owner=owner)
        report_runs(f"light witness, {name} [{options.profile}]", values, "ms")
        report(f"light witness, {name} [{options.profile}], answered by two nodes at the same time", both, "probes", 0)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

"""Measure how long the store accepts no write after one of two cluster networks was cut for all nodes.

    sudo .venv/bin/python bench/network_loss.py [--profile fast|default] [--runs 5]

A separate client writes on each node in turn, and each network is cut in turn. A route stays on the network that is
left, so nearly every cut hits the network in use. Target: S + 200 ms (S is the suspicion time of the profile). Prints
one line per run and figure.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import time
from pathlib import Path

from real_nodes import store_prober

from figures import exit_status, report_runs, sized
from quorate.core.authority.timings import PROFILES
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.scenario import Scenario, prepend_venv_to_path
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv

LAB = "network-loss"
BEFORE_S, AFTER_S = 1.5, 3.0


def gap_ms(lab: Lab, writer: str, network: str, record: Path) -> float:
    """Cut this network between all nodes while this node writes.

    Return the longest time in milliseconds without an acknowledged write.
    """
    machine = lab.machine(writer)
    words = python_module_argv("real_nodes.store_prober", str(record), str(BEFORE_S + AFTER_S))
    writing = subprocess.Popen(lab.backend.command(machine, words), env=lab.backend.environment(machine))
    try:
        time.sleep(BEFORE_S)
        began_s = boot_time_s()
        for name in ("node1", "node2"):
            lab.partition(name, "others", networks=[network])
        writing.wait(BEFORE_S + AFTER_S + 10)
    finally:
        writing.kill()
        writing.wait()
        lab.heal()
    return store_prober.longest_gap_ms(record, began_s)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--runs", type=int, default=sized(6, 1))
    options = parser.parse_args()
    prepend_venv_to_path()
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    try:
        scenario = Scenario(Lab.create(LAB, 3, options.profile, namespaces=True), lambda _: None)
        scenario.bring_up()
        found = []
        for run in range(options.runs):
            found.append(gap_ms(scenario.lab, f"node{1 + run % 3}", "ab"[run % 2], directory / "writes"))
            print(
                f"  run {run + 1}: network {'ab'[run % 2]} cut, writer on node{1 + run % 3}: {found[-1]:.0f} ms",
                flush=True,
            )
            time.sleep(2.0)
        timeout_ms = PROFILES[options.profile].suspicion_s * 1000 + 200
        report_runs(
            f"next write to the database after the loss of one network [{options.profile}]", found, "ms", timeout_ms
        )
    finally:
        destroy_lab(directory)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

"""Measure what clients notice while nodes replace their programs, one after the other.

    sudo .venv/bin/python bench/upgrade.py [--count 100] [--loops 4] [--profile default|fast] [--ordinary]

A prober queries the web service of a group 100 times a second. Busy loops use the CPUs meanwhile. The targets: no
client is interrupted, and no node loses its lease. The shortest remaining time of any lease shows how close it came to
that.

The prober and the program of the group have real-time priority. Otherwise, the busy loops would delay responses also
without an upgrade. With `--ordinary`, the program has the priority of an ordinary program, and the time before the
upgrades shows what the busy loops alone do.
"""

from __future__ import annotations

import argparse
import contextlib
import math
import os
import sys
import time

from real_nodes.overload import NodeLogs, busy_programs

from figures import CHANCE_OF_WORST, exit_status, report, sized
from overload import LeaseWatch, first_in_line
from quorate.lab import outages
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import PROBE_TARGET, Scenario, prepend_venv_to_path
from quorate.runtime.clock import boot_time_s

LAB = "bench-upgrade"
NODES = 3
BEFORE_S = sized(20.0, 1.0)
"""How long the clients are watched before the first upgrade."""
LONGEST_S = 60.0
"""The longest time of one upgrade, for the busy loops, which end by themselves."""


def main() -> None:
    """Upgrade the nodes so many times, and print the figures."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, choices=range(1, 1001), metavar="1-1000", default=sized(100, 1))
    parser.add_argument("--loops", type=int, choices=range(65), metavar="0-64", default=sized(4, 1))
    parser.add_argument("--profile", choices=("default", "fast"), default="default")
    parser.add_argument("--ordinary", action="store_true")
    given = parser.parse_args()
    prepend_venv_to_path()
    directory = default_directory(LAB)
    destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, NODES, given.profile, namespaces=True), lambda _: None)
    times: list[float] = []
    try:
        scenario.bring_up()
        scenario.create_group()
        if not given.ordinary:
            os.sched_setscheduler(scenario.server_pid(scenario.owner()), os.SCHED_RR, os.sched_param(1))
        logs, leases = NodeLogs(directory), LeaseWatch(scenario.lab)
        with contextlib.ExitStack() as stack:
            with first_in_line():
                stack.enter_context(run_prober(scenario.lab, PROBE_TARGET, scenario.record_path))
            stack.enter_context(busy_programs(given.loops, given.count * LONGEST_S))
            stack.enter_context(leases.running())
            time.sleep(BEFORE_S)
            upgrades_begin_ms = 1000 * boot_time_s()
            for number in range(given.count):
                began_s = time.monotonic()
                node = f"node{(number + number // NODES) % NODES + 1}"
                scenario.cli(number % NODES + 1, "node", "upgrade", node, "--wait")
                times.append(time.monotonic() - began_s)
        stops, probes = logs.stops(), outages.read_probes(scenario.record_path)
    finally:
        destroy_lab(directory)
    before_ms = outages.longest_outage_ms(outages.probes_between(probes, 0.0, upgrades_begin_ms))
    interruption_ms = outages.longest_outage_ms(outages.probes_between(probes, upgrades_begin_ms, math.inf))
    for line in stops:
        print(f"  {line}")
    name = f"upgrade with {given.loops} busy loops [{given.profile}{', ordinary priority' if given.ordinary else ''}]"
    report(f"{name}: duration, median", sorted(times)[len(times) // 2], "s", note=f"{given.count} upgrades")
    note = f"gaps below 50 ms do not count; {before_ms:.0f} ms in the {BEFORE_S:.0f} s before the first upgrade"
    report(f"{name}: longest interruption for clients", interruption_ms, "ms", 0, note=note)
    report(f"{name}: lost leases and hanging services", len(stops), "stops", 0)
    rest_ms = 1000 * leases.smallest_s
    report(f"{name}: shortest remaining time of a lease", rest_ms, "ms", larger_is_better=True, chance=CHANCE_OF_WORST)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

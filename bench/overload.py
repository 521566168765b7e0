"""Measure what busy programs on the same machine do to a cluster: needless stops, and the takeover time.

    sudo .venv/bin/python bench/overload.py [--nodes 3,1] [--profile default|fast] [--seconds 60] [--loops 18]

Each busy loop runs in its own session, like programs that an administrator or a service manager starts. If the kernel
schedules by session (`sched_autogroup_enabled`), a session counts as much as a node's process. The loops end by
themselves after their time, even if this benchmark is killed.

In the middle of the load the owner of the group loses power. With three nodes another node takes over. A single node
gets power back immediately and forms the cluster again.

A stop is needless if a node that has power loses its lease, or if its daemon is killed because it seems to hang. The
target is 0. The shortest remaining time of any lease before the loss of power shows how close the cluster came to that.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from real_nodes.overload import NodeLogs, busy_programs
from real_nodes.process_watch import in_background

from figures import CHANCE_OF_WORST, exit_status, report, sized
from quorate.core.authority.timings import PROFILES
from quorate.lab import failover_phases, outages
from quorate.lab.backends import processes_by_role
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, PROBE_TARGET, Scenario, prepend_venv_to_path
from quorate.node.config.paths import FilePaths
from quorate.runtime.clock import boot_time_s
from quorate.wire.lease_page import LeaseReader

LAB = "overload"
SIZES = ("1", "2", "3", "4", "5")
MAX_LOOPS = 64
MAX_SECONDS = 600.0
ROOM_S = 90.0
"""The longest additional time of the loops in seconds: for the loss of power, and if this benchmark cannot end them."""
LOOK_S = 0.005


@contextlib.contextmanager
def first_in_line() -> Iterator[None]:
    """Give real-time priority to programs that are started in this block.

    A prober that waits would measure its own delay.
    """
    os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    try:
        yield
    finally:
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))


class LeaseWatch:
    """Record the shortest remaining time of any lease, from the pages that the sentinels write for resource hosts."""

    def __init__(self, lab: Lab) -> None:
        self.smallest_s = float("inf")
        self._pages = []
        for machine in lab.plan.node_machines:
            (sentinel,) = processes_by_role(lab.backend.processes(machine))["sentinel"]
            page = FilePaths(Path(f"/proc/{sentinel}/root")).lease_page
            self._pages.append(LeaseReader(page))

    def running(self) -> contextlib.AbstractContextManager[None]:
        """Watch the leases during this block."""
        return in_background(self._run)

    def _run(self, over: threading.Event) -> None:
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))  # only this thread
        while not over.wait(LOOK_S):
            now_s = boot_time_s()
            self.smallest_s = min(self.smallest_s, *(page.read().lease_until_s - now_s for page in self._pages))


def measure(nodes: int, profile: str, seconds: float, loops: int) -> None:
    """Start a cluster, load the machine, switch the owner off, and print the figures."""
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    lease_s = PROFILES[profile].lease_s
    what = f"{nodes} nodes" if nodes > 1 else "one node alone"
    scenario = Scenario(Lab.create(LAB, nodes, profile, namespaces=True), lambda _: None)
    try:
        scenario.bring_up()
        scenario.allow_repeated_failures()
        scenario.create_group(f"node{min(nodes, 2)}", failback=False)
        owner = scenario.owner().name
        time.sleep(2.0)
        logs = NodeLogs(directory)
        with contextlib.ExitStack() as stack:
            with first_in_line():
                stack.enter_context(run_prober(scenario.lab, PROBE_TARGET, scenario.record_path))
            stack.enter_context(busy_programs(loops, seconds + ROOM_S))
            rest = LeaseWatch(scenario.lab)
            with rest.running():
                time.sleep(seconds / 2)
            before = logs.stops()
            began_s = scenario.lab.power_off(owner)
            if nodes == 1:
                scenario.lab.power_on(owner, program=CLI_ARGV)
            with contextlib.suppress(Exception):  # the figures show this failure
                scenario.wait_online(began_s, ROOM_S / 2)
            time.sleep(seconds / 2)
            after = [line for line in logs.stops() if line not in before]
        probes = outages.read_probes(scenario.record_path)
        result = [o for o in outages.find_outages(probes) if o.end_ms is None or o.end_ms >= began_s * 1000]
        takeover = max((o.length_ms for o in result if o.begin_ms <= began_s * 1000 + 1000), default=0.0)
        phases = failover_phases.measure_phases(failover_phases.read_logs(directory, began_s), "web", began_s)
        for line in before + after:
            print(f"  {line}")
        name = f"{what} [{profile}], {loops} busy loops"
        report(f"{name}: unnecessary stops in {seconds:.0f} s", len(before) + len(after), "stops", 0)
        rest_ms, note = 1000 * max(0.0, rest.smallest_s), f"of {lease_s * 1000:.0f} ms"
        report(
            f"{name}: shortest remaining lease", rest_ms, "ms", larger_is_better=True, chance=CHANCE_OF_WORST, note=note
        )
        word = "takeover after a power loss" if nodes > 1 else "group answers again after a power loss"
        note = phases.describe() if phases else ""
        report(f"{name}: {word}", takeover, "ms", chance=CHANCE_OF_WORST, note=note)
    finally:
        destroy_lab(directory)


def main() -> None:
    """Run the chosen measurements."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--nodes", default=sized("3,1", "1"), help="numbers of nodes of the clusters to measure, each 1 to 5"
    )
    parser.add_argument("--profile", choices=("fast", "default"), default="default")
    parser.add_argument(
        "--seconds",
        type=float,
        default=sized(60.0, 1.0),
        help=f"duration of the load in seconds, at most {MAX_SECONDS:.0f}",
    )
    parser.add_argument("--loops", type=int, default=sized(18, 1), help=f"number of busy loops, at most {MAX_LOOPS}")
    options = parser.parse_args()
    sizes = options.nodes.split(",")
    problems = []
    if not all(size in SIZES for size in sizes):
        problems.append(f"--nodes {options.nodes}: give sizes of {SIZES[0]} to {SIZES[-1]} nodes, such as 3,1")
    if not 0 <= options.loops <= MAX_LOOPS:
        problems.append(f"--loops {options.loops}: give 0 to {MAX_LOOPS} busy loops")
    if not 0 < options.seconds <= MAX_SECONDS:
        problems.append(f"--seconds {options.seconds:g}: give more than 0 and at most {MAX_SECONDS:.0f} seconds")
    if problems:
        parser.error("; ".join(problems))
    prepend_venv_to_path()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # also ends the loops and removes the lab
    for nodes in sizes:
        measure(int(nodes), options.profile, options.seconds, options.loops)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

"""Measure what an outage of all networks, a stall and a change of the timings do to programs.

    sudo .venv/bin/python bench/silences.py [--profile default] [--seconds 2,10,50] [--programs 500]

`outages.py` measures the takeover after a power loss, and `pacemaker.py --silences` the same outages with Pacemaker.
"""

from __future__ import annotations

import argparse
import contextlib
import sys
import time
from collections.abc import Iterator

from real_nodes.process_watch import can_run
from real_nodes.silences import open_connection, processes
from real_nodes.under_watch import PREFERRED_NODE, Cluster, until

import many_groups
from figures import exit_status, report, sized
from other_clusters import NODES, TIMEOUT_S, first_answer_ms
from quorate.files.cgroups import cgroup_directory_of, is_frozen
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.scenario import Scenario, prepend_venv_to_path
from quorate.runtime.clock import boot_time_s

LAB = "bench-silences"
LONG_LEASE_S, STALL_S = sized((35, 30), (6, 2))


@contextlib.contextmanager
def new_cluster(profile: str, *, systemd: bool = False) -> Iterator[Cluster]:
    """Run three nodes, and a web server on one of them."""
    destroy_lab(default_directory(LAB))
    try:
        scenario = Scenario(Lab.create(LAB, len(NODES), profile, namespaces=True, systemd=systemd), lambda _: None)
        scenario.bring_up()
        scenario.allow_repeated_failures()
        scenario.create_group()
        yield Cluster(scenario)
    finally:
        destroy_lab(default_directory(LAB))


def silence(cluster: Cluster, length_s: float) -> None:
    """Report which programs survive a network outage, if an open connection does, and when clients are served again."""
    scenario, name = cluster.scenario, f"all networks are silent for {length_s:g} s [{cluster.lab.plan.profile}]"
    with open_connection(cluster, "node1") as send:
        programs = [scenario.server_pid(cluster.lab.machine(PREFERRED_NODE)), *processes(cluster, "node1", "86400")]
        assert send("before")() == "before"
        answer_ms = first_answer_ms(scenario, length_s)
        is_lost = send("after")() != "after"
        cluster.restore()
        report(f"{name}: programs restarted", sum(not can_run(pid) for pid in programs), "programs", 0)
        report(f"{name}: open connections lost", int(is_lost), "of 1", 0)
        report(f"{name}: first answer afterwards", answer_ms, "ms", 1000)


def many_programs(cluster: Cluster, count: int) -> None:
    """Report the time from the end of the lease until the kernel says that all programs of a node are frozen."""
    many_groups.create(cluster.scenario, count, nodes=1)
    many_groups.start(cluster.scenario, count)
    time.sleep(3.0)
    programs = [pid for pid in processes(cluster, "node1", "86400") if can_run(pid)]
    own = cgroup_directory_of(programs[0])
    assert own is not None
    assert len(programs) >= count
    group = next(directory for directory in (own, *own.parents) if directory.name == "resources")
    cluster.lab.partition_all()
    while not is_frozen(group):
        time.sleep(0.001)
    frozen_ms = 1000 * (boot_time_s() - cluster.lease("node1").lease_until_s)
    time.sleep(5.0)
    cluster.restore()
    name = f"{count} programs on one node [{cluster.lab.plan.profile}]"
    report(f"{name}: frozen after the end of the lease", frozen_ms, "ms", 1000 * cluster.timings.ending_s)
    report(f"{name}: restarted after a silence", sum(not can_run(pid) for pid in programs), "programs", 0)


def long_lease(cluster: Cluster) -> None:
    """Report how many groups start again because the lease changes, or because a node stalls within it."""
    scenario, lab, began_s = cluster.scenario, cluster.lab, boot_time_s()

    def left_s() -> list[float]:
        return [cluster.lease(node).lease_until_s - boot_time_s() for node in NODES]

    scenario.cli(1, "cluster", "set", f"lease_ms={1000 * LONG_LEASE_S}")
    until("the leases are long", lambda: min(left_s()) > LONG_LEASE_S - 1)
    lab.freeze(PREFERRED_NODE)
    time.sleep(STALL_S)
    lab.unfreeze(PREFERRED_NODE)
    time.sleep(LONG_LEASE_S - STALL_S + 5.0)
    stalled = len(cluster.owners_since(began_s))
    report(f"a node stands still for {STALL_S} s, with a lease of {LONG_LEASE_S} s", stalled, "groups moved", 0)
    scenario.cli(1, "cluster", "set", "lease_ms=0")
    until("the leases are short again", lambda: max(left_s()) <= cluster.timings.lease_s, TIMEOUT_S)
    time.sleep(3.0)
    changed = len(cluster.owners_since(began_s)) - stalled
    report(f"from {lab.plan.profile} to a lease of {LONG_LEASE_S} s and back", changed, "groups stopped or moved", 0)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", default="default")
    parser.add_argument("--seconds", default=sized("2,10,50", "2"))
    parser.add_argument("--programs", type=int, default=sized(500, 3))
    options = parser.parse_args()
    prepend_venv_to_path()
    with new_cluster(options.profile) as cluster:
        for length_s in options.seconds.split(","):
            silence(cluster, float(length_s))
        many_programs(cluster, options.programs)
    with new_cluster("fast") as cluster:
        long_lease(cluster)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

"""Measure the memory and CPU time of idle nodes, without groups and with many groups that are online.

    sudo .venv/bin/python bench/idle.py [--profile default|fast] [--seconds 20] [--groups 500]
    sudo .venv/bin/python bench/idle.py --readiness

The figures contain all processes of a node, also etcd, but not the programs of the groups. With `--groups 0`, no
additional groups are measured. Prints one line per figure.

With `--readiness`, it measures instead what readiness checks, probes and the observation of processes cost for ten
services on machines with systemd.
"""

from __future__ import annotations

import argparse
import os
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from statistics import median

import bare_heartbeats
import many_groups
from figures import exit_status, report, sized
from quorate.adapters.process.proc import stat_fields
from quorate.core.authority.timings import PROFILES
from quorate.core.readiness.schedule import CHECK_INTERVAL_S
from quorate.lab import backends
from quorate.lab.backends import processes_by_role
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.scenario import Scenario, prepend_venv_to_path
from quorate.resource_host.process_observer import TICK_S, TICKS_PER_SCAN
from quorate.runtime.shell_scripts import read_script, shell_command

LAB = "idle"
NODES = {"node1": "coordinator", "node2": "owner of a group", "node3": "idle"}
CPU_PERCENT = {"default": 4, "fast": 10}
CALMING_S = sized(10.0, 1.0)
GROUPS_PERCENT = 5
"""How much more CPU time a node may use if the cluster has many groups."""
READINESS_PERCENT = 0.3
PREPARE_SERVICES = read_script(__file__, "prepare-services")
CHECK_ALL_GROUPS = """
import sys
from quorate.client import open_cluster
from quorate.schema import internal_api, readiness
with open_cluster() as cluster:
    request = readiness.ReadinessCheckRequest(groups=tuple(one.id for one in cluster.groups.list()))
    cluster.call(internal_api.CHECK_NODE_READINESS(sys.argv[1], body=request))
"""
TIME_ONE_SCAN = """
import sys, time
from pathlib import Path
from quorate.files.cgroups import cgroup_pids
from quorate.files.listening import ephemeral_ports, tcp_listeners
from quorate.resource_host.process_observer import START_SCANS, ProcessWatch
found = [one for one in Path("/sys/fs/cgroup").rglob("*.service") if one.name.startswith(("nginx", "haproxy", "app"))]
watches = [ProcessWatch(lambda one=one: set(cgroup_pids(one)), lambda: None) for one in [*found, found[0]]]
for count in (START_SCANS, 60):
    began_s = time.process_time()
    for _ in range(count):
        time.sleep(0.1)
        listeners, ephemeral = tcp_listeners(), ephemeral_ports()
        results = [one.scan(listeners, ephemeral, 0.0) for one in watches]
assert all(one.ports for one in results)
print((time.process_time() - began_s) / count)
"""
"""Prints the CPU time of one scan of the services. One unit counts twice, in place of PostgreSQL."""


def resident_mb(pid: int) -> float:
    """Return the resident memory of a process (VmRSS) in MB."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) / 1024
    return 0.0


def proportional_mib(pid: int) -> float:
    """Return the memory of a process in MiB, with its share of the pages that other processes use, too (PSS)."""
    return int(Path(f"/proc/{pid}/smaps_rollup").read_text().partition("\nPss:")[2].split()[0]) / 1024


def cpu_s(pid: int) -> float:
    """Return the user and system time of a process so far, in seconds."""
    fields = stat_fields(pid)
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def processes(scenario: Scenario, name: str) -> tuple[list[int], list[int]]:
    """Return all processes of a node without the programs of groups, and among them the sentinel."""
    pids = scenario.lab.backend.processes(scenario.lab.machine(name))
    roles = processes_by_role(pids)
    counted = [pid for found in roles.values() for pid in found]
    return counted + [pid for pid in pids if pid not in counted and is_helper(pid)], roles.get("sentinel", [])


def is_helper(pid: int) -> bool:
    """Return True if the process is the helper of a resource host. Return False if it has ended."""
    try:
        return b"quorate.adapters.process.helper" in Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return False


def cpu_percent(pids: list[int], seconds: float) -> float:
    """Return how much CPU time these processes use, in % of one core."""
    return cpu_percents({"all": pids}, seconds)["all"]


def cpu_percents(parts: Mapping[str, list[int]], seconds: float) -> dict[str, float]:
    """Return the same as `cpu_percent` for several lists of processes, which are measured at the same time."""
    before_s, began_s = {name: sum(map(cpu_s, pids)) for name, pids in parts.items()}, time.monotonic()
    time.sleep(seconds)
    took_s = time.monotonic() - began_s
    return {name: 100 * (sum(map(cpu_s, pids)) - before_s[name]) / took_s for name, pids in parts.items()}


def cpu_with_children_s(pid: int) -> float:
    """Return the CPU time of a process and of its children that have exited, in seconds."""
    return sum(map(int, stat_fields(pid)[11:15])) / os.sysconf("SC_CLK_TCK")


def exact_cpu_percent(pid: int, seconds: float) -> float:
    """Return the CPU use of a process in % of one core, from its CPU clock, which counts nanoseconds."""
    clock = (~pid << 3) | 2  # as clock_getcpuclockid(3) computes it
    before_s = time.clock_gettime(clock)
    time.sleep(seconds)
    return 100 * (time.clock_gettime(clock) - before_s) / seconds


def measure_readiness(profile: str) -> None:
    """Report what ten services cost: checks on each node, probes on a standby, and scans of processes on the owner."""
    lab = Lab.create(LAB, 3, profile, namespaces=True, systemd=True)
    scenario = Scenario(lab, lambda _: None)

    def run(node: str, *argv: str) -> str:
        done = backends.run(lab.backend, lab.machine(node), argv, timeout_s=180, capture=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    for node in NODES:
        run(node, *shell_command(PREPARE_SERVICES))
    scenario.bring_up()
    services = ["--unit nginx --health-check http://127.0.0.1/", "--unit haproxy --health-check tcp://127.0.0.1:8082"]
    services += ["--postgresql", *(f"--unit app{n} --health-check http://127.0.0.1:900{n}/" for n in range(7))]
    names = [f"s{number}" for number in range(sized(10, 1))]
    for number, name in enumerate(names):
        run(
            "node1",
            *f"quorate add {name} {services[number]} --address 10.77.9.1{number:02}/24 --preferred node2".split(),
        )
    time.sleep(3 * CALMING_S)
    daemons = {node: processes_by_role(processes(scenario, node)[0])["daemon"][0] for node in ("node2", "node3")}
    checks = dict[str, float]()
    for node, daemon in daemons.items():
        costs_s = list[float]()
        for _ in range(sized(3, 1)):
            before_s = cpu_with_children_s(daemon)
            run(node, sys.executable, "-c", CHECK_ALL_GROUPS, node)
            time.sleep(CALMING_S)
            during_s = cpu_with_children_s(daemon)
            time.sleep(CALMING_S)
            costs_s.append(max(2 * during_s - before_s - cpu_with_children_s(daemon), 0.0))  # less an idle period
        checks[node] = 100 * median(costs_s) / CHECK_INTERVAL_S
    scans = 100 * float(run("node2", sys.executable, "-c", TIME_ONE_SCAN)) / (TICK_S * TICKS_PER_SCAN)
    with_probes = exact_cpu_percent(daemons["node3"], 6 * CALMING_S)
    for name in names:
        run("node1", "quorate", "resource", "set", f"{name}/server", "ignored_ports=1-65535")
    time.sleep(4 * CALMING_S)  # the change causes readiness checks
    probes = max(with_probes - exact_cpu_percent(daemons["node3"], 6 * CALMING_S), 0.0)
    for node, name, more in (("node2", "scans", scans), ("node3", "probes", probes)):
        report(f"{node} ({NODES[node]}): readiness checks of ten services", checks[node], "% of a core")
        report(f"{node} ({NODES[node]}): checks and {name}", checks[node] + more, "% of a core", READINESS_PERCENT)


def main() -> None:
    """Start three nodes, and measure each of them: the coordinator, the owner of a group, and an idle node."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=float, default=sized(20.0, 1.0))
    parser.add_argument("--profile", choices=("fast", "default"), default="default")
    parser.add_argument("--groups", type=int, default=sized(500, 3))
    parser.add_argument("--readiness", action="store_true")
    options = parser.parse_args()
    prepend_venv_to_path()
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    try:
        if options.readiness:
            measure_readiness(options.profile)
            return
        scenario = Scenario(Lab.create(LAB, 3, options.profile, namespaces=True), lambda _: None)
        scenario.bring_up()
        scenario.create_group()
        time.sleep(CALMING_S)
        profile, roles = options.profile, processes_by_role(processes(scenario, "node3")[0])
        percent = cpu_percents({**roles, **{n: processes(scenario, n)[0] for n in NODES}}, options.seconds)
        for role in ("etcd", "sentinel", "daemon"):
            report(f"node3 (idle) [{profile}]: processor time of {role}", percent[role], "% of a core")
        with bare_heartbeats.running(PROFILES[profile].heartbeat_s) as bare:
            floor = cpu_percent(bare, options.seconds) / len(bare)
        report(f"bare heartbeats in Python [{profile}]", floor, "% of a core")
        for node, what in NODES.items():
            pids, sentinel = processes(scenario, node)
            name = f"{node} ({what}) [{profile}]"
            report(f"{name}: processor time", percent[node], "% of a core", CPU_PERCENT[profile])
            report(f"{name}: resident memory", sum(map(resident_mb, pids)), "MB", 180)
            report(f"{name}: memory (PSS)", sum(map(proportional_mib, pids)), "MiB")
            report(f"{name}: resident memory of the sentinel", sum(map(resident_mb, sentinel)), "MB")
        if not options.groups:
            return
        many_groups.create(scenario, options.groups)
        many_groups.start(scenario, options.groups)
        time.sleep(CALMING_S)
        with_groups = cpu_percents({node: processes(scenario, node)[0] for node in NODES}, options.seconds)
        for node, what in NODES.items():
            more = with_groups[node] - percent[node]
            name = f"{node} ({what}) [{profile}]: additional processor time with {options.groups} online groups"
            report(name, more, "% of a core", GROUPS_PERCENT)
    finally:
        destroy_lab(directory)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

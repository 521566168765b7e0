"""Keep the machines of a cluster with the shipped defaults busy, and then let the owner of a group lose power.

    sudo .venv/bin/python bench/busy_machines.py [--seconds 600] [--only cpu,memory,disk,loss]

Each load has a new cluster of three machines with systemd, and acts on all of them:

- `cpu`: a cloned service with eight busy processes on each node.
- `memory`: a cloned service allocates memory until the kernel kills it. Each machine has 768 MiB.
- `disk`: a backup writes 20 MiB at a time to the node's disk, which takes 4 MiB a second. So `fsync` waits up to 5 s.
- `loss`: each node drops 2 % of the packets that it receives.

The web server must keep its process, and no node may lose its lease. The load ends a minute after the power loss,
and a later takeover misses its target.
`memory` and `disk` need the controllers of cgroup v1.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import sys
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Final

from real_nodes.busy_disks import full_disk_queues
from real_nodes.made_labs import seen_from_here, with_systemd
from real_nodes.under_watch import Cluster

from figures import CHANCE_OF_WORST, LEFT_OUT, exit_status, report, sized
from other_clusters import NODES, outage_ms, run
from overload import first_in_line
from quorate.lab import outages
from quorate.lab.cluster import Lab
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import PROBE_TARGET, PYTHON, Scenario, group_processes

CGROUPS: Final = Path("/sys/fs/cgroup")
MEMORY_BYTES: Final = 768 << 20
LOAD_AFTER_POWER_LOSS_S: Final = 60.0
BURN: Final = "import os\nfor _ in range(3): os.fork()\nwhile True: pass"
ALLOCATE: Final = f"""import os, time
while True:
    if not os.fork():
        kept = [b"x" * 2**22 for _ in range({2 * MEMORY_BYTES >> 22}) if not time.sleep(0.02)]
        os._exit(0)
    os.wait()"""
"""Like a database, the service survives when the kernel kills one of its processes."""


def add_service(scenario: Scenario, code: str) -> None:
    """Run a Python program on every node."""
    for node in NODES:
        seen_from_here(scenario.lab, node, "/run/load.py").write_text(code)
    scenario.cli(1, "add", "load", "--program", f"{PYTHON} -I -S /run/load.py", "--instances", "all", "user=nobody")


@contextlib.contextmanager
def all_cpu(scenario: Scenario) -> Iterator[None]:
    add_service(scenario, BURN)
    yield


@contextlib.contextmanager
def all_memory(scenario: Scenario) -> Iterator[None]:
    add_service(scenario, ALLOCATE)
    yield


@contextlib.contextmanager
def limited_memory(lab: Lab) -> Iterator[None]:
    """Give each machine a memory limit, before its node starts. Power the machines off at the end."""
    own = Path("/proc/self/cgroup").read_text().partition(":memory:/")[2].partition("\n")[0]
    groups = {node: CGROUPS / "memory" / own / f"quorate-lab-{lab.plan.word}-{node}" for node in NODES}
    try:
        for node, group in groups.items():
            group.mkdir()
            (group / "memory.limit_in_bytes").write_text(str(MEMORY_BYTES))
            for pid in lab.backend.processes(lab.machine(node)):
                with contextlib.suppress(ProcessLookupError):
                    (group / "cgroup.procs").write_text(str(pid))
        yield
        kills = sum(int((group / "memory.oom_control").read_text().split()[-1]) for group in groups.values())
        report("busy machines, memory: processes that the kernel has killed", kills, "", 1, larger_is_better=True)
    finally:
        for node, group in groups.items():
            if lab.backend.is_on(lab.machine(node)):
                lab.power_off(node)
            with contextlib.suppress(OSError):
                group.rmdir()


@contextlib.contextmanager
def packet_loss(scenario: Scenario) -> Iterator[None]:
    chain = "chain loss { type filter hook input priority -10; iif != lo numgen random mod 100 < 2 drop; }"
    for node in NODES:
        run(scenario.lab, node, "nft", f"table inet loss {{ {chain}; }}")
    yield


LOADS: Final[dict[str, Callable[[Scenario], contextlib.AbstractContextManager[None]]]] = {
    "cpu": all_cpu,
    "memory": all_memory,
    "disk": lambda scenario: full_disk_queues(scenario.lab, fsync_s=5),
    "loss": packet_loss,
}
CONTROLLERS: Final = {"memory": "memory", "disk": "blkio"}


def lease_expiries(scenario: Scenario) -> list[str]:
    """Return what each node has logged about the expiry of its lease."""
    logs = {node: seen_from_here(scenario.lab, node, "/var/log/quorate/service.log").read_text() for node in NODES}
    lines = ((node, line) for node, log in logs.items() for line in log.splitlines() if '"event": "lease"' in line)
    return [f"{node}: {json.loads(line)['detail']}" for node, line in lines]


def power_off(lab: Lab, node: str, then: threading.Timer) -> None:
    lab.power_off(node)
    then.start()


def measure(load: str, seconds: float) -> None:
    """Apply one load, and report what the clients have seen."""
    with (
        with_systemd(f"busy-{load}", len(NODES)) as lab,
        limited_memory(lab) if load == "memory" else contextlib.nullcontext(),
    ):
        scenario = Scenario(lab, lambda _: None)
        scenario.bring_up()
        scenario.create_group(failback=False)
        cluster, owner, name = Cluster(scenario), lab.machine(2), f"busy machines, {load}, {seconds:g} s"
        servers, leases = group_processes(lab, owner), [cluster.lease(node) for node in NODES]
        with contextlib.ExitStack() as loaded:
            loaded.enter_context(LOADS[load](scenario))
            with contextlib.ExitStack() as stack:
                with first_in_line():
                    stack.enter_context(run_prober(lab, PROBE_TARGET, scenario.record_path))
                time.sleep(seconds)
            print(*(f"  {line}\n" for line in lease_expiries(scenario)), sep="", end="")
            pairs = zip(leases, map(cluster.lease, NODES), strict=True)
            lapsed = sum((a.incarnation_hash, a.suspended_s) != (b.incarnation_hash, b.suspended_s) for a, b in pairs)
            report(f"{name}: nodes that lost their lease", lapsed, "nodes", 0)
            report(f"{name}: web server stopped or moved", int(group_processes(lab, owner) != servers), "times", 0)
            gap_ms = outages.longest_outage_ms(outages.read_probes(scenario.record_path))
            report(f"{name}: longest time between two responses", gap_ms, "ms", chance=CHANCE_OF_WORST)
            lost, relief = scenario.owner().name, threading.Timer(LOAD_AFTER_POWER_LOSS_S, loaded.close)
            try:
                takeover_ms = outage_ms(scenario, partial(power_off, lab, lost, relief))
            finally:
                relief.cancel()
            limit_ms = 1000 * LOAD_AFTER_POWER_LOSS_S
            report(f"{name}: takeover after a power loss", takeover_ms, "ms", limit_ms, chance=CHANCE_OF_WORST)


def main() -> None:
    """Run the chosen measurements."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=float, default=sized(600.0, 2.0))
    parser.add_argument("--only", default=",".join(LOADS))
    options = parser.parse_args()
    if unknown := set(options.only.split(",")) - LOADS.keys():
        parser.error(f"there is no load {', '.join(sorted(unknown))}; choose from {', '.join(LOADS)}")
    for load in options.only.split(","):
        if load in CONTROLLERS and not (CGROUPS / CONTROLLERS[load] / "tasks").exists():
            print(f"{load} is {LEFT_OUT}this machine has no controller {CONTROLLERS[load]} of cgroup v1")
        else:
            measure(load, options.seconds)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

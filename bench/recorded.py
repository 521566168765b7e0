"""Measure how far the interruption that the cluster records is from the one that a client sees.

    sudo .venv/bin/python bench/recorded.py [--profile default] [--only WORD]

Each kind of drill and lab failure hits the owner of the web server once. The recorded time is the growth of the
downtime in `quorate group availability`.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Callable

from real_nodes.silences import listed
from real_nodes.under_watch import PREFERRED_NODE, Cluster

from figures import exit_status, report, sized
from other_clusters import NODES
from quorate.lab import outages
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import GROUP_NAME, PROBE_TARGET, prepend_venv_to_path
from silences import new_cluster

FAULT_S = 5.0
RECORDING_S = 7.0
"""Seconds after which the coordinator has recorded an interruption that has ended."""


def faults(cluster: Cluster) -> dict[str, Callable[[], object]]:
    """Return every kind of failure by its name."""
    lab, node = cluster.lab, PREFERRED_NODE

    def drill(*words: str) -> Callable[[], object]:
        return lambda: cluster.scenario.cli("node1", "drill", *words, "--wait", "--timeout", "120")

    def power_off(*nodes: str) -> None:
        for one in nodes:
            lab.freeze(one)  # switching a machine off takes the lab up to a second
        for one in nodes:
            lab.power_off(one)

    return {
        "drill crash": drill("crash", "server"),
        "drill drain": drill("drain", node),
        "drill kill": drill("kill", node),
        "drill isolate": drill("isolate", node),
        "power loss": lambda: lab.power_off(node),
        "frozen machine": lambda: lab.freeze(node),
        "killed sentinel": lambda: lab.kill(node, ["sentinel"]),
        "killed resource host": lambda: lab.kill(node, ["host"]),
        "stopped sentinel": lambda: lab.freeze(node, "sentinel"),
        "owner cut off": lambda: lab.partition(node, "others"),
        "owner cut off from the nodes only": lambda: lab.partition(node, "others", networks=("a", "b")),
        "silence of all networks": lab.partition_all,
        "silence of the cluster networks": lambda: lab.partition_all(("a", "b")),
        "power loss of the other nodes": lambda: power_off(*cluster.others(node)),
        "power loss of all nodes": lambda: power_off(*NODES),
    }


def recorded(cluster: Cluster) -> tuple[float, int]:
    """Return the downtime of the web server in milliseconds, and the number of incidents."""
    (group,) = (one for one in listed(cluster, "node1", "groups", "availability") if one["group"] == GROUP_NAME)
    return 1000 * group["interrupted_s"], len(listed(cluster, "node1", "incidents", "incident", "list"))


def compare(cluster: Cluster, name: str, fault: Callable[[], object]) -> None:
    """Cause a failure and end it. Report the difference of both times, and the number of incidents."""
    scenario = cluster.scenario
    before_ms, known = recorded(cluster)
    scenario.record_path.unlink(missing_ok=True)
    with run_prober(cluster.lab, PROBE_TARGET, scenario.record_path):
        time.sleep(0.5)
        fault()
        time.sleep(0.0 if name.startswith("drill") else FAULT_S)
        if cluster.lab.backend.is_on(cluster.lab.machine(PREFERRED_NODE)):
            cluster.lab.unfreeze(PREFERRED_NODE)
        cluster.restore()
        time.sleep(RECORDING_S)
    found = [one.length_ms for one in outages.find_outages(outages.read_probes(scenario.record_path)) if one.failed]
    seen_ms = sum(found)
    after_ms, incidents = recorded(cluster)
    name, note = (
        f"{name} [{cluster.lab.plan.profile}]",
        f"client {seen_ms:.0f} ms, record {after_ms - before_ms:.0f} ms",
    )
    report(f"{name}: error of the record", abs(after_ms - before_ms - seen_ms), "ms", 500, chance=5.0, note=note)
    report(f"{name}: incidents", incidents - known, "", 1)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", default="default")
    parser.add_argument("--only", default=sized("", "drill crash,killed sentinel"))
    options = parser.parse_args()
    prepend_venv_to_path()
    with new_cluster(options.profile, systemd=True) as cluster:
        cluster.scenario.cli(1, "group", "set", GROUP_NAME, "failover_threshold=1000")
        time.sleep(RECORDING_S)
        for name, fault in faults(cluster).items():
            if any(word in name for word in options.only.split(",")):
                compare(cluster, name, fault)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

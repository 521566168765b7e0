"""Measure keepalived on three lab machines, for comparison with Quorate. Prints one line per figure.

    sudo .venv/bin/python bench/keepalived.py [--runs 5] [--profile default|tuned]

Each figure has the name that it has in `outages.py`. keepalived only moves the address, so the web server runs on all
nodes all the time. keepalived checks the web server every second. It sends an advertisement every second, or every 0.1
s if it is tuned. It has no quorum and no fencing. For a planned move, keepalived is stopped on the owner.
"""

from __future__ import annotations

import argparse
import time
from collections.abc import Callable
from typing import Final

from figures import report, report_runs, sized
from other_clusters import NODES, machines, outage_ms, require, run, start
from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import CLIENT_NETWORK, SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.scenario import VIRTUAL_IP, WEB_SERVER_ARGV, WEB_SERVER_PORT, Scenario, group_processes
from quorate.runtime.shell_scripts import read_script, shell_command

LAB: Final = "bench-keepalived"
SETTINGS: Final = f"""
vrrp_script server {{
    script "/bin/bash -c ': </dev/tcp/127.0.0.1/{WEB_SERVER_PORT}'"
    interval 1
    user root
}}
vrrp_instance web {{
    interface {CLIENT_NETWORK.interface}
    virtual_router_id 1
    @ADVERTISEMENTS@
    nopreempt
    @node1 priority 200
    @node2 priority 150
    @node3 priority 100
    virtual_ipaddress {{
        {VIRTUAL_IP}/24
    }}
    track_script {{
        server
    }}
}}
"""
"""With equal priorities, two nodes can take the address concurrently. Then clients wait five seconds more."""
ADVERTISEMENTS: Final = {"default": "advert_int 1", "tuned": "version 3\n    advert_int 0.1"}
STOP: Final = read_script(__file__, "stop-keepalived")


def boot(lab: Lab, node: str) -> None:
    """Start the web server and keepalived on a node."""
    start(lab, node, *WEB_SERVER_ARGV, "0.0.0.0", str(WEB_SERVER_PORT))
    start(
        lab, node, "keepalived", "--dont-fork", "--log-console", "--vrrp", f"--use-file={SHARED_MOUNT_POINT}/settings"
    )


def owners(lab: Lab) -> list[str]:
    """Return the nodes that have the address."""
    return [node for node in NODES if run(lab, node, "ip", "address", "show", "to", VIRTUAL_IP)]


def owners_in_partition(lab: Lab) -> int:
    """Return how many nodes have the address while its owner cannot reach the other nodes, but clients can."""
    time.sleep(3.0)
    (owner,) = owners(lab)
    for other in sorted(set(NODES) - {owner}):
        lab.partition(owner, other, networks=(CLIENT_NETWORK.name,))
    time.sleep(5.0)
    return len(owners(lab))


def measure(scenario: Scenario, fault: Callable[[str], object]) -> float:
    """Cause a fault on the owner of the address, and restart this node afterwards. Return the outage."""
    lab = scenario.lab
    time.sleep(3.0)  # a node that has just started cannot take over yet
    scenario.wait_until("one node has the address", lambda: len(owners(lab)) == 1)
    (owner,) = owners(lab)
    found_ms = outage_ms(scenario, lambda: fault(owner))
    if lab.backend.is_on(lab.machine(owner)):
        lab.power_off(owner)
    lab.power_on(owner, program=None)
    boot(lab, owner)
    return found_ms


def main() -> None:
    """Measure each kind of fault."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    parser.add_argument("--profile", choices=ADVERTISEMENTS, default="default")
    options = parser.parse_args()
    require("keepalived", ("keepalived",), "keepalived")
    with machines(LAB) as scenario:
        lab = scenario.lab
        (lab.directory / SHARED_DIRECTORY / "settings").write_text(
            SETTINGS.replace("@ADVERTISEMENTS@", ADVERTISEMENTS[options.profile])
        )
        for node in NODES:
            boot(lab, node)
        faults: dict[str, Callable[[str], object]] = {
            "planned move": lambda node: run(lab, node, *shell_command(STOP)),
            "crash of the web server": lambda node: backends.kill(group_processes(lab, lab.machine(node))),
            "power loss, owner does not lead the store": lab.power_off,
        }
        label = f"[keepalived, {options.profile}]"
        for name, fault in faults.items():
            report_runs(f"{name} {label}", [measure(scenario, fault) for _ in range(options.runs)], "ms")
        report(f"nodes with the address in a partition {label}", owners_in_partition(lab), "nodes")


if __name__ == "__main__":
    main()

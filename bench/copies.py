"""Measure cloned groups: decisions about 640 instances, and the move of an address in front of HAProxy.

    sudo .venv/bin/python bench/copies.py [--runs 10]

Prints one line per figure. The decisions stand beside those about 640 ordinary groups. The moves stand beside those of
keepalived, if it is installed, with its default intervals of one second. HAProxy is killed, and is not restarted.
"""

from __future__ import annotations

import argparse
import gc
import shutil
import statistics
import sys
import time
from collections.abc import Iterator
from functools import partial

from figures import exit_status, report, report_runs, sized
from keepalived import SETTINGS
from other_clusters import NODES, machines, outage_ms, require, run, start
from placement_speed import World
from quorate.lab import backends, failover_phases
from quorate.lab.plan import CLIENT_NETWORK, SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.scenario import VIRTUAL_IP, WEB_SERVER_PORT, Scenario, group_processes, prepend_venv_to_path
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.workload import INSTANCES_ON_ALL_NODES
from quorate.runtime.clock import boot_time_s

HAPROXY = ("/usr/sbin/haproxy", "-db", "-f", f"{SHARED_MOUNT_POINT}/haproxy.cfg")
CONFIGURATION = f"""
global
  maxconn 200
defaults
  mode http
  timeout client 5s
frontend web
  bind :{WEB_SERVER_PORT}
  http-request return status 200 content-type text/plain lf-string "%[hostname]"
"""
FAILED_MS, GATEWAY_MS = 300.0, 1000.0


def decision_times_ms(groups: int, copies: int) -> Iterator[float]:
    """Yield the time to place all groups, to check all of them again, and to decide after the loss of a node."""
    world = World(groups, copies)
    yield 1000 * world.settle()
    assert len(world.view.assignments) == groups * copies
    world.report_online()
    world.dirty.everything = True
    yield 1000 * world.settle()
    world.write(
        [(keys.member_key(7), encode(MemberRecord(node=7, state="down", incarnation="7.a", proof="lease_over")))]
    )
    yield 1000 * world.settle()


def measure_decisions() -> None:
    """Report the decisions for 64 nodes. Those about ordinary groups are the target."""
    gc.disable()
    medians = (
        [statistics.median(step) for step in zip(*(decision_times_ms(*size) for _ in range(sized(9, 1))), strict=True)]
        for size in ((640, 1), (10, INSTANCES_ON_ALL_NODES))
    )
    for step, ordinary, copied in zip(("placement", "check", "loss of a node"), *medians, strict=True):
        report(f"10 groups with 64 copies, {step}", copied, "ms", ordinary, note="the target is 640 ordinary groups")
    gc.enable()


def kill_haproxy(scenario: Scenario, node: str) -> None:
    """Kill HAProxy on a node."""
    lab = scenario.lab
    backends.kill(group_processes(lab, lab.machine(node), lambda line: line.startswith(HAPROXY[0].encode())))


def measure_quorate(scenario: Scenario, runs: int) -> None:
    """Report the moves of the address after the end of HAProxy, and after the loss of the gateway."""
    lab, cli = scenario.lab, partial(scenario.cli, 1)
    scenario.bring_up()
    program = ("--program", " ".join(HAPROXY), "user=root", "restart_threshold=0")
    cli("add", "proxy", *program, "--instances", "all", "--address", f"{VIRTUAL_IP}/24")

    def owner() -> str:
        return str(scenario.cli_json("group", "show", "proxy-address")["owner"])

    failures, losses = [], []
    for _ in range(runs):
        failures.append(outage_ms(scenario, partial(kill_haproxy, scenario, owner())))
        cli("group", "start", "proxy", "--wait")
    report_runs("HAProxy fails for good", failures, "ms", FAILED_MS)
    gateway = CLIENT_NETWORK.address(lab.machine("client").host)
    cli(
        "node",
        "check",
        "create",
        "gateway",
        f"ping://{gateway}",
        "--interval",
        "500ms",
        "--check-timeout",
        "500ms",
        "--recovery",
        "2s",
    )
    cli("group", "set", "proxy-address", "needs_checks=gateway")
    run(lab, "client", "nft", "add table ip t; add chain ip t c { type filter hook input priority 0; }")
    for _ in range(runs):
        time.sleep(4.0)  # the last node passes the check again
        node, began_s = owner(), boot_time_s()
        rule = f"add rule ip t c ip saddr {CLIENT_NETWORK.address(lab.machine(node).host)} icmp type echo-request drop"
        run(lab, "client", "nft", rule)
        scenario.wait_online(began_s)
        entries = failover_phases.read_logs(lab.directory, began_s)
        result_s = next(one.at_s for one in entries if one.machine == node and one.event.startswith("check"))
        losses.append(1000 * (next(one.at_s for one in entries if one.event == "group online") - result_s))
        run(lab, "client", "nft", "flush chain ip t c")
    report_runs("lost gateway, from the result until the group is online", losses, "ms", GATEWAY_MS)


def measure_keepalived(scenario: Scenario, runs: int) -> None:
    """Report the moves of the address after the end of HAProxy."""
    lab, failures = scenario.lab, []
    (lab.directory / SHARED_DIRECTORY / "settings").write_text(SETTINGS)
    for node in NODES:
        start(lab, node, *HAPROXY)
        start(
            lab,
            node,
            "keepalived",
            "--dont-fork",
            "--log-console",
            "--vrrp",
            f"--use-file={SHARED_MOUNT_POINT}/settings",
        )
    for _ in range(runs):
        time.sleep(5.0)  # the last node leaves the state FAULT
        (owner,) = (node for node in NODES if run(lab, node, "ip", "address", "show", "to", VIRTUAL_IP))
        failures.append(outage_ms(scenario, partial(kill_haproxy, scenario, owner)))
        start(lab, owner, *HAPROXY)
    report_runs("HAProxy fails for good [keepalived]", failures, "ms")


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=sized(10, 1))
    runs = parser.parse_args().runs
    measure_decisions()
    require("HAProxy", ("haproxy",), "haproxy")
    prepend_venv_to_path()
    has_peer = shutil.which("keepalived", path=backends.base_environment()["PATH"])
    for measure in (measure_quorate, *([measure_keepalived] if has_peer else [])) if runs else ():
        with machines("bench-copies") as scenario:
            (scenario.lab.directory / SHARED_DIRECTORY / "haproxy.cfg").write_text(CONFIGURATION)
            measure(scenario, runs)
    sys.exit(exit_status())


if __name__ == "__main__":
    main()

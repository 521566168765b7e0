"""Give a cluster the work of years, and measure whether anything keeps growing.

    sudo .venv/bin/python bench/ageing.py [--rounds 100] [--picture docs/images/ageing.svg]

Each round has 1,000 changes, 50 moves, 10 services that are added and removed, and one power loss. Node 1 never fails,
so nothing resets its memory. It is the coordinator, serves an open console, and is scraped every 5 s. It is measured
after each round.

The history keeps every change for ten minutes, so the first rounds only fill it. Each figure is the growth of a
least-squares line over the last half of the rounds.

The speed of the computer can vary by more than 5 % during a run. So the benchmark ends with a control: it measures
moves alternately in the aged cluster and in a new one.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import json
import os
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from statistics import linear_regression, mean, median
from typing import Final

import httpx2
from real_nodes.made_labs import lab_directory, seen_from_here

import curves
from figures import SMALLEST, exit_status, report, sized
from other_clusters import run, start
from quorate.client import open_cluster
from quorate.lab import cgroup
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, Scenario
from quorate.runtime.clock import boot_time_s
from quorate.runtime.http_requests import KEEPALIVE_TIMEOUT_S

CHANGES, MOVES, SERVICES = sized((1000, 50, 10), (5, 2, 1))
"""The work of one round."""
TURNS: Final = sized(12, 1)
"""How often the aged and the new cluster each make the moves of one round."""
MAX_GROWTH_PERCENT: Final = 5.0
WAL_FILES: Final = "etcd's WAL files"
MAX_WAL_FILES: Final = 6
"""etcd keeps five files of 64 MB, and deletes a sixth within 30 s. All rounds together hardly fill five."""
SCRAPE_INTERVAL_S: Final = 5.0
TIMEOUT_S: Final = 600.0
ROLES: Final = ("daemon", "sentinel", "etcd", "host", "console")
DIRECTORIES: Final = ("/var/lib/quorate", "/run/quorate", "/var/log/quorate")


def work(number: int, owner: str) -> None:
    """On node 1: do the work of one round, and leave the web server on `owner`. Print the median time of a move."""
    with open_cluster() as cluster:
        for change in range(CHANGES):
            cluster.groups.set(GROUP_NAME, {"description": f"round {number:03}, change {change:04}"})
        names = [f"service-{number:03}-{service}" for service in range(SERVICES)]
        added = [
            cluster.add(
                name,
                program="/bin/sleep 86400",
                address=f"10.77.9.{101 + service}/24",
                preferred=("node1",),
                properties={"user": "nobody"},
                common={"health_check": "command:/bin/true"},
            )
            for service, name in enumerate(names)
        ]
        added[-1].wait()
        for name in names:
            cluster.remove(name)
    move_back_and_forth(owner)


def move_back_and_forth(owner: str) -> None:
    """On node 1: move the web server between this node and `owner`. Print the median time of a move."""
    moves_s = list[float]()
    with open_cluster() as cluster:
        for move in range(MOVES):
            began_s, target = boot_time_s(), owner if move % 2 else "node1"
            cluster.groups.move(GROUP_NAME, to=target)
            # `wait` would also watch the group for two seconds.
            while ((group := cluster.groups.show(GROUP_NAME)).owner, group.state) != (target, "online"):
                time.sleep(0.02)
            moves_s.append(boot_time_s() - began_s)
    print(1000 * median(moves_s))


async def watch(address: str, code: str) -> None:
    """On node 1: keep the overview open, and scrape the metrics, until the machine is off."""
    limits = httpx2.Limits(keepalive_expiry=KEEPALIVE_TIMEOUT_S)
    local = httpx2.AsyncHTTPTransport(uds="/run/quorate/service.sock", limits=limits)
    node = httpx2.AsyncClient(transport=local, timeout=TIMEOUT_S)
    browser = httpx2.AsyncClient(base_url=address, verify=False, trust_env=False, timeout=TIMEOUT_S, limits=limits)

    async def scrape() -> None:
        while True:
            (await node.get("http://local/metrics")).raise_for_status()
            await asyncio.sleep(SCRAPE_INTERVAL_S)

    async def read() -> None:
        while True:  # like the script of the page
            async with browser.stream("GET", "/live") as stream:
                stream.raise_for_status()
                last_s = 0.0
                async for line in stream.aiter_lines():
                    if line == "event: changed" and time.monotonic() >= last_s + 1:
                        (await browser.get("/")).raise_for_status()
                        last_s = time.monotonic()

    async with node, browser:
        await browser.get("/sign-in")
        await browser.post("/sign-in", data={"code": code}, headers={"sec-fetch-site": "same-origin"})
        await asyncio.gather(scrape(), read())


def anonymous_mib(pid: int) -> float:
    """Return the memory of a process that no file backs, in MiB."""
    return int(Path(f"/proc/{pid}/status").read_text().partition("RssAnon:")[2].split()[0]) / 1024


def sample(lab: Lab) -> dict[str, float]:
    """Return what node 1 uses now."""
    roles = lab.backend.node_processes(lab.machine(1))
    pids = {role: min(roles[role]) for role in ROLES}
    walks = (os.walk(seen_from_here(lab, 1, top)) for top in DIRECTORIES)
    names = [name for walk in walks for _, directories, files in walk for name in (*directories, *files)]
    wal_files = sum(name.endswith(".wal") for name in names)
    root = cgroup.find_root()
    assert root is not None
    (machine,) = root.glob(f"*{lab.plan.name}*/node1")
    return {
        **{f"memory of the {role}, MiB": anonymous_mib(pid) for role, pid in pids.items()},
        "open descriptors": sum(len(list(Path(f"/proc/{pid}/fd").iterdir())) for pid in pids.values()),
        WAL_FILES: wal_files,
        "other files and directories": len(names) - wal_files,
        "cgroups": sum(1 for _ in os.walk(machine)),
        "etcd's data file, MiB": seen_from_here(lab, 1, "/var/lib/quorate/store/node-1/member/snap/db").stat().st_size
        / 2**20,
    }


def on_node_1(lab: Lab, *words: str) -> float:
    """Run a function of this file on node 1, in the same size. Return the time of a move that it prints."""
    size = f"{SMALLEST}={os.environ.get(SMALLEST, '')}"
    return float(run(lab, "node1", "env", size, sys.executable, __file__, *words, timeout_s=TIMEOUT_S))


def live_one_round(scenario: Scenario, number: int) -> dict[str, float]:
    """Do the work of one round, fail a node, and bring it back. Return the sample."""
    lab, owner = scenario.lab, f"node{2 + number % 2}"
    move_ms = on_node_1(lab, "work", str(number), owner)
    lab.power_off(owner)
    scenario.wait_until("the group has failed over", lambda: scenario.owner().name != owner, TIMEOUT_S)
    lab.power_on(owner, program=CLI_ARGV)
    scenario.wait_until("three nodes vote", lambda: scenario.has_voters_up(3), TIMEOUT_S)
    scenario.reset_failures()
    return sample(lab) | {"time of a move, ms": move_ms}


def growth_percent(values: Sequence[float]) -> float:
    """Return how much the least-squares line through the last half of the values rises, in % of their mean."""
    half = values[len(values) // 2 - 1 :]
    return 100 * linear_regression(range(len(half)), half).slope * (len(half) - 1) / mean(half)


@contextlib.contextmanager
def watched_cluster(name: str) -> Iterator[Scenario]:
    """Run three nodes with a web server, an open console and a scraper of the metrics."""
    with lab_directory():
        scenario = Scenario(lab := Lab.create(name, 3, "default", namespaces=True, systemd=True), lambda _: None)
        scenario.bring_up()
        scenario.create_group(failback=False)
        link = json.loads(scenario.cli(1, "console", "--json"))
        start(lab, "node1", sys.executable, __file__, "watch", link["addresses"][0], link["code"])
        yield scenario


def age(scenario: Scenario, rounds: int) -> Mapping[str, Sequence[float]]:
    """Age a cluster. Return the values of each curve."""
    lab, found = scenario.lab, dict[str, list[float]]()
    daemon, watcher_output = lab.backend.node_processes(lab.machine(1))["daemon"], lab.directory / "node1/output"
    for number in range(rounds):
        for name, value in (values := live_one_round(scenario, number)).items():
            found.setdefault(name, []).append(value)
        print(f"round {number + 1} of {rounds}:", *(f"{value:.1f}" for value in values.values()), flush=True)
        assert not watcher_output.read_text(), f"the console or the metrics failed: {watcher_output.read_text()}"
        assert lab.backend.node_processes(lab.machine(1))["daemon"] == daemon, "the daemon has restarted"
    return found


def compare_moves_ms(aged: Scenario) -> tuple[float, float]:
    """Return the time of a move in the aged cluster, and in a new one after two rounds, in milliseconds."""
    with watched_cluster("young") as young:
        age(young, 2)
        turns = [(on_node_1(aged.lab, "move", "node2"), on_node_1(young.lab, "move", "node2")) for _ in range(TURNS)]
    print("moves of the aged and the new cluster:", *(f"{one:.0f}/{other:.0f}" for one, other in turns), flush=True)
    return median(one for one, _ in turns), median(other for _, other in turns)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--rounds", type=int, default=sized(100, 2))
    parser.add_argument("--picture", type=Path, help="draw the curves in this SVG file")
    options = parser.parse_args()
    with watched_cluster("ageing") as scenario:
        found = age(scenario, options.rounds)
        aged_ms, young_ms = compare_moves_ms(scenario)
    what = f"ageing, {options.rounds} rounds: extra time of a move, compared with a new cluster"
    report(what, 100 * (aged_ms / young_ms - 1), "%", MAX_GROWTH_PERCENT, note=f"new: {young_ms:.0f} ms")
    report(f"ageing, {options.rounds} rounds: {WAL_FILES}, at most", max(found[WAL_FILES]), "", MAX_WAL_FILES)
    for name, values in (curve for curve in found.items() if curve[0] != WAL_FILES):
        what, note = f"ageing, {options.rounds} rounds: growth of {name}", f"{values[-1]:.1f} at the end"
        report(what, growth_percent(values), "%", MAX_GROWTH_PERCENT, note=note)
    if options.picture:
        options.picture.write_text(curves.over_time(found, "rounds"))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["work", number, owner]:
            work(int(number), owner)
        case ["move", owner]:
            move_back_and_forth(owner)
        case ["watch", address, code]:
            asyncio.run(watch(address, code))
        case _:
            main()
            sys.exit(exit_status())

"""Measure `status` with 64 nodes and 10,000 groups: its time, and how long it blocks the daemon's event loop.

Prints one line per figure, with its target. The event loop decides and renews leases, so queries must not block it.
"""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Mapping
from dataclasses import dataclass

from figures import exit_status, report
from placement_speed import GROUPS, NODES, World
from quorate.control.execution.read_context import run_in_thread
from quorate.control.queries.status import cluster_status
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.problems import Problem

STATUS_S, STILL_S = 3.0, 0.200
TICK_S = 0.001


@dataclass(frozen=True, slots=True)
class _Node:
    """The parts of a node that the query needs."""

    view: ClusterView
    node: int = 1

    def cache_age_s(self) -> float:
        return 0.0

    def store_problems(self) -> tuple[Problem, ...]:
        return ()

    def vote_change_blocker(self) -> str:
        return ""

    def wall_time_s(self) -> float:
        return 1_800_000_000.0

    def processes(self) -> Mapping[str, int]:
        return {}


class _Stills:
    """Measure the longest time in which the event loop was blocked."""

    def __init__(self) -> None:
        self.longest_s = 0.0

    async def watch(self) -> None:
        last_s = time.perf_counter()
        while True:
            await asyncio.sleep(TICK_S)
            now_s = time.perf_counter()
            self.longest_s, last_s = max(self.longest_s, now_s - last_s), now_s


async def measure(view: ClusterView) -> tuple[float, float]:
    """Return the time of one query, and the longest time in which the event loop was blocked, both in seconds."""
    stills = _Stills()
    watching = asyncio.create_task(stills.watch())
    await asyncio.sleep(10 * TICK_S)
    stills.longest_s, began_s = 0.0, time.perf_counter()
    status = await run_in_thread(cluster_status, _Node(view))
    taken_s = time.perf_counter() - began_s
    await asyncio.sleep(10 * TICK_S)
    watching.cancel()
    assert len(status.groups) == GROUPS
    return taken_s, stills.longest_s


def main() -> None:
    """Measure three times, and print the worst figures."""
    world = World()
    world.write([(keys.SPEC_CLUSTER, encode(ClusterSpec(name="c", id="c")))])
    runs = [asyncio.run(measure(world.view)) for _ in range(3)]
    taken_s, still_s = max(taken for taken, _ in runs), max(still for _, still in runs)
    what = f"status, {NODES} nodes, {GROUPS} groups"
    report(what, taken_s, "s", STATUS_S)
    report(f"{what}: longest time in which the event loop is blocked", 1000 * still_s, "ms", 1000 * STILL_S)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

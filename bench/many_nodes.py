"""Measure 64 simulated nodes: how soon all know a change of membership, and what heartbeats cost the coordinator.

    .venv/bin/python bench/many_nodes.py [--profile fast|default] [--nodes 64]

A change is complete when the store and the cache of every living node have it. The cost is the real time that the
coordinator's sentinel and daemon use per heartbeat interval on this machine, while nothing changes.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Callable

from simulator.node import SimNode
from simulator.options import Options
from simulator.world import World

from figures import exit_status, report, sized
from quorate.core.authority.timings import PROFILES

LOOK_S = 0.005
QUIET_S = 1.0


def settled(world: World, gone: int) -> Callable[[], bool]:
    """Return a function that returns True if every living node knows this node's state: down, or up if it has power."""

    def look() -> bool:
        want = "up" if world.nodes[gone].powered else "down"
        for number, node in world.nodes.items():
            loop = node.service.loop
            if not node.powered or loop is None:
                if number != gone:
                    return False
                continue
            known = loop.view.authority.members.get(gone)
            if known is None or known.record.state != want:
                return False
        return True

    return look


def until(world: World, holds: Callable[[], bool], timeout_s: float = 60.0) -> float:
    """Run the simulation until `holds` returns True. Return the simulated seconds that this took."""
    began = world.now
    while not holds():
        world.run(until=world.now + LOOK_S)
        if world.now - began > timeout_s:
            raise SystemExit(f"the simulated cluster is not ready after {timeout_s} simulated seconds")
    return world.now - began


class Meter:
    """Measure the real time that the sentinel and the daemon of one node use."""

    def __init__(self, node: SimNode) -> None:
        self.spent_s = 0.0
        self._depth = 0
        loop = node.sentinel.loop
        assert loop is not None
        # The simulator's own work, such as the queue of datagrams, is not counted.
        inputs = (loop.receive, loop.tick, loop.on_order, loop.on_renewal, loop.on_progress)
        for method in (*inputs, loop.deadline, loop.take_outputs):
            setattr(loop, method.__name__, self._timed(method))
        node.service.step = self._timed(node.service.step)

    def _timed(self, work: Callable[..., object]) -> Callable[..., object]:
        def timed(*args: object) -> object:
            self._depth += 1
            began = time.perf_counter()
            try:
                return work(*args)
            finally:
                self._depth -= 1
                if not self._depth:
                    self.spent_s += time.perf_counter() - began

        return timed


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--nodes", type=int, default=sized(64, 3))
    options = parser.parse_args()
    timings = PROFILES[options.profile]
    world = World(Options(seed=1, nodes=options.nodes, groups=8, timings=timings, quiet_after_s=1e6, end_s=1e6))
    everyone = [settled(world, number) for number in world.nodes]
    until(world, lambda: all(look() for look in everyone), 120.0)
    leader = next(iter(world.checker.acting))
    meter = Meter(world.nodes[leader])
    world.run(until=world.now + QUIET_S)
    a_round_ms = meter.spent_s / (QUIET_S / timings.heartbeat_s) * 1000
    size = f"{options.nodes} nodes [{options.profile}]"
    report(f"work of the coordinator per heartbeat round, {size}", a_round_ms, "ms", 5)
    victim = max(number for number in world.nodes if number != leader)
    world.nodes[victim].power_off()
    report(f"a silent node is declared down, {size}", until(world, settled(world, victim)), "simulated s", 2)
    world.nodes[victim].power_on()
    back_s = until(world, settled(world, victim))
    report(f"a node is admitted again, {size}", back_s, "simulated s", 2, note="with its own start")


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

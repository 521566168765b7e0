"""Run a simulated cluster from one seed, and judge whether it kept its promises.

A run fails if the cluster breaks a promise, does not recover after the last fault, or has a needless outage (promise
3).
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable

from quorate.model.base import LocalValue
from simulator.checkers import Violation
from simulator.options import Options
from simulator.world import World


class Result(LocalValue):
    """Holds the result of one simulated run. `problem` is empty if the cluster kept every promise."""

    seed: int
    problem: str
    counts: Counter[tuple[int, str]]
    virtual_s: float
    real_s: float
    log: tuple[str, ...] = ()


def run(options: Options, *, trace: bool = False) -> Result:
    """Run one simulated cluster to its end, and judge whether it kept its promises."""
    world = World(options)
    world.timeline.tracing = trace
    began = time.perf_counter()
    try:
        world.run()
        problem = judge(world)
    except Violation as violation:
        problem = str(violation)
    spent = time.perf_counter() - began
    return Result(options.seed, problem, world.counts, world.now, spent, tuple(world.timeline.log))


def run_scenario(options: Options, script: Callable[[World], None] | None, *, trace: bool) -> Result:
    """Run a simulated cluster with a script, and judge the run.

    A failed assertion of the script is a problem, too.
    """
    world = World(options)
    world.timeline.tracing = trace
    if script is not None:
        script(world)
    try:
        world.run()
        problem = judge(world)
    except AssertionError as violation:
        problem = str(violation)
    return Result(options.seed, problem, world.counts, world.now, 0.0, tuple(world.timeline.log))


def judge(world: World) -> str:
    """Return the problem that a finished run shows; an empty text if there is none.

    A problem is a cluster that has not recovered in time, or a healthy resource that ended without a reason.
    """
    stuck = world.stuck()
    if stuck:
        return "progress: " + "; ".join(stuck)
    timeout_s = world.options.recovery_timeout_s
    disturbed_until = world.timeline.disturbed_until
    ended_at, longer_s = world.longer_lease_ended
    if ended_at > disturbed_until:  # the cluster had to wait for the lease of a node that was alone
        timeout_s += longer_s
    due_at = disturbed_until + timeout_s
    if due_at <= world.now and not 0.0 < world.recovered_at <= due_at:
        return (
            f"progress: the last fault ended at {disturbed_until:.3f} s, but all groups were online only at"
            f" {world.recovered_at:.3f} s; the limit is {timeout_s:.3f} s"
        )
    if world.checker.needless:
        return "needless outage: " + "; ".join(world.checker.needless[:3])
    return ""


def replay_command(seed: int, *, kind: str = "", broken_rule: str = "") -> str:
    """Return the command that runs the simulation of a seed again."""
    broken = f" --broken-rule {broken_rule}" if broken_rule else ""
    return f"scripts/simulate --seed {seed} --trace{kind and f' --{kind}'}{broken}"

"""Measure how fast simulated time passes for a cluster of five nodes. Prints one line per figure, with its target.

A figure is the number of simulated seconds per second of CPU time on one core. So other busy programs do not
affect it. "Quiet" is a cluster without faults. "Faulty" are clusters that are drawn from seeds, as `scripts/simulate`
draws them.
"""

from __future__ import annotations

import sys
from time import process_time

from simulator.options import Options
from simulator.random_cluster import draw
from simulator.run import run

from figures import exit_status, report, sized
from quorate.core.authority.timings import PROFILES

NODES = 5
SEEDS = range(sized(8, 1))
QUIET_S = sized(30.0, 5.0)
TARGET = 20
UNIT = "simulated s per s"


def speed(worlds: list[Options]) -> float:
    """Return the simulated seconds per second of CPU time, for all these clusters together."""
    began = process_time()
    virtual_s = 0.0
    for options in worlds:
        result = run(options)
        if result.problem:
            print(f"seed {options.seed}: {result.problem}")
        virtual_s += result.virtual_s
    return virtual_s / (process_time() - began)


def main() -> None:
    speed([Options(seed=0, nodes=NODES, end_s=2.0)])  # load and warm up everything first
    for name in ("default", "fast"):
        quiet = Options(seed=1, nodes=NODES, timings=PROFILES[name], end_s=QUIET_S)
        report(f"simulation without faults [{name}]", speed([quiet]), UNIT, TARGET, larger_is_better=True)
    faulty = [draw(seed, nodes=NODES) for seed in SEEDS]
    report(f"simulation with faults, {len(faulty)} seeds", speed(faulty), UNIT, TARGET, larger_is_better=True)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())

"""Each simulation with seeds that are new in each run of the soak, and with the seeds that once failed."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import pytest
from in_soak import SEED, first
from simulator import light_witness
from simulator.fenced_pair.runs import run_pair
from simulator.keep_running.runs import run_keep_running
from simulator.pauses import run_pauses
from simulator.random_cluster import (
    draw,
    draw_with_few_voters,
    draw_with_silences,
    draw_with_storage,
    draw_with_upgrades,
    draw_with_witness,
)
from simulator.replication import database
from simulator.run import run

from quorate.model.base import replace

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

SIMULATIONS: Final[dict[str, tuple[Callable[[int], object], int]]] = {
    "cluster": (lambda seed: run(draw(seed)).problem, 160),
    "silences": (lambda seed: run(draw_with_silences(seed)).problem, 90),
    "few_voters": (lambda seed: run(draw_with_few_voters(seed)).problem, 40),
    "wall_clocks": (lambda seed: run(replace(draw(seed), wall_step_s=7200.0)).problem, 20),
    "quorum_storage": (lambda seed: run(draw_with_storage(seed)).problem, 60),
    "witness_host": (lambda seed: run(draw_with_witness(seed)).problem, 30),
    "upgrades": (lambda seed: run(draw_with_upgrades(seed)).problem, 60),
    "light_witness": (lambda seed: light_witness.TwoAndWitness(seed).run(), 2000),
    "keep_running": (lambda seed: run_keep_running(seed).problem, 120),
    "pauses": (lambda seed: run_pauses(seed).problem, 80),
    "fenced_pair": (lambda seed: run_pair(seed).problem, 1500),
    "replicas": (lambda seed: database.ReplicatedDatabase(seed).run(), 10_000),
    "durability": (lambda seed: database.ReplicatedDatabase(seed, has_policy=True).run(), 5000),
}
"""A function that runs one seed, and returns or raises what went wrong; and the number of seeds in the soak."""
BATCHES: Final = 10

ONCE_FAILED: Final = [
    ("quorum_storage", 112758827),
    ("few_voters", 112758795),
    ("cluster", 610307559),
    ("cluster", 787128676),
    ("fenced_pair", 644521278),
    ("keep_running", 790541097),
    ("replicas", 537461039),
    ("cluster", 157505333),
    *(("upgrades", seed) for seed in range(157505313, 157505370, 10)),
    ("fenced_pair", 718895059),
    ("fenced_pair", 718893890),
    ("fenced_pair", 718893966),
    ("replicas", 718903031),
    ("silences", 211891665),
    ("cluster", 470081027),
    ("upgrades", 470080987),
    *(("cluster", seed) for seed in (0, 122, 42, 46, 93, 142, 172, 184, 186, 195, 223, 294, 376, 92)),
]
"""The newest first. Some of these failures also have their own test, because a seed gives another run when the drawing
changes: tests/core/authority/test_cluster_formation.py (122, 294, 376), test_connectivity.py (92), tests/node (93,
142), test_network_scenarios.py (470081027)."""


def check(simulation: str, seed: int) -> None:
    try:
        problem = SIMULATIONS[simulation][0](seed)
        assert not problem, problem
    except Exception as failure:
        failure.add_note(f"Add {(simulation, seed)} to ONCE_FAILED, and find the cause (docs/howto/simulate.md).")
        raise


@pytest.mark.soak
@pytest.mark.parametrize("batch", range(BATCHES))
@pytest.mark.parametrize("simulation", SIMULATIONS)
def test_every_guarantee_holds_with_new_seeds(simulation: str, batch: int) -> None:
    for seed in range(SEED + batch, SEED + SIMULATIONS[simulation][1], BATCHES):
        check(simulation, seed)


@pytest.mark.parametrize("case", first(0, ONCE_FAILED), ids=lambda case: f"{case[0]}-{case[1]}")
def test_every_guarantee_holds_with_each_seed_that_once_failed(case: tuple[str, int]) -> None:
    check(*case)

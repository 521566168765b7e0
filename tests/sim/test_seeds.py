"""Simulated clusters with random failures: every guarantee holds, and the runs use the rules (design §10)."""

from __future__ import annotations

import subprocess
import sys
from collections import Counter

import pytest
from simulator.random_cluster import draw, draw_with_silences
from simulator.run import replay_command, run

from quorate.model.base import replace

pytestmark = pytest.mark.slow


@pytest.mark.timeout(300)
def test_every_guarantee_holds_in_clusters_with_random_failures() -> None:
    counts: Counter[tuple[int, str]] = Counter()
    for seed in range(11, 60, 12):
        result = run(draw(seed))
        assert not result.problem, f"seed {seed}: {result.problem}; replay with: {replay_command(seed)}"
        counts += result.counts
    rules = {rule for rule, _ in counts}
    assert rules >= {1, 2, 3, 4, 5, 8, 10, 11, 13}, f"these seeds exercised only the rules {sorted(rules)}"


@pytest.mark.parametrize(
    ("seed", "branches"),
    [
        (9, {(15, "resource goes on"), (16, "wait for the other nodes")}),
        (1, {(17, "record a longer lease"), (17, "record a shorter lease")}),
        (2, {(15, "late thaw"), (15, "kill without thawing")}),
    ],
)
def test_every_guarantee_holds_during_network_outages_and_changes_of_the_lease(
    seed: int, branches: set[tuple[int, str]]
) -> None:
    result = run(draw_with_silences(seed))
    assert not result.problem
    assert result.counts.keys() >= branches


def test_same_seed_gives_the_same_run() -> None:
    first, second = run(draw(7, end_s=15.0), trace=True), run(draw(7, end_s=15.0), trace=True)
    assert first.log == second.log
    assert first.counts == second.counts


def test_same_seed_gives_the_same_run_in_every_process() -> None:
    """Each process orders sets of strings differently: seed 92 failed in a run of a thousand seeds, but not alone."""
    code = """if True:
        from simulator.random_cluster import draw
        from simulator.run import run
        print(run(draw(92, end_s=15.0), trace=True).log)"""
    histories = {
        subprocess.run(
            [sys.executable, "-c", code], env={"PYTHONHASHSEED": seed}, capture_output=True, check=True
        ).stdout
        for seed in ("0", "1")
    }
    assert len(histories) == 1


@pytest.mark.timeout(300)
@pytest.mark.parametrize("seed", range(2))
@pytest.mark.no_cover
def test_every_guarantee_holds_if_the_wall_clocks_of_the_nodes_are_hours_apart(seed: int) -> None:
    assert not run(replace(draw(seed), wall_step_s=7200.0)).problem

"""Simulated nodes replace their programs one after the other, alone and together with other faults (decision 0194)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import pytest
from in_soak import first
from simulator.random_cluster import draw_with_upgrades
from simulator.run import run

SHORT = (1, 17, 19)
"""Seeds of small clusters, which need little time."""


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seeds", first(1, [SHORT, *(range(begin, begin + 10) for begin in range(20, 220, 10))]))
def test_no_lease_ends_and_no_group_runs_twice_while_programs_are_replaced(seeds: Iterable[int]) -> None:
    counts: Counter[tuple[int, str]] = Counter()
    for seed in seeds:
        result = run(draw_with_upgrades(seed))
        assert not result.problem, f"seed {seed}: {result.problem}"
        counts += result.counts
    assert counts[(0, "sentinel program replaced")] > 5

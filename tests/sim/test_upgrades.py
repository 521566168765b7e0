"""Simulated nodes replace their programs one after the other, alone and together with other faults."""

from __future__ import annotations

from collections import Counter

import pytest
from simulator.random_cluster import draw_with_upgrades
from simulator.run import run

SHORT = (1, 17, 19)
"""Seeds of small clusters, which need little time."""


@pytest.mark.timeout(600)
def test_no_lease_ends_and_no_group_runs_twice_while_programs_are_replaced() -> None:
    counts: Counter[tuple[int, str]] = Counter()
    for seed in SHORT:
        result = run(draw_with_upgrades(seed))
        assert not result.problem, f"seed {seed}: {result.problem}"
        counts += result.counts
    assert counts[(0, "sentinel program replaced")] > 5

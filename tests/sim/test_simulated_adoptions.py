"""Simulated replicas whose data are replaced by a decision: no older copy returns, and every rule is needed."""

from __future__ import annotations

from collections import Counter

import pytest
from in_soak import SEED, first
from simulator.replication.adoption import AdoptingDatabase, BrokenAdoption
from simulator.replication.rules import Broke

CAUGHT_WITHIN = 300
ONCE_FAILED = range(88724571, 88726571)


@pytest.mark.slow
@pytest.mark.parametrize("seeds", first(1, [range(SEED, SEED + 40), range(SEED, SEED + 2000), ONCE_FAILED]))
def test_replicas_go_on_with_the_adopted_data_and_lose_no_later_change(seeds: range) -> None:
    counts = Counter[str]()
    for seed in seeds:
        database = AdoptingDatabase(seed)
        try:
            database.run()
        except Broke as broke:
            pytest.fail(f"seed {seed}: {broke}")
        counts.update(database.counts)
    assert all(counts[what] >= len(seeds) // 5 for what in ("adopted", "decided without a node", "got a new copy")), (
        counts
    )


@pytest.mark.parametrize("fault", BrokenAdoption, ids=lambda fault: fault.name.lower())
def test_simulation_notices_each_rule_of_an_adoption_that_is_left_out(fault: BrokenAdoption) -> None:
    for seed in range(CAUGHT_WITHIN):
        try:
            AdoptingDatabase(seed, fault).run()
        except Broke:
            AdoptingDatabase(seed).run()  # with all rules, the same seed finds no fault
            return
    pytest.fail(f"{CAUGHT_WITHIN} seeds have not noticed: {fault.value}")


def test_change_that_was_copied_before_the_decision_can_be_acknowledged_after_it() -> None:
    """A replica's confirmation reaches a deposed primary only after a failover and a decision."""
    AdoptingDatabase(88724930).run()

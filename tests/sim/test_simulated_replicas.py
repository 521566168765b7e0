"""Simulated replicas of a database: no acknowledged change is lost, and every rule is needed for that."""

from __future__ import annotations

from collections import Counter

import pytest
from simulator.replication.database import ReplicatedDatabase
from simulator.replication.rules import OF_POLICIES, Broke, Broken

pytestmark = pytest.mark.slow

BLOCK = 100
CAUGHT_WITHIN = 5000
NOTICED_BY = {
    Broken.NO_SEALS: 250,
    Broken.SEAL_IN_MEMORY: 430,
    Broken.OLD_GENERATIONS: 239,
    Broken.REBUILD_AT_ONCE: 595,
    Broken.NO_GUARD: 192,
    Broken.GIVEN_UP_COUNTS: 2691,
    Broken.PROOF_FOR_THE_OWNER_ALONE: 155,
    Broken.OTHERS_COUNT_AFTER_LOSS: 61,
    Broken.ANY_ANSWER_AFTER_LOSS: 1406,
    Broken.KEEPS_WAITING: 92,
    Broken.MEMBER_NEVER_RELEASED: 126,
    Broken.ABSENT_MEMBER_RELEASED: 29,
    Broken.NAMED_REPLICA_IGNORED: 96,
}
"""Seeds that showed the fault before. They run first; if they do not show it any more, all seeds run."""


def test_no_acknowledged_change_is_lost() -> None:
    counts = Counter[str]()
    for seed in range(BLOCK):
        database = ReplicatedDatabase(seed)
        try:
            database.run()
        except Broke as broke:
            pytest.fail(f"seed {seed}: {broke}")
        counts.update(database.counts)
    seldom = ("another primary", "got a new copy", "disk put back", "waited for answers")
    assert all(counts[what] >= BLOCK // 5 for what in seldom), counts
    assert counts["accepted a loss"], counts
    assert counts["discarded a diverged replica"], counts
    assert counts["went on by the setting"], counts


def test_every_choice_of_durability_keeps_its_promise_and_never_waits_for_ever() -> None:
    counts = Counter[str]()
    for seed in range(BLOCK // 2):
        database = ReplicatedDatabase(seed, has_policy=True)
        try:
            database.run()
        except Broke as broke:
            pytest.fail(f"seed {seed}: {broke}")
        counts.update(database.counts)
    assert counts["started without the required replicas"] >= BLOCK // 5, counts


@pytest.mark.parametrize("broken", Broken, ids=lambda broken: broken.name.lower())
def test_simulation_notices_each_rule_that_is_left_out(broken: Broken) -> None:
    for seed in (NOTICED_BY.get(broken, 0), *range(CAUGHT_WITHIN)):
        try:
            ReplicatedDatabase(seed, broken, has_policy=broken in OF_POLICIES).run()
        except Broke:
            ReplicatedDatabase(seed, has_policy=broken in OF_POLICIES).run()  # with all rules, the seed finds no fault
            return
    pytest.fail(f"{CAUGHT_WITHIN} seeds have not noticed: {broken.value}")

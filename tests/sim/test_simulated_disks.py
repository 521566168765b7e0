"""The Replicated Disk loses no acknowledged write, and needs no person, in random runs (decision 0267)."""

from __future__ import annotations

import pytest
from in_soak import SEED
from simulator.replicated_disk.broken import Broken
from simulator.replicated_disk.world import Violation, World

pytestmark = pytest.mark.slow

ONCE_FAILED = (387751374,)
"""The fake of DRBD gave a new disk only the noted blocks, and so missed those of an interrupted first start."""


@pytest.mark.parametrize("runs", [100, pytest.param(4000, marks=pytest.mark.soak)])
def test_no_acknowledged_write_is_lost_and_both_disks_become_equal(runs: int) -> None:
    worlds = list[World]()

    for seed in (*ONCE_FAILED, *range(SEED, SEED + runs)):
        worlds.append(World(seed))
        try:
            worlds[-1].run()
        except Violation as violation:
            violation.add_note(f"Add {seed} to ONCE_FAILED, and find the cause.")
            raise

    assert sum(len(world.acknowledged) for world in worlds) > 10 * runs
    assert sum(world.choices for world in worlds) > 2 * runs
    assert sum(world.equal_starts for world in worlds) > runs / 4


@pytest.mark.parametrize("broken", Broken, ids=lambda broken: broken.name)
def test_the_checks_notice_each_broken_rule(broken: Broken) -> None:
    def is_noticed(seed: int) -> bool:
        try:
            World(seed, broken).run()
        except Violation:
            return True
        return False

    assert any(map(is_noticed, range(1000)))

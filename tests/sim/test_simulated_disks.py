"""The Replicated Disk loses no acknowledged write, and needs no person, in random runs."""

from __future__ import annotations

from collections.abc import Iterator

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
    assert sum(world.waits_for_person for world in worlds) < runs / 8


@pytest.fixture(params=range(5))
def world(request) -> Iterator[World]:
    """A primary that relies on its standby."""
    made = World(request.param)
    made.recover()
    yield made
    for node in made.nodes.values():
        node.close()


def check_group_waits_and_loses_nothing(world) -> None:
    world.steps(2000)
    assert world.database.assignment.phase == "choose"
    world.recover()
    assert world.acknowledged <= world.owner.device.disk.blocks


def test_standby_that_has_crashed_with_a_failing_disk_waits_for_its_primary(world) -> None:
    primary = world.owner
    world.fail_disk_unnoted(world.nodes[3 - primary.number])
    world.reboot(primary)
    primary.is_on = False

    check_group_waits_and_loses_nothing(world)


@pytest.mark.parametrize("tells_peer", [True, False])
def test_primary_that_has_crashed_with_a_failing_disk_waits_for_its_standby(world, tells_peer) -> None:
    world.fail_disk_unnoted(world.owner, tells_peer=tells_peer)
    world.nodes[3 - world.owner.number].is_paused = True

    check_group_waits_and_loses_nothing(world)


def test_standby_that_has_lost_the_cache_of_its_disk_waits_for_its_primary(world) -> None:
    world.black_out(world.nodes[3 - world.owner.number])

    check_group_waits_and_loses_nothing(world)


def test_each_node_takes_over_alone_again_after_both_have_crashed(world) -> None:
    world.black_out(world.owner)
    for _ in range(2):
        world.recover()
        lost = world.owner
        world.reboot(lost)
        lost.is_on = False
        world.steps(2000)
        assert world.owner is not lost
        assert world.owner.takes_writes


@pytest.mark.parametrize("broken", Broken, ids=lambda broken: broken.name)
def test_the_checks_notice_each_broken_rule(broken: Broken) -> None:
    def is_noticed(seed: int) -> bool:
        try:
            World(seed, broken).run()
        except Violation:
            return True
        return False

    assert any(map(is_noticed, range(1000)))

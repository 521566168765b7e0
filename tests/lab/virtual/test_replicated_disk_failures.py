"""Random failures under a Replicated Disk, on two nodes with a witness host, and with no watchdog or fence device."""

from __future__ import annotations

import random
from collections.abc import Iterator

import pytest
from in_soak import SEED
from real_nodes.replicated_disks import FAILURES, WrittenDisk, written_disk
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES

pytestmark = ON_VIRTUAL_MACHINES
FAILURES_OF_ONE_RUN = 10


@pytest.fixture(scope="module")
def disk() -> Iterator[WrittenDisk]:
    with written_disk() as made:
        yield made


@pytest.mark.parametrize("name", random.Random(SEED).sample(sorted(FAILURES), FAILURES_OF_ONE_RUN))
def test_no_acknowledged_block_is_lost_and_nobody_has_to_act(disk: WrittenDisk, name: str) -> None:
    FAILURES[name](disk, disk.until_protected())

    assert disk.check_nothing_lost()


def test_both_disks_are_equal_at_the_end(disk: WrittenDisk) -> None:
    disk.check_disks_equal()

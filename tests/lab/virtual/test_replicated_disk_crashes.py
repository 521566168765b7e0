"""Both nodes of a Replicated Disk lose power, and the one that returns first lacks acknowledged writes."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from real_nodes.replicated_disks import FAILURES, WrittenDisk, written_disk
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES

pytestmark = ON_VIRTUAL_MACHINES

PROTECT_STATE_FILE = "file=$(readlink /run/quorate/drbd/minor-0/note); mount --bind -o ro $file $file"
"""Until the next boot, the node cannot note on its system disk that the replicated disk has failed."""


@pytest.fixture(scope="module")
def disk() -> Iterator[WrittenDisk]:
    with written_disk() as made:
        # After a cold start, the group would wait two minutes for its last owner, whatever the replicas say.
        made.machines.quorate("cluster", "set", "cluster_group_wait_delay_s=0")
        yield made


def check_group_waits_for_other_node(disk, stale) -> None:
    """Start the node that lacks writes, and then the other one."""
    machines, reported = disk.machines, len(disk.reports(stale))
    disk.lab.power_on(stale)

    def says_why() -> bool:
        return f"node{stale} has crashed" in machines.try_quorate("explain", "group", "files", on=stale).stdout

    machines.until("the group waits or runs", lambda: len(disk.reports(stale)) > reported or says_why(), 180.0)
    assert len(disk.reports(stale)) == reported, "the group runs without some acknowledged writes"
    disk.lab.power_on(3 - stale)
    assert disk.check_nothing_lost()


@pytest.mark.parametrize("role", ["standby", "primary"])
def test_node_that_could_not_note_the_failure_of_its_disk_waits_for_the_other(disk, role) -> None:
    machines, primary = disk.machines, disk.until_protected()
    failing = primary if role == "primary" else 3 - primary
    machines.run(failing, PROTECT_STATE_FILE)
    for number in (1, 2):  # this stretches the second in which the cluster has not reacted yet
        disk.lab.freeze(number, "host")
    machines.set_failing(failing, failing=True)
    disk.until_writing(primary)
    for number in (primary, 3 - primary):
        disk.lab.power_off(number)
    machines.set_failing(failing, failing=False)

    check_group_waits_for_other_node(disk, failing)


def test_standby_that_has_lost_the_cache_of_its_disk_waits_for_the_primary(disk) -> None:
    """The disks of a lab have no cache. So the test puts the earlier blocks back, but not DRBD's metadata."""
    machines, primary = disk.machines, disk.until_protected()
    size, file = int(machines.run(primary, "blockdev --getsize64 /dev/drbd0")), machines.disk_file(3 - primary)
    flushed = file.read_bytes()[:size]
    disk.until_writing(primary)
    for number in (3 - primary, primary):
        disk.lab.power_off(number)
    with file.open("r+b") as blocks:
        blocks.write(flushed)

    check_group_waits_for_other_node(disk, 3 - primary)


def test_node_that_has_crashed_earlier_takes_over_alone(disk) -> None:
    FAILURES["power of the primary"](disk, disk.until_protected())

    assert disk.check_nothing_lost()


def test_move_reaches_its_target_and_both_disks_are_equal(disk) -> None:
    primary = disk.until_protected()

    FAILURES["move"](disk, primary)

    assert disk.until_protected() == 3 - primary
    disk.check_disks_equal()

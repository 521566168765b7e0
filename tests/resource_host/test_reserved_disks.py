"""Reservations of the disks of resources, on a real SCSI target. Each node has a path of its own to the disk."""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from fakes.scsi_memory import MemoryTarget
from real_nodes.partitions import add_partition, delete_partition
from servers.iscsi_target import OpenDisk, Target, running_target, write

from quorate.adapters.scsi.commands import ScsiStatus
from quorate.adapters.scsi.shared_disk import SharedDisk
from quorate.resource_host.facilities.reservations import ScsiReservationManager
from quorate.sdk.facilities import HoldRefused
from quorate.sdk.reservations import CannotReserve, ReservedByOthers

pytestmark = [pytest.mark.root, pytest.mark.needs("iscsi")]

DISK = "/dev/disk"


@pytest.fixture
def target(tmp_path: Path) -> Iterator[Target]:
    with running_target(tmp_path) as made:
        yield made


@pytest.fixture
def partition(tmp_path: Path) -> Iterator[str]:
    """A partition of a loop device."""
    image = tmp_path / "image"
    image.write_bytes(bytes(1 << 20))
    words = ("losetup", "--find", "--show", str(image))
    disk = subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()
    try:
        add_partition(disk, 8)
        yield f"{disk}p1"
        delete_partition(disk)
    finally:
        subprocess.run(("losetup", "--detach", disk), check=True)


class Node:
    """A node with a connection to the disk."""

    def __init__(
        self, target: Target, resource_id: str = "data", lease_is_valid: Callable[[], bool] = lambda: True
    ) -> None:
        self.session = target.path("node")
        disk = OpenDisk(self.session)
        self.reservations = ScsiReservationManager(resource_id, lease_is_valid, lambda _: None, lambda _: disk)

    def can_write(self) -> bool:
        return write(self.session) == ScsiStatus.GOOD

    async def reserve(self) -> None:
        await self.reservations.reserve(DISK)

    async def release(self) -> None:
        await self.reservations.release(DISK)

    async def fault(self) -> str:
        return await self.reservations.fault(DISK)


async def test_node_that_takes_a_disk_over_locks_the_previous_owner_out(target: Target) -> None:
    one, two = Node(target), Node(target)
    await one.reserve()
    assert (one.can_write(), two.can_write(), await one.fault()) == (True, False, "")
    await two.reserve()
    assert (one.can_write(), two.can_write()) == (False, True)
    assert "lost its reservation" in await one.fault()
    await one.release()
    assert (one.can_write(), await two.fault()) == (False, ""), "the former owner releases only its own reservation"


async def test_released_disk_can_be_written_and_reserved_by_everybody(target: Target) -> None:
    one, two = Node(target), Node(target, "another resource")
    await one.reserve()
    await one.reserve()
    assert one.reservations.holds_all()
    await one.release()
    assert not one.reservations.holds_all()
    assert two.can_write()
    await two.reserve()
    assert not one.can_write()


async def test_disk_that_another_resource_has_reserved_is_refused(target: Target) -> None:
    one, two = Node(target), Node(target, "another resource")
    await one.reserve()
    with pytest.raises(ReservedByOthers):
        await two.reserve()
    assert one.can_write()


async def test_partition_is_not_reserved_and_stays_healthy(partition: str) -> None:
    """Its disk can have other partitions, which belong to other nodes."""
    reservations = ScsiReservationManager("data", lambda: True, lambda _: None)
    with pytest.raises(CannotReserve, match="is a partition"):
        await reservations.reserve(partition)
    assert await reservations.fault(partition) == ""
    assert not reservations.holds_all()


async def test_node_without_a_lease_leaves_the_reservation_of_the_owner(target: Target) -> None:
    one, two = Node(target), Node(target, lease_is_valid=lambda: False)
    await one.reserve()
    with pytest.raises(HoldRefused):
        await two.reserve()
    assert one.can_write()


async def test_node_that_was_suspended_while_it_starts_does_not_lock_the_new_owner_out(target: Target) -> None:
    previous, new = Node(target), Node(target)
    await previous.reserve()

    def let_new_owner_take_the_disk() -> bool:
        """Return True: the lease was valid when the node looked at it, just before the machine was suspended."""
        path = SharedDisk(OpenDisk(new.session))
        path.take(1, path.reservation().key)
        return True

    with pytest.raises(HoldRefused):
        await Node(target, lease_is_valid=let_new_owner_take_the_disk).reserve()
    assert new.can_write()


async def test_disk_that_fails_in_the_middle_of_a_takeover_is_not_used_and_the_key_goes_again() -> None:
    """CannotReserve would let the resource start, and a multipath disk accepts the writes of every path with a key."""
    target = MemoryTarget()
    previous, new = (OpenDisk(target.path(""), target.path("")) for _ in range(2))
    await ScsiReservationManager("data", lambda: True, lambda _: None, lambda _: previous).reserve(DISK)

    def pull_cables_after_the_registration() -> None:
        for path in new.paths:
            path.is_plugged = len(target.keys) < 4

    for path in new.paths:
        path.before = pull_cables_after_the_registration
    reservations = ScsiReservationManager("data", lambda: True, lambda _: None, lambda _: new)
    with pytest.raises(HoldRefused, match="has failed while"):
        await reservations.reserve(DISK)
    for path in new.paths:
        path.before, path.is_plugged = lambda: None, True
    await reservations.release(DISK)
    assert (previous.writes(), new.writes()) == ({True}, {False})

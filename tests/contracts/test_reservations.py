"""Persistent reservations on a real SCSI target and on its fake, over one path and over several."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from fakes.scsi_memory import MemoryTarget
from servers.iscsi_target import OpenDisk, Target, running_target, write

from quorate.adapters.scsi import commands
from quorate.adapters.scsi.commands import ReservationConflict, ReservationType
from quorate.adapters.scsi.reservations import ReservationClient
from quorate.adapters.scsi.shared_disk import SharedDisk

ONE, TWO, THREE = 0x0001_0000_0000_0001, 0x0002_0000_0000_0001, 0xFFFF_FFFF_FFFF_FFFF


@pytest.fixture(params=["twin", pytest.param("tgt", marks=[pytest.mark.root, pytest.mark.needs("iscsi")])])
def target(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Target | MemoryTarget]:
    if request.param == "twin":
        yield MemoryTarget()
        return
    with running_target(tmp_path) as made:
        yield made


def registered_keys(target_path: commands.ScsiTransport) -> set[int]:
    return set(ReservationClient(target_path).keys())


def test_a_fresh_disk_has_neither_keys_nor_a_reservation(target: Target) -> None:
    path = target.path("one")
    assert registered_keys(path) == set()
    assert ReservationClient(path).reservation().key == 0


def test_each_path_has_its_own_key_and_can_register_again(target: Target) -> None:
    path = target.path("one")
    one, two = ReservationClient(path), ReservationClient(target.path("two"))
    one.register(ONE)
    one.register(ONE)
    two.register(TWO)
    assert registered_keys(path) == {ONE, TWO}
    two.register(THREE)
    assert registered_keys(path) == {ONE, THREE}
    two.register(0)
    assert registered_keys(path) == {ONE}


def test_one_path_has_the_reservation_and_no_other_path_can_write(target: Target) -> None:
    path_one, path_two, path_three = target.path("one"), target.path("two"), target.path("three")
    one, two = ReservationClient(path_one), ReservationClient(path_two)
    one.register(ONE)
    one.reserve(ONE)
    one.reserve(ONE)
    held = two.reservation()
    assert (held.key, held.type) == (ONE, ReservationType.HOLDER)
    two.register(TWO)
    with pytest.raises(ReservationConflict):
        two.reserve(TWO)
    assert write(path_one) == commands.ScsiStatus.GOOD
    assert write(path_two) == commands.ScsiStatus.RESERVATION_CONFLICT, "its key is registered, but has no reservation"
    assert write(path_three) == commands.ScsiStatus.RESERVATION_CONFLICT
    one.release(ONE)
    two.reserve(TWO)
    assert one.reservation().key == TWO


def test_preemption_takes_the_reservation_and_blocks_the_previous_holder(target: Target) -> None:
    path_one, path_two = target.path("one"), target.path("two")
    one, two = ReservationClient(path_one), ReservationClient(path_two)
    one.register(ONE)
    one.reserve(ONE)
    two.register(TWO)
    two.preempt(TWO, ONE)
    assert two.reservation().key == TWO
    assert registered_keys(path_two) == {TWO}
    assert write(path_one) == commands.ScsiStatus.RESERVATION_CONFLICT
    assert write(path_two) == commands.ScsiStatus.GOOD
    with pytest.raises(ReservationConflict):
        one.reserve(ONE)


def test_path_without_a_registered_key_cannot_preempt_a_reservation(target: Target) -> None:
    one, two = ReservationClient(target.path("one")), ReservationClient(target.path("two"))
    one.register(ONE)
    one.reserve(ONE)
    with pytest.raises(ReservationConflict):
        two.preempt(TWO, ONE)
    assert one.reservation().key == ONE


def test_holder_keeps_the_reservation_when_it_registers_its_next_key(target: Target) -> None:
    """The holder of a device renews its claim in this way: it registers the next key."""
    path = target.path("two")
    one, two = ReservationClient(target.path("one")), ReservationClient(path)
    one.register(ONE)
    one.reserve(ONE)
    one.change_key(ONE, ONE + 1)
    assert registered_keys(path) == {ONE + 1}
    assert two.reservation().key == ONE + 1
    with pytest.raises(ReservationConflict):
        one.change_key(ONE, ONE + 2)


def two_paths(target: Target, name: str) -> OpenDisk:
    return OpenDisk(target.path(name), target.path(name))


def test_owner_writes_on_all_its_paths_and_the_previous_owner_on_none(target: Target) -> None:
    one, two, single = two_paths(target, "one"), two_paths(target, "two"), OpenDisk(target.path("single"))
    SharedDisk(one).take(ONE, 0)
    assert (one.writes(), two.writes(), SharedDisk(one).verify_reservation(ONE)) == ({True}, {False}, True)
    SharedDisk(two).take(TWO, ONE)
    assert not SharedDisk(one).verify_reservation(ONE)
    SharedDisk(one).release(ONE)
    assert (one.writes(), two.writes()) == ({False}, {True})
    SharedDisk(single).take(THREE, TWO)
    assert (two.writes(), single.writes()) == ({False}, {True})
    SharedDisk(one).take(ONE, THREE)
    assert (one.writes(), single.writes()) == ({True}, {False})


@pytest.mark.parametrize("failed", [0, 1])
def test_path_that_is_down_at_the_takeover_is_used_only_after_it_has_the_key(target: Target, failed: int) -> None:
    disk = two_paths(target, "one")
    disk.paths[failed].is_plugged = False
    SharedDisk(disk).take(ONE, 0)
    assert SharedDisk(disk).verify_reservation(ONE)
    assert (disk.writes(), disk.paths[failed].is_enabled) == ({True}, False)
    disk.paths[failed].is_plugged, disk.paths[1 - failed].is_plugged = True, False
    assert SharedDisk(disk).verify_reservation(ONE)
    assert (disk.writes(), disk.paths[failed].is_enabled) == ({True}, True)


@pytest.mark.parametrize("failed", [0, 1])
def test_others_see_each_new_key_whichever_path_has_failed(target: Target, failed: int) -> None:
    one, two = two_paths(target, "one"), two_paths(target, "two")
    first = ONE << 4
    SharedDisk(one, 4).take(first, 0)
    one.paths[failed].is_plugged = False
    for key in (first, first + 1):
        SharedDisk(one, 4).renew(key, key + 1)
        assert SharedDisk(two, 4).keys_of_owner(first) == {first, key + 1}
        assert (one.writes(), one.paths[failed].is_enabled) == ({True}, True), "writes may wait on the failed path"
    SharedDisk(two, 4).take(TWO, SharedDisk(two).reservation().key)
    assert one.writes() == {False}, "the failed path had an older key"


@pytest.mark.parametrize("failed", [0, 1])
def test_path_that_returns_gets_the_new_key_without_a_pause_in_its_use(target: Target, failed: int) -> None:
    disk, first = two_paths(target, "one"), ONE << 4
    SharedDisk(disk, 4).take(first, 0)
    disk.paths[failed].is_plugged = False
    SharedDisk(disk, 4).renew(first, first + 1)
    disk.paths[failed].is_plugged = True
    disk.paths[failed].disable = lambda: pytest.fail("it may be the only path")
    SharedDisk(disk, 4).renew(first + 1, first + 2)
    assert SharedDisk(disk).keys() == (first + 2, first + 2)


@pytest.mark.parametrize("failed", [0, 1])
@pytest.mark.parametrize("new_key", [TWO, 0])
def test_owner_hands_over_or_releases_although_a_failed_path_has_an_older_key(
    target: Target, failed: int, new_key: int
) -> None:
    disk, first = two_paths(target, "one"), ONE << 4
    SharedDisk(disk, 4).take(first, 0)
    disk.paths[failed].is_plugged = False
    SharedDisk(disk, 4).renew(first, first + 1)
    held = SharedDisk(disk).reservation().key
    if new_key:
        SharedDisk(disk, 4).hand_over(held, new_key)
    else:
        SharedDisk(disk, 4).release(held)
    assert (SharedDisk(disk).reservation().key, disk.keys_of_new_paths) == (new_key, None)


@pytest.mark.parametrize("failed", [0, 1])
def test_disk_is_free_after_a_release_whichever_path_has_failed(target: Target, failed: int) -> None:
    disk = two_paths(target, "one")
    SharedDisk(disk).take(ONE, 0)
    disk.paths[failed].is_plugged = False
    SharedDisk(disk).release(ONE)
    assert (SharedDisk(disk).keys(), SharedDisk(disk).reservation().key) == ((), 0)

"""A previous owner can write on no path, at whatever moment it is suspended.

Each test stops one node before one of its steps, lets the other node do all its work, and continues. It does so for
every step, and for every set of cables that are pulled. The checker only tries to write.
"""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Callable, Iterator
from typing import override

import pytest
from fakes.scsi_memory import MemoryTarget
from servers.iscsi_target import Cable, OpenDisk

from quorate.adapters.scsi.commands import ReservationConflict
from quorate.adapters.scsi.new_paths import register_unused_path
from quorate.adapters.scsi.shared_disk import SharedDisk

PREVIOUS, NEW, COUNTER_BITS = 0x100, 0x200, 4
CABLES = [plugged for plugged in itertools.product((True, False), repeat=3) if any(plugged)]
Kind = type[SharedDisk]


def plug(disk: OpenDisk, cables: tuple[bool, ...]) -> None:
    for path, is_plugged in zip(disk.paths, cables, strict=True):
        path.is_plugged = is_plugged


class Scenario:
    """An owner that has taken the disk and raised its beat with some cables, and has other cables now."""

    def __init__(self, kind: Kind, cables: tuple[tuple[bool, ...], ...], beat: int) -> None:
        target = MemoryTarget()
        self.previous, self.new = (OpenDisk(*(target.path("") for _ in range(count))) for count in (3, 2))
        self.kind, self.beat, self.is_taken, self.has_written = kind, beat, False, False
        plug(self.previous, cables[0])
        kind(self.previous, COUNTER_BITS).take(PREVIOUS, 0)
        plug(self.previous, cables[1])
        self.renew(PREVIOUS)
        plug(self.previous, cables[2])
        self.seen = SharedDisk(self.new).reservation().key

    def renew(self, key: int = 0) -> None:
        key = key or PREVIOUS + self.beat
        with contextlib.suppress(ReservationConflict):
            self.kind(self.previous, COUNTER_BITS).renew(key, key + self.beat)

    def take(self) -> None:
        with contextlib.suppress(ReservationConflict):
            self.kind(self.new, COUNTER_BITS).take(NEW, self.seen)
            self.is_taken = True

    def check(self) -> None:
        self.has_written |= self.is_taken and True in self.previous.writes()

    def interrupt(self, disk: OpenDisk, work: Callable[[], None], step: int, other_work: Callable[[], None]) -> bool:
        """Do `other_work` before a step of `work`. Return False if `work` has fewer steps."""
        steps = itertools.count()

        def before() -> None:
            if next(steps) == step:
                other_work()
            self.check()

        for path in disk.paths:
            path.before = before
        work()
        self.check()
        return next(steps) > step


def scenarios(kind: Kind) -> Iterator[Scenario]:
    """Yield every scenario after its end. A beat of 0 is a data disk, and 1 is a quorum disk."""
    for cables, beat, previous_waits in itertools.product(itertools.product(CABLES, repeat=3), (0, 1), (True, False)):
        if not cables[0][0] or cables[0][1] < cables[0][2]:  # the others only have the paths in another order
            continue
        for step in itertools.count():
            scenario = Scenario(kind, cables, beat)
            if previous_waits:
                was_interrupted = scenario.interrupt(scenario.previous, scenario.renew, step, scenario.take)
            else:
                was_interrupted = scenario.interrupt(scenario.new, scenario.take, step, scenario.renew)
            if not was_interrupted:
                break
            yield scenario


@pytest.mark.slow
def test_previous_owner_never_writes_after_a_takeover_and_the_new_owner_does() -> None:
    taken = 0
    for scenario in scenarios(SharedDisk):
        assert not scenario.has_written
        assert scenario.is_taken or scenario.beat, "only a holder that raises its beat can keep the disk"
        assert scenario.new.writes() == {True} or not scenario.is_taken
        taken += scenario.is_taken
    assert taken > 1000


class LeavesOtherKeys(SharedDisk):
    @override
    def _preempt_other_keys(self, key: int) -> bool:
        return self.reservation().key == key


class RegistersPathsInUse(SharedDisk):
    def __init__(self, disk: OpenDisk, counter_bits: int) -> None:
        super().__init__(disk, counter_bits)
        for path in disk.paths:
            path.disable = lambda: None


class LooksOnlyBeforeItRegisters(SharedDisk):
    _has_looked = False

    @override
    def _require_reservation(self, key: int) -> None:
        if not self._has_looked:
            super()._require_reservation(key)
        self._has_looked = True


@pytest.mark.parametrize("broken", [LeavesOtherKeys, RegistersPathsInUse, LooksOnlyBeforeItRegisters])
def test_previous_owner_writes_if_one_of_the_three_rules_is_broken(broken: Kind) -> None:
    assert any(scenario.has_written for scenario in scenarios(broken))


def test_path_gets_no_key_and_owner_keeps_the_disk_if_multipathd_does_not_respond() -> None:
    def fail() -> None:
        raise ConnectionRefusedError

    target = MemoryTarget()
    disk = OpenDisk(target.path(""), target.path(""))
    disk.paths[1].is_plugged, disk.paths[1].disable = False, fail
    SharedDisk(disk).take(PREVIOUS, 0)
    disk.paths[1].is_plugged = True
    assert (SharedDisk(disk).verify_reservation(PREVIOUS), SharedDisk(disk).keys()) == (True, (PREVIOUS,))


def test_disk_without_a_working_path_is_an_error_and_no_lost_reservation() -> None:
    target = MemoryTarget()
    disk = OpenDisk(target.path(""), target.path(""))
    SharedDisk(disk).take(PREVIOUS, 0)
    plug(disk, (False, False))
    with pytest.raises(OSError, match="pulled"):
        SharedDisk(disk).verify_reservation(PREVIOUS)
    assert disk.writes() == {True}, "the paths stay enabled, so that waiting writes go on when a cable is back"


def test_owner_goes_on_over_a_path_that_returns_when_the_last_path_with_a_key_fails() -> None:
    target = MemoryTarget()
    disk = OpenDisk(target.path(""), target.path(""))
    plug(disk, (True, False))
    SharedDisk(disk, COUNTER_BITS).take(PREVIOUS, 0)
    plug(disk, (False, True))
    SharedDisk(disk, COUNTER_BITS).renew(PREVIOUS, PREVIOUS + 1)
    assert (disk.writes(), [path.is_enabled for path in disk.paths]) == ({True}, [True, True])


@pytest.mark.parametrize("takeover_before_command", range(5))
def test_new_path_can_write_only_if_its_node_is_still_the_owner(takeover_before_command: int) -> None:
    target = MemoryTarget()
    owner, other = (OpenDisk(target.path(""), target.path("")) for _ in range(2))
    SharedDisk(owner).take(PREVIOUS, 0)
    new_path, commands = Cable(target.path("")), itertools.count()

    def before() -> None:
        if next(commands) == takeover_before_command:
            SharedDisk(other).take(NEW, PREVIOUS)

    new_path.before = before
    assert owner.keys_of_new_paths is not None
    register_unused_path(new_path, owner.keys_of_new_paths)
    assert OpenDisk(new_path.session).writes() == owner.writes() == {takeover_before_command >= 3}

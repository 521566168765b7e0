"""A path that does not respond delays neither the commands on other paths nor the heartbeat of a quorum disk."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Hashable, Iterator
from pathlib import Path

import pytest
from fakes.scsi_memory import MemoryTarget
from servers.iscsi_target import Cable, OpenDisk

from quorate.adapters.scsi.commands import ScsiTransport
from quorate.adapters.scsi.new_paths import set_udev_rule
from quorate.adapters.scsi.reservations import KeyPattern, ReservationClient
from quorate.adapters.scsi.shared_disk import SharedDisk
from quorate.adapters.scsi.silent_paths import WatchedPath

KEY, COUNTER_BITS = 0x100, 4


class Paths:
    """Four paths to one disk. A command waits until its path is `responsive`."""

    def __init__(self, probe_delay_s: float) -> None:
        target = MemoryTarget()
        self.cables = [Cable(target.path("")) for _ in range(4)]
        self.responsive = [threading.Event() for _ in self.cables]
        for cable, responsive in zip(self.cables, self.responsive, strict=True):
            responsive.set()
            cable.before = responsive.wait
        by_name: dict[Hashable, ScsiTransport] = {cable: cable for cable in self.cables}
        self.disk = OpenDisk(*(WatchedPath(cable, by_name, probe_delay_s) for cable in self.cables))


@contextlib.contextmanager
def silent(paths: Paths, *numbers: int) -> Iterator[None]:
    for number in numbers:
        paths.responsive[number].clear()
    try:
        yield
    finally:
        for number in numbers:
            paths.responsive[number].set()


@pytest.mark.parametrize("numbers", [(0,), (3,), (0, 1, 2), (1, 2, 3)])
def test_owner_renews_its_key_while_other_paths_are_silent(numbers: tuple[int, ...]) -> None:
    paths = Paths(probe_delay_s=0.05)
    SharedDisk(OpenDisk(*paths.cables), COUNTER_BITS).take(KEY, 0)
    with silent(paths, *numbers):
        for key in range(KEY, KEY + 3):
            SharedDisk(paths.disk, COUNTER_BITS).renew(key, key + 1)
        assert KEY + 3 in SharedDisk(paths.disk).keys()  # noqa: SIM118
    assert OpenDisk(*paths.cables).writes() == {True}, "no path has lost its key, so waiting writes can go on"


def test_command_gets_its_response_if_the_disk_is_slow_on_all_paths() -> None:
    paths = Paths(probe_delay_s=0)
    with silent(paths, 0, 1, 2, 3):
        other = paths.responsive[1].wait

        def respond_on_first_path() -> None:
            paths.responsive[0].set()
            other()

        paths.cables[1].before = respond_on_first_path
        assert ReservationClient(paths.disk.paths[0]).keys() == ()


def test_udev_rule_exists_only_while_asked_for_and_a_device_cannot_change_it(tmp_path: Path) -> None:
    set_udev_rule("36001", KeyPattern(7, 16), tmp_path)
    set_udev_rule('x", RUN+="evil', KeyPattern(7, 16), tmp_path)
    (rule,) = tmp_path.iterdir()
    assert 'ENV{ID_SERIAL}=="36001"' in rule.read_text()
    assert "'quorate.adapters.scsi.new_paths' '%k' '7' '16'" in rule.read_text()
    set_udev_rule("36001", None, tmp_path)
    assert not list(tmp_path.iterdir())

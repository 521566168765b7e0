"""A node finds its nearly full disks, on a real file system."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from quorate.model.quorum.store_member import FullDisk
from quorate.node.tasks.disk_space import full_disks

pytestmark = pytest.mark.root

PERCENT_BYTES = 1 << 16


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    options = f"size={100 * PERCENT_BYTES},nr_inodes=100"
    subprocess.run(("mount", "-t", "tmpfs", "-o", options, "tmpfs", tmp_path), check=True)
    yield tmp_path
    subprocess.run(("umount", tmp_path), check=True)


def test_warning_begins_at_90_percent_and_ends_below_88(disk: Path) -> None:
    (disk / "log").mkdir()
    found, warned = [], list[str]()
    for percent in (89, 90, 100, 88, 87):
        (disk / "filler").write_bytes(bytes(percent * PERCENT_BYTES))
        full = full_disks((disk / "missing", disk, disk / "log"), warned)
        warned = [one.folder for one in full]
        found.append([one.percent for one in full])
    assert found == [[], [90], [100], [88], []]


def test_disk_without_free_inodes_is_full(disk: Path) -> None:
    for number in range(94):
        (disk / str(number)).touch()
    assert full_disks((disk,)) == (FullDisk(folder=str(disk), percent=95, of_inodes=True),)

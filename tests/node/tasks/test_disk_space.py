"""A node finds its nearly full disks, on a real file system."""

from __future__ import annotations

import os
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path, PosixPath
from typing import override

import pytest
from in_memory.task_context import GivenContext

from quorate.model.quorum.store_member import NearlyFullDisk
from quorate.model.resources.workload import ResourceSpec
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.node.tasks.monitoring.disk_space import (
    DATA_DISK_ENOUGH_FREE_BYTES,
    DiskSpaceTask,
    data_directories,
    find_nearly_full_disks,
)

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
        full = find_nearly_full_disks((disk / "missing", disk, disk / "log"), warned)
        warned = [one.directory for one in full]
        found.append([one.percent for one in full])
    assert found == [[], [90], [100], [88], []]


def test_disk_without_free_inodes_is_full(disk: Path) -> None:
    for number in range(94):
        (disk / str(number)).touch()
    assert find_nearly_full_disks((disk,)) == (NearlyFullDisk(directory=str(disk), percent=95, of_inodes=True),)


def test_directories_of_databases_and_of_disks_are_watched_but_not_those_of_servers() -> None:
    specs = [
        ResourceSpec(id="1", name="db", type="postgresql", group="g", stored_properties={"data_directory": "/db"}),
        ResourceSpec(id="2", name="cache", type="redis", group="g"),
        *(
            ResourceSpec(
                id=name,
                name=name,
                type="file_system",
                group="g",
                stored_properties={"device": device, "mount_point": f"/{name}"},
            )
            for name, device in (("disk", "LABEL=a"), ("nfs", "server:/a"))
        ),
    ]
    found = data_directories(specs, InstalledTypes())
    assert found == {Path("/db"): "db", Path("/var/lib/redis/quorate"): "cache", Path("/disk"): "disk"}


async def test_disk_that_hangs_gets_one_request_and_hides_no_other_disk(disk: Path) -> None:
    answers, questions = threading.Event(), list[bool]()

    class Hanging(PosixPath):
        @override
        def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
            questions.append(follow_symlinks)
            answers.wait()
            raise TimeoutError

    (disk / "filler").write_bytes(bytes(95 * PERCENT_BYTES))
    task = DiskSpaceTask(GivenContext(), InstalledTypes)
    try:
        found = [
            await task._check_directories((one,), "db", DATA_DISK_ENOUGH_FREE_BYTES)
            for one in (Hanging("/a"), Hanging("/a"), disk)
        ]
    finally:
        answers.set()
    assert found == [[], [], [NearlyFullDisk(directory=str(disk), percent=95, resource="db")]]
    assert len(questions) == 1

"""The reservation of a real SCSI disk keeps other machines out during a trial, and the trial leaves nothing behind."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from real_nodes.partitions import add_partition, delete_partition
from servers.iscsi_target import OpenDisk, running_target

from quorate.adapters.scsi.shared_disk import SharedDisk
from quorate.node.validation.shared_disks import ReservationTest, disk_busy_reason, reservation_key

pytestmark = [pytest.mark.root, pytest.mark.needs("iscsi")]

SECRET = "5f" * 16


@pytest.mark.parametrize("paths", [1, 2])
def test_second_machine_sees_the_reservation_and_is_refused_until_the_first_one_ends(
    tmp_path: Path, paths: int
) -> None:
    with running_target(tmp_path) as target:
        disks = [OpenDisk(*(target.path(name) for _ in range(paths))) for name in ("one", "two")]
        first, second = (ReservationTest(["disk"], SECRET, own, lambda _, own=own: disks[own]) for own in range(2))
        assert second.try_reserve() == {"disk": "not_seen"}
        assert first.hold() == {"disk": "held"}
        assert second.try_reserve() == {"disk": "refused"}
        copy = ReservationTest(["disk"], SECRET, 2, lambda _: disks[0])
        assert copy.try_reserve() == {"disk": "taken"}, (
            "the disk takes a copy of the first machine for the first machine"
        )
        assert "have registered these keys: 0x5f" in disk_busy_reason("disk", lambda _: disks[1])
        assert reservation_key("disk", lambda _: disks[1]) == f"{(int(SECRET[:14], 16) << 8 | 1) >> 16:x}"
        second.close()
        assert SharedDisk(disks[1]).keys(), "only the first machine removes its key"
        first.close()
        assert (SharedDisk(disks[1]).keys(), SharedDisk(disks[1]).reservation().key) == ((), 0)
        assert disk_busy_reason("disk", lambda _: disks[1]) == ""


def test_disk_with_a_mounted_partition_is_not_reserved(tmp_path: Path) -> None:
    image = tmp_path / "image"
    image.write_bytes(bytes(4 << 20))
    disk = _output("losetup", "--find", "--show", str(image))
    try:
        add_partition(disk, 8000)
        assert "is mounted" not in disk_busy_reason(disk)
        assert "only a whole disk" in disk_busy_reason(f"{disk}p1")
        _output("mkfs.ext4", "-q", f"{disk}p1")
        _output("mount", f"{disk}p1", str(tmp_path))
        try:
            assert "is mounted" in disk_busy_reason(disk)
        finally:
            _output("umount", str(tmp_path))
            delete_partition(disk)
    finally:
        _output("losetup", "--detach", disk)


def _output(*words: str) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()

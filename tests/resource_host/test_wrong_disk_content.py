"""If a disk cannot be mounted, the error says what it contains. A file stands for the disk."""

from __future__ import annotations

import struct
from pathlib import Path

import pytest

from quorate.resource_host.facilities.mounts import diagnose_file_system_type

EXT2 = {1024: struct.pack("<II", 16, 2048), 1080: b"\x53\xef"}
SWAP = {1024: struct.pack("<II", 1, 511), 4086: b"SWAPSPACE2"}
PARTITIONS = {446: struct.pack("<B3xB3xII", 0, 0x83, 2048, 2048), 510: b"\x55\xaa"}


@pytest.mark.parametrize(
    ("content", "wanted", "said"),
    [
        ({}, "xfs", "it has no file system. Check that it is the right disk. If it is new, format it with mkfs.xfs"),
        (EXT2, "xfs", "it has the file system ext2, not xfs. If it is the right disk, set file_system=ext4"),
        (EXT2, "ext4", ""),
        (SWAP, "ext4", "it contains swap, not ext4. Check that it is the right disk"),
        (PARTITIONS, "ext4", "it has partitions; set device to one of them"),
    ],
)
async def test_error_says_what_the_disk_has_and_what_helps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, content: dict[int, bytes], wanted: str, said: str
) -> None:
    monkeypatch.setattr("quorate.adapters.disk_ids.DISK_PROBE_TIMEOUT_S", 120.0)
    disk = bytearray(2 << 20)
    for place, data in content.items():
        disk[place : place + len(data)] = data
    (tmp_path / "disk").write_bytes(disk)
    assert await diagnose_file_system_type(str(tmp_path / "disk"), wanted) == said


async def test_disk_that_cannot_be_read_is_not_called_empty(tmp_path: Path) -> None:
    assert await diagnose_file_system_type(str(tmp_path / "missing"), "ext4") == ""

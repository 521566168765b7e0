"""Partitions of loop devices, without a partition table. Debian 13 has no `addpart`."""

from __future__ import annotations

import ctypes
import fcntl
import struct
from pathlib import Path

_BLKPG, _ADD, _DELETE = 0x1269, 1, 2
_SECTOR_BYTES = 512


def add_partition(disk: str, sectors: int) -> None:
    """Give the disk its first partition, which begins at sector 8."""
    _change(disk, _ADD, sectors)


def delete_partition(disk: str) -> None:
    _change(disk, _DELETE, 0)


def _change(disk: str, operation: int, sectors: int) -> None:
    partition = ctypes.create_string_buffer(struct.pack("qqi132x", 8 * _SECTOR_BYTES, sectors * _SECTOR_BYTES, 1))
    with Path(disk).open("rb") as device:
        fcntl.ioctl(device, _BLKPG, struct.pack("iiiP", operation, 0, len(partition), ctypes.addressof(partition)))

"""Resolve a path, `UUID=…` or `LABEL=…` to a block device.

UUIDs and labels are read from the disks themselves, not from udev. Its symlinks in /dev/disk are missing if another
node created the file system, and point to an arbitrary disk if several have the same name.
"""

from __future__ import annotations

import errno
import os
from pathlib import Path
from typing import Final

from quorate.adapters.file_systems import device_number
from quorate.files.mounts import SOURCE_TAG_PREFIXES
from quorate.files.paths import locate_file
from quorate.runtime.child_programs import ChildProgram

BLKID_TIMEOUT_S: Final = 10.0
"""The timeout for blkid to scan all disks."""
_NOT_FOUND: Final = 2


async def find_device(name: str) -> str:
    """Return the kernel's path for a block device.

    Raises FileNotFoundError if this machine has no such device now, and OSError for other problems: a symlink that an
    unprivileged user controls, or several disks with this name.
    """
    found = await _devices_with(name) if name.startswith(SOURCE_TAG_PREFIXES) else [name]
    if not found:
        raise FileNotFoundError(errno.ENOENT, "no disk has this name")
    if len(found) > 1:
        raise OSError(errno.ENOTUNIQ, f"several disks have this name: {', '.join(found)}. Give the path of one of them")
    with locate_file(found[0]) as location:
        device_number(path := location.path)
    return path


async def _devices_with(tag: str) -> list[str]:
    """Return the devices with this UUID or label, except those that are components of another device."""
    command = ("blkid", "--cache-file", os.devnull, "--output", "device", "--match-token", tag)
    result = await ChildProgram(command, timeout_s=BLKID_TIMEOUT_S).run()
    if result.status is None:
        message = "a disk of this node does not respond to the search. A name below /dev/disk/by-id needs no search"
        raise OSError(errno.EIO, message)
    if result.status not in {0, _NOT_FOUND}:
        raise OSError(errno.EIO, f"blkid {result.summary}")
    return sorted(device for device in os.fsdecode(result.output).splitlines() if not _has_holders(device))


def _has_holders(device: str) -> bool:
    number = device_number(device)
    return any(Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").glob("holders/*"))

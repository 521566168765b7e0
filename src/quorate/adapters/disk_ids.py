"""Identify disks: read the UUID of a file system or LVM physical volume, and find the disks of a volume group.

Unlike a device name, the UUID is the same on all nodes.
"""

from __future__ import annotations

from typing import Final

from quorate.adapters.file_systems import drop_cache
from quorate.runtime.child_programs import ChildProgram

BLKID_PATH: Final = "/sbin/blkid"
DISK_PROBE_TIMEOUT_S: Final = 10.0
"""Seconds that a caller should wait for the disk."""
BLKID_TIMEOUT_S: Final = 60.0
LVM_PATH: Final = "/sbin/lvm"
LVM_TIMEOUT_S: Final = 5.0


def read_blkid_tag(device: str, tag: str) -> str:
    """Probe a block device for a blkid tag such as `UUID` or `TYPE`. Return "" if it has none.

    May raise OSError. Can block indefinitely on the disk, so call it in a thread.
    """
    drop_cache(device)
    argv = (BLKID_PATH, "--probe", "--match-tag", tag, "--output", "value", device)
    # Keep the thread busy while blkid is stuck in the kernel. Otherwise each call would add another process.
    ended = ChildProgram(argv, timeout_s=BLKID_TIMEOUT_S, must_reap=True).run_blocking()
    if ended.status is None or (ended.status and ended.errors):
        raise OSError(ended.errors.decode(errors="replace").strip() or f"blkid {ended.summary}")
    return ended.output.decode(errors="replace").strip()


def is_volume_group_name(disk: str) -> bool:
    """Return True if `disk` is neither a path nor a tag such as `UUID=...`. LVM allows neither `/` nor `=` in names."""
    return "/" not in disk and "=" not in disk


async def read_physical_volumes() -> dict[str, list[str]]:
    """Return the paths of the physical volumes of each volume group, including foreign volume groups.

    The result is empty if LVM is missing, or does not respond within `LVM_TIMEOUT_S`.
    """
    argv = (LVM_PATH, "pvs", "--foreign", "--readonly", "--noheadings", "--options", "vg_name,pv_name")
    try:
        ended = await ChildProgram(argv, timeout_s=LVM_TIMEOUT_S, errors="dropped").run()
    except OSError:
        return {}
    groups: dict[str, list[str]] = {}
    for line in ended.output.decode(errors="replace").splitlines():
        group, _, device = line.strip().partition(" ")
        if device:
            groups.setdefault(group, []).append(device.strip())
    return groups

"""Read the UUID of a file system or LVM physical volume. Unlike a device name, the UUID is the same on all nodes."""

from __future__ import annotations

from typing import Final

from quorate.adapters.file_systems import drop_cache
from quorate.runtime.child_programs import ChildProgram

BLKID_PATH: Final = "/sbin/blkid"
DISK_PROBE_TIMEOUT_S: Final = 10.0
"""Seconds that a caller should wait for the disk."""
BLKID_TIMEOUT_S: Final = 60.0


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

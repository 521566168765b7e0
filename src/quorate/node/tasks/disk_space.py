"""Find the disks of this node that are nearly full, so that the cluster can warn while that is still harmless.

`node.etcd.member_health` reports them to the cluster.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Final

from quorate.model.quorum.store_member import FullDisk
from quorate.node.context import NodeContext

CHECK_INTERVAL_S: Final = 10.0
WARN_PERCENT: Final = 90
CLEAR_PERCENT: Final = 88
"""A warning ends only below this value, so that a disk at the limit does not cause one alert after the other."""
ENOUGH_BYTES: Final = 5 << 30
ENOUGH_INODES: Final = 100_000
"""With this much room, a large disk has no warning. A node never needs more."""


def full_disks(folders: Iterable[Path], warned: Collection[str] = ()) -> tuple[FullDisk, ...]:
    """Return the nearly full file systems of these folders, each with its first folder.

    `warned` are the folders of the last result. The percentages are those of df(1).
    """
    found, seen = [], set[int]()
    for folder in folders:
        with contextlib.suppress(OSError):  # a node without a vote has no folder of the database
            device, disk = folder.stat().st_dev, os.statvfs(folder)
            space = _percent(disk.f_blocks - disk.f_bfree, disk.f_bavail, ENOUGH_BYTES // disk.f_frsize)
            inodes = _percent(disk.f_files - disk.f_ffree, disk.f_favail, ENOUGH_INODES)
            if device not in seen and max(space, inodes) >= (CLEAR_PERCENT if str(folder) in warned else WARN_PERCENT):
                found.append(FullDisk(folder=str(folder), percent=max(space, inodes), of_inodes=inodes > space))
            seen.add(device)
    return tuple(found)


def _percent(used: int, free: int, enough: int) -> int:
    """Return how many percent are used, or 0 if enough is free. btrfs does not count its inodes."""
    return math.ceil(100 * used / (used + free)) if used and free < enough else 0


class DiskSpaceTask:
    """Watches the disks on which this node keeps its database, its state, its logs and its sockets."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self.full: tuple[FullDisk, ...] = ()

    async def run(self) -> None:
        """Look at the disks every `CHECK_INTERVAL_S`. Never returns."""
        paths = self._context.file_paths
        while True:
            folders = (paths.state, paths.store, paths.log, paths.run)
            self.full = await asyncio.to_thread(full_disks, folders, [disk.folder for disk in self.full])
            await self._context.rest(CHECK_INTERVAL_S)

"""Find the disks of this node that are nearly full, so that the cluster can warn before they fill up.

`node.etcd.member_health` reports these disks to the cluster.
"""

from __future__ import annotations

import contextlib
import math
import os
from collections.abc import Callable, Collection, Iterable
from pathlib import Path
from typing import Final

from quorate.control.execution.group_state import resource_status
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.files.mounts import is_network_source
from quorate.model.base import replace
from quorate.model.quorum.store_member import NearlyFullDisk
from quorate.model.resources.workload import ResourceSpec
from quorate.node.context import NodeContext
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 10.0
USAGE_WARNING_PERCENT: Final = 90
USAGE_WARNING_CLEAR_PERCENT: Final = 88
"""The threshold below which a warning clears. The hysteresis keeps a disk at the limit from flapping."""
SUFFICIENT_FREE_BYTES: Final = 5 << 30
SUFFICIENT_FREE_INODES: Final = 100_000
DATA_DISK_ENOUGH_FREE_BYTES: Final = 50 << 30
DISK_TIMEOUT_S: Final = 2.0


def find_nearly_full_disks(
    directories: Iterable[Path], warned: Collection[str] = (), enough_bytes: int = SUFFICIENT_FREE_BYTES
) -> tuple[NearlyFullDisk, ...]:
    """Return the file systems that contain `directories` and are nearly full, without duplicates.

    `warned` lists the directories that already have a warning. A lower threshold applies to them, for hysteresis.
    """
    found, seen = [], set[int]()
    for directory in directories:
        with contextlib.suppress(OSError):  # a node without a vote has no etcd directory
            device, disk = directory.stat().st_dev, os.statvfs(directory)
            space = _percent(disk.f_blocks - disk.f_bfree, disk.f_bavail, enough_bytes // (disk.f_frsize or 1))
            inodes = _percent(disk.f_files - disk.f_ffree, disk.f_favail, SUFFICIENT_FREE_INODES)
            if device not in seen and max(space, inodes) >= (
                USAGE_WARNING_CLEAR_PERCENT if str(directory) in warned else USAGE_WARNING_PERCENT
            ):
                found.append(
                    NearlyFullDisk(directory=str(directory), percent=max(space, inodes), of_inodes=inodes > space)
                )
            seen.add(device)
    return tuple(found)


def _percent(used: int, free: int, enough: int) -> int:
    """Return the percentage of disk blocks or inodes in use, or 0 if at least `enough` of them are free."""
    return math.ceil(100 * used / (used + free)) if used and free < enough else 0


def data_directories(specs: Iterable[ResourceSpec], types: TypeCatalogue) -> dict[Path, str]:
    """Map each data directory of the given resources to the name of its resource.

    Network file systems are skipped, because a hung `statvfs` call would block their unmount.
    """
    found = {}
    for spec in specs:
        on_server = spec.type == "file_system" and is_network_source(str(spec.properties.get("device")))
        manifest = None if on_server else types.find(spec.type)
        for one in manifest.properties if manifest is not None else ():
            if one.holds_data and (directory := spec.properties.get(one.name, one.default)):
                found[Path(str(directory))] = spec.name
    return found


class DiskSpaceTask:
    """Monitors the free space on the disks that hold this node's own files and its resources' data.

    `types()` returns the resource types. It is called only if the node has resources.
    """

    def __init__(self, context: NodeContext, types: Callable[[], TypeCatalogue]) -> None:
        self._context, self._types = context, types
        self._work: dict[tuple[Path, ...], DiskExecutor] = {}
        self.full: tuple[NearlyFullDisk, ...] = ()

    async def run(self) -> None:
        """Check the disks every `CHECK_INTERVAL_S`. Never returns."""
        paths = self._context.file_paths
        while True:
            found = await self._check_directories(
                (paths.state, paths.store, paths.log, paths.run), "", SUFFICIENT_FREE_BYTES
            )
            if specs := self._resources_here():
                for directory, resource in (await in_thread(data_directories, specs, self._types())).items():
                    found += await self._check_directories((directory,), resource, DATA_DISK_ENOUGH_FREE_BYTES)
            self.full = tuple(found)
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)

    def _resources_here(self) -> list[ResourceSpec]:
        view, node = self._context.view, self._context.node
        owned = {group for group, known in view.assignments.items() if known.record.owner == node}
        return [
            spec
            for spec in (known.record for _, known in sorted(view.stored_resources.items()))
            if node in view.replicas.get(spec.id, ())
            or (spec.group in owned and resource_status(view, spec).state == "online")
        ]

    async def _check_directories(
        self, directories: tuple[Path, ...], resource: str, enough_bytes: int
    ) -> list[NearlyFullDisk]:
        """Return the nearly full disks that contain `directories`. If a disk hangs, return the previous result."""
        before = [disk for disk in self.full if disk.resource == resource and Path(disk.directory) in directories]
        work = self._work.setdefault(directories, DiskExecutor(str(directories[0]), DISK_TIMEOUT_S))
        try:
            found = await work.run(
                lambda: find_nearly_full_disks(directories, [disk.directory for disk in before], enough_bytes)
            )
        except DiskNotResponding:
            return before
        del self._work[directories]
        return [replace(disk, resource=resource) for disk in found]

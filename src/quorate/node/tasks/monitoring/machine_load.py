"""Samples the use of CPU, memory and disks for the graphs of the console. Longer history is the job of Prometheus."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import Final

from quorate.files.mounts import all_mounts
from quorate.node.context import NodeContext
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.schema.nodes import LoadSample, NodeLoad

SAMPLE_INTERVAL_S: Final = 30.0
FIRST_SAMPLE_AFTER_S: Final = 5.0
MAX_SAMPLES: Final = 121
MAX_DISKS: Final = 12
DISK_TIMEOUT_S: Final = 2.0


def read_cpu_ticks() -> tuple[int, int]:
    """Return the busy and the total time of all CPUs since the boot, in clock ticks (proc_stat(5))."""
    with Path("/proc/stat").open(encoding="ascii") as file:
        ticks = [int(word) for word in file.readline().split()[1:9]]  # the later fields repeat parts of these
    return sum(ticks) - ticks[3] - ticks[4], sum(ticks)


def read_memory_bytes() -> tuple[int, int]:
    """Return the used and the total memory (proc_meminfo(5))."""
    found = {words[0]: int(words[1]) << 10 for words in map(str.split, Path("/proc/meminfo").read_text().splitlines())}
    return found["MemTotal:"] - found["MemAvailable:"], found["MemTotal:"]


def read_disk_bytes() -> dict[str, tuple[int, int]]:
    """Return the used and the usable space of each local, writable file system, by its shortest mount point.

    Network and FUSE file systems are skipped, because a hung `statvfs` call would block their unmount.
    """
    points = dict[int, Path]()
    for mount in sorted(all_mounts(), key=lambda one: (len(one.point.parts), one.point)):
        is_local = mount.source.startswith("/dev/") or mount.type in {"zfs", "overlay"}
        is_container = mount.type == "overlay" and mount.point != Path("/")
        if is_local and not is_container and not mount.type.startswith("fuse") and "rw" in mount.options:
            points.setdefault(mount.device, mount.point)
    found = dict[str, tuple[int, int]]()
    for point in list(points.values())[:MAX_DISKS]:
        with contextlib.suppress(OSError):
            disk = os.statvfs(point)
            used = disk.f_blocks - disk.f_bfree
            name = os.fsencode(point).decode(errors="replace")
            found[name] = used * disk.f_frsize, (used + disk.f_bavail) * disk.f_frsize
    return found


async def sample_load(context: NodeContext) -> None:
    """Keep the samples of the last hour in `context.measurements.load`. Never returns."""
    executor, before = DiskExecutor("a local disk", DISK_TIMEOUT_S), read_cpu_ticks()
    await context.wait_for_next_check(FIRST_SAMPLE_AFTER_S)
    while True:
        disks = dict[str, tuple[int, int]]()
        with contextlib.suppress(DiskNotResponding):
            disks = await executor.run(read_disk_bytes)
        now, (used_bytes, memory_bytes) = read_cpu_ticks(), read_memory_bytes()
        sample = LoadSample(
            at_s=context.wall_time_s(),
            cpu_percent=round(min(max(100 * (now[0] - before[0]) / max(now[1] - before[1], 1), 0), 100), 1),
            memory_used_bytes=used_bytes,
            disks_used_bytes={point: used for point, (used, _) in disks.items()},
        )
        before = now
        context.measurements.load = NodeLoad(
            cpus=os.cpu_count() or 1,
            memory_bytes=memory_bytes,
            disks_bytes={point: size for point, (_, size) in disks.items()},
            samples=(*context.measurements.load.samples, sample)[-MAX_SAMPLES:],
        )
        await context.wait_for_next_check(SAMPLE_INTERVAL_S)

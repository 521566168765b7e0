"""Limit the size of the logs of a node's processes, so that no process can fill the disk with its log."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from quorate.files.log_rotation import MAX_LOG_BYTES, limit_log_size
from quorate.runtime import file_status
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding

CHECK_INTERVAL_S: Final = 1.0
IDLE_CHECK_INTERVAL_S: Final = 4.0
"""Seconds until the next check if no log has grown since the last one."""
DISK_IO_TIMEOUT_S: Final = 10.0


async def limit_log_sizes(directory: Path, sleep: Callable[[float], Awaitable[None]] = asyncio.sleep) -> None:
    """Periodically truncate the oversized log files in `directory`. Runs until cancelled."""
    disk = DiskExecutor(f"the disk of {directory}", DISK_IO_TIMEOUT_S)
    previous, size = -1, 0
    while True:
        await sleep(IDLE_CHECK_INTERVAL_S if size == previous else CHECK_INTERVAL_S)
        with contextlib.suppress(DiskNotResponding):
            previous, size = size, await disk.run(lambda: _shorten_logs(directory))


def _shorten_logs(directory: Path) -> int:
    """Truncate oversized log files. Return the total size of all logs before truncation, in bytes."""
    total = 0
    for path in file_status.glob(directory, "*.log"):
        with contextlib.suppress(OSError):  # if the disk is full, a later check shortens the log
            size = path.stat().st_size
            total += size
            if size > MAX_LOG_BYTES:
                limit_log_size(path)
    return total

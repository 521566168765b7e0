"""Detect a block device that hangs without reporting an error.

The monitor runs two periodic checks. A test read detects a device that blocks all I/O, including a multipath device
that is queuing requests. The kernel's I/O counters reveal a device on which only writes hang.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.resource_host.outages import OutageDetector
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_supervised, start_task

MAX_DISK_POLL_INTERVAL_S: Final = 5.0
TEST_READ_TIMEOUT_S: Final = 7 * 86_400.0
"""Effectively infinite: a process that is blocked on a disk cannot be killed anyway."""
_WRITES_DONE: Final = (4, 11, 15)
"""The fields for completed writes, discards and flushes in a device's `stat` file (the kernel's block/stat.rst)."""


class DiskMonitor:
    """Monitors one block device in the background, and calls `on_hang` with a message if it starts to hang."""

    def __init__(self, path: str, timeout_s: float, outages: OutageDetector, on_hang: Callable[[str], None]) -> None:
        self.hang_message = ""
        """A message while the device hangs, or "" while it works."""
        self._path, self._timeout_s, self._outages, self._on_hang = path, timeout_s, outages, on_hang
        self._task = start_supervised(f"watch {path}", self._run)

    async def stop(self) -> None:
        """Stop monitoring, and close the device. The device stays open if a test read is blocked on it."""
        self._task.cancel()
        await asyncio.wait({self._task})

    async def _run(self) -> None:
        interval_s, waited_s, previous = min(MAX_DISK_POLL_INTERVAL_S, self._timeout_s / 4), 0.0, None
        read = start_task(self._read(), f"read {self._path}")
        try:
            while True:
                await asyncio.sleep(interval_s)
                writes = self._finished_writes()
                if read.done() and (writes is None or writes != previous):
                    waited_s, self.hang_message = 0.0, ""
                    read = start_task(self._read(), f"read {self._path}")
                else:
                    waited_s += interval_s  # a stall of this process counts as only one interval
                previous = writes
                if (
                    waited_s >= self._timeout_s
                    and not self.hang_message
                    and not self._outages.may_have_affected(boot_time_s())
                ):
                    self.hang_message = f"the disk {self._path} hangs: it has not responded for {self._timeout_s:g} s"
                    self._on_hang(self.hang_message)
        finally:
            read.cancel()
            await asyncio.wait({read})

    async def _read(self) -> None:
        """Read one block with O_DIRECT. I/O errors are ignored, because only a hang matters here."""
        argv = ("dd", f"if={self._path}", "of=/dev/null", "iflag=direct", "bs=4096", "count=1")
        with contextlib.suppress(OSError):
            await ChildProgram(argv, timeout_s=TEST_READ_TIMEOUT_S).run()

    def _finished_writes(self) -> int | None:
        """While writes are pending, return the device's count of completed writes. Otherwise return None."""
        directory = Path("/sys/class/block", Path(self._path).name)
        with contextlib.suppress(OSError):
            if int((directory / "inflight").read_text().split()[1]):
                counters = (directory / "stat").read_text().split()
                return sum(int(count) for field, count in enumerate(counters) if field in _WRITES_DONE)
        return None

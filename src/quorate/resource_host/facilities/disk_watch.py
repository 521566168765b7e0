"""Notice a block device that hangs without an error (decision 0284).

The watch writes nothing. It reads one block, and looks at the kernel's counters for the writes of others. Both are
needed: the kernel does not count requests that wait for a path, and a disk can still read while its writes hang.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.resource_host.outages import Outages
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_supervised, start_task

INTERVAL_S: Final = 5.0
READ_LIMIT_S: Final = 7 * 86_400.0
"""Longer than any timeout. A program that waits for a disk cannot be killed anyway."""
_WRITES_DONE: Final = (4, 11, 15)
"""The fields for writes, discards and flushes in the file `stat` of a device (block/stat.rst of the kernel)."""


class DiskWatch:
    """Watches one device until `stop`. `on_hang` gets the reason each time that the device begins to hang."""

    def __init__(self, path: str, timeout_s: float, outages: Outages, on_hang: Callable[[str], None]) -> None:
        self.hang = ""
        """Says that the device hangs. Empty while it works."""
        self._path, self._timeout_s, self._outages, self._on_hang = path, timeout_s, outages, on_hang
        self._task = start_supervised(f"watch {path}", self._run)

    async def stop(self) -> None:
        """End the watch. Afterwards it does not have the device open, unless the device hangs."""
        self._task.cancel()
        await asyncio.wait({self._task})

    async def _run(self) -> None:
        interval_s, waited_s, former = min(INTERVAL_S, self._timeout_s / 4), 0.0, None
        read = start_task(self._read(), f"read {self._path}")
        try:
            while True:
                await asyncio.sleep(interval_s)
                writes = self._finished_writes()
                if read.done() and (writes is None or writes != former):
                    waited_s, self.hang = 0.0, ""
                    read = start_task(self._read(), f"read {self._path}")
                else:
                    waited_s += interval_s  # a pause of this process counts only once
                former = writes
                if waited_s >= self._timeout_s and not self.hang and not self._outages.excuses(boot_time_s()):
                    self.hang = f"the disk {self._path} hangs: it has not responded for {self._timeout_s:g} s"
                    self._on_hang(self.hang)
        finally:
            read.cancel()
            await asyncio.wait({read})

    async def _read(self) -> None:
        """Read past the cache. An error is an answer, too: the kernel reports it to the users of the disk."""
        words = ("dd", f"if={self._path}", "of=/dev/null", "iflag=direct", "bs=4096", "count=1")
        with contextlib.suppress(OSError):
            await ChildProgram(words, limit_s=READ_LIMIT_S).run()

    def _finished_writes(self) -> int | None:
        """Return how many writes the device has finished, or None if no write is under way."""
        folder = Path("/sys/class/block", Path(self._path).name)
        with contextlib.suppress(OSError):
            if int((folder / "inflight").read_text().split()[1]):
                counters = (folder / "stat").read_text().split()
                return sum(int(count) for field, count in enumerate(counters) if field in _WRITES_DONE)
        return None

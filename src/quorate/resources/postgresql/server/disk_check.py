"""Detects when a PostgreSQL primary's disk hangs or rejects writes, which queries alone may not reveal.

The check writes a file to each disk. An SQL write would test only one tablespace, and could block on standbys.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from quorate.resources.postgresql.server.postmaster import Server
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.runtime.tasks import start_task
from quorate.sdk.facilities import FacilityError
from quorate.sdk.resource_type import Context, ResourceFailed, ResourceProblem

WRITE_CHECK_INTERVAL_S: Final = 5.0
WRITE_CHECK_TIMEOUT_MS: Final = 7 * 24 * 3600 * 1000
"""Effectively no timeout: a process that is blocked on a disk cannot be killed anyway."""
CHECK_DISKS_SCRIPT: Final = read_script(__file__, "check-disks")
_FAULTS: Final = ("Input/output error", "Read-only file system", "Structure needs cleaning")
"""A full disk is not listed, because `FullDiskPolicy` handles it."""


class DiskWriteChecker:
    """Periodically writes to each disk of one primary, in the background."""

    def __init__(self, context: Context, server: Server) -> None:
        self._context, self._server = context, server
        self._write: asyncio.Task[None] | None = None
        self._began_s = -WRITE_CHECK_INTERVAL_S
        self._error = ""
        self._is_reported = False

    def start_if_due(self) -> None:
        """Start the next test write to the database's disks in the background, if it is due."""
        if self._write is None or (self._write.done() and unfrozen_time_s() >= self._began_s + WRITE_CHECK_INTERVAL_S):
            self._began_s, self._write = unfrozen_time_s(), start_task(self._run(), "write to the disks of PostgreSQL")

    async def _run(self) -> None:
        with contextlib.suppress(FacilityError, ResourceProblem):
            if self._server.running:
                directory = self._server.settings.data_directory
                result = await self._server.run(
                    *shell_command(CHECK_DISKS_SCRIPT, directory), limit_ms=WRITE_CHECK_TIMEOUT_MS
                )
                self._error = next((fault for fault in _FAULTS if fault in result.output), "")

    def stop(self) -> None:
        """Cancel the running test write, and forget any disk error that was found."""
        if self._write is not None:
            self._write.cancel()
        self._write, self._error = None, ""

    def fault(self) -> str:
        """Describe the disk that hangs or rejects writes, or return "" if all disks work."""
        settings = self._server.settings
        timeout_s, disk = settings.disk_timeout_ms / 1000, f"a disk of the database in {settings.data_directory}"
        if self._write is not None and not self._write.done() and unfrozen_time_s() >= self._began_s + timeout_s:
            return f"{disk} hangs: a write has not finished within {timeout_s:g} s"
        if self._is_reported and not self._error:
            self._is_reported = False
            self._context.clear_failure()
        return self._error and f"{disk} refuses to write: {self._error}"

    def handle_fault(self, *, has_successor: bool) -> None:
        """React to a disk that hangs or rejects writes: raise ResourceFailed if a standby can take over.

        Without such a standby, only report the fault, because clients can still read.
        """
        if (fault := self.fault()) and has_successor:
            raise ResourceFailed(fault)
        if fault:
            self._is_reported = True
            self._context.report_failure("embedded", fault)

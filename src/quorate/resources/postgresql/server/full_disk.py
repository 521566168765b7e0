"""Decides what a PostgreSQL primary does when its disk is full and clients can no longer write.

If a standby can take over, the primary fails once, to trigger a failover. If there is no such standby, or the failover
did not happen, the primary keeps running and reports the full disk, so that clients can still read.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.resources.postgresql.server.directories import DirectoryManager
from quorate.resources.postgresql.server.postmaster import Server
from quorate.sdk.resource_type import CannotComeOnlineHere, Context, ResourceFailed

CHECKS_TO_CONFIRM_FULL_DISK: Final = 2
"""How many consecutive health checks must find the disk full. One large query can fill it briefly."""


class FullDiskPolicy:
    """Monitors a primary's free disk space, and triggers at most one failover when the disk is full."""

    def __init__(self, context: Context, directories: DirectoryManager, server: Server) -> None:
        self._context, self._directories, self._server = context, directories, server
        self._full_checks = 0
        self._step: Literal["works", "has_failed", "has_refused", "stays"] = "works"
        """What the primary has done since the disk became full."""

    async def check(self) -> bool:
        """Check the free space, and return True if several consecutive checks have found the disk full."""
        if await self._is_full():
            self._full_checks += 1
        return self._full_checks >= CHECKS_TO_CONFIRM_FULL_DISK

    def handle_full(self, *, has_successor: bool) -> None:
        """Report the full disk. The first time, raise ResourceFailed instead if a standby can take over."""
        if has_successor and self._step == "works":
            self._step = "has_failed"
            raise ResourceFailed(self._message)
        self._context.report_failure("embedded", self._message)

    async def before_start(self) -> None:
        """Raise CannotComeOnlineHere on the first restart after a full-disk failure, to force a failover.

        Later restarts are allowed: they mean that no other node could take the group.
        """
        if self._step == "has_failed" and await self._is_full():
            self._step = "has_refused"
            raise CannotComeOnlineHere(self._message)
        self.stop_withholding()

    async def withholds_position(self) -> bool:
        """Return True if this previous primary has a full disk, and hides its WAL position to avoid promotion."""
        return self._step in {"has_failed", "has_refused"} and await self._is_full()

    def stop_withholding(self) -> None:
        """Let a replica with a full disk report its WAL position again, once the next primary has been chosen."""
        if self._step != "works":
            self._step = "stays"

    async def _is_full(self) -> bool:
        if await self._directories.is_full(self._server.settings):
            return True
        if self._full_checks >= CHECKS_TO_CONFIRM_FULL_DISK:
            self._context.clear_failure()
        self._full_checks, self._step = 0, "works"
        return False

    @property
    def _message(self) -> str:
        directory = self._server.settings.data_directory
        return (
            f"the disk with {directory} is full, so clients cannot write; delete other files there, or enlarge the disk"
        )

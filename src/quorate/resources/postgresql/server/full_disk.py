"""Decides what a primary does when its disk is full and clients can no longer write.

The primary fails over only if a standby follows it, and only once until the disk has space again. Otherwise it keeps
running and reports the full disk: clients can still read, and an administrator can delete data.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.resources.postgresql.server.directories import Directories
from quorate.resources.postgresql.server.postmaster import Server
from quorate.sdk.resource_type import CannotComeOnlineHere, Context, ResourceFailed

FULL_CHECKS: Final = 2
"""How many consecutive health checks must find the disk full. One large query can fill it briefly."""


class FullDiskPolicy:
    """Monitors the free disk space of one replica while it is the primary."""

    def __init__(self, context: Context, directories: Directories, server: Server) -> None:
        self._context, self._directories, self._server = context, directories, server
        self._full_checks = 0
        self._step: Literal["works", "has_failed", "has_refused", "stays"] = "works"
        """What the primary has done since the disk became full."""

    async def check(self) -> bool:
        """Check the disk as part of a health check. Return True if it has been full for `FULL_CHECKS` checks."""
        if await self._is_full():
            self._full_checks += 1
        return self._full_checks >= FULL_CHECKS

    def handle_full(self, *, has_successor: bool) -> None:
        """Raise ResourceFailed if another replica should take over. Otherwise report the full disk."""
        if has_successor and self._step == "works":
            self._step = "has_failed"
            raise ResourceFailed(self._message)
        self._context.report_failure("embedded", self._message)

    async def before_start(self) -> None:
        """Raise CannotComeOnlineHere on the first start after the failure, so that the group fails over.

        Any later start means that no other node has taken the group.
        """
        if self._step == "has_failed" and await self._is_full():
            self._step = "has_refused"
            raise CannotComeOnlineHere(self._message)
        self.stop_withholding()

    async def withholds_position(self) -> bool:
        """Return True if the replica must withhold its position, so that the cluster does not choose it again."""
        return self._step in {"has_failed", "has_refused"} and await self._is_full()

    def stop_withholding(self) -> None:
        """Let the replica report its position again, because the cluster has chosen a primary."""
        if self._step != "works":
            self._step = "stays"

    async def _is_full(self) -> bool:
        if await self._directories.is_full(self._server.settings):
            return True
        if self._full_checks >= FULL_CHECKS:
            self._context.clear_failure()
        self._full_checks, self._step = 0, "works"
        return False

    @property
    def _message(self) -> str:
        directory = self._server.settings.data_folder
        return (
            f"the disk with {directory} is full, so clients cannot write; delete other files there, or enlarge the disk"
        )

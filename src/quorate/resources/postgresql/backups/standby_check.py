"""Checks that a standby can reach the primary's backup repository, so that backups survive a failover."""

from __future__ import annotations

from typing import Final

from quorate.resources.postgresql.backups.ownership import lacks_newest_backup
from quorate.resources.postgresql.backups.record import BackupRecord
from quorate.resources.postgresql.backups.repository import Repository
from quorate.runtime.clock import running_time_s
from quorate.sdk.resource_type import ResourceProblem

STANDBY_CHECK_INTERVAL_S: Final = 300.0


class StandbyRepositoryChecker:
    """Checks that this node sees the same backup repository as the primary, with the newest backup in it."""

    def __init__(self, repository: Repository) -> None:
        self.problem = ""
        self._repository = repository
        self._verified: BackupRecord | None = None
        self._has_failed = False
        self._due_s = 0.0

    async def run(self, record: BackupRecord) -> None:
        """Check the backup repository if a check is due, and store any error in `problem`.

        An error is reported only after two consecutive failures, because the primary may be modifying the repository.
        """
        if record == self._verified and running_time_s() < self._due_s:
            return
        fault = await self._fault(record) if record.timeline and not record.only_reads else ""
        self.problem = fault if self._has_failed else ""
        self._verified, self._has_failed = None if fault else record, bool(fault)
        self._due_s = running_time_s() + STANDBY_CHECK_INTERVAL_S

    async def _fault(self, record: BackupRecord) -> str:
        try:
            catalog = await self._repository.catalog()
            writer = await self._repository.read_writer(catalog)
            if await self._repository.is_read_only():
                return (
                    f"the user {self._repository.settings.user} cannot write to the repository, so backups would stop "
                    "after a failover; check the mount options and the permissions"
                )
        except ResourceProblem as problem:
            return f"the repository cannot be read: {problem}"
        if writer is not None and writer.id == record.writer and not lacks_newest_backup(record, catalog):
            return ""
        return (
            "the repository is not the one that the primary writes to, so backups would stop after a failover; "
            "mount the same share on all nodes, or use an object store"
        )

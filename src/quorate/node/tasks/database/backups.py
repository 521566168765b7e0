"""Take scheduled backups while this node is the coordinator, the cluster's elected leader.

`core.housekeeping.backup_schedule` decides when a backup is due, and `control.backup` decides what it contains.

The task writes the backup file first, and then records the result in etcd. So a recorded backup is always complete. A
compare-and-swap keeps a previous coordinator from overwriting the result.

If etcd is full, the task keeps the result in memory and retries the write. Otherwise it would take a new backup at
every check, and the retention limit would delete all older backups.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from quorate.adapters.backup_files import remove_old_backups, scheduled_backup_name, write_backup
from quorate.core.authority.authority_view import Versioned
from quorate.core.housekeeping.backup_schedule import is_backup_due
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.backup.archive import BackupArchive, BackupStatus
from quorate.model.base import encode, replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.records import Guard, KeyUnchanged, Put, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding

CHECK_INTERVAL_S: Final = 5.0
DISK_TIMEOUT_S: Final = 60.0


class BackupTask:
    """Takes the cluster's scheduled backups while this node is the coordinator.

    The callback `take` creates the backup archive, and may raise any Exception.
    """

    def __init__(self, context: NodeContext, take: Callable[[], Awaitable[BackupArchive]]) -> None:
        self._context = context
        self._view = context.view
        self._store = context.store
        self._take = take
        self._disk = DiskExecutor("the directory of scheduled backups", DISK_TIMEOUT_S)
        self._last: tuple[Versioned[BackupStatus] | None, BackupStatus] | None = None
        """The result of this node's last backup, and the stored record that it replaces."""

    async def run(self) -> None:
        """Check every few seconds whether a scheduled backup is due, and take it."""
        while True:
            await asyncio.sleep(CHECK_INTERVAL_S)
            try:
                await self.check()
            except StoreError as problem:
                log.retry("backup", detail=f"the status of scheduled backups cannot be written: {problem}")

    async def check(self) -> None:
        """Take a scheduled backup if one is due, and record its result. May raise StoreError."""
        known, coordinator = self._view.cluster, self._view.authority.coordinator
        if known is None or coordinator is None or not self._context.leads() or self._view.rebuild_hold is not None:
            return
        previous = self._view.backup
        unrecorded = self._last[1] if self._last is not None and self._last[0] == previous else None
        status = unrecorded or (previous.record if previous is not None else BackupStatus())
        now_s = self._context.wall_time_s()
        if is_backup_due(known.record, status, now_s):
            status = await self._back_up(known.record, status, now_s)
            self._last = previous, status
        elif unrecorded is None:
            return
        guards: list[Guard] = [
            KeyUnchanged(keys.COORDINATOR, coordinator.revision),
            unchanged_guard(keys.BACKUP_STATUS, previous),
        ]
        await self._store.commit(guards, [Put(keys.BACKUP_STATUS, encode(status))])

    async def _back_up(self, cluster: ClusterSpec, status: BackupStatus, now_s: float) -> BackupStatus:
        directory = Path(cluster.backup_directory)
        try:
            archive = await self._take()
            path = await self._disk.run(lambda: _write(directory, archive))
        except Exception as problem:  # noqa: BLE001 - a failed backup must not end the service, and is reported
            return self._failed(status, now_s, problem)
        manifest = archive.manifest
        log.info("backup", detail=f"scheduled backup written: {path}")
        try:
            await self._disk.run(lambda: remove_old_backups(directory, cluster.id, cluster.backup_keep, now_s))
        except (DiskNotResponding, OSError) as problem:
            log.info("backup", detail=f"old scheduled backups in {directory} cannot be deleted: {problem}")
        return BackupStatus(
            tried_at_s=now_s,
            at_s=now_s,
            at=manifest.at,
            node=node_name(self._view, self._context.node),
            path=str(path),
            revision=manifest.revision,
            size_bytes=len(archive.archive),
        )

    def _failed(self, status: BackupStatus, now_s: float, problem: Exception) -> BackupStatus:
        log.info("backup", detail=f"scheduled backup failed: {problem}")
        problems = getattr(problem, "problems", ())
        return replace(
            status,
            tried_at_s=now_s,
            failures=status.failures + 1,
            problem=str(problem) or type(problem).__name__,
            problem_at=self._context.wall_time(),
            problem_node=node_name(self._view, self._context.node),
            remedy=problems[0].remedy if problems else "",
        )


def _write(directory: Path, archive: BackupArchive) -> Path:
    return write_backup(directory / scheduled_backup_name(archive.manifest), archive.manifest, archive.archive)

"""Keep a snapshot of etcd's data on this node's disk, which can be read while the node is down.

The snapshot is an ordinary backup archive, replaced atomically a few seconds after each change. If the disk is full or
hangs, only the snapshot fails, and `StoreSnapshotTask.problem` has the reason.

After a daemon start, the existing snapshot is first compared with etcd. If etcd lacks changes that the snapshot has,
the cluster was started from older data. The snapshot is then kept under another name, as evidence.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from quorate.adapters.backup_files import read_backup, write_backup
from quorate.model import keys
from quorate.model.backup.archive import Backup, BackupArchive, BackupManifest
from quorate.model.base import CorruptData
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import StoreSnapshot
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.wire.backup_archive import read_archive

START_DELAY_S: Final = 5.0
MIN_SNAPSHOT_INTERVAL_S: Final = 2.0
"""The minimum interval between snapshots. After a power loss, the snapshot may lack the last changes."""
MAX_SNAPSHOT_INTERVAL_S: Final = 30.0
MAX_DUTY_CYCLE: Final = 0.02
"""The maximum fraction of its time that a node spends on snapshots."""
DISK_TIMEOUT_S: Final = 30.0
STORE_READ_TIMEOUT_S: Final = 10.0


class StoreSnapshotTask:
    """Keeps a snapshot of etcd on this node's disk. The callback `pack` turns etcd's data into a backup archive."""

    def __init__(self, context: NodeContext, pack: Callable[[StoreSnapshot], Awaitable[BackupArchive]]) -> None:
        self._context, self._view = context, context.view
        self._store = context.store
        self._path = path = context.file_paths.store_snapshot
        self._cluster_id = context.identity.cluster_id
        self.problem: Problem | None = None
        """Why the last snapshot could not be written, or None."""
        self._pack = pack
        self._saved_revision = 0
        self.rollback_problem: Problem | None = None
        """The error that reports a rollback of the store, or None if none was detected."""
        self._archived: tuple[Path, BackupManifest] | None = None
        self._compared = False
        self._disk = DiskExecutor(f"the disk of {path}", DISK_TIMEOUT_S)

    async def run(self) -> None:
        """Write a snapshot after store changes, with pauses in between. Never returns."""
        await asyncio.sleep(START_DELAY_S)
        for partial in file_status.glob(self._path.parent, f".{self._path.name}.*.partial"):
            with contextlib.suppress(OSError):  # a previous daemon died while writing this file
                partial.unlink()
        while True:
            await self._context.defer_to_leases()
            began_s = boot_time_s()
            with contextlib.suppress(StoreError):  # reported elsewhere; the previous snapshot stays
                await self.check()
            await asyncio.sleep(
                min(max((boot_time_s() - began_s) / MAX_DUTY_CYCLE, MIN_SNAPSHOT_INTERVAL_S), MAX_SNAPSHOT_INTERVAL_S)
            )

    async def check(self) -> None:
        """Write a snapshot if the store has changed since the last one. May raise StoreError."""
        await self._clear_acknowledged_rollback()
        if self._view.cluster is None or self._view.position.revision <= self._saved_revision:
            return
        snapshot = await self._store.read(prefixes=keys.CACHED_PREFIXES, timeout_s=STORE_READ_TIMEOUT_S)
        archive = await self._pack(snapshot)
        await self._detect_rollback(snapshot)
        try:
            await self._disk.run(lambda: write_backup(self._path, archive.manifest, archive.archive))
        except (Refused, DiskNotResponding, OSError) as problem:
            if self.problem is None:
                log.warning("copy", detail=f"the snapshot of the cluster database cannot be written: {problem}")
            self.problem = warning("snapshot_not_written", where=str(self._path), problem=problem)
            return
        self.problem = None
        self._saved_revision = snapshot.position.revision

    async def is_ahead(self) -> bool:
        """Return True if the store lacks changes that this node read before the daemon started. Raises StoreError."""
        try:
            previous = await self._disk.run(lambda: read_store_snapshot(self._path))
        except DiskNotResponding, OSError:
            return False
        if previous is None:
            return False
        now = await self._store.read(prefixes=keys.CACHED_PREFIXES, timeout_s=STORE_READ_TIMEOUT_S)
        return is_store_rolled_back(now, self._cluster_id, previous)

    async def _detect_rollback(self, now: StoreSnapshot) -> None:
        if self._compared:
            return
        try:
            self._archived = await self._disk.run(lambda: _archive_newer_snapshot(self._path, now, self._cluster_id))
        except (DiskNotResponding, OSError) as problem:
            log.warning("copy", detail=f"the previous snapshot of the cluster database cannot be compared: {problem}")
            return
        self._compared = True
        if self._archived is not None:
            (file, previous), name = self._archived, self._context.identity.name
            self.rollback_problem = error(
                "store_went_back",
                where=f"node.{name}",
                node=name,
                at=previous.at,
                revision=previous.revision,
                file=file,
            )
            log.warning("copy", detail=self.rollback_problem.what)

    async def _clear_acknowledged_rollback(self) -> None:
        if self._archived is not None:
            with contextlib.suppress(DiskNotResponding, OSError):
                if not await self._disk.run(functools.partial(file_status.exists, self._archived[0])):
                    self._archived = self.rollback_problem = None


def _archive_newer_snapshot(path: Path, now: StoreSnapshot, cluster_id: str) -> tuple[Path, BackupManifest] | None:
    """Archive the snapshot at `path` if etcd was rolled back. Return the newest snapshot in the archive."""
    previous = read_store_snapshot(path)
    if previous is not None and is_store_rolled_back(now, cluster_id, previous):
        path.rename(path.with_name(_archive_name(path, f"{previous.manifest.generation}.{previous.manifest.revision}")))
    kept = [
        (one, found.manifest)
        for one in file_status.glob(path.parent, _archive_name(path, "*"))
        if (found := read_store_snapshot(one))
    ]
    ours = [(one, found) for one, found in kept if found.cluster_id == cluster_id]
    return max(ours, key=lambda one: (one[1].generation, one[1].revision), default=None)


def read_store_snapshot(path: Path) -> Backup | None:
    """Read a store snapshot, or return None if it is missing or corrupt."""
    with contextlib.suppress(Refused, CorruptData):  # a missing or corrupt snapshot proves nothing
        return read_archive(read_backup(path), str(path))
    return None


def is_store_rolled_back(now: StoreSnapshot, cluster_id: str, previous: Backup) -> bool:
    """Return True if etcd's current data, `now`, lacks changes that the earlier snapshot `previous` has.

    Values are compared as well as revisions, because new writes raise the revision again after a rollback. A snapshot
    of another cluster or store generation is not comparable, and gives False.
    """
    read_at = previous.manifest
    if (cluster_id, now.position.generation) != (read_at.cluster_id, read_at.generation):
        return False
    kept = {entry.key: entry.value for entry in previous.entries}
    replaced = (item for item in now.items if item.mod_revision <= read_at.revision)
    return now.position.revision < read_at.revision or any(
        kept.get(one.key, one.value) != one.value for one in replaced
    )


def _archive_name(path: Path, position: str) -> str:
    return f"{path.stem}-r{position}{path.suffix}"

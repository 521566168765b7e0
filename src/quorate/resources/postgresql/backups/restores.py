"""Restores PostgreSQL backups: into a new directory, or into an empty data directory to seed a replica."""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import shutil
from collections.abc import Callable, Coroutine, Iterable
from functools import partial
from pathlib import Path
from typing import Final

from quorate.files.paths import locate_file
from quorate.model.base import encode, replace
from quorate.model.resources.database_jobs import DatabaseJobRequest, RestoreTarget, ReusableDataDirectory
from quorate.model.text.amounts import format_size
from quorate.resources.postgresql.backups.adoption import (
    WRITE_DATA_ORIGIN_SCRIPT,
    DataDirectoryReplacer,
    DataOrigin,
    read_system_id,
    require_renamable,
)
from quorate.resources.postgresql.backups.catalog import Backup, TimelineHistory
from quorate.resources.postgresql.backups.jobs import cancel_tasks
from quorate.resources.postgresql.backups.record import BackupRecord
from quorate.resources.postgresql.backups.recovery import PointInTimeRecovery
from quorate.resources.postgresql.backups.repository import BACKUP_RESTORE_TIMEOUT_MS, Repository
from quorate.resources.postgresql.backups.restore_plan import RestorePlan, plan_restore
from quorate.resources.postgresql.config.binaries import find_bindir
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.replication.rebuild import CLEAR_DIRECTORIES_SCRIPT
from quorate.resources.postgresql.server.directories import INCOMPLETE_MARKER_SUFFIX, DirectoryManager
from quorate.resources.postgresql.server.positions import PrimaryState
from quorate.runtime import file_status
from quorate.runtime.tasks import start_task
from quorate.sdk.replicated_type import ReplicaPosition
from quorate.sdk.resource_type import ResourceFailed, ResourceProblem

FREE_SPACE_POLL_INTERVAL_S: Final = 0.2
RESTORED_DIR_PREFIX: Final = "restored-"
MAX_DISK_HEADROOM_BYTES: Final = 1 << 30
"""The upper bound of the free space that a restore leaves on each disk. Below it, the reserve is 5% of the disk."""


class RestoreRunner:
    """Restores PostgreSQL backups on this node. Any method may raise ResourceProblem."""

    def __init__(self, repository: Repository, directories: DirectoryManager, other: DataDirectoryReplacer) -> None:
        self._repository, self._directories, self._other = repository, directories, other
        self._lock = asyncio.Lock()
        self._is_clean = False

    async def plan(self, record: BackupRecord, request: DatabaseJobRequest) -> RestorePlan:
        """Run all preflight checks for a restore, and return its plan. Change nothing."""
        settings = self._repository.settings
        if request.will_adopt:
            await self._other.run_io(lambda: require_renamable(Path(settings.data_directory)))
        restore_plan = await plan_restore(self._repository, record, request)
        backup = restore_plan.backup
        await self._recovery(settings, backup)
        own, other = (
            "stop the group and rename this directory",
            "a node without the original, which uses this directory",
        )
        await self._other.run_io(lambda: _require_tablespaces(settings.data_directory, backup, own))
        for directory in (
            request.other_directories if restore_plan.is_foreign else ()
        ):  # the original may have a replica on this node
            if await self._other.run_io(partial(read_system_id, directory)) == backup.database.system_id:
                await self._other.run_io(partial(_require_tablespaces, directory, backup, other))
        directories = (_sibling_settings(settings, request.id).data_directory, *backup.tablespaces.values())
        if not await self._other.run_io(
            lambda: _unfinished_job_ids(settings)
        ):  # a restore deletes these, then rechecks
            await self._other.run_io(lambda: _require_space(directories, backup.info.size_bytes))
        return restore_plan

    async def restore_alongside(
        self, record: BackupRecord, request: DatabaseJobRequest, report: Callable[[str], None]
    ) -> tuple[RestorePlan, ReusableDataDirectory]:
        """Restore a backup next to the live data directory. If the request only verifies it, delete the copy."""
        async with self._lock:
            settings = self._repository.settings
            await self._drop_unfinished(settings)
            restore_plan, there = await self.plan(record, request), _sibling_settings(settings, request.id)
            directories = (there.data_directory, there.wal_directory, *restore_plan.backup.tablespaces.values())
            self._is_clean = False
            try:
                found = await self._run_while_space_left(
                    directories, self._restore_into(there, restore_plan, request, report)
                )
            except ResourceProblem:
                with contextlib.suppress(ResourceProblem):
                    await self._drop_unfinished(settings)
                raise
            await (
                self._drop_unfinished(settings)
                if request.action == "verify"
                else self._directories.mark_complete(there)
            )
            return restore_plan, found

    async def clean_up(self) -> None:
        """Delete the files left by interrupted restores. Do nothing while a restore is running."""
        if not self._is_clean and not self._lock.locked():
            async with self._lock:
                await self._drop_unfinished(self._repository.settings)
                self._is_clean = True

    async def _run_while_space_left[T](self, directories: tuple[str, ...], work: Coroutine[object, object, T]) -> T:
        task = start_task(work, "restore", raises=ResourceProblem)
        try:
            while not (await asyncio.wait({task}, timeout=FREE_SPACE_POLL_INTERVAL_S))[0]:
                await self._other.run_io(lambda: _require_free_space_reserve(directories))
            return task.result()
        finally:
            await cancel_tasks(task)

    async def _restore_into(
        self, there: Settings, restore_plan: RestorePlan, request: DatabaseJobRequest, report: Callable[[str], None]
    ) -> ReusableDataDirectory:
        backup = restore_plan.backup
        tablespaces = {
            number: f"{re.sub(f'/{RESTORED_DIR_PREFIX}[^/]*$', '', directory)}/{RESTORED_DIR_PREFIX}{request.id}"
            for number, directory in backup.tablespaces.items()
        }
        recovery = await self._recovery(there, backup)
        if await self._other.run_io(lambda: file_status.exists(Path(there.data_directory))):
            raise ResourceFailed(f"{there.data_directory} exists already")
        await self._directories.mark_incomplete(there, tablespaces.values())
        report(f"restoring backup {backup.info.name}")
        await recovery.restore_files(tablespaces)
        report("applying the archive")
        must_reach = 0 if restore_plan.is_previous_database else request.must_reach or 0
        done = await recovery.replay_wal(request.target, restore_plan.history, must_reach)
        if request.action == "verify":
            report("reading all tables")
            await recovery.verify()
        else:
            await self._write_origin(there.data_directory, restore_plan.history.timeline)
        return ReusableDataDirectory(
            directory=there.data_directory,
            version=backup.info.version,
            backup=backup.info.name,
            last_commit_s=done.last_commit_s,
            next_commit_s=done.next_commit_s,
        )

    async def _write_origin(self, directory: str, timeline: int) -> None:
        catalog = await self._repository.catalog()
        writer = await self._repository.read_writer(catalog)
        archived = [one for database in catalog.databases for one in await self._repository.timelines(database)]
        origin = DataOrigin(used_timeline=max(timeline, writer.timeline if writer is not None else 0, *archived))
        result = await self._repository.shell(WRITE_DATA_ORIGIN_SCRIPT, directory, encode(origin).decode())
        if result.exit_code != 0:
            raise ResourceFailed(f"{directory} cannot be written: {result.error}")

    async def seed_replica(
        self, record: BackupRecord, primary: PrimaryState, *, only_current_timeline: bool
    ) -> ReplicaPosition:
        """Restore the newest backup into the empty data directory. Return the WAL position that recovery reached."""
        catalog = await self._repository.catalog()
        writer = await self._repository.read_writer(catalog)
        if writer is None or writer.id != record.writer or writer.foreign_timeline:
            raise ResourceFailed("the repository may have the WAL of another instance of the database")
        history = TimelineHistory(primary.generation, {} if only_current_timeline else primary.ancestors)
        fitting = [
            one for one in catalog.backups if one.database.system_id == primary.system_id and history.contains(one)
        ]
        if not fitting:
            raise ResourceFailed("the repository has no backup of the primary's data yet")
        if fitting[-1].has_corrupt_pages:  # a rebuild is how a replica gets rid of them
            raise ResourceFailed(f"backup {fitting[-1].info.name} has damaged pages")
        recovery = await self._recovery(self._repository.settings, fitting[-1])
        await recovery.restore_files({})
        done = await recovery.replay_wal(RestoreTarget(), history)
        return ReplicaPosition(primary.system_id, (done.timeline, done.end_lsn))

    async def _recovery(self, settings: Settings, backup: Backup) -> PointInTimeRecovery:
        named = replace(settings, data_directory=f"backup {backup.info.name}")  # for the error message
        programs = await self._other.run_io(lambda: find_bindir(named, backup.info.version))
        return PointInTimeRecovery(self._repository, settings, programs, backup)

    async def _drop_unfinished(self, settings: Settings) -> None:
        for job in await self._other.run_io(lambda: _unfinished_job_ids(settings)):
            there = _sibling_settings(settings, job)
            # WAL replay may have linked a tablespace that another data directory uses.
            directories = [
                directory
                for directory in await self._directories.mark_incomplete(there)
                if directory.endswith(RESTORED_DIR_PREFIX + job)
            ]
            await self._repository.shell(CLEAR_DIRECTORIES_SCRIPT, *directories, timeout_ms=BACKUP_RESTORE_TIMEOUT_MS)
            await self._other.run_io(partial(_remove_empty, directories))
            await self._directories.mark_complete(there)


def _unfinished_job_ids(settings: Settings) -> list[str]:
    data = Path(settings.data_directory)
    begin = f"{data.name}.{RESTORED_DIR_PREFIX}"
    return [
        note.name.removeprefix(begin).removesuffix(INCOMPLETE_MARKER_SUFFIX)
        for note in file_status.glob(data.parent, f"{begin}*{INCOMPLETE_MARKER_SUFFIX}")
    ]


def _sibling_settings(settings: Settings, job: str) -> Settings:
    data, log = (
        directory and f"{directory}.{RESTORED_DIR_PREFIX}{job}"
        for directory in (settings.data_directory, settings.wal_directory)
    )
    return replace(settings, data_directory=data, wal_directory=log)


def _remove_empty(directories: list[str]) -> None:
    for directory in directories:
        with contextlib.suppress(FileNotFoundError), locate_file(directory, follow=False) as place:
            os.rmdir(place.name, dir_fd=place.directory)


def _require_tablespaces(directory: str, backup: Backup, remedy: str) -> None:
    """Raise ResourceFailed if replaying WAL after `backup` could overwrite an existing tablespace directory."""
    data = Path(directory)
    for link in sorted(file_status.glob(data.parent, f"{data.name}*/pg_tblspc/*")):
        is_beside = link.parents[1] == data or link.parents[1].name.startswith(f"{data.name}.")
        if (
            is_beside
            and file_status.is_symlink(link)
            and file_status.exists(link)
            and link.name not in map(str, backup.tablespaces)
        ):
            raise ResourceFailed(
                f"backup {backup.info.name} lacks the tablespace in {link.readlink()}, and its archive would "
                f"overwrite it; choose a later backup, or {remedy}"
            )


def _spare_bytes(directories: Iterable[str]) -> dict[Path, int]:
    places = (
        next(one for one in (path, *path.parents) if file_status.exists(one))
        for path in map(Path, filter(None, directories))
    )
    disks = {place: shutil.disk_usage(place) for place in {one.stat().st_dev: one for one in places}.values()}
    return {place: disk.free - min(disk.total // 20, MAX_DISK_HEADROOM_BYTES) for place, disk in disks.items()}


def _require_space(directories: Iterable[str], size_bytes: int) -> None:
    """Raise ResourceFailed unless a database of this size fits into these directories."""
    spare = _spare_bytes(directories)
    if (free := max(0, sum(spare.values()))) < (needed := size_bytes * 11 // 10):
        raise ResourceFailed(
            f"a second copy of the database needs {format_size(needed)}, but only {format_size(free)} can be used in "
            f"{', '.join(map(str, spare))}; free some space there"
        )


def _require_free_space_reserve(directories: Iterable[str]) -> None:
    """Raise ResourceFailed if a disk is nearly full. A restore calls this periodically while it replays WAL."""
    for place, spare in _spare_bytes(directories).items():
        if spare < 0:
            raise ResourceFailed(f"the disk of {place} is nearly full, so the copy was given up; free some space there")

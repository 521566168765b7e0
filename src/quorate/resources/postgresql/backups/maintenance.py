"""Maintains a pgBackRest repository from the primary: checks write access, fills WAL gaps and takes backups."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from typing import Final, NoReturn, Unpack

from quorate.model.base import encode, replace
from quorate.resources.job_schedule import last_scheduled_time_s, schedule_problem
from quorate.resources.postgresql.backups.adoption import DataDirectoryReplacer, DataOrigin
from quorate.resources.postgresql.backups.archive import (
    WAL_STATE_QUERY,
    WalState,
    archive_history_files,
    archive_missing_segments,
    find_common_timeline,
    find_diverged_timeline,
    parse_wal_state,
)
from quorate.resources.postgresql.backups.catalog import Backup, BackupCatalog, segment_start_lsn
from quorate.resources.postgresql.backups.ownership import (
    REPOSITORY_WRITER_FILE,
    TAKE_REPOSITORY_COMMAND,
    RepositoryWriter,
    lacks_newest_backup,
    repository_access,
    repository_writer_name,
    stanza_matches_database,
)
from quorate.resources.postgresql.backups.record import BackupRecord, BackupRecordChanges, BackupRecordStore
from quorate.resources.postgresql.backups.repository import BACKUP_RESTORE_TIMEOUT_MS, Repository
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.server.session import Row
from quorate.runtime.clock import unfrozen_time_s
from quorate.sdk.resource_type import Context, ResourceFailed

REPO_OWNER_CHECK_INTERVAL_S: Final = 60.0
WAL_GAP_CHECK_INTERVAL_S: Final = 3600.0
TABLESPACES_QUERY: Final = (
    "SELECT string_agg(oid::text, ' ') FROM pg_tablespace WHERE pg_tablespace_location(oid) ~ '^/'"
)
FOREIGN_REPOSITORY_MESSAGE: Final = (
    "the repository belongs to another database; restore that one, or set another stanza in backup_options"
)


def due_backup_type(settings: Settings, backups: Sequence[Backup], wall_clock_s: float) -> str:
    """Return the pgBackRest type (`full` or `incr`) of the scheduled backup that is due, or "" if none is."""
    full = [one for one in backups if one.info.kind == "full"]
    for kind, schedule, made in (
        ("full", settings.full_backup_schedule, full),
        ("incr", settings.backup_schedule, backups),
    ):
        if (
            schedule
            and not schedule_problem(schedule, "")
            and last_scheduled_time_s(schedule, wall_clock_s) > max((one.began_s for one in made), default=0.0)
        ):
            return kind
    return ""


def wall_clock_s() -> float:
    """Return the Unix time. Backup schedules are times of day, so a monotonic clock would not do."""
    return datetime.now(UTC).timestamp()


class RepositoryMaintainer:
    """Maintains the pgBackRest repository from the primary: checks it, fills WAL gaps and takes backups.

    The callback `query` runs SQL on the primary, and `prepare_backup` runs before each backup. All methods raise
    ResourceProblem.
    """

    def __init__(
        self,
        context: Context,
        repository: Repository,
        other: DataDirectoryReplacer,
        record: BackupRecordStore,
        query: Callable[[str], Awaitable[Row]],
        prepare_backup: Callable[[], Awaitable[None]],
    ) -> None:
        self.backups: list[Backup] = []
        """The backups from which the current data can be restored, oldest first."""
        self.is_writer = False
        self.problem = ""
        """A warning for the administrator, such as why this primary may not write to the repository, or ""."""
        self._context, self._repository, self._other, self._record, self._query = (
            context,
            repository,
            other,
            record,
            query,
        )
        self._prepare_backup = prepare_backup
        self._is_gapless = False
        self._check_due_s = self._gaps_due_s = 0.0
        self._backup_lock, self._check_lock = asyncio.Lock(), asyncio.Lock()

    def has_work(self) -> bool:
        """Return True if the repository must be checked, or if a backup is due."""
        needs_backup = not self._is_gapless or bool(
            due_backup_type(self._repository.settings, self.backups, wall_clock_s())
        )
        return unfrozen_time_s() >= self._check_due_s or (self.is_writer and needs_backup)

    async def maintain(self, wanted: str = "") -> BackupCatalog:
        """Check the repository, take any due backup, and return the catalog. `wanted` forces a `full` or `incr` one."""
        async with self._backup_lock:
            known_loss = self._record.value.loss if self._record.value is not None else ""
            catalog = await self.check()
            requested = wanted or due_backup_type(self._repository.settings, self.backups, wall_clock_s()) * bool(
                self.backups
            )
            if not wanted and not (
                self.is_writer and (requested or not self._is_gapless or await self._lacks_tablespace())
            ):
                return catalog
            self._require_writer()
            kind = (requested or "incr") if self.backups and self.backups[-1] == catalog.backups[-1] else "full"
            await self._prepare_backup()
            await self._repository.run(
                "--repo=1", f"--type={kind}", "--no-expire-auto", "backup", limit_ms=BACKUP_RESTORE_TIMEOUT_MS
            )
            catalog = await self.check(find_gaps=True)
            self._require_writer()
            if not self._is_gapless:
                raise ResourceFailed("the new backup cannot be restored, because the archive lacks its WAL")
            self._context.log(f"backup {self.backups[-1].info.name} is complete")
            if requested and known_loss:
                await self._update_record(loss="")
            # After a restore, the oldest backup may still be needed for a second attempt.
            if (
                requested
                and self._repository.options.get("expire-auto") != "n"
                and not self.backups[-1].has_corrupt_pages
            ):
                await self._repository.run("--repo=1", "expire", limit_ms=BACKUP_RESTORE_TIMEOUT_MS)
                return await self._repository.catalog()
            return catalog

    async def _lacks_tablespace(self) -> bool:
        """Return True if a tablespace was created after the last backup, which makes that backup unusable."""
        async with self._check_lock:  # all queries share one session
            current = {*map(int, (await self._query(TABLESPACES_QUERY))[0].split())}
        if not current or not self.backups:
            return False
        detailed = (await self._repository.catalog(self.backups[-1].info.name)).backups
        return any(current - one.tablespaces.keys() for one in detailed)

    async def archive(self, name: str) -> int:
        """Create a named restore point, and archive the WAL up to it. Return its LSN."""
        self._require_writer()
        async with self._check_lock:
            (lsn,) = await self._query(f"SELECT pg_create_restore_point('{name}') - '0/0'")
        await self._repository.run("check")
        return int(lsn)

    def _require_writer(self) -> None:
        if not self.is_writer:
            raise ResourceFailed(self.problem)

    async def _update_record(self, **fields: Unpack[BackupRecordChanges]) -> None:
        await self._record.update(self._repository.location, **fields)

    async def check(self, *, find_gaps: bool = False, take_over: bool = False) -> BackupCatalog:
        """Check whether this primary may write to the backup repository. If so, fill gaps in the WAL archive.

        With `take_over`, claim a repository that another resource writes to. Return the repository's catalog.
        """
        async with self._check_lock:
            repository, self._check_due_s = self._repository, 0.0
            record, catalog = (
                (await self._record.acquire()).for_location(repository.location),
                await repository.catalog(),
            )
            writer, origin = (
                await repository.read_writer(catalog),
                await self._other.origin(repository.settings.data_directory),
            )
            wal = parse_wal_state(await self._query(WAL_STATE_QUERY))
            allowed = repository_access(record, writer, catalog, wal.system_id, origin)
            if take_over and allowed != "write":
                await self._require_continuation(repository, catalog, writer, wal, origin)
                self._context.log("an administrator has made this resource the repository's writer", level="warning")
                allowed, record = "write", replace(record, backup="")
            if allowed == "write":
                await self._check_additional(record, wal, origin, take_over=take_over, is_new=not catalog.databases)
                catalog, writer = await self._record_as_writer(record, catalog, writer, wal, origin)
                await self._select_backups(record, catalog, writer, wal)
                if find_gaps or not self._is_gapless or unfrozen_time_s() >= self._gaps_due_s:
                    await self._complete_archive(catalog, wal)
            elif allowed == "read":
                if writer is None and catalog.databases and catalog.databases[-1].system_id == wal.system_id:
                    # Under version 1.0.0, this resource may have written. Its restores must follow that timeline.
                    written = await find_common_timeline(repository, catalog.databases[-1], wal, origin.used_timeline)
                    await self._update_record(only_reads=True, timeline=max(written, record.timeline))
                await self._become_reader(
                    repository_writer_name(writer) if stanza_matches_database(catalog, wal.system_id, origin) else ""
                )
            elif writer is not None and not writer.id:
                await self._pause_archiving(
                    f"{REPOSITORY_WRITER_FILE} in the repository is damaged, so WAL fills the disk; run "
                    f"{TAKE_REPOSITORY_COMMAND}"
                )
            else:
                await self._pause_archiving(
                    "the repository is not the one with the earlier backups, so WAL fills the disk; mount the same "
                    f"share on all nodes, or begin a new repository with {TAKE_REPOSITORY_COMMAND}"
                )
            self._check_due_s = unfrozen_time_s() + REPO_OWNER_CHECK_INTERVAL_S
            return catalog

    async def _pause_archiving(self, why: str) -> NoReturn:
        self.is_writer, self._is_gapless = False, False
        await self._repository.set_archiver("wait")
        raise ResourceFailed(why)

    async def _check_additional(
        self, record: BackupRecord, wal: WalState, origin: DataOrigin, *, take_over: bool, is_new: bool
    ) -> None:
        """Raise ResourceFailed unless this resource may write to pgBackRest's additional repositories (repo2 etc.).

        An empty repository may really be an unmounted share. So it is initialized only on an administrator's request
        (`take_over`), or together with the first repository (`is_new`).
        """
        empty = 0
        for further in self._repository.additional_repositories():
            try:
                catalog = await further.catalog()
                writer = await further.read_writer(catalog)
            except ResourceFailed:
                if self.is_writer:  # the archiver reports the outage
                    continue
                raise
            empty = empty if catalog.databases or is_new else further.number
            if repository_access(BackupRecord(writer=record.writer), writer, catalog, wal.system_id, origin) == "write":
                continue
            if not take_over:
                await self._pause_archiving(
                    f"{repository_writer_name(writer)} writes to repo{further.number}, so WAL fills the disk; "
                    "if this database "
                    f"replaces it, run {TAKE_REPOSITORY_COMMAND}; else remove repo{further.number} from backup_options"
                )
            await self._require_continuation(further, catalog, writer, wal, origin)
            self.is_writer = False  # forces the writer to be recorded again
        if empty and not take_over:
            await self._pause_archiving(
                f"repo{empty} is empty, so WAL fills the disk; mount its share, or begin it with "
                f"{TAKE_REPOSITORY_COMMAND}"
            )
        if empty:
            await self._repository.run("stanza-create")
            self.is_writer = False

    async def _become_reader(self, writer: str) -> None:
        """Stop archiving WAL, because the backup repository belongs to `writer`, or to an unrelated database if ""."""
        self.is_writer, self._is_gapless, self.backups = False, False, []
        other = (
            f"{writer} writes to the repository; that is right for a rehearsal. Only if this database replaces it, "
            f"run {TAKE_REPOSITORY_COMMAND}; for backups of its own, set another stanza"
        )
        self.problem = f"nothing is backed up, because {other if writer else FOREIGN_REPOSITORY_MESSAGE}"
        await self._repository.set_archiver("discard")
        await self._update_record(only_reads=True)

    async def _require_continuation(
        self,
        repository: Repository,
        catalog: BackupCatalog,
        writer: RepositoryWriter | None,
        wal: WalState,
        origin: DataOrigin,
    ) -> None:
        """Raise ResourceFailed if this primary's WAL could collide with another primary's in the repository."""
        if not stanza_matches_database(catalog, wal.system_id, origin):
            raise ResourceFailed(FOREIGN_REPOSITORY_MESSAGE)
        if not catalog.databases:
            return
        database, timeline = catalog.databases[-1], wal.history.timeline
        newest = database.newest_segment
        is_ahead = newest[:8] == f"{timeline:08X}" and segment_start_lsn(newest, wal.segment_bytes) > wal.flush_lsn
        has_moved = writer is not None and writer.timeline > (
            timeline if writer.origin == origin else origin.used_timeline
        )
        if is_ahead or has_moved or await find_diverged_timeline(repository, database, wal):
            raise ResourceFailed(
                f"{repository_writer_name(writer)} has archived a timeline that this database would use, too; "
                "restore again and "
                "then take the repository, or keep these data and set another stanza in backup_options"
            )

    async def _record_as_writer(
        self,
        record: BackupRecord,
        catalog: BackupCatalog,
        known: RepositoryWriter | None,
        wal: WalState,
        origin: DataOrigin,
    ) -> tuple[BackupCatalog, RepositoryWriter]:
        repository, timeline = self._repository, wal.history.timeline
        if is_new := not catalog.databases or catalog.databases[-1].system_id != wal.system_id:
            await repository.run("stanza-upgrade" if catalog.databases else "stanza-create")
            catalog = await repository.catalog()
        name = f"the database in {repository.settings.data_directory[-50:]} on {self._context.node}"
        database = catalog.databases[-1]
        writer = replace(known or RepositoryWriter(), id=record.writer, name=name, timeline=timeline, origin=origin)
        if known is None or database.newest_segment[:8] > f"{timeline:08X}":
            foreign = await find_diverged_timeline(repository, database, wal)
            later = (one for one in catalog.backups if one.info.timeline >= min(foreign, timeline + 1) > 0)
            names = {*writer.foreign_backups, *(one.info.name for one in later)}
            writer = replace(writer, foreign_timeline=foreign, foreign_backups=tuple(sorted(names)))
        if writer != known or is_new or not self.is_writer:
            await repository.put(REPOSITORY_WRITER_FILE, encode(writer).decode())
        await repository.set_archiver("write")
        self.is_writer, self.problem = True, ""
        if writer.foreign_timeline:
            self.problem = (
                f"another instance of the database has archived timeline {writer.foreign_timeline}, so a restore can "
                "mix up their data; set a new stanza in backup_options"
            )
        return catalog, writer

    async def _select_backups(
        self, record: BackupRecord, catalog: BackupCatalog, writer: RepositoryWriter, wal: WalState
    ) -> None:
        own = (one for one in catalog.backups if one.database == catalog.databases[-1] and wal.history.contains(one))
        used, foreign = writer.origin.used_timeline, writer.foreign_backups
        self.backups = [one for one in own if one.info.timeline > used and one.info.name not in foreign]
        self._is_gapless = self._is_gapless and bool(self.backups)
        if self.backups and self.backups[-1].has_corrupt_pages and not self.problem:
            self.problem = (
                f"backup {self.backups[-1].info.name} has damaged pages, so no backup expires; move the group, "
                "rebuild this replica, and create a full backup"
            )
        if lacks_newest_backup(record, catalog):
            await self._record_loss(f"backup {record.backup} has disappeared from the repository")
        if lacks_newest_backup(record, catalog) or not record.backup:
            await self._update_record(backup="", backup_s=0.0, verified_s=0.0)
        await self._update_record(only_reads=False, timeline=wal.history.timeline)

    async def _complete_archive(self, catalog: BackupCatalog, wal: WalState) -> None:
        """Archive any missing WAL files. If no gap remains after the newest backup, record that backup as usable."""
        first = min((one.info.timeline for one in self.backups), default=wal.history.timeline)
        await archive_history_files(self._repository, catalog.databases[-1], wal, first)
        if self.backups:
            newest = self.backups[-1]
            if lost := await archive_missing_segments(self._repository, wal, newest):
                await self._record_loss(
                    f"the archive lacks WAL files from {lost[0]} to {lost[-1]}, and no restore can pass them from "
                    f"backup {newest.info.name}"
                )
            else:
                await self._update_record(backup=newest.info.name, backup_s=newest.info.ended_s)
                self._is_gapless = True
        self._gaps_due_s = unfrozen_time_s() + WAL_GAP_CHECK_INTERVAL_S

    async def _record_loss(self, loss: str) -> None:
        self._is_gapless = False
        self._context.log(loss, level="warning")
        await self._update_record(loss=loss)

"""Maintains a primary's repository: the stanza, the writer record, a gapless WAL archive and scheduled backups."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from typing import Final, NoReturn, Unpack

from quorate.model.base import encode, replace
from quorate.resources.job_schedule import last_time_s, schedule_problem
from quorate.resources.postgresql.backups.archive import (
    PRIMARY_LOG,
    PrimaryLog,
    add_history_files,
    fill_gaps,
    foreign_timeline,
    own_timeline,
    read_log,
)
from quorate.resources.postgresql.backups.catalog import Backup, Catalog, begin_of
from quorate.resources.postgresql.backups.other_data import Origin, OtherData
from quorate.resources.postgresql.backups.record import BackupRecord, RecordChanges, StoredRecord
from quorate.resources.postgresql.backups.repository import LONG_TIMEOUT_MS, Repository
from quorate.resources.postgresql.backups.writer import (
    TAKE,
    WRITER_FILE,
    Writer,
    access,
    is_own_database,
    lacks_backup,
    name_of,
)
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.session import Row
from quorate.runtime.clock import running_time_s
from quorate.sdk.resource_type import Context, ResourceFailed

WRITER_CHECK_S: Final = 60.0
GAP_CHECK_S: Final = 3600.0
TABLESPACES: Final = "SELECT string_agg(oid::text, ' ') FROM pg_tablespace WHERE pg_tablespace_location(oid) ~ '^/'"
OTHER_DATABASE: Final = (
    "the repository belongs to another database; restore that one, or set another stanza in backup_options"
)


def due_kind(settings: Settings, backups: Sequence[Backup], now_s: float) -> str:
    """Return the pgBackRest type (`full` or `incr`) of the scheduled backup that is due, or ""."""
    full = [one for one in backups if one.shown.kind == "full"]
    for kind, schedule, made in (
        ("full", settings.full_backup_schedule, full),
        ("incr", settings.backup_schedule, backups),
    ):
        if (
            schedule
            and not schedule_problem(schedule, "")
            and last_time_s(schedule, now_s) > max((one.began_s for one in made), default=0.0)
        ):
            return kind
    return ""


def now_s() -> float:
    """Return the wall-clock time, because schedules are times of day."""
    return datetime.now(UTC).timestamp()


class Keeper:
    """Maintains the repository for one primary and configuration.

    `query` queries the primary. All methods raise ResourceProblem.
    """

    def __init__(
        self,
        context: Context,
        repository: Repository,
        other: OtherData,
        record: StoredRecord,
        query: Callable[[str], Awaitable[Row]],
    ) -> None:
        self.backups: list[Backup] = []
        """The backups from which the current data can be restored, oldest first."""
        self.writes = False
        self.problem = ""
        """Why this primary has read-only access, or why it needs a new repository."""
        self._context, self._repository, self._other, self._record, self._query = (
            context,
            repository,
            other,
            record,
            query,
        )
        self._is_whole = False
        """True if the archive has no gap after the newest backup."""
        self._look_due_s = self._gaps_due_s = 0.0
        self._one_backup, self._one_look = asyncio.Lock(), asyncio.Lock()

    def has_work(self) -> bool:
        """Return True if the repository must be checked, or if a backup is due."""
        needs_backup = not self._is_whole or bool(due_kind(self._repository.settings, self.backups, now_s()))
        return running_time_s() >= self._look_due_s or (self.writes and needs_backup)

    async def work(self, wanted: str = "") -> Catalog:
        """Do any due work, or take a backup of the type `wanted`. Return the repository's new catalog."""
        async with self._one_backup:
            known_loss = self._record.value.loss if self._record.value is not None else ""
            catalog = await self.look()
            requested = wanted or due_kind(self._repository.settings, self.backups, now_s()) * bool(self.backups)
            if not wanted and not (self.writes and (requested or not self._is_whole or await self._lacks_tablespace())):
                return catalog
            self._require_writer()
            kind = (requested or "incr") if self.backups and self.backups[-1] == catalog.backups[-1] else "full"
            await self._repository.run(
                "--repo=1", f"--type={kind}", "--no-expire-auto", "backup", limit_ms=LONG_TIMEOUT_MS
            )
            catalog = await self.look(finds_gaps=True)
            self._require_writer()
            if not self._is_whole:
                raise ResourceFailed("the new backup cannot be restored, because the archive lacks its WAL")
            self._context.log(f"backup {self.backups[-1].shown.name} is complete")
            if requested and known_loss:
                await self._note(loss="")
            # After a restore, the oldest backup may still be needed for a second attempt.
            if (
                requested
                and self._repository.options.get("expire-auto") != "n"
                and not self.backups[-1].has_damaged_pages
            ):
                await self._repository.run("--repo=1", "expire", limit_ms=LONG_TIMEOUT_MS)
                return await self._repository.catalog()
            return catalog

    async def _lacks_tablespace(self) -> bool:
        """Return True if a tablespace was created after the last backup. No restore can start from that backup."""
        async with self._one_look:  # all queries share one session
            current = {*map(int, (await self._query(TABLESPACES))[0].split())}
        if not current or not self.backups:
            return False
        detailed = (await self._repository.catalog(self.backups[-1].shown.name)).backups
        return any(current - one.tablespaces.keys() for one in detailed)

    async def archive(self, name: str) -> int:
        """Create a named restore point, and archive the WAL up to it. Return its LSN."""
        self._require_writer()
        async with self._one_look:
            (place,) = await self._query(f"SELECT pg_create_restore_point('{name}') - '0/0'")
        await self._repository.run("check")
        return int(place)

    def _require_writer(self) -> None:
        if not self.writes:
            raise ResourceFailed(self.problem)

    async def _note(self, **fields: Unpack[RecordChanges]) -> None:
        await self._record.change(self._repository.location, **fields)

    async def look(self, *, finds_gaps: bool = False, takes: bool = False) -> Catalog:
        """Determine whether this primary is the writer, and fill archive gaps. With `takes`, become the writer."""
        async with self._one_look:
            repository, self._look_due_s = self._repository, 0.0
            record, catalog = (await self._record.own()).at(repository.location), await repository.catalog()
            writer, origin = await repository.writer(catalog), await self._other.origin(repository.settings.data_folder)
            log = read_log(await self._query(PRIMARY_LOG))
            allowed = access(record, writer, catalog, log.data, origin)
            if takes and allowed != "write":
                await self._require_continuation(repository, catalog, writer, log, origin)
                self._context.log("an administrator has made this resource the repository's writer", level="warning")
                allowed, record = "write", replace(record, backup="")
            if allowed == "write":
                await self._require_further(record, log, origin, takes=takes, is_new=not catalog.databases)
                catalog, writer = await self._claim(record, catalog, writer, log, origin)
                await self._count_backups(record, catalog, writer, log)
                if finds_gaps or not self._is_whole or running_time_s() >= self._gaps_due_s:
                    await self._complete_archive(catalog, log)
            elif allowed == "read":
                if writer is None and catalog.databases and catalog.databases[-1].data == log.data:
                    # Under version 1.0.0, this resource may have written. Its restores must follow that timeline.
                    written = await own_timeline(repository, catalog.databases[-1], log, origin.used_timeline)
                    await self._note(only_reads=True, timeline=max(written, record.timeline))
                await self._only_read(name_of(writer) if is_own_database(catalog, log.data, origin) else "")
            elif writer is not None and not writer.id:
                await self._keep_wal(f"{WRITER_FILE} in the repository is damaged, so WAL fills the disk; run {TAKE}")
            else:
                await self._keep_wal(
                    "the repository is not the one with the earlier backups, so WAL fills the disk; mount the same "
                    f"share on all nodes, or begin a new repository with {TAKE}"
                )
            self._look_due_s = running_time_s() + WRITER_CHECK_S
            return catalog

    async def _keep_wal(self, why: str) -> NoReturn:
        self.writes, self._is_whole = False, False
        await self._repository.let_archiver("wait")
        raise ResourceFailed(why)

    async def _require_further(
        self, record: BackupRecord, log: PrimaryLog, origin: Origin, *, takes: bool, is_new: bool
    ) -> None:
        """Raise if an additional repository has another writer, because pgBackRest archives to all of them.

        An empty one may be an unmounted share. It is initialized only with `takes`, or if the first one `is_new` too.
        """
        empty = 0
        for further in self._repository.further():
            try:
                catalog = await further.catalog()
                writer = await further.writer(catalog)
            except ResourceFailed:
                if self.writes:  # the archiver reports the outage
                    continue
                raise
            empty = empty if catalog.databases or is_new else further.number
            if access(BackupRecord(writer=record.writer), writer, catalog, log.data, origin) == "write":
                continue
            if not takes:
                await self._keep_wal(
                    f"{name_of(writer)} writes to repo{further.number}, so WAL fills the disk; if this database "
                    f"replaces it, run {TAKE}; else remove repo{further.number} from backup_options"
                )
            await self._require_continuation(further, catalog, writer, log, origin)
            self.writes = False  # forces the writer to be recorded again
        if empty and not takes:
            await self._keep_wal(
                f"repo{empty} is empty, so WAL fills the disk; mount its share, or begin it with {TAKE}"
            )
        if empty:
            await self._repository.run("stanza-create")
            self.writes = False

    async def _only_read(self, writer: str) -> None:
        """Switch to read-only access. `writer` is empty if the repository belongs to another database."""
        self.writes, self._is_whole, self.backups = False, False, []
        other = f"{writer} writes to the repository; if this database replaces it, run {TAKE}; else set another stanza"
        self.problem = f"nothing is backed up, because {other if writer else OTHER_DATABASE}"
        await self._repository.let_archiver("discard")
        await self._note(only_reads=True)

    async def _require_continuation(
        self, repository: Repository, catalog: Catalog, writer: Writer | None, log: PrimaryLog, origin: Origin
    ) -> None:
        """Reject a repository in which this primary's WAL segment names could collide with another primary's."""
        if not is_own_database(catalog, log.data, origin):
            raise ResourceFailed(OTHER_DATABASE)
        if not catalog.databases:
            return
        database, timeline = catalog.databases[-1], log.history.timeline
        newest = database.newest_file
        is_ahead = newest[:8] == f"{timeline:08X}" and begin_of(newest, log.file_bytes) > log.flush_lsn
        has_moved = writer is not None and writer.timeline > (
            timeline if writer.origin == origin else origin.used_timeline
        )
        if is_ahead or has_moved or await foreign_timeline(repository, database, log):
            raise ResourceFailed(
                f"{name_of(writer)} has archived a timeline that this database would use, too; restore again and "
                "then take the repository, or keep these data and set another stanza in backup_options"
            )

    async def _claim(
        self, record: BackupRecord, catalog: Catalog, known: Writer | None, log: PrimaryLog, origin: Origin
    ) -> tuple[Catalog, Writer]:
        """Record this primary as the repository's writer, and only then let it archive."""
        repository, timeline = self._repository, log.history.timeline
        if is_new := not catalog.databases or catalog.databases[-1].data != log.data:
            await repository.run("stanza-upgrade" if catalog.databases else "stanza-create")
            catalog = await repository.catalog()
        name = f"the database in {repository.settings.data_folder[-50:]} on {self._context.node}"
        database = catalog.databases[-1]
        writer = replace(known or Writer(), id=record.writer, name=name, timeline=timeline, origin=origin)
        if known is None or database.newest_file[:8] > f"{timeline:08X}":
            foreign = await foreign_timeline(repository, database, log)
            later = (one for one in catalog.backups if one.shown.timeline >= min(foreign, timeline + 1) > 0)
            names = {*writer.foreign_backups, *(one.shown.name for one in later)}
            writer = replace(writer, foreign_timeline=foreign, foreign_backups=tuple(sorted(names)))
        if writer != known or is_new or not self.writes:
            await repository.put(WRITER_FILE, encode(writer).decode())
        await repository.let_archiver("write")
        self.writes, self.problem = True, ""
        if writer.foreign_timeline:
            self.problem = (
                f"another instance of the database has archived timeline {writer.foreign_timeline}, so a restore can "
                "mix up their data; set a new stanza in backup_options"
            )
        return catalog, writer

    async def _count_backups(self, record: BackupRecord, catalog: Catalog, writer: Writer, log: PrimaryLog) -> None:
        own = (one for one in catalog.backups if one.database == catalog.databases[-1] and log.history.contains(one))
        used, foreign = writer.origin.used_timeline, writer.foreign_backups
        self.backups = [one for one in own if one.shown.timeline > used and one.shown.name not in foreign]
        self._is_whole = self._is_whole and bool(self.backups)
        if self.backups and self.backups[-1].has_damaged_pages and not self.problem:
            self.problem = (
                f"backup {self.backups[-1].shown.name} has damaged pages, so no backup expires; move the group, "
                "rebuild this replica, and create a full backup"
            )
        if lacks_backup(record, catalog):
            await self._note_loss(f"backup {record.backup} has disappeared from the repository")
        if lacks_backup(record, catalog) or not record.backup:
            await self._note(backup="", backup_s=0.0, verified_s=0.0)
        await self._note(only_reads=False, timeline=log.history.timeline)

    async def _complete_archive(self, catalog: Catalog, log: PrimaryLog) -> None:
        """Archive missing files. The newest backup counts only if the WAL from it to the current data has no gap."""
        first = min((one.shown.timeline for one in self.backups), default=log.history.timeline)
        await add_history_files(self._repository, catalog.databases[-1], log, first)
        if self.backups:
            newest = self.backups[-1]
            if lost := await fill_gaps(self._repository, log, newest):
                await self._note_loss(
                    f"the archive lacks WAL files from {lost[0]} to {lost[-1]}, and no restore can pass them from "
                    f"backup {newest.shown.name}"
                )
            else:
                await self._note(backup=newest.shown.name, backup_s=newest.shown.ended_s)
                self._is_whole = True
        self._gaps_due_s = running_time_s() + GAP_CHECK_S

    async def _note_loss(self, loss: str) -> None:
        self._is_whole = False
        self._context.log(loss, level="warning")
        await self._note(loss=loss)

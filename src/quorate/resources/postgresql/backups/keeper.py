"""Keeps the repository of a primary complete: its stanza, an archive without gaps, and the backups that are due.

The repository itself says what was done, so a new primary goes on where the former one has stopped.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from datetime import UTC, datetime
from itertools import groupby
from typing import Final

from quorate.model.base import LocalValue
from quorate.resources.job_schedule import last_time_s
from quorate.resources.postgresql.backups.catalog import Backup, Catalog, History, begin_of, read_history
from quorate.resources.postgresql.backups.other_data import OtherData
from quorate.resources.postgresql.backups.repository import LONG_LIMIT_MS, Repository
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.session import Row
from quorate.sdk.resource_type import Context, ResourceFailed

PRIMARY_LOG: Final = """WITH own AS (SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) AS timeline)
SELECT system_identifier, timeline, pg_current_wal_flush_lsn() - '0/0',
pg_size_bytes(current_setting('wal_segment_size')), pg_read_file('pg_wal/' || timeline || '.history', 0, 1000000, true),
(SELECT string_agg(left(name, 24), ' ') FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}.ready')
FROM own, pg_control_system()"""
PUSH: Final = """own=$(mktemp -d) && cd "$2/pg_wal" || exit
trap 'rm -r "$own"' EXIT
cp "$3" "$own" && [ -e "$3" ] && [ $(od -An -tu8 -j8 -N8 "$own/$3") = "$4" ] || exit 200
/bin/sh "$1" --no-archive-async archive-push "$own/$3" """
"""Archives a copy of a file of the log, because the server can reuse the file at any time."""
GONE: Final = 200


class PrimaryLog(LocalValue, kw_only=True):
    """The log of a primary at one moment."""

    data: str
    history: History
    end: int
    file_bytes: int
    waiting: frozenset[str]
    """The files that the server itself will archive."""


def read_log(row: Row) -> PrimaryLog:
    """Read the answer to PRIMARY_LOG."""
    data, timeline, end, file_bytes, history, waiting = row
    return PrimaryLog(
        data=data,
        history=read_history(int(timeline, 16), history),
        end=int(end),
        file_bytes=int(file_bytes),
        waiting=frozenset(waiting.split()),
    )


def due_kind(settings: Settings, backups: Sequence[Backup], now_s: float) -> str:
    """Return the kind of the scheduled backup that is missing, as pgBackRest calls it, or an empty text."""
    full = [one for one in backups if one.shown.kind == "full"]
    for kind, schedule, made in (
        ("full", settings.full_backup_schedule, full),
        ("incr", settings.backup_schedule, backups),
    ):
        if schedule and last_time_s(schedule, now_s) > max((one.began_s for one in made), default=0.0):
            return kind
    return ""


def now_s() -> float:
    """Return the wall time, because schedules are times of the day."""
    return datetime.now(UTC).timestamp()


class Keeper:
    """Works for one primary with one configuration. All functions raise ResourceProblem."""

    def __init__(self, context: Context, repository: Repository, other: OtherData) -> None:
        self.backups: list[Backup] = []
        """The backups from which the present data can be restored, the oldest first."""
        self.has_stanza = False
        self._context, self._repository, self._other = context, repository, other
        self._is_whole = False
        """True if the archive has no gap after the newest backup."""
        self._one = asyncio.Lock()

    def has_work(self) -> bool:
        """Return True if the repository must be checked, or if a backup is due."""
        return not self._is_whole or bool(due_kind(self._repository.settings, self.backups, now_s()))

    async def work(self, log: PrimaryLog, wanted: str = "") -> Catalog:
        """Do what is due, or make a backup of the `wanted` kind. Return the new content of the repository."""
        async with self._one:
            catalog = await self._look(log, await self._stanza(log))
            if not self._is_whole and self.backups:
                self._is_whole = await self._fill_gaps(log, self.backups[-1])
            asked = wanted or due_kind(self._repository.settings, self.backups, now_s()) * bool(self.backups)
            if asked or not self._is_whole:
                kind = (asked or "incr") if self.backups and self.backups[-1] == catalog.backups[-1] else "full"
                # After a restore, somebody may still need the oldest backup for a second attempt.
                words = (f"--type={kind}", *(() if asked else ("--no-expire-auto",)))
                await self._repository.run("--repo=1", *words, "backup", limit_ms=LONG_LIMIT_MS)
                catalog, self._is_whole = await self._look(log, await self._repository.catalog()), True
                self._context.log(f"backup {catalog.backups[-1].shown.name} is complete")
            return catalog

    async def _stanza(self, log: PrimaryLog) -> Catalog:
        """Let the stanza belong to this database. That of another database is never taken over."""
        catalog = await self._repository.catalog()
        known = catalog.databases[-1].data if catalog.databases else ""
        if known != log.data:
            if known and known not in (await self._other.origin(self._repository.settings.data_folder)).given_up:
                raise ResourceFailed(
                    "the repository belongs to another database; restore that one, or set another stanza in "
                    "backup_options"
                )
            await self._repository.run("stanza-upgrade" if known else "stanza-create")
            catalog = await self._repository.catalog()
        self.has_stanza = True
        return catalog

    async def _look(self, log: PrimaryLog, catalog: Catalog) -> Catalog:
        used = (await self._other.origin(self._repository.settings.data_folder)).used_timeline
        own = (one for one in catalog.backups if one.database == catalog.databases[-1])
        self.backups = [one for one in own if one.shown.timeline > used and log.history.contains(one)]
        self._is_whole = self._is_whole and bool(self.backups)
        return catalog

    async def _fill_gaps(self, log: PrimaryLog, backup: Backup) -> bool:
        """Archive the files that a former primary has not. Return False if this node does not have them any more."""
        repository, lost = self._repository, list[str]()
        needed = (name for name in log.history.files(backup.begin, log.end, log.file_bytes) if name not in log.waiting)
        for folder, names in groupby(needed, lambda name: name[:16]):
            archived = {name[:24] for name in await repository.archived(backup.database, folder) if name[24:25] == "-"}
            for name in sorted({*names} - archived):
                words = (repository.settings.data_folder, name, str(begin_of(name, log.file_bytes)))
                end = await repository.shell(PUSH, repository.starter, *words)
                if end.exit_code not in {0, GONE}:
                    raise ResourceFailed(f"{name} cannot be archived: {end.text}")
                lost += [name] * (end.exit_code == GONE)
        if lost:
            self._context.log(
                f"the archive lacks {len(lost)} files from {lost[0]} to {lost[-1]}, and no restore can pass them; "
                "making a new backup",
                level="warning",
            )
        return not lost

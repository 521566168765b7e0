"""Compares the WAL archive with a primary's timeline history, and archives missing files."""

from __future__ import annotations

from itertools import groupby
from typing import Final

from quorate.model.base import LocalValue
from quorate.resources.postgresql.backups.catalog import Backup, Database, History, begin_of, read_history
from quorate.resources.postgresql.backups.repository import Repository
from quorate.resources.postgresql.history import earlier_history, file_name
from quorate.resources.postgresql.session import Row
from quorate.runtime.shell_scripts import read_script
from quorate.sdk.resource_type import ResourceFailed

PRIMARY_LOG: Final = """WITH own AS (SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) AS timeline)
SELECT system_identifier, timeline, pg_current_wal_flush_lsn() - '0/0',
pg_size_bytes(current_setting('wal_segment_size')), pg_read_file('pg_wal/' || timeline || '.history', 0, 1000000, true),
(SELECT string_agg(left(name, 24), ' ') FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}.ready')
FROM own, pg_control_system()"""
PUSH: Final = read_script(__file__, "push-copy")
GONE: Final = 200


class PrimaryLog(LocalValue, kw_only=True):
    """A snapshot of a primary's WAL state."""

    data: str
    history: History
    history_text: str
    flush_lsn: int
    file_bytes: int
    waiting: frozenset[str]
    """The WAL segments that the server's own archiver has yet to archive."""


def read_log(row: Row) -> PrimaryLog:
    """Parse the result row of `PRIMARY_LOG`."""
    data, timeline, end, file_bytes, history, waiting = row
    return PrimaryLog(
        data=data,
        history=read_history(int(timeline, 16), history),
        history_text=history,
        flush_lsn=int(end),
        file_bytes=int(file_bytes),
        waiting=frozenset(waiting.split()),
    )


async def foreign_timeline(repository: Repository, database: Database, log: PrimaryLog) -> int:
    """Return the highest timeline that a diverged copy of this database has archived, or 0 if none is detected."""
    timelines, own = await repository.timelines(database), log.history
    if (newest := max(timelines, default=0)) > own.timeline:
        return newest
    if database.data == log.data:
        for timeline in sorted(timelines & {own.timeline, *own.earlier}, reverse=True):
            if not await _has_same_branch(repository, database, own, timeline):
                return timeline
    return 0


async def own_timeline(repository: Repository, database: Database, log: PrimaryLog, after: int) -> int:
    """Return the highest timeline above `after` that the archive shares with a primary, or 0."""
    own = log.history
    for timeline in sorted(await repository.timelines(database) & {own.timeline, *own.earlier}, reverse=True):
        if timeline > after and await _has_same_branch(repository, database, own, timeline):
            return timeline
    return 0


async def _has_same_branch(repository: Repository, database: Database, own: History, timeline: int) -> bool:
    return (await repository.history(database, timeline)).begin(timeline) in {0, own.begin(timeline)}


async def add_history_files(repository: Repository, database: Database, log: PrimaryLog, first: int) -> None:
    """Archive the missing timeline history files from `first` on. PostgreSQL archives each of them only once."""
    archived = await repository.archived(database)
    for timeline in range(max(first, 2), log.history.timeline + 1):
        if file_name(timeline) not in archived:
            await repository.put(file_name(timeline), earlier_history(log.history_text, timeline))


async def fill_gaps(repository: Repository, log: PrimaryLog, backup: Backup) -> list[str]:
    """Archive the WAL segments that are missing since a backup. Return those that this node no longer has."""
    lost = list[str]()
    needed = (
        name for name in log.history.files(backup.begin, log.flush_lsn, log.file_bytes) if name not in log.waiting
    )
    for directory, names in groupby(needed, lambda name: name[:16]):
        archived = {name[:24] for name in await repository.archived(backup.database, directory) if name[24:25] == "-"}
        for name in sorted({*names} - archived):
            arguments = (repository.settings.data_folder, name, str(begin_of(name, log.file_bytes)))
            result = await repository.shell(PUSH, repository.starter, *arguments)
            if result.exit_code not in {0, GONE}:
                raise ResourceFailed(f"{name} cannot be archived: {result.text}")
            lost += [name] * (result.exit_code == GONE)
    return lost

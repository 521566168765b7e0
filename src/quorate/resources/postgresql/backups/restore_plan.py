"""Chooses the backup from which a PostgreSQL restore starts, and the timeline to follow."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.resources.database_jobs import DatabaseJobRequest, RestoreTarget
from quorate.resources.postgresql.backups.catalog import Backup, BackupCatalog, TimelineHistory
from quorate.resources.postgresql.backups.ownership import (
    TAKE_REPOSITORY_COMMAND,
    RepositoryWriter,
    has_other_writer,
    lacks_newest_backup,
    max_restore_timeline,
    repository_writer_name,
)
from quorate.resources.postgresql.backups.record import BackupRecord
from quorate.resources.postgresql.backups.recovery import format_time
from quorate.resources.postgresql.backups.repository import Repository
from quorate.sdk.resource_type import ResourceFailed

LOGICAL_WORKERS_SETTING: Final = "max_logical_replication_workers"


class RestorePlan(LocalValue, kw_only=True):
    """The backup from which a restore starts, and the timeline that it follows."""

    backup: Backup
    history: TimelineHistory
    is_previous_database: bool
    is_foreign: bool
    """True if the backup belongs to another resource, as in a test restore."""
    warnings: tuple[str, ...]


async def plan_restore(repository: Repository, record: BackupRecord, request: DatabaseJobRequest) -> RestorePlan:
    """Plan a restore from the newest backup that can reach the recovery target. May raise ResourceProblem."""
    catalog, target = await repository.catalog(), request.target
    if lacks_newest_backup(record, catalog) and not target.backup:
        raise ResourceFailed(
            f"the repository on this node lacks the newest backup, {record.backup}; mount the right one, restore on "
            "another node, or name an older backup with --backup"
        )
    writer = await repository.read_writer(catalog)
    is_own = any(one.system_id == request.own_data for one in catalog.databases)
    last = max_restore_timeline(record, writer, request.own_timeline if is_own else 0)
    histories = dict[str, tuple[TimelineHistory, int]]()
    for backup in reversed(_candidates(catalog, writer, target)):
        database = backup.database
        if database.archive not in histories:
            timelines = await repository.timelines(database) | {1}
            timeline = target.timeline or max(one for one in timelines if one <= last or not last)
            histories[database.archive] = await repository.history(database, timeline), max(timelines)
        history, newest = histories[database.archive]
        if history.contains(backup):
            (detailed,) = (await repository.catalog(backup.info.name)).backups
            ignored = newest if newest > history.timeline and not target.timeline else 0
            warnings, is_foreign = [*_warnings(writer, ignored)], has_other_writer(record, writer)
            if is_foreign:
                warnings.insert(0, _other_writer_warning(repository, writer))
            dropped = writer.origin.used_timeline if writer is not None and not target.timeline else 0
            if target.time_s and backup.info.timeline <= dropped < history.timeline:
                warnings.append(
                    "if an earlier restore has dropped commits from before this time, they stay lost; to get them "
                    f"back, give --timeline {backup.info.timeline}"
                    + (f", or a later one up to {dropped}" if dropped > backup.info.timeline else "")
                )
            if backup.has_corrupt_pages:
                warnings.append(f"backup {backup.info.name} has damaged pages; --backup chooses an older one")
            return RestorePlan(
                is_foreign=is_foreign,
                backup=detailed,
                history=history,
                is_previous_database=database != catalog.databases[-1],
                warnings=tuple(warnings),
            )
    raise ResourceFailed("no such backup leads to this timeline; list the backups, and name one with its timeline")


def _candidates(catalog: BackupCatalog, writer: RepositoryWriter | None, target: RestoreTarget) -> list[Backup]:
    foreign = writer.foreign_backups if writer is not None and not target.backup else ()
    backups = [one for one in catalog.backups if target.backup in {"", one.info.name} and one.info.name not in foreign]
    if not backups:
        raise ResourceFailed(f"the repository has no backup {target.backup}".rstrip())
    if target.time_s:
        if target.time_s < (first_s := min(one.info.ended_s for one in backups)):
            raise ResourceFailed(f"no backup has finished before this time; the earliest is {format_time(first_s)}")
        return [one for one in backups if one.info.ended_s <= target.time_s]
    return [one for one in backups if target.backup or one.database == catalog.databases[-1]]


def _other_writer_warning(repository: Repository, writer: RepositoryWriter | None) -> str:
    """Name both reasons for such a restore. The repository cannot tell if its writer, or that node, still exists."""
    subscriptions = f"; if it has subscriptions, first add {LOGICAL_WORKERS_SETTING}=0 here, or they lose rows"
    may_subscribe = repository.settings.parameters.get(LOGICAL_WORKERS_SETTING) != "0"
    return (
        f"these backups belong to another resource, which was {repository_writer_name(writer)} when it last wrote. "
        f"If it is lost, run {TAKE_REPOSITORY_COMMAND} after the restore. If it still runs, leave the repository to it"
        f"{subscriptions if may_subscribe else ''}"
    )


def _warnings(writer: RepositoryWriter | None, ignored: int) -> Iterator[str]:
    if ignored:
        yield (
            f"the restore does not follow timeline {ignored}, because another instance of the database has archived it"
        )
    elif writer is not None and writer.foreign_timeline:
        yield "another instance of the database has archived timelines with the same numbers"
    elif writer is None:
        yield "the repository records no writer, so a restored instance may have written to it"

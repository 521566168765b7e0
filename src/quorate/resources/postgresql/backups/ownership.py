"""Decides which resource may write to a backup repository, and which timeline is restored."""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.text.formatting import printable_text
from quorate.resources.postgresql.backups.adoption import DataOrigin
from quorate.resources.postgresql.backups.catalog import BackupCatalog
from quorate.resources.postgresql.backups.record import BackupRecord

REPOSITORY_WRITER_FILE: Final = "quorate.writer"
"""The file in the archive that holds the `RepositoryWriter`."""
TAKE_REPOSITORY_COMMAND: Final = "`quorate postgresql backup --take-repository GROUP`"


class RepositoryWriter(Value, frozen=True, kw_only=True):
    """A record in a pgBackRest repository that names the only PostgreSQL resource that may write to it."""

    id: str = ""
    """The resource's random id from `BackupRecord.writer`. Empty if the file is corrupt."""
    name: str = "an unknown resource"
    timeline: int = 0
    """The writing resource's newest timeline. It is recorded before any WAL of this timeline is archived."""
    origin: DataOrigin = DataOrigin()
    foreign_timeline: int = 0
    """The highest timeline that a diverged copy of the database has archived, which version 1.0.0 allowed."""
    foreign_backups: tuple[str, ...] = ()


def repository_writer_name(writer: RepositoryWriter | None) -> str:
    """Return a printable name for the resource that writes to the backup repository, for use in messages."""
    return printable_text(writer.name)[:100] if writer is not None else "perhaps another resource"


def stanza_matches_database(catalog: BackupCatalog, system_id: str, origin: DataOrigin) -> bool:
    """Return True if the pgBackRest stanza is empty, or belongs to this database or one of its predecessors."""
    return not catalog.databases or catalog.databases[-1].system_id in {system_id, *origin.given_up}


def repository_access(
    record: BackupRecord, writer: RepositoryWriter | None, catalog: BackupCatalog, system_id: str, origin: DataOrigin
) -> Literal["write", "read", "missing"]:
    """Return `write` if this resource owns the backup repository, and `read` if it does not.

    Return `missing` instead if the repository lacks this resource's earlier backups, as with an unmounted share.
    """
    known = {one.system_id for one in catalog.databases}
    if not stanza_matches_database(catalog, system_id, origin) or (writer is not None and not writer.id):
        # A reader discards its WAL. So a writer becomes a reader only if another resource has taken over this database.
        is_taken = system_id in known and writer is not None and writer.id not in {"", record.writer}
        return "missing" if record.timeline and not record.only_reads and not is_taken else "read"
    if writer is not None:
        return "write" if writer.id == record.writer else "read"
    if record.only_reads:
        return "read"
    if record.timeline:
        return "write" if any(one.info.name == record.backup for one in catalog.backups) else "missing"
    # Version 1.0.0 recorded no writer. A resource that started with adopted data got them from the repository.
    began_here = origin == DataOrigin() or (bool(origin.given_up) and known.issuperset(origin.given_up))
    is_used = bool(catalog.backups) or any(one.newest_segment for one in catalog.databases)  # repo2 gets only WAL
    return "read" if is_used and not began_here else "write"


def has_other_writer(record: BackupRecord, writer: RepositoryWriter | None) -> bool:
    """Return True if another resource is known to write to the repository."""
    return writer.id != record.writer if writer is not None else record.only_reads


def max_restore_timeline(record: BackupRecord, writer: RepositoryWriter | None, cluster_timeline: int) -> int:
    """Return the highest timeline that a restore may follow by default, or 0 if it is unknown.

    `cluster_timeline` is the replicas' current timeline. It is needed because Quorate 1.0.0 recorded no timelines.
    """
    recorded = writer.timeline if writer is not None else 0
    if has_other_writer(record, writer):
        return record.timeline or recorded
    if writer is not None and writer.foreign_timeline:
        return recorded
    return max(record.timeline, recorded, cluster_timeline)


def lacks_newest_backup(record: BackupRecord, catalog: BackupCatalog) -> bool:
    """Return True if all backups in the repository are older than the last backup that the cluster recorded."""
    return bool(record.backup) and all(one.info.ended_s < record.backup_s for one in catalog.backups)

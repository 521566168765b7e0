"""Data types for long-running PostgreSQL jobs, such as backups and restores."""

from __future__ import annotations

import shlex
from typing import Annotated, Final, Literal

from quorate.model.base import Value, field
from quorate.model.formats import UnixTime, one_of

POSTGRESQL_TYPE: Final = "postgresql"
"""The name of the PostgreSQL resource type, which supports database jobs and adopting existing data."""
POSTGRESQL_DATA_DIRECTORY: Final = "/var/lib/postgresql/quorate"
NO_BACKUPS_MESSAGE: Final = "this database has no backups; set its property backup_options"
DATABASE_JOB_OPERATION: Final = "job"
"""The type's operation that takes a `DatabaseJobRequest` and returns a `DatabaseJobStatus`."""
BACKUP_WRITE_PERMISSION_KEY: Final = "postgresql-backups"
"""The key of the stored value that lets a resource write to its backup repository. A cluster restore omits it."""


class RestoreTarget(Value, frozen=True, kw_only=True):
    """The recovery target of a restore. Without a time or a name, recovery runs to the end of the archive."""

    time_s: UnixTime = 0.0
    """The wall time after which no commit is restored, in seconds."""
    name: str = ""
    """A name that `pg_create_restore_point` has written."""
    timeline: int = 0
    """The timeline to follow. 0: that of the group, or that of the repository's writer if the group only reads."""
    backup: str = ""
    """The backup with which the restore begins. Empty: the newest one before the target."""

    @property
    def is_newest(self) -> bool:
        """True if the restore has no recovery target, and so replays all archived commits."""
        return not (self.time_s or self.name or self.timeline)


class DatabaseJobRequest(Value, frozen=True, kw_only=True):
    """A request to run a PostgreSQL backup or restore job. Sending it again polls the job's state."""

    group: str
    """The name of the group that contains the database."""
    id: str
    """A random ID that the client chooses for the job."""
    action: Literal["list", "backup", "plan", "restore", "inspect", "archive", "verify", "take"]
    """`archive` archives all commits, `verify` tries a restore, and `take` makes the resource the repository's writer.

    These three and `backup` are for the node of the primary.
    """
    is_full: bool = False
    """For `backup`: copy all files, also those that an earlier backup has."""
    target: RestoreTarget = RestoreTarget()
    """For `restore`, which creates a new directory and changes no other. `plan` only validates it, and names its
    backup."""
    directory: str = field(default="", name="folder")
    """For `inspect`, which checks whether the data in this directory can be adopted. Empty: the data directory."""
    will_adopt: bool = False
    """For `plan`, `restore` and `inspect`: also check that the new directory can replace the data directory."""
    must_reach: int | None = None
    """For `restore`: `reached` of an `archive` job. Without it, only the primary's node archives its commits first."""
    own_data: str = ""
    """The system identifier of the replicas. The node fills it in."""
    own_timeline: int = 0
    """The timeline of the replicas. The node fills it in."""
    other_directories: tuple[str, ...] = field(default=(), name="other_folders")
    """The data directories of the other databases on this node. The node fills them in."""


class DatabaseBackup(Value, frozen=True, kw_only=True):
    """One PostgreSQL backup in the backup repository."""

    name: str
    """The label of the backup in the repository, with which a restore can select it."""
    kind: Annotated[str, one_of("full", "differential", "incremental")]
    """A `full` backup has all files. The other kinds have only what has changed since an earlier backup."""
    ended_s: UnixTime
    """The earliest wall time to which this backup can be restored, in seconds."""
    version: str
    """The major version of PostgreSQL that the data belongs to."""
    timeline: int
    """The PostgreSQL timeline on which the backup ended."""
    size_bytes: int
    """The size of the database."""


class ReusableDataDirectory(Value, frozen=True, kw_only=True):
    """An existing or restored PostgreSQL data directory that a resource can take over as its data."""

    directory: str = field(name="folder")
    """The path of the directory on the responding node."""
    version: str
    """The major version of PostgreSQL that the data belongs to."""
    backup: str = ""
    """The backup from which the directory was restored."""
    last_commit_s: UnixTime = 0.0
    """The wall time of the newest commit of a restore to the end of the archive. Otherwise 0."""
    next_commit_s: UnixTime = 0.0
    """The wall time of the first commit that a restore to a time has left out. Otherwise 0."""


class DatabaseJobStatus(Value, frozen=True, kw_only=True):
    """The progress or result of a PostgreSQL backup or restore job. A failed job raises an error instead."""

    is_done: bool = False
    """False while the job runs. Send the same request again to get the result."""
    progress: str = ""
    """What the job is doing now, as text. Empty when it is done."""
    backups: tuple[DatabaseBackup, ...] = ()
    """The result of `list`, `backup`, `take`, `plan` and `verify`, the oldest first."""
    found: ReusableDataDirectory | None = None
    """The result of `restore` and `inspect`."""
    archived_s: UnixTime = 0.0
    """The wall time up to which `archive` or `verify` has all commits. For `plan`: when WAL was last archived."""
    reached: int = 0
    """The WAL position (LSN) up to which `archive` has archived. 0 if no primary writes to the repository."""
    is_previous_database: bool = field(default=False, name="is_former_database")
    """For `plan`: the backup is from before a major upgrade, so its archive does not lead to the newest commits."""
    warnings: tuple[str, ...] = ()
    """For `plan` and `restore`: what the caller should know about the chosen backup or target."""


def substitute_group_name(text: str, group: str) -> str:
    """Replace the placeholder GROUP with the group's name in the example commands in a message."""
    return text.replace(" GROUP`", f" {shlex.quote(group)}`")

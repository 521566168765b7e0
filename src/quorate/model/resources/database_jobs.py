"""Defines the long jobs that people ask of a database on one node: backups, restores, and questions about them."""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

DATABASE_TYPE: Final = "postgresql"
"""The resource type that has such jobs, and that can adopt other data."""
JOB_VERB: Final = "job"
"""The operation of this type that takes a `DatabaseJobRequest`, and answers with a `DatabaseJob`."""


class RestoreTarget(Value, frozen=True, kw_only=True):
    """Says where a restore ends. Without a time and a name, it ends with the archive."""

    time_s: float = 0.0
    """The wall time after which no commit is restored, in seconds."""
    name: str = ""
    """A name that `pg_create_restore_point` has written."""
    timeline: int = 0
    """The timeline to follow. 0: the newest one of the archive."""
    backup: str = ""
    """The backup with which the restore begins. Empty: the newest one before the target."""


class DatabaseJobRequest(Value, frozen=True, kw_only=True):
    """Asks a node to begin a job. The same request again only returns the state of this job."""

    group: str
    id: str
    """A random word that the client chooses for the job."""
    action: Literal["list", "backup", "plan", "restore", "inspect"]
    is_full: bool = False
    """For `backup`: copy all files, also those that an earlier backup has."""
    target: RestoreTarget = RestoreTarget()
    """For `restore`, which makes a new folder and changes no other. `plan` only checks it, and names its backup."""
    folder: str = ""
    """For `inspect`, which checks if the data in this folder can be adopted. Empty: the data folder."""


class DatabaseBackup(Value, frozen=True, kw_only=True):
    """One backup in the repository."""

    name: str
    kind: str
    ended_s: float
    """The earliest wall time to which this backup can be restored, in seconds."""
    version: str
    timeline: int
    size_bytes: int
    """The size of the database."""


class FoundData(Value, frozen=True, kw_only=True):
    """Describes data that can be adopted."""

    folder: str
    version: str
    backup: str = ""
    """The backup from which they were restored."""
    last_commit_s: float = 0.0
    """The wall time of the newest commit of a restore to the end of the archive. Otherwise 0."""
    next_commit_s: float = 0.0
    """The wall time of the first commit that a restore to a time has left out. Otherwise 0."""


class DatabaseJob(Value, frozen=True, kw_only=True):
    """The state of a job that has not failed."""

    is_done: bool = False
    progress: str = ""
    backups: tuple[DatabaseBackup, ...] = ()
    """The result of `list`, `backup` and `plan`, the oldest first."""
    found: FoundData | None = None
    """The result of `restore` and `inspect`."""

"""The client's methods for replicated databases, and for the backups of PostgreSQL."""

from __future__ import annotations

import os
from collections.abc import Callable
from datetime import datetime
from typing import Final, Unpack

from quorate.client.changes import DEFAULT_WAIT_TIMEOUT_S, Options, Pending, Subject, send_change
from quorate.client.connection import Connection
from quorate.client.errors import ChangeFailed, NotFinished
from quorate.client.modes import Mode, method
from quorate.client.rolling_restart import fetch_replicas, restart_replicas
from quorate.model.base import replace
from quorate.model.problems import Refused, error
from quorate.model.resources.database_jobs import (
    NO_BACKUPS_MESSAGE,
    POSTGRESQL_TYPE,
    DatabaseBackup,
    DatabaseJobRequest,
    DatabaseJobStatus,
    RestoreTarget,
)
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import AdoptionRequest, ReplicaActionRequest
from quorate.schema.objects import ReplicationView

MAX_POLL_INTERVAL_S: Final = 2.0


class Replicas[M: Mode](Subject[M]):
    """`quorate replica`: the replicas of a database or disk. Each method takes the name of the group."""

    @method
    async def list(self, group: str) -> ReplicationView:
        """Return the `replicas` of a group, each with its role and lag. Raise Refused if the group has none."""
        return await fetch_replicas(self._connection, group)

    @method
    async def restart(self, group: str, *, node: str, **options: Unpack[Options]) -> Pending[M]:
        """Restart the replica on one node."""
        return await self._change(api.RESTART_REPLICA(group, body=ReplicaActionRequest(node=node)), options)

    @method
    async def rolling_restart(
        self, group: str, *, timeout_s: float = DEFAULT_WAIT_TIMEOUT_S, reason: str = ""
    ) -> ChangeResponse:
        """Restart the replicas one at a time, and then do a switchover. Only the switchover interrupts writers.

        The method always waits. Raise Refused before the first step if any step is not possible. Raise ChangeFailed if
        a step fails, and NotFinished if one takes more than `timeout_s` seconds; the cluster then continues.
        """
        changed = await restart_replicas(self._connection, group, reason, timeout_s, lambda _: None)
        if changed.outcome != "done":
            raise (NotFinished if changed.outcome == "pending" else ChangeFailed)(changed.problems)
        return changed

    @method
    async def rebuild(self, group: str, *, node: str, **options: Unpack[Options]) -> Pending[M]:
        """Replace the data on one node by a base backup or a full resync. `wait()` returns when it is in sync."""
        return await self._change(api.REBUILD_REPLICA(group, body=ReplicaActionRequest(node=node)), options)

    @method
    async def adopt(self, group: str, *, node: str, directory: str = "", **options: Unpack[Options]) -> Pending[M]:
        """Make the data on one node the primary's. At the next start, all other replicas lose their own data.

        `directory` is one that `postgresql.restore` has created. The default is the data directory. Raise Refused
        unless the group is stopped and the node finds the data usable.
        """
        body = AdoptionRequest(node=node, directory=directory.rstrip("/"))
        await send_change(self._connection, api.ADOPT_DATA(group, body=body), dry_run=True)
        check = DatabaseJobRequest(group=group, id=new_job_id(), action="inspect", directory=body.directory)
        await run_job(self._connection, node, check)
        return await self._change(api.ADOPT_DATA(group, body=body), options)


class Postgresql[M: Mode](Subject[M]):
    """`quorate postgresql`: backups with pgBackRest. Each method takes the name of the group.

    A method waits until its job has finished, and raises Refused if the job fails or if the database has no backups.
    All methods need the role administrator.
    """

    @method
    async def backups(self, group: str) -> tuple[DatabaseBackup, ...]:
        """Return the existing backups, oldest first."""
        return (await self._on_owner(DatabaseJobRequest(group=group, id=new_job_id(), action="list"))).backups

    @method
    async def backup(self, group: str, *, full: bool = False) -> DatabaseBackup:
        """Take a backup, and return it. With `full`, copy all files, and not only those that have changed."""
        request = DatabaseJobRequest(group=group, id=new_job_id(), action="backup", is_full=full)
        return (await self._on_owner(request)).backups[-1]

    @method
    async def verify(self, group: str) -> DatabaseJobStatus:
        """Restore the newest backup into a scratch directory, read all tables, and delete the directory."""
        return await self._on_owner(DatabaseJobRequest(group=group, id=new_job_id(), action="verify"))

    @method
    async def take_repository(self, group: str) -> DatabaseJobStatus:
        """Make a restored database the writer of its repository. The previous writer then takes no more backups."""
        return await self._on_owner(DatabaseJobRequest(group=group, id=new_job_id(), action="take"))

    @method
    async def restore(
        self,
        group: str,
        *,
        node: str,
        to_time: datetime | None = None,
        to_name: str = "",
        backup: str = "",
        timeline: int = 0,
    ) -> DatabaseJobStatus:
        """Restore into a new directory on `node`, while the database keeps running. `found.directory` names it.

        The restore ends at `to_time`, at the restore point `to_name`, or else with the newest commit. `backup` names
        the backup to begin with, and `timeline` the timeline to follow. A time without a zone is local time.

        To use the data, call `groups.stop`, `replicas.adopt` with this node and directory, and `groups.start`. Later
        commits are lost then.
        """
        if to_time is not None and (to_name or to_time.timestamp() <= 0):
            raise ValueError("to_time must be after 1970, and excludes to_name")
        target = RestoreTarget(
            time_s=to_time.timestamp() if to_time else 0.0, name=to_name, backup=backup, timeline=timeline
        )
        archived = await archive_current_wal(self._connection, group, is_needed=target.is_newest)
        request = DatabaseJobRequest(group=group, id=new_job_id(), action="restore", target=target)
        return await run_job(
            self._connection, node, replace(request, must_reach=archived.reached if target.is_newest else 0)
        )

    async def _on_owner(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        return await run_job(self._connection, await fetch_owner(self._connection, request.group), request)


async def fetch_owner(connection: Connection, group: str) -> str:
    """Return the name of the node that owns a group. Raise Refused if no node does."""
    if not (owner := (await connection.send(api.SHOW_GROUP(group))).owner):
        raise Refused([error("group_without_owner", group=group)])
    return owner


def new_job_id() -> str:
    """Return a random id for a `DatabaseJobRequest`."""
    return os.urandom(4).hex()


async def run_job(
    connection: Connection, node: str, request: DatabaseJobRequest, progress: Callable[[str], None] = lambda _: None
) -> DatabaseJobStatus:
    """Run a PostgreSQL job on a node, and poll until it has finished. Raise Refused if it fails."""
    shown, pause_s = "", 0.05
    while not (job := await connection.send(api.RUN_DATABASE_JOB(node, body=request))).is_done:
        if job.progress != shown:
            progress(f"{node}: {(shown := job.progress)}")
        await connection.pause(pause_s := min(pause_s * 1.5, MAX_POLL_INTERVAL_S))
    return job


async def archive_current_wal(
    connection: Connection, group: str, *, is_needed: bool, progress: Callable[[str], None] = lambda _: None
) -> DatabaseJobStatus:
    """Make the PostgreSQL primary archive its current WAL, so that a restore gets all commits.

    Raise Refused if backups are not configured. With `is_needed`, also raise it if a running primary fails to archive.
    """
    found = await connection.send(api.SHOW_GROUP(group))
    request = DatabaseJobRequest(group=group, id=new_job_id(), action="archive")
    try:
        return await run_job(connection, found.owner, request, progress)
    except Refused as refusal:
        if NO_BACKUPS_MESSAGE in refusal.problems[0].what:
            raise
        if is_needed and any(one.type == POSTGRESQL_TYPE and one.state == "online" for one in found.resources):
            raise Refused([error("commits_not_archived", group=group, why=refusal.problems[0].what)]) from None
        return DatabaseJobStatus()

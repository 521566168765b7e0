"""Runs a PostgreSQL resource's backups and restores in background tasks, so that they never delay a failover."""

from __future__ import annotations

import asyncio
import contextlib
import re
import secrets
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import msgspec

from quorate.model.base import replace
from quorate.model.resources.database_jobs import DatabaseJobRequest, DatabaseJobStatus, RestoreTarget
from quorate.model.resources.replication import BackupTimes
from quorate.resources.job_schedule import last_scheduled_time_s
from quorate.resources.postgresql.backups.adoption import DataDirectoryReplacer
from quorate.resources.postgresql.backups.jobs import JobRunner, cancel_tasks
from quorate.resources.postgresql.backups.maintenance import RepositoryMaintainer, wall_clock_s
from quorate.resources.postgresql.backups.option_checks import check_schedules
from quorate.resources.postgresql.backups.ownership import lacks_newest_backup
from quorate.resources.postgresql.backups.record import BackupRecord, BackupRecordStore
from quorate.resources.postgresql.backups.recovery import format_time
from quorate.resources.postgresql.backups.repository import BACKUP_RESTORE_TIMEOUT_MS, Repository
from quorate.resources.postgresql.backups.restores import RestoreRunner
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.server.directories import DirectoryManager
from quorate.resources.postgresql.server.positions import PrimaryState
from quorate.resources.postgresql.server.postmaster import Server
from quorate.resources.postgresql.server.session import QueryFailed, Row
from quorate.resources.progress import wait_with_progress
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.tasks import start_task
from quorate.sdk.resource_type import Context, Json, ResourceFailed, ResourceProblem

MIN_BACKUP_BACKOFF_S: Final = 5.0
MAX_BACKUP_BACKOFF_S: Final = 1800.0
"""The backoff after a failure doubles up to this value."""
BACKUP_OVERDUE_AFTER_S: Final = 24 * 3600.0
MAX_ARCHIVE_DELAY_S: Final = 300
REPOSITORY_CHECK_INTERVAL_S: Final = 10.0
VERIFY_RETRY_DELAY_S: Final = 6 * 3600.0
BACKUP_SESSION_CONNINFO: Final = "application_name=quorate-backups"
CHECKPOINT_SESSION_CONNINFO: Final = "application_name=quorate-checkpoint"
IS_TIMELINE_RECORDED_QUERY: Final = """SELECT timeline_id =
('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::integer FROM pg_control_checkpoint()"""
RESTART_REQUIRED_MESSAGE: Final = (
    "there is no archive and no backup until the primary restarts; run `quorate replica restart GROUP`"
)
ARCHIVER_QUERY: Final = f"""SELECT current_setting('archive_mode') <> 'off', count(name),
coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
coalesce(min(modification) < now() - interval '{MAX_ARCHIVE_DELAY_S} s', false)
FROM pg_stat_archiver LEFT JOIN pg_ls_archive_statusdir() ON name LIKE '%.ready'
GROUP BY last_failed_time, last_archived_time"""  # noqa: S608 - all words are our own
STANDBY_REPO_CHECK_INTERVAL_S: Final = 60.0


def is_verification_due(schedule: str, record: BackupRecord, wall_s: float) -> bool:
    """Return True if a scheduled test restore of the backup is due, or if a failed one should be retried."""
    if not schedule or (due_s := last_scheduled_time_s(schedule, wall_s)) <= record.verified_s:
        return False
    tried_s = max(record.verify_began_s, record.verify_failed_s)
    return due_s > tried_s or wall_s >= tried_s + VERIFY_RETRY_DELAY_S


class BackupManager:
    """Manages the backups of one PostgreSQL replica. `settings` returns the resource's current properties."""

    def __init__(
        self, context: Context, directories: DirectoryManager, server: Server, settings: Callable[[], Settings]
    ) -> None:
        self.adopter = DataDirectoryReplacer(directories, server)
        self._context, self._server, self._settings = context, server, settings
        self._repository = Repository(context, directories, settings())
        self._restores = RestoreRunner(self._repository, directories.for_background_tasks(), self.adopter)
        self._maintainer: RepositoryMaintainer | None = None
        self._work: asyncio.Task[None] | None = None
        self._failure, self._pause_s, self._due_s = "", MIN_BACKUP_BACKOFF_S, 0.0
        self._record, self._jobs, self._check = (
            BackupRecordStore(context),
            JobRunner(),
            _StandbyRepositoryChecker(self._repository),
        )
        self._is_primary, self._trouble = False, ""

    @property
    def times(self) -> BackupTimes | None:
        """Return when the last backup was taken and verified, or None if backups are off or the times are unknown."""
        record = self._record.value if self._settings().backup_options else None
        return None if record is None else BackupTimes(backup_s=record.backup_s, verified_s=record.verified_s)

    @property
    def problem(self) -> str:
        """Return the current backup warnings for the resource's status, or "" if there are none."""
        if not self._settings().backup_options:
            return ""
        if not self._is_primary:
            return self._check.problem
        record = (self._record.value or BackupRecord()).for_location(self._repository.location)
        problems = [self._trouble, self._failure or (self._maintainer.problem if self._maintainer is not None else "")]
        if record.verify_failed_s:
            at = format_time(record.verify_failed_s)
            problems.append(f"the verification has failed at {at}; see `quorate logs`")
        if names := self._repository.unused_passphrases:
            problems.append(
                f"{names[0]} has a passphrase, but is not encrypted; add {names[0]}-cipher-type=aes-256-cbc and a new "
                "stanza to backup_options"
            )
        if record.loss:
            problems.append(f"{record.loss}; `quorate postgresql backup GROUP` ends this warning")
        return "; ".join(filter(None, problems))

    async def before_promotion(self) -> None:
        """Pause WAL archiving until the new primary has verified that it may write to the backup repository.

        Errors are ignored here, because `poll_as_primary` reports them.
        """
        await self._stop_work()
        self._is_primary = True
        with contextlib.suppress(ResourceProblem):
            await self._configure()
        with contextlib.suppress(ResourceProblem):
            await self._repository.set_archiver("wait")

    async def _configure(self) -> None:
        # The server keeps its port and data directory until it restarts.
        running = self._server.settings
        wanted = replace(self._settings(), port=running.port, data_directory=running.data_directory, user=running.user)
        await self._repository.configure(wanted if self._server.running else self._settings(), self._before_change)

    async def _before_change(self) -> None:
        await self._stop_work()
        if self._settings().backup_options != self._repository.settings.backup_options:
            await cancel_tasks(*self._jobs.running("restore"))  # it would continue with another repository's WAL

    @property
    def _is_idle(self) -> bool:
        return self._work is None or self._work.done()

    async def poll_as_standby(self) -> None:
        """On a standby, start a background check that the backup repository is usable, if such a check is due."""
        if self._settings().backup_options and self._is_idle and unfrozen_time_s() >= self._due_s:
            try:
                if runs := self._server.running:
                    await self._configure()
            except ResourceProblem as problem:
                self._check.problem, runs = str(problem), False
            self._due_s, self._work = (
                unfrozen_time_s() + REPOSITORY_CHECK_INTERVAL_S,
                start_task(self._check_standby(runs=runs), "backup check"),
            )

    async def _check_standby(self, *, runs: bool) -> None:
        with contextlib.suppress(ResourceProblem):  # the status already reports an unresponsive store or disk
            record = await self._record.refresh()
            if runs:
                await self._check.run(record)
                await self._restores.clean_up()

    async def poll_as_primary(self) -> None:
        """On a primary, start a backup or a check of the backup repository in the background, if one is due."""
        if not self._settings().backup_options:
            return await self._stop_work()
        try:
            await self._configure()
            self._trouble = await self._step()
        except (QueryFailed, ResourceProblem) as problem:
            self._trouble = f"backups are not possible: {problem}"

    async def _step(self) -> str:
        ((is_on, waiting, has_failed, is_late),) = await self._server.query(ARCHIVER_QUERY)
        if is_on != "t":
            return RESTART_REQUIRED_MESSAGE
        maintainer = self._maintainer = self._maintainer or RepositoryMaintainer(
            self._context, self._repository, self.adopter, self._record, self._query, self._record_timeline
        )
        wrong = check_schedules(self._settings())
        if not self._is_idle:
            if unfrozen_time_s() > self._due_s + BACKUP_OVERDUE_AFTER_S:
                return "the backup is overdue: it has not finished within a day"
        elif unfrozen_time_s() >= self._due_s and maintainer.has_work():
            self._due_s, self._work = unfrozen_time_s(), start_task(self._maintain(maintainer), "backup")
        elif (
            maintainer.backups
            and not wrong
            and not self._jobs.running()
            and is_verification_due(
                self._settings().verify_schedule, self._record.value or BackupRecord(), wall_clock_s()
            )
        ):
            await self._start(DatabaseJobRequest(group="", id=secrets.token_hex(4), action="verify"))
        if maintainer.is_writer and waiting != "0" and "t" in {has_failed, is_late}:
            return (
                f"the archive does not take the WAL, so the disk fills (files that wait: {waiting}); see `quorate logs`"
            )
        return wrong[0].reason if wrong else ""

    async def _query(self, statement: str) -> Row:
        """Query the primary on a separate connection, because the main one may be busy."""
        try:
            return (await self._server.query(statement, kind=BACKUP_SESSION_CONNINFO))[0]
        except QueryFailed as problem:
            raise ResourceFailed(f"PostgreSQL does not respond: {problem}") from problem
        finally:
            self._server.disconnect(BACKUP_SESSION_CONNINFO)

    async def _record_timeline(self) -> None:
        """Force a checkpoint if `pg_control` still has the previous timeline, because pgBackRest then refuses a backup.

        PostgreSQL spreads the first checkpoint after a promotion over minutes.
        """
        kind = CHECKPOINT_SESSION_CONNINFO
        try:
            if (await self._server.query(IS_TIMELINE_RECORDED_QUERY, kind=kind))[0][0] != "t":
                await self._server.query("CHECKPOINT", kind=kind, timeout_s=BACKUP_RESTORE_TIMEOUT_MS / 1000)
        except QueryFailed as problem:
            raise ResourceFailed(f"the checkpoint before the backup has failed: {problem}") from problem
        finally:
            self._server.disconnect(kind)

    async def _maintain(self, maintainer: RepositoryMaintainer) -> None:
        pause_s, self._pause_s = (
            self._pause_s,
            min(2 * self._pause_s, MAX_BACKUP_BACKOFF_S if maintainer.is_writer else REPOSITORY_CHECK_INTERVAL_S),
        )
        with contextlib.suppress(ResourceProblem):  # the next restore reports the error
            await self._restores.clean_up()
        try:
            await maintainer.maintain()
        except ResourceProblem as problem:
            if (failure := f"the backup is overdue: {problem}") != self._failure:
                self._context.log(failure, level="warning")
            self._failure = failure
        else:
            self._failure, self._pause_s, pause_s = "", MIN_BACKUP_BACKOFF_S, MIN_BACKUP_BACKOFF_S
        finally:
            self._due_s = unfrozen_time_s() + (
                pause_s if maintainer.is_writer else min(pause_s, REPOSITORY_CHECK_INTERVAL_S)
            )

    async def _stop_work(self) -> None:
        work, self._work, self._maintainer = self._work, None, None
        await cancel_tasks(*filter(None, [work]), *self._jobs.running("archive", "backup", "take", "verify"))
        self._failure, self._trouble, self._pause_s, self._due_s = "", "", MIN_BACKUP_BACKOFF_S, 0.0
        self._check = _StandbyRepositoryChecker(self._repository)

    async def stop_primary(self) -> None:
        """Cancel the primary's backup work. A running restore continues."""
        self._is_primary = False
        await self._stop_work()

    async def stop_all(self) -> None:
        """Cancel all backup work, including restores."""
        await cancel_tasks(*self._jobs.running())
        await self.stop_primary()

    async def before_rebuild(self) -> None:
        """Delete files left by interrupted restores. Such files in a tablespace directory would block a base backup."""
        with contextlib.suppress(ResourceProblem):  # the rebuild reports any directory that is in its way
            await wait_with_progress(self._context, "deleting unfinished restores", self._restores.clean_up())

    async def seed_replica(
        self, query_primary: Callable[[], Awaitable[PrimaryState | None]], *, after_adoption: bool
    ) -> bool:
        """Fill a new replica's empty data directory from a backup, instead of copying from the primary.

        Return False if no usable backup can be restored. `query_primary` returns the primary's current WAL state.
        """
        if (primary := await query_primary()) is None:
            return False
        try:
            await self._configure()
            restore = self._restores.seed_replica(
                await self._record.read(), primary, only_current_timeline=after_adoption
            )
            position = await wait_with_progress(self._context, "restoring a backup", restore)
            if not (await query_primary() or primary).can_stream_to(position):
                raise ResourceFailed("the primary cannot continue the archive")
        except ResourceProblem as problem:
            self._context.log(f"copying from the primary, and not from a backup: {problem}", level="warning")
            return False
        self._context.log("this instance was restored from a backup")
        return True

    async def handle_job(self, body: Json) -> Json:
        """Start a backup or restore job (idempotent by job id), and return its state. May raise ResourceProblem."""
        request = msgspec.convert(body, DatabaseJobRequest)
        if not re.fullmatch("[a-z0-9]{1,32}", request.id):
            raise ResourceFailed("the id of a job must have 1 to 32 small letters and digits")
        if request.id not in self._jobs:
            if request.action != "inspect":
                await self._configure()
            if self._is_primary and self._maintainer is None:
                await self.poll_as_primary()
            await self._start(request)
        response: Json = msgspec.to_builtins(self._jobs.state(request.id))
        return response

    async def _start(self, request: DatabaseJobRequest) -> None:
        if request.action == "restore":
            await cancel_tasks(*self._jobs.running("restore", "verify"))
        elif request.action == "verify" and self._jobs.running("restore", "verify"):
            raise ResourceFailed("a restore or a verification runs already")
        work = {
            "archive": self._archive,
            "backup": self._back_up,
            "inspect": self._inspect,
            "list": self._list,
            "plan": self._plan,
            "restore": self._restore,
            "take": self._take_repository,
            "verify": self._verify,
        }[request.action]
        await self._jobs.start(request.id, request.action, partial(work, request))

    def _primary(self) -> RepositoryMaintainer:
        if self._maintainer is None:
            raise ResourceFailed(self._trouble or "no primary runs here; see `quorate status`")
        return self._maintainer

    async def _read_record(self) -> BackupRecord:
        return (await self._record.read()).for_location(self._repository.location)

    async def _list(self, _: DatabaseJobRequest) -> DatabaseJobStatus:
        return DatabaseJobStatus(backups=tuple(one.info for one in (await self._repository.catalog()).backups))

    async def _inspect(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        return DatabaseJobStatus(found=await self.adopter.inspect(self._settings(), request.directory))

    async def _back_up(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        catalog, self._failure = await self._primary().maintain("full" if request.is_full else "incr"), ""
        return DatabaseJobStatus(backups=tuple(one.info for one in catalog.backups))

    async def _take_repository(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        await self._primary().check(take_over=True)
        self._jobs.set_progress(request.id, "creating a backup")
        catalog, self._failure = await self._primary().maintain(), ""
        return DatabaseJobStatus(backups=tuple(one.info for one in catalog.backups))

    async def _archive(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        """Make the primary archive all committed WAL, if this resource writes to the backup repository."""
        if not self._is_primary or self._trouble == RESTART_REQUIRED_MESSAGE:
            return DatabaseJobStatus()
        self._jobs.set_progress(request.id, "archiving the newest commits")
        await (maintainer := self._primary()).check(find_gaps=True)
        if not maintainer.is_writer and not (await self._read_record()).timeline:
            return DatabaseJobStatus()
        return DatabaseJobStatus(archived_s=wall_clock_s(), reached=await maintainer.archive(f"quorate-{request.id}"))

    async def _plan(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        choice = await self._restores.plan(await self._read_record(), request)
        _, archived_s = await self._repository.newest_segment(choice.backup.database, choice.history)
        return DatabaseJobStatus(
            backups=(choice.backup.info,),
            archived_s=archived_s,
            is_previous_database=choice.is_previous_database,
            warnings=(*choice.warnings, *["this time is in the future"] * (request.target.time_s > wall_clock_s())),
        )

    async def _restore(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        if request.must_reach is None:
            with contextlib.nullcontext() if request.target.is_newest else contextlib.suppress(ResourceFailed):
                request = replace(request, must_reach=(await self._archive(request)).reached * request.target.is_newest)
        report = partial(self._jobs.set_progress, request.id)
        choice, found = await self._restores.restore_alongside(await self._read_record(), request, report)
        return DatabaseJobStatus(found=found, warnings=choice.warnings)

    async def _verify(self, request: DatabaseJobRequest) -> DatabaseJobStatus:
        """Verify the newest backup with a test restore, up to a newly created restore point.

        Later WAL is not replayed, because it could create a tablespace in a directory that the live database uses.
        """
        maintainer, report, location = (
            self._primary(),
            partial(self._jobs.set_progress, request.id),
            self._repository.location,
        )
        if maintainer.backups:  # the load may cause a failover, and must not cause another on the next primary
            await self._record.update(location, verify_began_s=wall_clock_s())
        try:
            report("archiving the newest commits")
            await maintainer.check(find_gaps=True)
            if not maintainer.backups:
                raise ResourceFailed(
                    maintainer.problem or "there is no backup yet; run `quorate postgresql backup GROUP`"
                )
            target, began_s = (
                RestoreTarget(name=f"quorate-{request.id}", backup=maintainer.backups[-1].info.name),
                wall_clock_s(),
            )
            await maintainer.archive(target.name)
            choice, _ = await self._restores.restore_alongside(
                await self._record.acquire(), replace(request, target=target), report
            )
        except ResourceProblem as problem:
            if maintainer.backups:
                self._context.log(f"the verification of the backups has failed: {problem}", level="warning")
                await self._record.update(location, verify_failed_s=wall_clock_s())
            raise
        self._context.log(f"backup {target.backup} is verified")
        await self._record.update(location, verified_s=began_s, verify_failed_s=0.0)
        return DatabaseJobStatus(backups=(choice.backup.info,), archived_s=began_s)


class _StandbyRepositoryChecker:
    def __init__(self, repository: Repository) -> None:
        self.problem = ""
        self._repository = repository
        self._verified: BackupRecord | None = None
        self._has_failed = False
        self._due_s = 0.0

    async def run(self, record: BackupRecord) -> None:
        """Check the backup repository if a check is due, and store any error in `problem`.

        An error is reported only after two consecutive failures, because the primary may be modifying the repository.
        """
        if record == self._verified and unfrozen_time_s() < self._due_s:
            return
        fault = await self._fault(record) if record.timeline and not record.only_reads else ""
        self.problem = fault if self._has_failed else ""
        self._verified, self._has_failed = None if fault else record, bool(fault)
        self._due_s = unfrozen_time_s() + STANDBY_REPO_CHECK_INTERVAL_S

    async def _fault(self, record: BackupRecord) -> str:
        try:
            catalog = await self._repository.catalog()
            writer = await self._repository.read_writer(catalog)
            if await self._repository.is_read_only():
                return (
                    f"the user {self._repository.settings.user} cannot write to the repository, so backups would stop "
                    "after a failover; check the mount options and the permissions"
                )
        except ResourceProblem as problem:
            return f"the repository cannot be read: {problem}"
        if writer is not None and writer.id == record.writer and not lacks_newest_backup(record, catalog):
            return ""
        return (
            "the repository is not the one that the primary writes to, so backups would stop after a failover; "
            "mount the same share on all nodes, or use an object store"
        )

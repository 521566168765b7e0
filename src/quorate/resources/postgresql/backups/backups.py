"""The resource's entry point for backups. Long operations run in background tasks, so they never delay a failover."""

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
from quorate.model.resources.database_jobs import DatabaseJob, DatabaseJobRequest, RestoreTarget
from quorate.model.resources.replication import BackupTimes
from quorate.resources.job_schedule import last_time_s
from quorate.resources.long_steps import wait_with_progress
from quorate.resources.postgresql.backups.jobs import Jobs, cancel
from quorate.resources.postgresql.backups.keeper import Keeper, now_s
from quorate.resources.postgresql.backups.option_checks import check_schedules
from quorate.resources.postgresql.backups.other_data import OtherData
from quorate.resources.postgresql.backups.record import BackupRecord, StoredRecord
from quorate.resources.postgresql.backups.recovery import time_text
from quorate.resources.postgresql.backups.repository import Repository
from quorate.resources.postgresql.backups.restores import Restores
from quorate.resources.postgresql.backups.standby_check import StandbyCheck
from quorate.resources.postgresql.folders import Directories
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.positions import PrimaryState
from quorate.resources.postgresql.server import Server
from quorate.resources.postgresql.session import QueryFailed, Row
from quorate.runtime.clock import running_time_s
from quorate.runtime.tasks import start_task
from quorate.sdk.resource_type import Context, Json, ResourceFailed, ResourceProblem

FIRST_PAUSE_S: Final = 5.0
LONGEST_PAUSE_S: Final = 1800.0
"""The backoff after a failure doubles up to this value."""
OVERDUE_S: Final = 24 * 3600.0
LATE_FILE_S: Final = 300
WATCH_S: Final = 10.0
"""The check interval on a replica that does not write to the repository."""
VERIFY_AGAIN_S: Final = 6 * 3600.0
OWN_SESSION: Final = "application_name=quorate-backups"
NEEDS_RESTART: Final = (
    "there is no archive and no backup until the primary restarts; run `quorate replica restart GROUP`"
)
ARCHIVER: Final = f"""SELECT current_setting('archive_mode') <> 'off', count(name),
coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
coalesce(min(modification) < now() - interval '{LATE_FILE_S} s', false)
FROM pg_stat_archiver LEFT JOIN pg_ls_archive_statusdir() ON name LIKE '%.ready'
GROUP BY last_failed_time, last_archived_time"""  # noqa: S608 - all words are our own


def is_verification_due(schedule: str, record: BackupRecord, wall_s: float) -> bool:
    """Return True if no verification has succeeded since the last scheduled time, and none was tried recently."""
    if not schedule or (due_s := last_time_s(schedule, wall_s)) <= record.verified_s:
        return False
    tried_s = max(record.verify_began_s, record.verify_failed_s)
    return due_s > tried_s or wall_s >= tried_s + VERIFY_AGAIN_S


class Backups:
    """Manages the backups of one replica. `settings` returns the current properties."""

    def __init__(
        self, context: Context, directories: Directories, server: Server, settings: Callable[[], Settings]
    ) -> None:
        self.other_data = OtherData(directories, server)
        self._context, self._server, self._settings = context, server, settings
        self._repository = Repository(context, directories, settings())
        self._restores = Restores(self._repository, directories.for_tasks(), self.other_data)
        self._keeper: Keeper | None = None
        """None unless this replica is a primary with backups."""
        self._work: asyncio.Task[None] | None = None
        self._failure, self._pause_s, self._due_s = "", FIRST_PAUSE_S, 0.0
        self._record, self._jobs, self._check = StoredRecord(context), Jobs(), StandbyCheck(self._repository)
        self._is_primary, self._trouble = False, ""

    @property
    def times(self) -> BackupTimes | None:
        """Return when the last backup was taken and verified, or None if backups are off or the times are unknown."""
        record = self._record.value if self._settings().backup_options else None
        return None if record is None else BackupTimes(backup_s=record.backup_s, verified_s=record.verified_s)

    @property
    def problem(self) -> str:
        """Return the backup problems that the administrator should know about, or ""."""
        if not self._settings().backup_options:
            return ""
        if not self._is_primary:
            return self._check.problem
        record = (self._record.value or BackupRecord()).at(self._repository.location)
        problems = [self._trouble, self._failure or (self._keeper.problem if self._keeper is not None else "")]
        if record.verify_failed_s:
            at = time_text(record.verify_failed_s)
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
        """Pause the archiver until this primary is confirmed as the repository's writer. `step` reports any failure."""
        await self._stop_work()
        self._is_primary = True
        with contextlib.suppress(ResourceProblem):
            await self._configure()
        with contextlib.suppress(ResourceProblem):
            await self._repository.let_archiver("wait")

    async def _configure(self) -> None:
        # The server keeps its port and data directory until it restarts.
        running = self._server.settings
        wanted = replace(self._settings(), port=running.port, data_folder=running.data_folder, user=running.user)
        await self._repository.configure(wanted if self._server.running else self._settings(), self._before_change)

    async def _before_change(self) -> None:
        await self._stop_work()
        if self._settings().backup_options != self._repository.settings.backup_options:
            await cancel(*self._jobs.running("restore"))  # it would continue with another repository's WAL

    @property
    def _is_idle(self) -> bool:
        return self._work is None or self._work.done()

    async def watch(self) -> None:
        """Start a standby's periodic repository check if it is due. For a stopped standby, run no programs."""
        if self._settings().backup_options and self._is_idle and running_time_s() >= self._due_s:
            try:
                if runs := self._server.running:
                    await self._configure()
            except ResourceProblem as problem:
                self._check.problem, runs = str(problem), False
            self._due_s, self._work = running_time_s() + WATCH_S, start_task(self._watch(runs=runs), "backup check")

    async def _watch(self, *, runs: bool) -> None:
        with contextlib.suppress(ResourceProblem):  # the status already reports an unresponsive store or disk
            record = await self._record.follow()
            if runs:
                await self._check.look(record)
                await self._restores.tidy()

    async def step(self) -> None:
        """Start any backup work that is due on a primary."""
        if not self._settings().backup_options:
            return await self._stop_work()
        try:
            await self._configure()
            self._trouble = await self._step()
        except (QueryFailed, ResourceProblem) as problem:
            self._trouble = f"backups are not possible: {problem}"

    async def _step(self) -> str:
        ((is_on, waiting, has_failed, is_late),) = await self._server.query(ARCHIVER)
        if is_on != "t":
            return NEEDS_RESTART
        keeper = self._keeper = self._keeper or Keeper(
            self._context, self._repository, self.other_data, self._record, self._query
        )
        wrong = check_schedules(self._settings())
        if not self._is_idle:
            if running_time_s() > self._due_s + OVERDUE_S:
                return "the backup is overdue: it has not finished within a day"
        elif running_time_s() >= self._due_s and keeper.has_work():
            self._due_s, self._work = running_time_s(), start_task(self._keep(keeper), "backup")
        elif (
            keeper.backups
            and not wrong
            and not self._jobs.running()
            and is_verification_due(self._settings().verify_schedule, self._record.value or BackupRecord(), now_s())
        ):
            await self._start(DatabaseJobRequest(group="", id=secrets.token_hex(4), action="verify"))
        if keeper.writes and waiting != "0" and "t" in {has_failed, is_late}:
            return (
                f"the archive does not take the WAL, so the disk fills (files that wait: {waiting}); see `quorate logs`"
            )
        return wrong[0].reason if wrong else ""

    async def _query(self, statement: str) -> Row:
        """Query the primary on a separate connection, because the main one may be busy."""
        try:
            return (await self._server.query(statement, kind=OWN_SESSION))[0]
        except QueryFailed as problem:
            raise ResourceFailed(f"PostgreSQL does not respond: {problem}") from problem
        finally:
            self._server.disconnect(OWN_SESSION)

    async def _keep(self, keeper: Keeper) -> None:
        pause_s, self._pause_s = self._pause_s, min(2 * self._pause_s, LONGEST_PAUSE_S if keeper.writes else WATCH_S)
        with contextlib.suppress(ResourceProblem):  # the next restore reports the error
            await self._restores.tidy()
        try:
            await keeper.work()
        except ResourceProblem as problem:
            if (failure := f"the backup is overdue: {problem}") != self._failure:
                self._context.log(failure, level="warning")
            self._failure = failure
        else:
            self._failure, self._pause_s, pause_s = "", FIRST_PAUSE_S, FIRST_PAUSE_S
        finally:
            self._due_s = running_time_s() + (pause_s if keeper.writes else min(pause_s, WATCH_S))

    async def _stop_work(self) -> None:
        work, self._work, self._keeper = self._work, None, None
        await cancel(*filter(None, [work]), *self._jobs.running("archive", "backup", "take", "verify"))
        self._failure, self._trouble, self._pause_s, self._due_s = "", "", FIRST_PAUSE_S, 0.0
        self._check = StandbyCheck(self._repository)

    async def stop_primary(self) -> None:
        """Cancel the primary's backup work. A running restore continues."""
        self._is_primary = False
        await self._stop_work()

    async def stop_all(self) -> None:
        """Cancel all backup work, including restores."""
        await cancel(*self._jobs.running())
        await self.stop_primary()

    async def before_rebuild(self) -> None:
        """Delete the leftovers of interrupted restores. In a tablespace directory, they would block a base backup."""
        with contextlib.suppress(ResourceProblem):  # the rebuild reports any directory that is in its way
            await wait_with_progress(self._context, "deleting unfinished restores", self._restores.tidy())

    async def seed_replica(
        self, query_primary: Callable[[], Awaitable[PrimaryState | None]], *, after_adoption: bool
    ) -> bool:
        """Seed the empty data directory from a backup.

        Return False if that is impossible. `query_primary` queries the primary.
        """
        if (primary := await query_primary()) is None:
            return False
        try:
            await self._configure()
            restore = self._restores.seed_replica(
                await self._record.read(), primary, only_present_timeline=after_adoption
            )
            position = await wait_with_progress(self._context, "restoring a backup", restore)
            if not (await query_primary() or primary).can_continue(position):
                raise ResourceFailed("the primary cannot continue the archive")
        except ResourceProblem as problem:
            self._context.log(f"copying from the primary, and not from a backup: {problem}", level="warning")
            return False
        self._context.log("this instance was restored from a backup")
        return True

    async def job(self, body: Json) -> Json:
        """Start a user-requested job (idempotent), and return its state immediately. Raise ResourceProblem."""
        request = msgspec.convert(body, DatabaseJobRequest)
        if not re.fullmatch("[a-z0-9]{1,32}", request.id):
            raise ResourceFailed("the id of a job must have 1 to 32 small letters and digits")
        if request.id not in self._jobs:
            if request.action != "inspect":
                await self._configure()
            if self._is_primary and self._keeper is None:
                await self.step()
            await self._start(request)
        response: Json = msgspec.to_builtins(self._jobs.state(request.id))
        return response

    async def _start(self, request: DatabaseJobRequest) -> None:
        if request.action == "restore":
            await cancel(*self._jobs.running("restore", "verify"))
        elif request.action == "verify" and self._jobs.running("restore", "verify"):
            raise ResourceFailed("a restore or a verification runs already")
        work = {
            "archive": self._archive,
            "backup": self._back_up,
            "inspect": self._inspect,
            "list": self._list,
            "plan": self._plan,
            "restore": self._restore,
            "take": self._take,
            "verify": self._verify,
        }[request.action]
        await self._jobs.start(request.id, request.action, partial(work, request))

    def _primary(self) -> Keeper:
        if self._keeper is None:
            raise ResourceFailed(self._trouble or "no primary runs here; see `quorate status`")
        return self._keeper

    async def _read_record(self) -> BackupRecord:
        return (await self._record.read()).at(self._repository.location)

    async def _list(self, _: DatabaseJobRequest) -> DatabaseJob:
        return DatabaseJob(backups=tuple(one.shown for one in (await self._repository.catalog()).backups))

    async def _inspect(self, request: DatabaseJobRequest) -> DatabaseJob:
        return DatabaseJob(found=await self.other_data.inspect(self._settings(), request.folder))

    async def _back_up(self, request: DatabaseJobRequest) -> DatabaseJob:
        catalog, self._failure = await self._primary().work("full" if request.is_full else "incr"), ""
        return DatabaseJob(backups=tuple(one.shown for one in catalog.backups))

    async def _take(self, request: DatabaseJobRequest) -> DatabaseJob:
        await self._primary().look(takes=True)
        self._jobs.note(request.id, "creating a backup")
        catalog, self._failure = await self._primary().work(), ""
        return DatabaseJob(backups=tuple(one.shown for one in catalog.backups))

    async def _archive(self, request: DatabaseJobRequest) -> DatabaseJob:
        """Archive all commits. Do nothing on a standby, or if this resource has never written to the repository."""
        if not self._is_primary or self._trouble == NEEDS_RESTART:
            return DatabaseJob()
        self._jobs.note(request.id, "archiving the newest commits")
        await (keeper := self._primary()).look(finds_gaps=True)
        if not keeper.writes and not (await self._read_record()).timeline:
            return DatabaseJob()
        return DatabaseJob(archived_s=now_s(), reached=await keeper.archive(f"quorate-{request.id}"))

    async def _plan(self, request: DatabaseJobRequest) -> DatabaseJob:
        choice = await self._restores.plan(await self._read_record(), request)
        _, archived_s = await self._repository.newest_file(choice.backup.database, choice.history)
        return DatabaseJob(
            backups=(choice.backup.shown,),
            archived_s=archived_s,
            is_former_database=choice.is_previous_database,
            warnings=(*choice.warnings, *["this time is in the future"] * (request.target.time_s > now_s())),
        )

    async def _restore(self, request: DatabaseJobRequest) -> DatabaseJob:
        if request.must_reach is None:
            with contextlib.nullcontext() if request.target.is_newest else contextlib.suppress(ResourceFailed):
                request = replace(request, must_reach=(await self._archive(request)).reached * request.target.is_newest)
        say = partial(self._jobs.note, request.id)
        choice, found = await self._restores.beside_data(await self._read_record(), request, say)
        return DatabaseJob(found=found, warnings=choice.warnings)

    async def _verify(self, request: DatabaseJobRequest) -> DatabaseJob:
        """Restore the newest backup up to a new restore point. Later WAL could create a tablespace that is in use."""
        keeper, say, location = self._primary(), partial(self._jobs.note, request.id), self._repository.location
        if keeper.backups:  # the load may cause a failover, and must not cause another on the next primary
            await self._record.change(location, verify_began_s=now_s())
        try:
            say("archiving the newest commits")
            await keeper.look(finds_gaps=True)
            if not keeper.backups:
                raise ResourceFailed(keeper.problem or "there is no backup yet; run `quorate postgresql backup GROUP`")
            target, began_s = RestoreTarget(name=f"quorate-{request.id}", backup=keeper.backups[-1].shown.name), now_s()
            await keeper.archive(target.name)
            choice, _ = await self._restores.beside_data(await self._record.own(), replace(request, target=target), say)
        except ResourceProblem as problem:
            if keeper.backups:
                self._context.log(f"the verification of the backups has failed: {problem}", level="warning")
                await self._record.change(location, verify_failed_s=now_s())
            raise
        self._context.log(f"backup {target.backup} is verified")
        await self._record.change(location, verified_s=began_s, verify_failed_s=0.0)
        return DatabaseJob(backups=(choice.backup.shown,), archived_s=began_s)

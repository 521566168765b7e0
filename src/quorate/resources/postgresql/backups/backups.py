"""What the resource calls for its backups. Long work runs in tasks, so that it never delays a failover."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Awaitable, Callable, Coroutine
from typing import Final

import msgspec

from quorate.model.base import replace
from quorate.model.resources.database_jobs import DatabaseJob, DatabaseJobRequest, RestoreTarget
from quorate.model.resources.node_check import VALUES_WORK, NodeCheck
from quorate.resources.job_schedule import schedule_problem
from quorate.resources.long_steps import wait_with_progress
from quorate.resources.postgresql.backups.keeper import PRIMARY_LOG, Keeper, PrimaryLog, read_log
from quorate.resources.postgresql.backups.other_data import OtherData
from quorate.resources.postgresql.backups.repository import Repository
from quorate.resources.postgresql.backups.restores import Restores
from quorate.resources.postgresql.folders import Folders
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.positions import PrimaryState
from quorate.resources.postgresql.server import Server
from quorate.resources.postgresql.session import QueryFailed
from quorate.runtime.clock import running_time_s
from quorate.runtime.tasks import start_task
from quorate.sdk.resource_type import Context, Json, ResourceFailed, ResourceProblem

FIRST_PAUSE_S: Final = 5.0
LONGEST_PAUSE_S: Final = 1800.0
"""The pause after a failure doubles up to this time."""
OVERDUE_S: Final = 24 * 3600.0
LATE_FILE_S: Final = 300
JOBS_KEPT: Final = 32
ARCHIVER: Final = f"""SELECT current_setting('archive_mode') <> 'off', count(name),
coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
coalesce(min(modification) < now() - interval '{LATE_FILE_S} s', false)
FROM pg_stat_archiver LEFT JOIN pg_ls_archive_statusdir() ON name LIKE '%.ready'
GROUP BY last_failed_time, last_archived_time"""  # noqa: S608 - all words are our own


def check_schedules(settings: Settings) -> tuple[NodeCheck, ...]:
    """Return a failed check for each schedule that cannot be read."""
    schedules = {"backup_schedule": settings.backup_schedule, "full_backup_schedule": settings.full_backup_schedule}
    return tuple(
        NodeCheck(code=VALUES_WORK, words="the schedule can be read", passed=False, reason=reason, property=name)
        for name, schedule in schedules.items()
        if schedule and (reason := schedule_problem(schedule, ""))
    )


class Backups:
    """The backups of one replica. `settings` returns the present properties."""

    def __init__(self, context: Context, folders: Folders, server: Server, settings: Callable[[], Settings]) -> None:
        self.other_data = OtherData(folders, server)
        self._context, self._server, self._settings = context, server, settings
        self._repository = Repository(context, folders, settings())
        self._restores = Restores(self._repository, folders, self.other_data)
        self._keeper: Keeper | None = None
        """None unless this replica is a primary with backups."""
        self._work: asyncio.Task[None] | None = None
        self._failure, self._pause_s, self._due_s = "", FIRST_PAUSE_S, 0.0
        self._jobs: dict[str, DatabaseJob] = {}
        self._failed_jobs: dict[str, str] = {}
        self._tasks: dict[asyncio.Task[None], str] = {}
        """The action of each job that runs."""

    async def before_promotion(self) -> None:
        """Write the files that the archiver needs. A failure does not prevent the promotion: `step` reports it."""
        with contextlib.suppress(ResourceProblem):
            await self._configure()

    async def _configure(self) -> None:
        # The server keeps its port and its folder until it restarts.
        running = self._server.settings
        wanted = replace(self._settings(), port=running.port, data_folder=running.data_folder, user=running.user)
        if await self._repository.configure(wanted if self._server.running else self._settings()):
            await self.stop_primary()

    async def step(self) -> str:
        """Begin what a primary must do now, and return what people must know. Raise QueryFailed and ResourceFailed."""
        if not self._settings().backup_options:
            await self.stop_primary()
            return ""
        try:
            await self._configure()
        except ResourceProblem as problem:
            raise ResourceFailed(str(problem)) from problem
        ((is_on, waiting, has_failed, is_late),) = await self._server.query(ARCHIVER)
        if is_on != "t":
            return "there is no archive and no backup until the primary restarts"
        if wrong := check_schedules(self._settings()):
            return f"no backup is made, because {wrong[0].reason}"
        keeper = self._keeper = self._keeper or Keeper(self._context, self._repository, self.other_data)
        works = self._work is not None and not self._work.done()
        if not works and running_time_s() >= self._due_s and keeper.has_work():
            self._due_s = running_time_s()
            self._work = start_task(self._keep(keeper, await self._log()), "backup")
        elif works and running_time_s() > self._due_s + OVERDUE_S:
            return "the backup is overdue: it has not ended within a day"
        is_stuck = keeper.has_stanza and waiting != "0" and "t" in {has_failed, is_late}
        stuck = f"the archive does not take the log, so the disk fills (files that wait: {waiting}); see `quorate logs`"
        return self._failure or stuck * is_stuck

    async def _log(self) -> PrimaryLog:
        return read_log((await self._server.query(PRIMARY_LOG))[0])

    async def _keep(self, keeper: Keeper, log: PrimaryLog) -> None:
        pause_s, self._pause_s = self._pause_s, min(2 * self._pause_s, LONGEST_PAUSE_S)
        try:
            await keeper.work(log)
        except ResourceProblem as problem:
            self._failure = f"the backup is overdue: {problem}"
            self._context.log(self._failure, level="warning")
        else:
            self._failure, self._pause_s = "", FIRST_PAUSE_S
        finally:
            self._due_s = running_time_s() + pause_s

    async def stop_primary(self) -> None:
        """End the work of a primary. A restore goes on."""
        work, self._work, self._keeper = self._work, None, None
        await _cancel(*filter(None, [work]), *self._tasks_of("backup"))
        self._failure, self._pause_s, self._due_s = "", FIRST_PAUSE_S, 0.0

    async def stop_all(self) -> None:
        """End everything."""
        await _cancel(*self._tasks)
        await self.stop_primary()

    def _tasks_of(self, action: str) -> list[asyncio.Task[None]]:
        return [task for task, own in self._tasks.items() if own == action]

    async def copy(self, ask: Callable[[], Awaitable[PrimaryState | None]], *, after_adoption: bool) -> bool:
        """Fill the empty data folder from a backup, if that is possible. `ask` asks the primary."""
        if (primary := await ask()) is None:
            return False
        try:
            await self._configure()
            restore = self._restores.as_copy(primary, only_present_timeline=after_adoption)
            position = await wait_with_progress(self._context, "restoring a backup", restore)
            if not (await ask() or primary).can_continue(position):
                raise ResourceFailed("the primary cannot continue the archive")
        except ResourceProblem as problem:
            self._context.log(f"copying from the primary, and not from a backup: {problem}", level="warning")
            return False
        self._context.log("this copy was restored from a backup")
        return True

    async def job(self, body: Json) -> Json:
        """Begin the job of a person, unless it has begun. Return its state at once. Raise ResourceProblem."""
        request = msgspec.convert(body, DatabaseJobRequest)
        if not re.fullmatch("[a-z0-9]{1,32}", request.id):
            raise ResourceFailed("the id of a job must have 1 to 32 small letters and digits")
        if request.id not in self._jobs:
            if request.action != "inspect":
                await self._configure()
            task = start_task(self._finish(request.id, await self._begin(request)), request.action)
            self._tasks[task], self._jobs[request.id] = request.action, DatabaseJob()
            task.add_done_callback(self._tasks.pop)
            for old in [name for name, job in self._jobs.items() if job.is_done][:-JOBS_KEPT]:
                del self._jobs[old]
                self._failed_jobs.pop(old, None)
            await asyncio.sleep(0)  # a task that is cancelled before its start would not say so
        if request.id in self._failed_jobs:
            raise ResourceFailed(self._failed_jobs[request.id])  # the host hides secrets only in errors
        answer: Json = msgspec.to_builtins(self._jobs[request.id])
        return answer

    async def _begin(self, request: DatabaseJobRequest) -> Coroutine[object, object, DatabaseJob]:
        if request.action == "backup":
            if self._keeper is None:
                raise ResourceFailed("no primary with an archive runs here; see `quorate status`")
            try:
                return self._back_up(self._keeper, await self._log(), "full" if request.is_full else "incr")
            except QueryFailed as problem:
                raise ResourceFailed(f"PostgreSQL does not answer: {problem}") from problem
        if request.action == "restore":
            await _cancel(*self._tasks_of("restore"))
            return self._restore(request)
        if request.action == "plan":
            return self._plan(request.target)
        return self._list() if request.action == "list" else self._inspect(request.folder)

    async def _finish(self, name: str, work: Coroutine[object, object, DatabaseJob]) -> None:
        result, failure = DatabaseJob(), "the job was interrupted"
        try:
            result, failure = await work, ""
        except ResourceProblem as problem:
            failure = str(problem)
        finally:
            self._jobs[name] = replace(result, is_done=True)
            if failure:
                self._failed_jobs[name] = failure

    async def _list(self) -> DatabaseJob:
        return DatabaseJob(backups=tuple(one.shown for one in (await self._repository.catalog()).backups))

    async def _plan(self, target: RestoreTarget) -> DatabaseJob:
        backup, _ = await self._restores.plan(await self._repository.catalog(), target)
        return DatabaseJob(backups=(backup.shown,))

    async def _inspect(self, folder: str) -> DatabaseJob:
        return DatabaseJob(found=await self.other_data.inspect(self._settings(), folder))

    async def _back_up(self, keeper: Keeper, log: PrimaryLog, kind: str) -> DatabaseJob:
        catalog, self._failure = await keeper.work(log, kind), ""
        return DatabaseJob(backups=tuple(one.shown for one in catalog.backups))

    async def _restore(self, request: DatabaseJobRequest) -> DatabaseJob:
        def say(progress: str) -> None:
            self._jobs[request.id] = DatabaseJob(progress=progress)

        if self._keeper is not None and self._keeper.has_stanza:
            say("archiving the newest commits")
            with contextlib.suppress(ResourceFailed):  # the archive can still reach the target
                await self._repository.run("check")
        return DatabaseJob(found=await self._restores.beside_data(request.id, request.target, say))


async def _cancel(*tasks: asyncio.Task[None]) -> None:
    for task in tasks:
        task.cancel()
    if tasks:
        await asyncio.wait(tasks)

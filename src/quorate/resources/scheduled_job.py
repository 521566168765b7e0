"""The resource type Scheduled Job: a program that runs on a cron schedule, on the owner of the group.

The owner records each run in the cluster database before starting the program, and no other node can write that record.
So no run starts twice, unless the administrator has chosen to repeat runs after a failure.

The resource stays online between runs. After a failed run, it reports a partial failure until a run succeeds.
"""

from __future__ import annotations

import asyncio
import shlex
from datetime import UTC, datetime
from typing import ClassVar, Final, Literal, override

import msgspec

from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.resources.job_runs import MAX_STORED_RUNS, JobRun, JobRuns, job_runs_key
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.resources.environment import program_environment
from quorate.resources.job_schedule import (
    NextRun,
    history_cutoff_s,
    local_zone_name,
    next_run,
    read_time_zone,
    schedule_problem,
)
from quorate.resources.program_checks import check_program
from quorate.resources.progress import wait_with_progress
from quorate.resources.shared_properties import (
    ENVIRONMENT_PROPERTY,
    SECRET_ENVIRONMENT_PROPERTY,
    duration_property,
    number_property,
)
from quorate.runtime.tasks import start_task
from quorate.sdk.facilities import FacilityError, Program, RunningProgram
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, ResourceType
from quorate.sdk.stored_values import NotStored

CLOCK_RECHECK_INTERVAL_S: Final = 30.0
"""The system clock can be stepped, so the job rechecks it at least this often."""
MAX_BACKWARD_CLOCK_STEP_S: Final = 300.0
STORE_RETRY_INTERVAL_S: Final = 2.0

MANIFEST: Final = Manifest(
    name="scheduled_job",
    display_name="Scheduled Job",
    description="A program that runs at certain times, on the node that owns the group.",
    handle_kinds=("process",),
    can_be_suspended=True,
    separate_monitor=False,
    restarts_after_embedded_failure=False,
    properties=(
        PropertyDefinition(
            name="schedule",
            same_on_all_nodes=True,
            kind=PropertyKind.STRING,
            required=True,
            example="schedule='30 2 * * *'",
            words="when the job runs, as in a crontab: minute, hour, day of the month, month, day of the week",
        ),
        PropertyDefinition(
            name="command_line",
            kind=PropertyKind.STRING,
            form=PropertyForm.COMMAND_LINE,
            path_use=PathUse.PROGRAM,
            required=True,
            words="program and its arguments, quoted as in a shell; no shell is started",
        ),
        PropertyDefinition(
            name="user",
            kind=PropertyKind.STRING,
            required=True,
            example="user=backup",
            words="user that runs the program",
        ),
        PropertyDefinition(
            name="after_failure",
            kind=PropertyKind.STRING,
            choices=("skip", "repeat"),
            default="skip",
            words="what happens after a run was interrupted, because its node failed or the resource was stopped: "
            "skip if a run must never begin twice, repeat if it must be completed",
        ),
        number_property(
            "max_delay_s",
            "how late a run may begin if no node could begin it in time; of several missed runs, only the last "
            "one counts",
            unit="s",
            default=3600,
            maximum=31_536_000,
        ),
        PropertyDefinition(
            name="time_zone",
            same_on_all_nodes=True,
            kind=PropertyKind.STRING,
            default="",
            words="time zone of the schedule, such as Europe/Berlin; empty: time zone of the first owner",
        ),
        ENVIRONMENT_PROPERTY,
        SECRET_ENVIRONMENT_PROPERTY,
        duration_property(
            "finish_timeout_ms",
            "how long a run may continue when the resource stops; then the program is asked to stop",
            default=60_000,
            maximum=86_400_000,
        ),
        duration_property(
            "stop_grace_ms", "time for the program to stop after it was asked; then it is killed", default=10_000
        ),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Scheduled Job, as typed values."""

    schedule: str
    command_line: str
    user: str
    after_failure: Literal["skip", "repeat"]
    max_delay_s: int
    time_zone: str
    environment: list[str]
    finish_timeout_ms: int
    stop_grace_ms: int


class ScheduledJob(ResourceType):
    """A resource that runs one program on a cron schedule."""

    manifest: ClassVar[Manifest] = MANIFEST
    _scheduler: asyncio.Task[None] | None = None
    _program: RunningProgram | None = None
    _stopping = False
    _environment: dict[str, str]

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that this node has the program and its user."""
        settings = self.read_settings(Settings)
        return check_program("command_line", shlex.split(settings.command_line)[0], settings.user)

    @override
    async def online(self) -> None:
        """Start the scheduler task."""
        await self.terminate()
        settings = self.read_settings(Settings)
        if problem := schedule_problem(settings.schedule, settings.time_zone):
            raise CannotComeOnlineAnywhere(problem)
        self._stopping, self._environment = False, await program_environment(self.context, settings.environment)
        self._scheduler = start_task(self._run_scheduler(settings), "schedule")  # `is_alive` notices its exit

    @override
    async def offline(self) -> None:
        """Start no further runs, and give the current run up to `finish_timeout_ms` to finish."""
        self._stopping = True
        settings, program = self.read_settings(Settings), self._program
        if program is not None and self._scheduler is not None:
            current_run = asyncio.wait({self._scheduler}, timeout=settings.finish_timeout_ms / 1000)
            await wait_with_progress(self.context, "the current run continues", current_run)
            if not self._scheduler.done():
                self._scheduler.cancel()  # so the run has no result, and counts as interrupted
                await wait_with_progress(self.context, "the program is stopping", program.stop(settings.stop_grace_ms))
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Kill the program of the current run, and start no further runs."""
        if self._scheduler is not None:
            self._scheduler.cancel()
            await asyncio.wait({self._scheduler})
            self._scheduler = None
        if self._program is not None:
            await self._program.kill()
            self._program = None

    @override
    async def is_alive(self) -> bool:
        """Return True while the scheduler task is running."""
        return self._scheduler is not None and not self._scheduler.done()

    async def _run_scheduler(self, settings: Settings) -> None:
        history, was_behind = await self._load_history(settings), False
        while not self._stopping:
            history = await self._record_time_zone(history)
            now_s, cutoff_s = _now_s(), history_cutoff_s(history)
            is_behind = now_s < cutoff_s - MAX_BACKWARD_CLOCK_STEP_S
            if is_behind and not was_behind:
                self.context.report_failure("embedded", _clock_behind_message(cutoff_s))
            elif was_behind and not is_behind:
                self.context.clear_failure()
            was_behind = is_behind
            found = next_run(
                settings.schedule,
                read_time_zone(settings.time_zone or _first_owner_zone(history)),
                history,
                now_s,
                repeats=settings.after_failure == "repeat",
                max_late_s=settings.max_delay_s,
            )
            wait_s = found.begin_s - now_s if found is not None else CLOCK_RECHECK_INTERVAL_S
            if found is None or wait_s > 0:
                await asyncio.sleep(min(wait_s, CLOCK_RECHECK_INTERVAL_S))
                continue
            history = await self._run(settings, history, found)

    async def _run(self, settings: Settings, history: JobRuns, due: NextRun) -> JobRuns:
        run = JobRun(
            due_s=due.due_s, local_time=due.local_time, cause=due.cause, node=self.context.node, began_s=_now_s()
        )
        begun = replace(history, runs=(*history.runs, run)[-MAX_STORED_RUNS:])
        await self._save_history(begun)  # from now on, no other node starts this run
        program = Program(
            arguments=tuple(shlex.split(settings.command_line)),
            environment=self._environment,
            user=settings.user,
        )
        try:
            self._program = await self.context.processes.start(program, lambda _: None)
            end = await self._program.wait()
            result, succeeded = f"the program {end.words}", end.exit_code == 0
        except FacilityError as problem:
            result, succeeded = str(problem), False
        self._program = None
        ended = replace(run, ended_s=_now_s(), result=result, succeeded=succeeded)
        if succeeded:
            self.context.clear_failure()
        else:
            self.context.report_failure("embedded", f"the last run has failed: {result}")
        self.context.log(f"a run has finished after {ended.ended_s - run.began_s:.1f} s: {result}")
        history = replace(begun, runs=(*begun.runs[:-1], ended))
        await self._save_history(history)
        return history

    async def _load_history(self, settings: Settings) -> JobRuns:
        """Load the run history. After a schedule change, past times of the new schedule do not count as missed."""
        key = job_runs_key(self.context.resource_id)
        while True:
            try:
                stored = await self.context.stored_values.read(key)
            except NotStored as problem:
                await self._wait_for_store(problem)
                continue
            try:
                history = decode(stored, JobRuns, key) if stored is not None else None
            except CorruptData as problem:
                self.context.log(f"the record of the runs is damaged and begins anew: {problem}", level="warning")
                history = None
            followed = JobRuns(since_s=_now_s(), schedule=settings.schedule, time_zone=settings.time_zone)
            if history is None or (history.schedule, history.time_zone) != (settings.schedule, settings.time_zone):
                history = replace(followed, runs=history.runs if history is not None else ())
                await self._save_history(history)
            return history

    async def _record_time_zone(self, history: JobRuns) -> JobRuns:
        """Record the time zone of the first owner. An owner that used another one could skip a run."""
        if history.time_zone or history.first_owner not in {"", self.context.node}:
            return history
        wanted = replace(history, first_owner=self.context.node, first_owner_zone=local_zone_name())
        if wanted != history:
            await self._save_history(wanted)
        return wanted

    async def _save_history(self, runs: JobRuns) -> None:
        while True:
            try:
                await self.context.stored_values.write(job_runs_key(self.context.resource_id), encode(runs))
            except NotStored as problem:
                await self._wait_for_store(problem)
            else:
                return

    async def _wait_for_store(self, problem: NotStored) -> None:
        self.context.log(f"the job waits for the cluster database: {problem}", level="warning")
        await asyncio.sleep(STORE_RETRY_INTERVAL_S)


def _first_owner_zone(history: JobRuns) -> str:
    """Return the name of the first owner's time zone, or "" if this node does not know it."""
    return "" if schedule_problem("@daily", history.first_owner_zone) else history.first_owner_zone


def _clock_behind_message(cutoff_s: float) -> str:
    return (
        f"no run begins before {datetime.fromtimestamp(cutoff_s, UTC):%Y-%m-%d %H:%M} UTC, because a clock has shown "
        "this time already. Check the clock of this node. If it is right, delete the resource and create it again"
    )


def _now_s() -> float:
    return datetime.now(UTC).timestamp()

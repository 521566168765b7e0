"""The resource type Scheduled Job: when a run begins, and that an interrupted run is repeated only on request."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
from loop_clock import pass_time

from quorate.model.base import decode, encode, replace
from quorate.model.resources.job_runs import MAX_STORED_RUNS, JobRun, JobRuns, job_runs_key
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.resources import job_schedule, scheduled_job
from quorate.resources.job_schedule import MAX_RUN_ATTEMPTS, NextRun, next_run, schedule_problem
from quorate.resources.scheduled_job import MANIFEST, ScheduledJob
from quorate.sdk.facilities import ProgramEnd
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import CannotComeOnlineAnywhere

DAY_S, HOUR_S = 86_400.0, 3600.0
MIDNIGHT_S = datetime(2026, 12, 20, tzinfo=UTC).timestamp()
AT_TWO_S = MIDNIGHT_S + 2 * HOUR_S


def following(known: JobRuns, now_s: float, *, repeats: bool = False, late_timeout_s: float = HOUR_S) -> NextRun | None:
    """Return the next run of a job that runs at 02:00 UTC each day."""
    found = next_run("0 2 * * *", UTC, known, now_s, repeats=repeats, max_late_s=late_timeout_s)
    return found and replace(found, local_time="")


def run(due_s: float = AT_TWO_S, result: str = "") -> JobRun:
    """Return a run, which was interrupted if it has no result."""
    return JobRun(due_s=due_s, node="node1", began_s=due_s, ended_s=due_s + 1 if result else 0.0, result=result)


def test_job_runs_at_the_next_scheduled_time_and_once_only() -> None:
    new = JobRuns(since_s=MIDNIGHT_S)
    assert following(new, MIDNIGHT_S + 1) == NextRun(AT_TWO_S, AT_TWO_S, "scheduled")
    assert following(new, AT_TWO_S + 0.2) == NextRun(AT_TWO_S, AT_TWO_S + 0.2, "scheduled")
    done = JobRuns(since_s=MIDNIGHT_S, runs=(run(result="the program exited with code 0"),))
    assert following(done, AT_TWO_S + 0.2) == NextRun(AT_TWO_S + DAY_S, AT_TWO_S + DAY_S, "scheduled")


def test_times_before_the_job_existed_do_not_count() -> None:
    new = JobRuns(since_s=AT_TWO_S + 60)
    assert following(new, AT_TWO_S + 61) == NextRun(AT_TWO_S + DAY_S, AT_TWO_S + DAY_S, "scheduled")


def test_times_before_a_change_of_the_schedule_do_not_count() -> None:
    changed = JobRuns(since_s=AT_TWO_S + 60, runs=(run(AT_TWO_S - DAY_S, "ok"),))
    assert following(changed, AT_TWO_S + 61) == NextRun(AT_TWO_S + DAY_S, AT_TWO_S + DAY_S, "scheduled")


def test_run_that_no_node_could_begin_in_time_begins_late_but_not_after_its_limit() -> None:
    known = JobRuns(since_s=MIDNIGHT_S - 3 * DAY_S, runs=(run(AT_TWO_S - 2 * DAY_S, "ok"),))
    late_s = AT_TWO_S + HOUR_S
    assert following(known, late_s) == NextRun(AT_TWO_S, late_s, "late"), "of two missed runs, the last one counts"
    assert following(known, late_s + 1) == NextRun(AT_TWO_S + DAY_S, AT_TWO_S + DAY_S, "scheduled")


def test_interrupted_run_is_repeated_only_if_the_administrator_wants_it_and_not_for_ever() -> None:
    now_s = AT_TWO_S + 30
    known = JobRuns(since_s=MIDNIGHT_S, runs=(run(),))
    assert following(known, now_s) == NextRun(AT_TWO_S + DAY_S, AT_TWO_S + DAY_S, "scheduled")
    assert following(known, now_s, repeats=True) == NextRun(AT_TWO_S, now_s, "repeated")
    often = JobRuns(since_s=MIDNIGHT_S, runs=(run(),) * MAX_RUN_ATTEMPTS)
    assert following(often, now_s, repeats=True) == NextRun(AT_TWO_S + DAY_S, AT_TWO_S + DAY_S, "scheduled")


@pytest.mark.parametrize(
    ("schedule", "time_zone", "reason"),
    [
        ("* * *", "", "is not a schedule"),
        ("61 * * * *", "", "is not a schedule"),
        ("0 0 30 2 *", "", "is not a schedule"),
        ("0 2 * * *", "Europe/Nowhere", "time zone"),
        ("0 2 * * *", "../../etc/passwd", "time zone"),
        ("0 2 * * *", "Europe/Berlin", ""),
        ("0 2 * * *", "Berlin", "such as Europe/Berlin"),
        ("@reboot", "", "such as '30 2 * * *'"),
        ("@daily", "", ""),
    ],
)
def test_schedule_that_cannot_be_followed_is_refused_with_a_reason(schedule: str, time_zone: str, reason: str) -> None:
    found = schedule_problem(schedule, time_zone)
    assert reason in found
    assert bool(reason) == bool(found)


# ------------------------------------------------------------------ the type


def context(known: JobRuns | None = None, **given: PropertyValue) -> MemoryContext:
    """Return the context of a job that runs every second. `known` are the runs of a previous owner."""
    properties = {"schedule": "* * * * * *", "command_line": "/bin/job", "user": "root", **given}
    made = MemoryContext(resolve_properties(MANIFEST, properties), World())
    if known is not None:
        made.stored_values.values[job_runs_key(made.resource_id)] = encode(known)
    return made


def recorded(made: MemoryContext) -> tuple[JobRun, ...]:
    key = job_runs_key(made.resource_id)
    return decode(made.stored_values.values[key], JobRuns, key).runs


async def started(made: MemoryContext, count: int = 1) -> None:
    """Wait until the program was started so often."""
    async with asyncio.timeout(60):
        while len(made.processes.started) < count:  # noqa: ASYNC110
            await asyncio.sleep(0.01)  # the fake reports no start


@pytest.mark.slow
async def test_run_is_recorded_before_its_program_starts_and_its_failure_is_shown_until_a_run_succeeds() -> None:
    made = context()
    job = ScheduledJob(made)
    await job.online()
    await started(made)
    (begun,) = recorded(made)
    assert (begun.node, begun.ended_s) == ("node1", 0.0)
    made.processes.started[0].end(ProgramEnd(3))
    await started(made, 2)
    assert recorded(made)[0].result == "the program exited with code 3"
    assert [kind for kind, _ in made.failures] == ["embedded"]
    made.processes.started[1].end(ProgramEnd(0))
    await started(made, 3)
    assert made.failures == []
    assert await job.is_alive()
    await job.terminate()
    assert not await job.is_alive()
    assert recorded(made)[-1].result == "", "the last run was interrupted"


async def test_run_that_a_lost_node_has_begun_is_not_begun_again_by_default() -> None:
    lost = run(datetime(datetime.now(UTC).year, 1, 1, tzinfo=UTC).timestamp())
    year: dict[str, PropertyValue] = {"max_delay_s": 31_536_000, "schedule": "0 0 1 1 *", "time_zone": "UTC"}
    known = JobRuns(since_s=0.0, schedule="0 0 1 1 *", time_zone="UTC", runs=(lost,))
    made = context(known, after_failure="skip", **year)
    job = ScheduledJob(made)
    await job.online()
    await pass_time(1.0)
    assert made.processes.started == []
    await job.terminate()
    made = context(known, after_failure="repeat", **year)
    job = ScheduledJob(made)
    await job.online()
    await started(made)
    assert recorded(made)[-1].cause == "repeated"
    await job.terminate()


async def test_job_with_a_changed_schedule_does_not_run_for_a_past_time() -> None:
    year: dict[str, PropertyValue] = {"max_delay_s": 31_536_000, "schedule": "0 0 1 1 *"}
    for previous, count in (("0 0 1 1 *", 1), ("0 0 2 1 *", 0)):
        made = context(JobRuns(since_s=0.0, schedule=previous), **year)
        job = ScheduledJob(made)
        await job.online()
        await started(made, count)
        await pass_time(1.0)
        assert len(made.processes.started) == count
        await job.terminate()


async def test_present_run_can_end_before_the_resource_stops() -> None:
    made = context(finish_timeout_ms=60_000)
    job = ScheduledJob(made)
    await job.online()
    await started(made)
    stopping = asyncio.create_task(job.offline())
    await pass_time(1.0)
    assert not stopping.done()
    made.processes.started[0].end(ProgramEnd(0))
    await stopping
    assert recorded(made)[-1].succeeded
    assert len(made.processes.started) == 1


async def test_wrong_schedule_keeps_the_job_offline_on_every_node() -> None:
    with pytest.raises(CannotComeOnlineAnywhere, match="is not a schedule"):
        await ScheduledJob(context(schedule="daily")).online()


# ------------------------------------------------------------------ clocks that change


def runs_of(schedule: str, readings: Iterable[tuple[str, float]]) -> list[str]:
    """Return the scheduled times of all runs, if the owner reads these zones and times, in this order."""
    known, found = JobRuns(since_s=0.0), list[str]()
    for name, now_s in readings:
        zone = ZoneInfo(name)
        due = next_run(schedule, zone, known, now_s, repeats=False, max_late_s=HOUR_S)
        assert due is not None
        if due.begin_s <= now_s:
            local = datetime.fromtimestamp(due.due_s, zone)
            made = replace(run(due.due_s, "ok"), local_time=due.local_time)
            known = replace(known, runs=(*known.runs, made)[-MAX_STORED_RUNS:])
            found.append(f"{local:%d %H:%M %Z}")
    return found


def hours(zone: str, begin: str, count: float) -> list[tuple[str, float]]:
    """Return a reading of the clock for every five minutes, from a time in UTC on."""
    begin_s = datetime.fromisoformat(f"{begin}Z").timestamp()
    return [(zone, begin_s + 300 * step) for step in range(int(count * 12))]


BERLIN = "Europe/Berlin"


@pytest.mark.parametrize(
    ("schedule", "begin", "count", "expected"),
    [
        ("30 2 * * *", "2027-10-30T23:00", 28, ["31 02:30 CEST", "01 02:30 CET"]),
        ("0 30 2 * * *", "2027-10-30T23:00", 28, ["31 02:30 CEST", "01 02:30 CET"]),
        ("*/30 2 * * *", "2027-10-30T23:00", 4, ["31 02:00 CEST", "31 02:30 CEST"]),
        ("30 2 * * *", "2027-10-31T01:10", 3, ["31 02:30 CEST"]),  # the group comes online in the repeated hour
        ("30 * * * *", "2027-10-31T00:30", 3, ["31 02:30 CEST", "31 02:30 CET", "31 03:30 CET"]),
        ("30 2 * * *", "2027-03-27T23:00", 28, ["28 03:00 CEST", "29 02:30 CEST"]),
    ],
)
def test_job_runs_once_when_summer_time_begins_or_ends(
    schedule: str, begin: str, count: int, expected: list[str]
) -> None:
    assert runs_of(schedule, hours(BERLIN, begin, count)) == expected


def test_job_runs_once_a_day_although_its_next_owner_has_another_time_zone() -> None:
    readings = hours(BERLIN, "2027-07-01T00:00", 1) + hours("UTC", "2027-07-01T01:00", 26)
    assert runs_of("30 2 * * *", readings) == ["01 02:30 CEST", "02 02:30 UTC"]


@pytest.mark.parametrize(
    ("first", "second"),
    [(("node1", "Asia/Tokyo"), ("node2", "UTC")), (("node1", "UTC"), ("node1", "Asia/Tokyo"))],
    ids=["failover", "the first owner gets another zone"],
)
async def test_job_follows_the_time_zone_of_its_first_owner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, first: tuple[str, str], second: tuple[str, str]
) -> None:
    made, link = context(schedule="0 11 * * *"), tmp_path / "localtime"  # 11:00 in Tokyo is 02:00 UTC
    monkeypatch.setattr(job_schedule, "LOCALTIME_PATH", link)
    for (node, zone), now_s in ((first, MIDNIGHT_S), (second, AT_TWO_S + 1)):
        monkeypatch.setattr(scheduled_job, "_now_s", lambda now_s=now_s: now_s)
        link.unlink(missing_ok=True)
        link.symlink_to(f"/usr/share/zoneinfo/{zone}")
        made.node, job = node, ScheduledJob(made)
        await job.online()
        await pass_time(1)
        await job.terminate()
    assert [one.due_s for one in recorded(made)] == [AT_TWO_S]


@pytest.mark.slow
async def test_program_of_a_job_gets_its_secret_environment() -> None:
    properties = resolve_properties(MANIFEST, {"schedule": "* * * * * *", "command_line": "/bin/job", "user": "root"})
    made = MemoryContext({**properties, "environment": ["A=1"]}, World(), {"secret_environment": ["PGPASSWORD=a=b"]})
    job = ScheduledJob(made)
    await job.online()
    await started(made)
    await job.terminate()
    assert made.processes.started[0].program.environment == {"A": "1", "PGPASSWORD": "a=b"}


@pytest.mark.parametrize("schedule", ["30 2 * * *", "*/5 * * * *"])
def test_no_run_is_repeated_after_the_clock_was_set_back(schedule: str) -> None:
    found = runs_of(schedule, hours("UTC", "2027-07-01T00:00", 30) + hours("UTC", "2027-07-01T00:00", 54))
    assert found == runs_of(schedule, hours("UTC", "2027-07-01T00:00", 54))


def test_job_goes_on_after_the_clock_was_years_ahead_for_a_moment() -> None:
    right, wrong = hours("UTC", "2027-07-01T00:00", 54), hours("UTC", "2035-01-20T02:30", 1)
    found = runs_of("30 2 * * *", right[:72] + wrong + right[72:])
    assert found == ["01 02:30 UTC", "20 02:30 UTC", "02 02:30 UTC", "03 02:30 UTC"]


async def test_job_says_if_it_cannot_run_because_its_record_is_later_than_the_clock() -> None:
    made = context(JobRuns(since_s=datetime(2999, 1, 1, tzinfo=UTC).timestamp(), schedule="* * * * * *"))
    job = ScheduledJob(made)
    await job.online()
    await asyncio.sleep(0)
    await job.terminate()
    assert "no run begins before 2999-01-01" in made.failures[0][1]


@pytest.mark.parametrize(("schedule", "due_s"), [("@hourly", HOUR_S), ("@daily", DAY_S), ("@weekly", 3 * DAY_S)])
def test_schedule_may_be_a_word_of_cron(schedule: str, due_s: float) -> None:
    found = next_run(schedule, UTC, JobRuns(since_s=60.0), 60.0, repeats=False, max_late_s=0)
    assert found is not None
    assert found.due_s == due_s


async def test_node_is_checked_for_the_program_of_the_job_and_its_user() -> None:
    given = {"schedule": "0 2 * * *", "command_line": "'/bin/sh' -c true", "user": "no-such-user"}
    checks = await ScheduledJob(MemoryContext(resolve_properties(MANIFEST, given), World())).check_node()
    assert [(check.property, check.passed) for check in checks] == [("command_line", True), ("user", False)]

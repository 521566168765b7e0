"""Compute the next run of a Scheduled Job. Schedule syntax and time zone handling follow Debian's cron.

The job's run history prevents duplicate runs when the same time occurs twice: at the end of DST, after the clock is set
back, or after a failover to a node in another time zone.
"""

from __future__ import annotations

import math
import zoneinfo
from collections.abc import Iterator
from datetime import UTC, datetime, tzinfo
from pathlib import Path
from typing import Final

from cronsim import CronSim, CronSimError

from quorate.model.base import LocalValue
from quorate.model.resources.job_runs import MAX_STORED_RUNS, JobRuns, RunCause

LATE_RUN_THRESHOLD_S: Final = 5.0
MAX_RUN_ATTEMPTS: Final = 3
"""The maximum number of starts for one scheduled run. A job that crashes its node must not be retried forever."""
LOCALTIME_PATH: Final = Path("/etc/localtime")

CRON_MACROS: Final = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}
"""The crontab macros that replace the five fields. `@reboot` is omitted because it names no time."""
_SYNTAX_HINT: Final = "Give minute, hour, day of the month, month and day of the week, such as '30 2 * * *', or @daily"


class NextRun(LocalValue):
    """A job's next run: when it is due, when it may start, and why it runs. Times are Unix timestamps."""

    due_s: float
    begin_s: float
    cause: RunCause
    local_time: str = ""
    """The scheduled local time as text, which prevents a second run when DST ends. "" if the hour field starts with
    `*`."""


def schedule_problem(schedule: str, time_zone: str) -> str:
    """Return why a schedule or time zone is invalid, or "" if both are valid."""
    try:
        next(_times(_expand_macro(schedule), read_time_zone(time_zone), 0.0))
    except CronSimError as problem:
        return f"{schedule!r} is not a schedule: {str(problem).lower()}. {_SYNTAX_HINT}"
    except StopIteration:
        return f"the schedule {schedule!r} never comes. {_SYNTAX_HINT}"
    except zoneinfo.ZoneInfoNotFoundError, ValueError, OSError:
        return f"this node does not know the time zone {time_zone!r}. Give a name such as Europe/Berlin or UTC"
    return ""


def read_time_zone(name: str) -> tzinfo:
    """Return the time zone with this name, or that of this node for "". Raises ZoneInfoNotFoundError and ValueError."""
    if name:
        return zoneinfo.ZoneInfo(name)
    try:
        with LOCALTIME_PATH.open("rb") as file:
            return zoneinfo.ZoneInfo.from_file(file)
    except FileNotFoundError:
        return UTC


def local_zone_name() -> str:
    """Return the name of this node's time zone; "" if /etc/localtime is a copy, which has no name."""
    try:
        return str(LOCALTIME_PATH.readlink()).partition("zoneinfo/")[2]
    except OSError as problem:
        return "UTC" if isinstance(problem, FileNotFoundError) else ""


def history_cutoff_s(history: JobRuns) -> float:
    """Return the Unix time at which a job's run history begins. Runs due before then are never started."""
    return max(history.since_s, min(run.due_s for run in history.runs) if len(history.runs) >= MAX_STORED_RUNS else 0.0)


def next_run(
    schedule: str, zone: tzinfo, history: JobRuns, now_s: float, *, repeats: bool, max_late_s: float
) -> NextRun | None:
    """Return the next run of an idle job, or None if the schedule never fires again.

    `repeats` says whether an interrupted run is retried. A missed run still starts up to `max_late_s` late.
    """
    last = history.runs[-1] if history.runs else None
    if last is not None and repeats and not last.result:
        attempts = sum(1 for run in history.runs if run.due_s == last.due_s)
        if attempts < MAX_RUN_ATTEMPTS:
            return NextRun(last.due_s, now_s, "repeated", last.local_time)
    schedule = _expand_macro(schedule)
    cutoff_s, has_fixed_hours = history_cutoff_s(history), not schedule.split()[-4].startswith("*")

    def run_at(due_s: float) -> NextRun | None:
        """Return the run that is due at `due_s`, or None if it has already started or is too old."""
        local = f"{datetime.fromtimestamp(due_s, zone):%Y-%m-%d %H:%M:%S}" if has_fixed_hours else ""
        has_begun = any(run.due_s == due_s or (local and run.local_time == local) for run in history.runs)
        if has_begun or due_s <= cutoff_s or now_s - due_s > max(max_late_s, LATE_RUN_THRESHOLD_S):
            return None
        return NextRun(
            due_s, max(due_s, now_s), "scheduled" if now_s - due_s <= LATE_RUN_THRESHOLD_S else "late", local
        )

    missed_s, following = next(_times(schedule, zone, math.floor(now_s) + 0.5, reverse=True), 0.0), None
    for due_s in _times(schedule, zone, max(now_s, cutoff_s)):
        if due_s <= now_s:  # in the repeated hour at the end of DST, a later local time may have passed
            missed_s = max(missed_s, due_s)
        elif (following := run_at(due_s)) is not None:
            break
    return run_at(missed_s) or following


def last_scheduled_time_s(schedule: str, now_s: float) -> float:
    """Return the most recent scheduled time up to now, in this node's time zone."""
    return next(_times(_expand_macro(schedule), read_time_zone(""), math.floor(now_s) + 0.5, reverse=True), 0.0)


def _expand_macro(schedule: str) -> str:
    return CRON_MACROS.get(schedule.strip(), schedule)


def _times(schedule: str, zone: tzinfo, from_s: float, *, reverse: bool = False) -> Iterator[float]:
    return (found.timestamp() for found in CronSim(schedule, datetime.fromtimestamp(from_s, zone), reverse=reverse))

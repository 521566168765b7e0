"""The run history of `scheduled_job` resources, stored in the cluster database.

A run is recorded before its program starts. So after a failover, the new owner knows that the run had begun.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

MAX_STORED_RUNS: Final = 50
"""The number of runs that are kept for each job."""

RunCause = Literal["scheduled", "late", "repeated"]
"""Why a run began: at its scheduled time; later, because no node could run it then; or after an interrupted run."""


class JobRun(Value, frozen=True, kw_only=True):
    """One run of a scheduled job. All times are Unix times."""

    due_s: float
    """The scheduled time of the run."""
    local_time: str = ""
    """The date and time of day that the schedule has named. Empty if the schedule has no fixed hours."""
    cause: RunCause = "scheduled"
    node: str
    began_s: float
    ended_s: float = 0.0
    """0 while the run has not ended."""
    result: str = ""
    """How the program exited. Empty if unknown, because the node was lost or the resource was stopped."""
    succeeded: bool = False


class JobRuns(Value, frozen=True, kw_only=True):
    """The most recent runs of one scheduled job, oldest first."""

    since_s: float
    """When the job first came online with this schedule. Earlier scheduled times do not count."""
    schedule: str = ""
    time_zone: str = ""
    first_owner: str = ""
    """The node whose time zone applies while `time_zone` is empty."""
    first_owner_zone: str = ""
    """The name of this node's time zone. Empty if it has none."""
    runs: tuple[JobRun, ...] = ()


def job_runs_key(resource: str) -> str:
    """Return the key under which the run history of a scheduled job resource is stored."""
    return f"job-runs/{resource}"

"""Runs backup and restore jobs as background tasks, and keeps their results for clients that poll."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.model.base import replace
from quorate.model.resources.database_jobs import DatabaseJobStatus
from quorate.runtime.tasks import start_task
from quorate.sdk.resource_type import ResourceFailed, ResourceProblem

MAX_FINISHED_JOBS: Final = 32
JOB_CANCEL_TIMEOUT_S: Final = 1.0


class JobRunner:
    """Runs the backup and restore jobs of one PostgreSQL replica, and tracks their state by job id."""

    def __init__(self) -> None:
        self._states: dict[str, DatabaseJobStatus] = {}
        self._failures: dict[str, str] = {}
        self._tasks: dict[asyncio.Task[None], str] = {}

    def __contains__(self, name: str) -> bool:
        """Return True if this job has been started."""
        return name in self._states

    def running(self, *actions: str) -> list[asyncio.Task[None]]:
        """Return the tasks of the running jobs whose action is in `actions`. With no arguments, return all."""
        return [task for task, action in self._tasks.items() if action in actions or not actions]

    async def start(self, name: str, action: str, work: Callable[[], Awaitable[DatabaseJobStatus]]) -> None:
        """Start a job in a background task."""
        task = start_task(self._finish(name, work), action)
        self._tasks[task], self._states[name] = action, DatabaseJobStatus()
        task.add_done_callback(self._tasks.pop)
        for old in [name for name, job in self._states.items() if job.is_done][:-MAX_FINISHED_JOBS]:
            del self._states[old]
            self._failures.pop(old, None)
        await asyncio.sleep(0)  # a task that is canceled before it starts would record no result

    def set_progress(self, name: str, progress: str) -> None:
        """Set the progress message of a job."""
        self._states[name] = DatabaseJobStatus(progress=progress)

    def state(self, name: str) -> DatabaseJobStatus:
        """Return a job's progress or result. Raise ResourceFailed if the job has failed.

        A failure is raised rather than returned, because secrets are masked only in exception messages.
        """
        if name in self._failures:
            raise ResourceFailed(self._failures[name])
        return self._states[name]

    async def _finish(self, name: str, work: Callable[[], Awaitable[DatabaseJobStatus]]) -> None:
        result, failure = DatabaseJobStatus(), "the job was interrupted"
        try:
            result, failure = await work(), ""
        except ResourceProblem as problem:
            failure = str(problem)
        finally:
            self._states[name] = replace(result, is_done=True)
            if failure:
                self._failures[name] = failure


async def cancel_tasks(*tasks: asyncio.Task[object]) -> None:
    """Cancel tasks and wait up to `JOB_CANCEL_TIMEOUT_S`. The timeout keeps a hung task from delaying a failover."""
    for task in tasks:
        task.cancel()
    if tasks:
        await asyncio.wait(tasks, timeout=JOB_CANCEL_TIMEOUT_S)

"""The port for running expensive API requests in worker processes, outside the daemon (decision 0301)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, ParamSpec, Protocol, TypeVar, cast

from quorate.model.base import LocalValue

T = TypeVar("T")
P = ParamSpec("P")

WorkerName = Literal["viewer", "operator", "administrator", "plans", "forecast", "viewer-forecast", "logs"]
"""Each role has a worker, so that it never waits for a lower role. Slow jobs and the logs have their own."""


class Worker(Protocol):
    """Runs functions in another process, one at a time."""

    async def run(self, job: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        """Run a module-level function in the worker process, and return its result or raise its exception.

        Raises Refused if the function exceeds a time or memory limit. The worker process can be killed at any moment.
        Do not modify the arguments during the call, because another thread pickles them.
        """
        ...


class DaemonObjectRef(LocalValue):
    """Marks an object that stays in the daemon, instead of being pickled for the worker."""

    target: object


def pass_by_reference(target: T) -> T:
    """Mark an argument of a worker-process job as passed by reference, instead of being pickled.

    The job gets a proxy, whose method calls run in the daemon. Each call blocks, and its result is cached for the job.
    """
    return cast("T", DaemonObjectRef(target))

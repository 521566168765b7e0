"""The port for running a caller's work outside the daemon's interpreter (decision 0301)."""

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
        """Return the result of a module-level function, or raise its error. Raises Refused if a limit is exceeded.

        A thread pickles the arguments, so they must not change meanwhile. The job can be killed at any moment.
        """
        ...


class Reference(LocalValue):
    """Marks an object that stays in the daemon, instead of being pickled for the worker."""

    target: object


def by_reference(target: T) -> T:
    """Return a proxy to pass as an argument of a job. The job's method calls on it run in the daemon.

    A thread of the daemon executes these calls. They block, even those of coroutines. A job that repeats a call gets
    the same result again.
    """
    return cast("T", Reference(target))

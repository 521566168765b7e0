"""The port for a caller's work that must not share the interpreter of the service (decision 0301)."""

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
        """Return the result of a module-level function, or raise its error. Raises Refused at a limit.

        A thread pickles the arguments, so they must not change meanwhile. The job can be killed at any moment.
        """
        ...


class Reference(LocalValue):
    """Marks an object that stays in the service."""

    target: object


def by_reference(target: T) -> T:
    """Return a stand-in for an argument of a job. A thread of the service executes the job's calls of its methods.

    These calls block, also those of coroutines. A job gets the same result again if it repeats a call.
    """
    return cast("T", Reference(target))

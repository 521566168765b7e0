"""The port for running expensive API requests in worker processes, outside the daemon."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, Protocol, cast

from quorate.model.base import LocalValue

WorkerName = Literal["viewer", "operator", "administrator", "plans", "forecast", "viewer-forecast", "logs"]
"""Each role has a worker, so that it never waits for a lower role. Slow jobs and the logs have their own."""


class Worker(Protocol):
    """Runs functions in another process, one at a time."""

    async def run[**P, T](self, job: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        """Run a module-level function in the worker process, and return its result or raise its exception.

        Raises Refused if the function exceeds a time or memory limit. The worker process can be killed at any moment.
        Do not modify the arguments during the call, because another thread pickles them.
        """
        ...


class DaemonObjectRef(LocalValue):
    """Marks an object that stays in the daemon, instead of being pickled for the worker."""

    target: object


def pass_by_reference[T](target: T) -> T:
    """Mark an argument of `Worker.run` so that it stays in the daemon, instead of being pickled.

    The worker process gets a proxy. Each method call on the proxy runs in the daemon, and blocks. Results are cached
    until the worker's function returns.
    """
    return cast("T", DaemonObjectRef(target))

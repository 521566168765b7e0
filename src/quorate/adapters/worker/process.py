"""Start a worker process on demand. Kill the worker if it is idle too long, or its job times out or is cancelled."""

from __future__ import annotations

import asyncio
import logging
import math
import socket
from collections.abc import Callable
from functools import partial
from typing import Final, cast

from quorate.adapters.worker import program
from quorate.model.base import LocalValue
from quorate.model.problems import Problem, Refused, error
from quorate.ports.worker import WorkerName
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.process_setup import quorate_environment
from quorate.runtime.tasks import start_task

WORKER_IDLE_TIMEOUT_S: Final = 30.0
JOB_CANCEL_GRACE_S: Final = 3.0
"""Seconds that a job may continue after cancellation, so that impatient callers do not kill every starting worker."""
log: Final = logging.getLogger("quorate.api")


class WorkerLimits(LocalValue):
    """A worker process's resource limits. A job may wait up to `time_s` in the queue, and then run for `time_s`."""

    time_s: float = 60.0
    memory_mib: int = 512
    nice: int = 10
    """The nice value. With 19, a worker would need half a minute to start beside one busy program."""


WORKER_LIMITS: Final[dict[WorkerName, WorkerLimits]] = {
    "viewer": WorkerLimits(),
    "operator": WorkerLimits(),
    "administrator": WorkerLimits(time_s=300.0, memory_mib=2048, nice=5),
    "plans": WorkerLimits(time_s=300.0, memory_mib=2048, nice=5),
    "forecast": WorkerLimits(time_s=180.0),
    "viewer-forecast": WorkerLimits(time_s=180.0),
    "logs": WorkerLimits(nice=5),
}


class WorkerProcess:
    """Runs jobs in a child process that starts on demand and dies with the daemon."""

    def __init__(self, name: WorkerName, limits: WorkerLimits) -> None:
        self._name, self._limits = name, limits
        self._lock = asyncio.Lock()
        self._idle: tuple[asyncio.Task[Problem], socket.socket, asyncio.TimerHandle] | None = None

    async def run[**P, T](self, job: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        """Run a function in the worker process, and return its result (see `Worker.run`)."""
        try:
            async with asyncio.timeout(self._limits.time_s):
                await self._lock.acquire()
        except TimeoutError:
            raise Refused([error("worker_busy", seconds=f"{self._limits.time_s:g}")]) from None
        running = start_task(self._run(partial(job, *arguments, **named)), f"job of {self._name}", raises=Exception)
        running.add_done_callback(lambda _: self._lock.release())
        try:
            return await asyncio.shield(running)
        except asyncio.CancelledError:
            asyncio.get_running_loop().call_later(JOB_CANCEL_GRACE_S, running.cancel)
            raise

    async def _run[T](self, job: Callable[[], T]) -> T:
        from quorate.adapters.worker.channel import ChannelClosed, submit_job  # an idle node does not need pickle

        process, connection = self._take_idle() or self._start()
        try:
            async with asyncio.timeout(self._limits.time_s):
                try:
                    outcome = await submit_job(connection, job)
                except ChannelClosed:
                    raise self._refusal(await process) from None
            self._idle = (
                process,
                connection,
                asyncio.get_running_loop().call_later(WORKER_IDLE_TIMEOUT_S, process.cancel),
            )
        except TimeoutError:
            raise self._refusal(error("worker_limit", limit=f"{self._limits.time_s:g} s")) from None
        finally:
            if self._idle is None:
                process.cancel()
                await asyncio.wait([process])
        return cast("T", outcome.result())

    def _refusal(self, problem: Problem) -> Refused:
        log.warning("worker %s: %s", self._name, problem.what)
        return Refused([problem])

    def _take_idle(self) -> tuple[asyncio.Task[Problem], socket.socket] | None:
        if self._idle is None:
            return None
        (process, connection, timer), self._idle = self._idle, None
        timer.cancel()
        return None if process.done() or process.cancelling() else (process, connection)

    def _start(self) -> tuple[asyncio.Task[Problem], socket.socket]:
        ours, theirs = socket.socketpair()
        process = start_task(self._keep_process(theirs.fileno()), f"worker {self._name}")
        process.add_done_callback(lambda _: theirs.close())
        process.add_done_callback(lambda _: ours.close())
        return process, ours

    async def _keep_process(self, descriptor: int) -> Problem:
        """Start the worker process and wait for it to exit, then return why it exited. Cancellation kills it."""
        numbers = map(str, (descriptor, self._limits.nice, self._limits.memory_mib << 20))
        argv = ("setpriv", "--pdeathsig", "KILL", "--", *python_module_argv(program.__name__, self._name, *numbers))
        try:
            ended = await ChildProgram(
                argv, timeout_s=math.inf, environment=quorate_environment(), descriptors=(descriptor,)
            ).run()
        except OSError as problem:
            return error("worker_failed", problem=f"did not start: {problem.strerror}")
        if ended.status == program.OUT_OF_MEMORY_EXIT_STATUS:
            return error("worker_limit", limit=f"{self._limits.memory_mib} MiB of memory")
        if ended.errors:
            log.warning("worker %s: %s", self._name, ended.errors[-2000:].decode(errors="replace"))
        return error("worker_failed", problem=ended.summary)

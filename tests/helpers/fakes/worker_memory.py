"""The fake of the worker process: a thread without limits. Jobs pass through the real channel."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Callable
from contextvars import Context
from functools import partial
from typing import cast

from quorate.adapters.worker.channel import serve_jobs, submit_job
from quorate.model.problems import Refused, error
from quorate.runtime.threads import start_thread


def _serve(connection: socket.socket) -> None:
    with connection:
        serve_jobs(connection)


class MemoryWorker:
    """Implements `ports.worker.Worker`, and counts its jobs."""

    def __init__(self) -> None:
        self._turn = asyncio.Lock()
        self.jobs = 0
        self.fails = False
        self.asked = asyncio.Event()

    @contextlib.asynccontextmanager
    async def busy(self) -> AsyncIterator[None]:
        """Let all jobs wait during this block. The first one sets `asked`."""
        async with self._turn:
            self.asked.clear()
            yield

    async def run[**P, T](self, job: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        self.asked.set()
        if self.fails:
            raise Refused([error("worker_failed", problem="exited with status -9")])
        async with self._turn:
            self.jobs += 1
            ours, theirs = socket.socketpair()
            served = Context().run(start_thread, partial(_serve, theirs))  # no caller pays for its CPU time
            try:
                with ours:
                    outcome = await submit_job(ours, partial(job, *arguments, **named))
            finally:
                await asyncio.shield(served)
        return cast("T", outcome.result())

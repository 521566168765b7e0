"""Cause faults inside a running daemon: errors in all work that is not essential, or no free thread in any pool.

A test writes one of `Fault` into the file that the variable `SWITCH` names, and sends SIGUSR2 to the daemon. The
daemon confirms with a file that has its process id as suffix.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Literal

from quorate.runtime.tasks import Supervisor, start_task
from quorate.runtime.threads import ThreadLimiter, in_thread, use_thread_limiter

SWITCH = "QUORATE_TEST_INNER_FAULT"
Fault = Literal["errors", "full pools", "none"]


class BrokenOnPurpose(Exception):
    """An error that no code of the product expects."""

    is_on_purpose = True


class _Faults:
    def __init__(self, switch: Path) -> None:
        self._switch, self._fault = switch, "none"
        self._running = set[asyncio.Timeout]()
        self._released = threading.Event()
        self.pools: list[tuple[ThreadLimiter, int]] = []

    def switched(self) -> None:
        self._fault = self._switch.read_text()
        self._released.set()
        self._released = threading.Event()
        if self._fault == "errors":
            for limit in self._running:
                limit.reschedule(0)
        elif self._fault == "full pools":
            for pool, threads in self.pools:
                with use_thread_limiter(pool):
                    for _thread in range(threads):
                        _ = start_task(in_thread(self._released.wait), "hanging work")
            for _thread in range(40):  # and the pool of asyncio, which libraries use
                _ = asyncio.get_running_loop().run_in_executor(None, self._released.wait)
        asyncio.get_running_loop().call_soon(self._switch.with_suffix(f".{os.getpid()}").touch)

    async def run(self, work: Callable[[], Awaitable[object]]) -> None:
        if self._fault == "errors":
            raise BrokenOnPurpose
        limit = asyncio.timeout(None)
        try:
            async with limit:
                self._running.add(limit)
                await work()
        except TimeoutError:
            if limit.expired():
                raise BrokenOnPurpose from None
            raise
        finally:
            self._running.discard(limit)


def install() -> None:
    """Prepare the daemon of a node. Do nothing in other processes."""
    if "quorate.node.daemon.main" not in sys.orig_argv:
        return
    faults, supervise, make_pool = _Faults(Path(os.environ[SWITCH])), Supervisor.run, ThreadLimiter.__init__

    async def run(self: Supervisor, name: str, work: Callable[[], Awaitable[object]]) -> None:
        asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, faults.switched)
        await supervise(self, name, lambda: faults.run(work))

    def init(self: ThreadLimiter, threads: int, *, parent: ThreadLimiter | None = None) -> None:
        make_pool(self, threads, parent=parent)
        faults.pools.append((self, threads))

    Supervisor.run, ThreadLimiter.__init__ = run, init

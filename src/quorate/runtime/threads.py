"""Run blocking calls in threads, with limits that keep low-priority work from delaying a failover.

A `ThreadLimiter` caps the number of threads that a task and its child tasks use. A task without a limiter, such as one
that performs a failover, gets a thread immediately.

Threads cannot be cancelled, so blocking code should poll `raise_if_cancelled`. A thread counts against the limit until
it returns. Long computations belong in a worker process (`ports.worker`).
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import threading
import time
import types
from collections.abc import Callable, Coroutine, Generator, Iterator
from contextvars import ContextVar, copy_context
from functools import partial
from typing import Any, Final, cast


class ThreadCancelled(BaseException):
    """Raised in a thread whose awaiting task was cancelled. Like CancelledError, it is not a failure."""


class ThreadLimiter:
    """Limits the number of concurrent threads. The limit of an optional `parent` limiter also applies."""

    def __init__(self, threads: int, *, parent: ThreadLimiter | None = None) -> None:
        self._slots = asyncio.Semaphore(threads)
        self._parent = parent

    async def acquire(self, slots: contextlib.ExitStack) -> None:
        """Wait for a free thread slot, and register its release with the exit stack `slots`."""
        await self._slots.acquire()
        slots.callback(self._slots.release)
        if self._parent is not None:
            await self._parent.acquire(slots)


_pool: Final = ContextVar[ThreadLimiter | None]("pool", default=None)
_abandoned: Final = ContextVar[threading.Event | None]("abandoned", default=None)
cpu_time_callback: Final = ContextVar[Callable[[float], None] | None]("CPU account", default=None)
"""Optional per-task callback. The event loop calls it with the CPU seconds of each of the task's threads."""


@types.coroutine
def with_cpu_accounting[T](work: Coroutine[Any, Any, T], charge: Callable[[float], None]) -> Generator[Any, None, T]:
    """Await `work`, and call `charge` with the CPU seconds that each step between two awaits has used."""
    step: Callable[[], object] = partial(work.send, None)
    while True:
        began_s = time.thread_time()
        try:
            awaited = step()
        except StopIteration as ended:
            return cast("T", ended.value)
        finally:
            charge(time.thread_time() - began_s)
        try:
            yield awaited
            step = partial(work.send, None)
        except BaseException as raised:  # noqa: BLE001 - a cancellation, for example, which `work` must get
            step = partial(work.throw, raised)


@contextlib.contextmanager
def use_thread_limiter(pool: ThreadLimiter | None) -> Iterator[None]:
    """Apply the limiter `pool` to the current task, and to tasks started in this `with` block."""
    previous = _pool.set(pool)
    try:
        yield
    finally:
        _pool.reset(previous)


async def in_thread[**P, T](work: Callable[P, T], /, *arguments: P.args, **kwargs: P.kwargs) -> T:
    """Run `work` in a thread, within the current task's thread limit. Return its result, or raise its exception."""
    abandoned = threading.Event()
    with contextlib.ExitStack() as slots:
        if (pool := _pool.get()) is not None:
            await pool.acquire(slots)
        context = copy_context()
        context.run(_abandoned.set, abandoned)
        context.run(_pool.set, None)  # a pool belongs to one event loop, and the work may run its own
        done = start_thread(partial(context.run, work, *arguments, **kwargs))
        taken = slots.pop_all()
    done.add_done_callback(lambda _: taken.close())
    try:
        return await asyncio.shield(done)
    finally:
        abandoned.set()


def is_in_event_loop() -> bool:
    """Return True if this thread runs an event loop, which a blocking call would stall."""
    with contextlib.suppress(RuntimeError):
        return asyncio.get_running_loop().is_running()
    return False


def raise_if_cancelled() -> None:
    """Raise ThreadCancelled if this thread was started by `in_thread` and its task has been cancelled."""
    if (abandoned := _abandoned.get()) is not None and abandoned.is_set():
        raise ThreadCancelled


def start_thread[T](work: Callable[[], T], name: str = "", *, daemon: bool = False) -> asyncio.Future[T]:
    """Run `work` in a new thread, ignoring all thread limits. A `daemon` thread does not delay process exit."""
    loop, charge = asyncio.get_running_loop(), cpu_time_callback.get()
    done: asyncio.Future[T] = loop.create_future()
    done.add_done_callback(lambda _: done.cancelled() or done.exception())  # avoid "exception was never retrieved"

    def run() -> None:
        try:
            settle = partial(done.set_result, work())
        except BaseException as raised:  # noqa: BLE001 - it is passed on to the task that waits
            settle = partial(done.set_exception, raised)
        with contextlib.suppress(RuntimeError):  # the loop is closed
            if charge is not None:
                loop.call_soon_threadsafe(charge, time.thread_time())
            loop.call_soon_threadsafe(settle)

    threading.Thread(target=run, name=name, daemon=daemon).start()
    return done


def start_blocking_call[T](work: Callable[[], T], name: str) -> concurrent.futures.Future[T]:
    """Run `work` in a daemon thread, for a caller without an event loop that may stop waiting for it."""
    done: concurrent.futures.Future[T] = concurrent.futures.Future()

    def run() -> None:
        try:
            done.set_result(work())
        except BaseException as raised:  # noqa: BLE001 - it is passed on to the thread that waits
            done.set_exception(raised)

    threading.Thread(target=run, name=name, daemon=True).start()
    return done

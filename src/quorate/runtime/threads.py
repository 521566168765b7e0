"""Run blocking work in a thread, so that unimportant work never delays important work.

A task belongs to a `Pool`, which limits the threads of all its tasks, and of the tasks that they start. A task without
a pool gets a thread at once. That is right for a failover, and for a process that does only one thing.

Nothing can end a thread from outside. So work that waits calls `stop_if_abandoned`, and keeps its place in the pool
until it has really ended. A long computation for a caller belongs in a worker process (`ports.worker`).
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
import types
from collections.abc import Callable, Coroutine, Generator, Iterator
from contextvars import ContextVar, copy_context
from functools import partial
from typing import Any, Final, ParamSpec, TypeVar, cast

T = TypeVar("T")
P = ParamSpec("P")


class Abandoned(BaseException):
    """Ends work in a thread for which nobody waits any more. Like a cancellation, it is not an error of the work."""


class Pool:
    """Lets at most `threads` pieces of work run at a time. Each of them also needs a place in the pool `within`."""

    def __init__(self, threads: int, *, within: Pool | None = None) -> None:
        self._places = asyncio.Semaphore(threads)
        self._within = within

    async def take_place(self, places: contextlib.ExitStack) -> None:
        """Wait for a free place. It is free again when `places` is closed."""
        await self._places.acquire()
        places.callback(self._places.release)
        if self._within is not None:
            await self._within.take_place(places)


_pool: Final = ContextVar[Pool | None]("pool", default=None)
_abandoned: Final = ContextVar[threading.Event | None]("abandoned", default=None)
cpu_account: Final = ContextVar[Callable[[float], None] | None]("CPU account", default=None)
"""If a task sets this function, its event loop calls it with the CPU time of each thread of the task, in seconds."""


@types.coroutine
def charged(work: Coroutine[Any, Any, T], charge: Callable[[float], None]) -> Generator[Any, None, T]:
    """Await `work`, and call `charge` with the processor time of each of its steps, in seconds."""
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
def belonging_to(pool: Pool | None) -> Iterator[None]:
    """Let the present task, and all tasks that it starts inside this block, take their threads from `pool`."""
    former = _pool.set(pool)
    try:
        yield
    finally:
        _pool.reset(former)


async def in_thread(work: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
    """Run `work` in a thread of the present task's pool. Return its result, or raise its error."""
    abandoned = threading.Event()
    with contextlib.ExitStack() as places:
        if (pool := _pool.get()) is not None:
            await pool.take_place(places)
        context = copy_context()
        context.run(_abandoned.set, abandoned)
        context.run(_pool.set, None)  # a pool belongs to one event loop, and the work may run its own
        done = start_thread(partial(context.run, work, *arguments, **named))
        taken = places.pop_all()
    done.add_done_callback(lambda _: taken.close())
    try:
        return await asyncio.shield(done)
    finally:
        abandoned.set()


def is_in_event_loop() -> bool:
    """Return True if an event loop stands still while this thread waits."""
    with contextlib.suppress(RuntimeError):
        return asyncio.get_running_loop().is_running()
    return False


def stop_if_abandoned() -> None:
    """Raise Abandoned if this is work of `in_thread`, and its task has been cancelled."""
    if (abandoned := _abandoned.get()) is not None and abandoned.is_set():
        raise Abandoned


def start_thread(work: Callable[[], T], name: str = "", *, daemon: bool = False) -> asyncio.Future[T]:
    """Run `work` in a new thread, outside all pools. A process that ends does not wait for a `daemon`."""
    loop, charge = asyncio.get_running_loop(), cpu_account.get()
    done: asyncio.Future[T] = loop.create_future()
    done.add_done_callback(lambda _: done.cancelled() or done.exception())  # it is no fault if nobody waits any more

    def carry_out() -> None:
        try:
            settle = partial(done.set_result, work())
        except BaseException as raised:  # noqa: BLE001 - it is passed on to the task that waits
            settle = partial(done.set_exception, raised)
        with contextlib.suppress(RuntimeError):  # the loop is closed
            if charge is not None:
                loop.call_soon_threadsafe(charge, time.thread_time())
            loop.call_soon_threadsafe(settle)

    threading.Thread(target=carry_out, name=name, daemon=daemon).start()
    return done

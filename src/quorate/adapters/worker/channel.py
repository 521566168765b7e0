"""Pass jobs and their results between the daemon and a worker process, over a socket pair.

Messages are pickled, which is safe because both processes run the same code as the same user. Pickle releases the GIL
between 64 KiB frames, so a large message does not stall the daemon's event loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import copyreg
import inspect
import pickle
import socket
import traceback
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from functools import partial
from typing import Any, Final, cast

from quorate.model.base import LocalValue
from quorate.ports.worker import DaemonObjectRef
from quorate.runtime.tasks import first_completed
from quorate.runtime.threads import cpu_time_callback, in_thread, use_thread_limiter, with_cpu_accounting


class ChannelClosed(BaseException):
    """Raised if the peer process closed the socket. It is a `BaseException`, so that jobs do not catch it."""


class CallOutcome(LocalValue):
    """The return value or exception of a call, for sending between the daemon and a worker process.

    An exception is stored as type, args and attributes, because pickle cannot rebuild one with a custom `__init__`.
    """

    value: Any = None
    error: tuple[type[Exception], tuple[object, ...], dict[str, object]] | None = None

    def result(self) -> Any:  # noqa: ANN401 - whatever the call has returned
        """Return the call's value, or raise its exception."""
        if self.error is None:
            return self.value
        kind, arguments, attributes = self.error
        error = kind.__new__(kind)
        error.args = arguments
        vars(error).update(attributes)
        raise error


class _Callback(LocalValue):
    target: int
    method: str
    arguments: tuple[object, ...]
    kwargs: dict[str, object]


def _outcome_of(call: Callable[[], object]) -> CallOutcome:
    try:
        return CallOutcome(call())
    except MemoryError:
        raise
    except Exception as error:  # noqa: BLE001 - the other end raises it
        error.add_note("".join(traceback.format_tb(error.__traceback__)))
        return CallOutcome(error=(type(error), error.args, vars(error)))


class _Channel:
    """One end of the socket between the daemon and a worker process. The two ends take turns sending."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self.targets = list[object]()

    def send(self, message: object) -> None:
        try:
            with self._connection.makefile("wb") as stream:
                pickler = pickle.Pickler(stream, pickle.HIGHEST_PROTOCOL)
                pickler.dispatch_table = {**copyreg.dispatch_table, DaemonObjectRef: self._keep}
                pickler.dump(message)
        except OSError as problem:
            raise ChannelClosed from problem

    def receive(self) -> Any:  # noqa: ANN401 - a job, a callback or an outcome
        try:
            with self._connection.makefile("rb") as stream:
                return pickle.load(stream)  # noqa: S301 - only our own process has the other end
        except (OSError, EOFError, pickle.UnpicklingError) as problem:
            raise ChannelClosed from problem

    def _keep(self, reference: DaemonObjectRef) -> tuple[type[_Proxy], tuple[int]]:
        self.targets.append(reference.target)
        return _Proxy, (len(self.targets) - 1,)


_to_daemon: Final = ContextVar[_Channel]("channel to the daemon")


class _Proxy:
    def __init__(self, target: int) -> None:
        self._target, self._channel = target, _to_daemon.get()
        self._results = dict[str, object]()

    def __getattr__(self, method: str) -> Callable[..., object]:
        def call(*arguments: object, **kwargs: object) -> object:
            callback = _Callback(self._target, method, arguments, kwargs)
            if (key := repr(callback)) not in self._results:
                self._channel.send(callback)
                self._results[key] = self._channel.receive().result()
            return self._results[key]

        return call


def serve_jobs(connection: socket.socket) -> None:
    """In a worker process, run jobs until the daemon closes the socket. May raise MemoryError."""
    _to_daemon.set(channel := _Channel(connection))
    with contextlib.suppress(ChannelClosed):
        while True:
            channel.send(_outcome_of(channel.receive()))


async def submit_job(connection: socket.socket, job: Callable[[], object]) -> CallOutcome:
    """Run a job in a worker process, handle the job's callbacks to the daemon, and return its outcome.

    May raise ChannelClosed. After an error or a cancellation, the caller must close `connection`, or a thread leaks.
    """
    loop, channel = asyncio.get_running_loop(), _Channel(own := connection.dup())
    charge, ended = cpu_time_callback.get(), asyncio.Event()

    async def for_caller(work: Coroutine[Any, Any, object]) -> object:
        return await (work if charge is None else with_cpu_accounting(work, charge))

    async def abort_at_end() -> object:
        await ended.wait()
        raise ConnectionAbortedError

    def execute(callback: _Callback) -> object:
        result = getattr(channel.targets[callback.target], callback.method)(*callback.arguments, **callback.kwargs)
        if not inspect.iscoroutine(result):
            return result
        return asyncio.run_coroutine_threadsafe(first_completed(for_caller(result), abort_at_end()), loop).result()

    def converse() -> CallOutcome:
        with own:  # the owner may close `connection` at any time, and its number could be reused
            channel.send(job)
            while isinstance(message := channel.receive(), _Callback):
                channel.send(_outcome_of(partial(execute, message)))
            return cast("CallOutcome", message)

    with use_thread_limiter(None):  # a worker runs one job at a time, and waiting for it must not use a pool's thread
        try:
            return await in_thread(converse)
        finally:
            ended.set()

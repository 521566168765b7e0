"""The blocking client, for programs without asyncio.

Each method wraps the coroutine of the same name in `client.async_cluster`, which has the documentation. No event loop
is needed, because the coroutines use blocking I/O here and never suspend.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Collection, Coroutine, Generator, Iterable
from types import TracebackType
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from quorate.client.async_cluster import DEFAULT_WAIT_TIMEOUT_S, AsyncCluster, AsyncPendingChange
from quorate.client.connection import Connection
from quorate.client.endpoints import Endpoint
from quorate.client.transports import BlockingTransport
from quorate.model.problems import Problem
from quorate.schema.changes import ChangeResponse
from quorate.schema.events import Event
from quorate.schema.previews import Preview

P = ParamSpec("P")
R = TypeVar("R")


def _run(work: Coroutine[Any, Any, R]) -> R:
    """Return the result of a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: R = end.value
        return result
    raise RuntimeError("a coroutine of the client has suspended in a program without asyncio")


def _blocking(
    method: Callable[Concatenate[AsyncCluster, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Cluster, P], R]:

    @functools.wraps(method)
    def run(self: Cluster, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return _run(method(self._cluster, *args, **kwargs))

    return run


def _blocking_change(
    method: Callable[Concatenate[AsyncCluster, P], Coroutine[Any, Any, AsyncPendingChange]],
) -> Callable[Concatenate[Cluster, P], PendingChange]:

    @functools.wraps(method)
    def run(self: Cluster, /, *args: P.args, **kwargs: P.kwargs) -> PendingChange:
        return PendingChange(_run(method(self._cluster, *args, **kwargs)))

    return run


class PendingChange:
    """A change that the cluster has accepted, but that may not have taken effect yet."""

    def __init__(self, change: AsyncPendingChange) -> None:
        self._change = change

    @property
    def response(self) -> ChangeResponse:
        """The cluster's latest response about this change."""
        return self._change.response

    @property
    def preview(self) -> Preview:
        """The steps that the change would take. Raise ValueError if the change was not a dry run."""
        return self._change.preview

    def wait(self, timeout_s: float = DEFAULT_WAIT_TIMEOUT_S) -> ChangeResponse:
        """Wait until the change has taken effect.

        `AsyncPendingChange.wait` describes the timeout and the exceptions.
        """
        return _run(self._change.wait(timeout_s))


class Cluster:
    """A blocking client for a cluster. Use it as a context manager, or call `close` at the end.

    The client can connect through any node. With `async with`, you get an `AsyncCluster` instead, whose methods are
    coroutines.

    Every method can raise Refused or CallFailed. The subclass of CallFailed tells whether anything was changed.
    """

    def __init__(
        self,
        endpoints: Iterable[Endpoint],
        *,
        retry_for_s: float = 0.0,
        on_outdated: Callable[[Problem], None] | None = None,
    ) -> None:
        """Prepare the connection, but send nothing yet. `open_cluster` describes `retry_for_s`.

        If the client connects to a node whose cluster state is stale, it calls `on_outdated` with the reason.
        """
        self._on_outdated = on_outdated
        self._endpoints = tuple(endpoints)
        self._retry_for_s = retry_for_s
        self._connection = Connection(self._endpoints, BlockingTransport, retry_for_s, on_outdated)
        self._cluster = AsyncCluster(self._connection)

    def __enter__(self) -> Self:
        _run(self._connection.open())
        return self

    def __exit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    async def __aenter__(self) -> AsyncCluster:
        from quorate.client.async_transport import AsyncTransport

        self._connection = Connection(self._endpoints, AsyncTransport, self._retry_for_s, self._on_outdated)
        await self._connection.open()
        return AsyncCluster(self._connection)

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._connection.close()

    def close(self) -> None:
        """Close the connection to the cluster permanently."""
        _run(self._connection.close())

    status = _blocking(AsyncCluster.status)
    nodes = _blocking(AsyncCluster.nodes)
    checks = _blocking(AsyncCluster.checks)
    groups = _blocking(AsyncCluster.groups)
    group = _blocking(AsyncCluster.group)
    resources = _blocking(AsyncCluster.resources)
    history = _blocking(AsyncCluster.history)
    incidents = _blocking(AsyncCluster.incidents)
    explain_group = _blocking(AsyncCluster.explain_group)
    start_group = _blocking_change(AsyncCluster.start_group)
    stop_group = _blocking_change(AsyncCluster.stop_group)
    move_group = _blocking_change(AsyncCluster.move_group)
    drain_node = _blocking_change(AsyncCluster.drain_node)
    resume_node = _blocking_change(AsyncCluster.resume_node)
    register_type = _blocking_change(AsyncCluster.register_type)
    unregister_type = _blocking_change(AsyncCluster.unregister_type)
    fetch = _blocking(AsyncCluster.fetch)
    change = _blocking_change(AsyncCluster.change)
    request = _blocking(AsyncCluster.request)

    def watch(
        self, *, kinds: Collection[str] = (), after: str = "", idle_s: float | None = None, reconnects: bool = True
    ) -> Generator[Event]:
        """Yield events as they happen. `AsyncCluster.watch` describes the parameters.

        If `reconnects` is False, the watch ends when the connection is lost.
        """
        events = self._connection.events(after, kinds, idle_s, reconnects=reconnects)

        async def next_event() -> Event | None:
            return await anext(events, None)

        try:
            while (event := _run(next_event())) is not None:
                yield event
        finally:
            _run(events.aclose())

"""The two clients: `Cluster` for programs without asyncio, and `AsyncCluster`. Both have the same methods."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Collection, Iterable
from types import TracebackType
from typing import Self, Unpack

from quorate.client.changes import Options, Pending, as_names
from quorate.client.connection import Connection
from quorate.client.endpoints import Endpoint
from quorate.client.methods.access import Tokens, Users
from quorate.client.methods.administration import Administration
from quorate.client.methods.configuration import Config, History
from quorate.client.methods.databases import Postgresql, Replicas
from quorate.client.methods.groups import Groups, GroupSets
from quorate.client.methods.infrastructure import FenceDevices, Networks, Quorum
from quorate.client.methods.monitoring import Alerts, Drills, Incidents, WhatIf
from quorate.client.methods.nodes import Checks, FaultDomains, Nodes
from quorate.client.methods.resources import Resources, ResourceTypes
from quorate.client.methods.services import Services
from quorate.client.methods.whole_cluster import WholeCluster
from quorate.client.modes import Async, Blocking, Mode, method, run_blocking, stream_method
from quorate.client.transports import BlockingTransport
from quorate.model.base import Value
from quorate.model.problems import Problem
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import ChangeResponse
from quorate.schema.events import Event


class _Client[M: Mode](Administration[M], WholeCluster[M], Services[M]):
    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self.groups = Groups[M](connection)
        self.resources = Resources[M](connection)
        self.resource_types = ResourceTypes[M](connection)
        self.group_sets = GroupSets[M](connection)
        self.replicas = Replicas[M](connection)
        self.postgresql = Postgresql[M](connection)
        self.nodes = Nodes[M](connection)
        self.checks = Checks[M](connection)
        self.fault_domains = FaultDomains[M](connection)
        self.quorum = Quorum[M](connection)
        self.networks = Networks[M](connection)
        self.fence = FenceDevices[M](connection)
        self.config = Config[M](connection)
        self.history = History[M](connection)
        self.alerts = Alerts[M](connection)
        self.incidents = Incidents[M](connection)
        self.drills = Drills[M](connection)
        self.what_if = WhatIf[M](connection)
        self.users = Users[M](connection)
        self.tokens = Tokens[M](connection)

    @stream_method
    def watch(
        self, *, kinds: Collection[str] = (), after: str = "", idle_s: float | None = None, reconnects: bool = True
    ) -> AsyncGenerator[Event]:
        """Yield events as they happen, like `quorate events --follow`.

        An event of the kind `reconnected` means that events may have been missed: reread the objects that you need.
        Without `after`, the first event is always of this kind.

        `kinds` selects kinds of events. `after` is the id of an event after which to resume. With `idle_s`, the watch
        ends when no event has come for that many seconds. If `reconnects` is False, it ends with the connection.
        """
        return self._connection.events(after, as_names(kinds), idle_s, reconnects=reconnects)

    @method
    async def call[ResponseT: Value](
        self, request: ApiRequest[ResponseT], *, timeout_s: float | None = None
    ) -> ResponseT:
        """Send a request that you built with an operation of `quorate.schema.api`, and return the whole response.

        `timeout_s` replaces the operation's timeout, in seconds. For a change, use `change`, which can retry it.
        """
        return await self._connection.send(request, timeout_s=timeout_s)

    @method
    async def change(self, request: ApiRequest[ChangeResponse], **options: Unpack[Options]) -> Pending[M]:
        """Send a change that you built with an operation of `quorate.schema.api`."""
        return await self._change(request, options)


class AsyncCluster(_Client[Async]):
    """An asyncio client for a cluster. It has the methods of `Cluster` as coroutines."""


class Cluster(_Client[Blocking]):
    """A blocking client for a cluster. Use it as a context manager, or call `close` at the end.

    The client can connect through any node. With `async with`, you get an `AsyncCluster` instead.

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
        super().__init__(Connection(self._endpoints, BlockingTransport, retry_for_s, on_outdated))

    def __enter__(self) -> Self:
        run_blocking(self._connection.open())
        return self

    def __exit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    async def __aenter__(self) -> AsyncCluster:
        from quorate.client.async_transport import AsyncTransport

        self._async_connection = Connection(self._endpoints, AsyncTransport, self._retry_for_s, self._on_outdated)
        await self._async_connection.open()
        return AsyncCluster(self._async_connection)

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._async_connection.close()

    def close(self) -> None:
        """Close the connection to the cluster permanently."""
        run_blocking(self._connection.close())

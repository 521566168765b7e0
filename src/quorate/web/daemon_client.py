"""The web console's client for the local Quorate daemon. Each request carries a user's session token.

The console cannot use `quorate.client`, which serves one user per connection and retries requests on other nodes.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from quorate.model.base import Value, decode
from quorate.model.problems import Problem, error
from quorate.runtime.http_clients import HttpClient
from quorate.runtime.http_requests import HttpRequest, NoResponse
from quorate.schema import api, internal_api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.events import StoreChange
from quorate.schema.history import PastChanges
from quorate.schema.problems import ProblemDocument
from quorate.schema.users import SignInRequest, SignInResponse

REQUEST_TIMEOUT_S: Final = 20.0
HISTORY_TIMEOUT_S: Final = 2.0
"""Timeout for the history, which is read from the store. A page must not hang on an unresponsive store."""
EVENT_STREAM_TIMEOUT_S: Final = 30.0
"""Read timeout of the event stream. The daemon sends keepalives more often than this."""
MAX_CONNECTIONS: Final = 64
IDLE_CONNECTION_TIMEOUT_S: Final = 2.0
"""An idle connection is not reused after this time, because the daemon will soon close it."""
MAX_RESPONSE_BYTES: Final = 64 << 20
DAEMON_URL: Final = "http://service"


class RequestFailed(Exception):
    """The daemon rejected a request or did not respond. `status` is the HTTP status code."""

    def __init__(self, status: int, problems: tuple[Problem, ...]) -> None:
        super().__init__("; ".join(problem.what for problem in problems))
        self.status, self.problems = status, problems


class DaemonClient:
    """An HTTP client for this node's daemon."""

    def __init__(self, socket: Path) -> None:
        self._http = HttpClient(
            tls=False, uds=str(socket), max_connections=MAX_CONNECTIONS, keepalive_s=IDLE_CONNECTION_TIMEOUT_S
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._http.aclose()

    async def read[V: Value](self, session: str, request: ApiRequest[V]) -> V:
        """Send a request that changes nothing, and return the response. May raise RequestFailed."""
        return decode(await self._send(session, request), request.operation.response_type, "response")

    async def history(self, session: str, *, limit: int, about: str = "") -> PastChanges:
        """Return the configuration history, which is empty if the cluster database does not respond.

        Raises RequestFailed if the user lacks access.
        """
        return await history_or_empty(self.read(session, api.LIST_HISTORY(limit=limit, object=about)))

    async def change[V: Value](self, session: str, request: ApiRequest[V]) -> V:
        """Send a request that modifies the cluster, or previews the modification. May raise RequestFailed."""
        response = await self._send(session, request, changes="preview" not in request.query)
        return decode(response, request.operation.response_type, "response")

    async def changes(self, session: str) -> AsyncIterator[StoreChange | None]:
        """Yield None once connected, then each change in the cluster database. May raise RequestFailed."""
        headers = {"authorization": f"Bearer {session}"}
        url = f"{DAEMON_URL}{api.WATCH_EVENTS.path}?changes=true"
        request = HttpRequest(
            "GET", url, timeout_s=EVENT_STREAM_TIMEOUT_S, max_bytes=MAX_RESPONSE_BYTES, headers=headers
        )
        try:
            async with self._http.stream(request) as response:
                if response.status_code >= 300:
                    raise RequestFailed(response.status_code, ())
                yield None
                async for line in response.aiter_lines():
                    if line.startswith("data:"):
                        yield decode(line.removeprefix("data:").encode(), StoreChange, "event")
        except NoResponse as problem:
            raise RequestFailed(503, (error("daemon_unresponsive", problem=problem),)) from problem

    async def sign_in(self, request: SignInRequest) -> SignInResponse:
        """Start a session. May raise RequestFailed."""
        return await self.read("", internal_api.SIGN_IN(body=request))

    async def sign_out(self, session: str) -> None:
        """End a session. May raise RequestFailed."""
        await self._send(session, internal_api.SIGN_OUT())

    async def _send(self, session: str, request: ApiRequest[Value], *, changes: bool = False) -> bytes:
        headers = {"authorization": f"Bearer {session}"} if session else {}
        sent = HttpRequest(
            request.operation.method,
            DAEMON_URL + request.path,
            timeout_s=REQUEST_TIMEOUT_S if request.operation.method == "GET" else request.operation.timeout_s,
            max_bytes=MAX_RESPONSE_BYTES,
            query=request.query,
            headers=headers,
            body=request.content,
        )
        try:
            response = await self._http.send(sent)
        except NoResponse as problem:
            if changes and problem.was_sent:
                lost = error("response_lost", receiver="the daemon of this node", problem=problem)
                raise RequestFailed(504, (lost,)) from problem
            raise RequestFailed(503, (error("daemon_unresponsive", problem=problem),)) from problem
        if response.status >= 300:
            raise RequestFailed(response.status, decode(response.content, ProblemDocument, "response").problems)
        return response.content


async def history_or_empty(changes: Awaitable[PastChanges]) -> PastChanges:
    """Await a request for the configuration history. Return an empty history if etcd does not respond.

    Raises RequestFailed if the user lacks access.
    """
    return await response_or_none(changes) or PastChanges(changes=(), total=0)


async def response_or_none[V: Value](view: Awaitable[V]) -> V | None:
    """Await an API request. Return None on a timeout or server error, e.g. if this node has no quorum.

    Raises RequestFailed for client errors, such as missing permissions.
    """
    try:
        async with asyncio.timeout(HISTORY_TIMEOUT_S):
            return await view
    except TimeoutError:
        return None
    except RequestFailed as problem:
        if problem.status < 500:
            raise
        return None

"""HTTP connections to one node.

`BlockingTransport` is a drop-in replacement for `AsyncTransport` in programs without asyncio. Its methods are
coroutines, but they block instead of suspending.
"""

from __future__ import annotations

import contextlib
import os
import socket
import time
from collections.abc import AsyncGenerator, Iterator, Mapping
from typing import Any, Final, Protocol
from urllib.parse import quote

from quorate.client.endpoints import Endpoint
from quorate.client.errors import UNKNOWN_SERVER_KEY_MESSAGE
from quorate.client.responses import Response, raise_for_status
from quorate.model.base import LocalValue
from quorate.runtime.direct_http import DirectHttpClient
from quorate.runtime.http_requests import HttpRequest, NoResponse
from quorate.schema.api_operation import SUDO_USER_HEADER

CONNECT_TIMEOUT_S: Final = 3.0
TRANSFER_TIMEOUT_S: Final = 600.0
"""The timeout for transferring a response once it has started. A backup can be large, and the network slow."""
MAX_RESPONSE_BYTES: Final = 1 << 30
MAX_LINE_BYTES: Final = 16 << 20

TCP_KEEPALIVE_OPTIONS: Final = (
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
    (socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1),
    (socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1),
    (socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 4),
)
"""TCP keepalive options.

With them, the client notices within seconds if the node is lost, or if the cluster address has moved: the new owner
does not know the connection, so its kernel resets it.
"""


class Request(LocalValue, kw_only=True):
    """One HTTP request. `timeout_s` is the timeout for the response, or for its next chunk, in seconds."""

    method: str
    path: str
    query: Mapping[str, str] = {}
    headers: Mapping[str, str] = {}
    content: bytes | None = None
    timeout_s: float

    def to(self, url: str) -> HttpRequest:
        """Build the `HttpRequest` for the node at `url`, with all timeouts and size limits."""
        sudo_user = os.environ.get("SUDO_USER", "")
        return HttpRequest(
            self.method,
            url.rstrip("/") + self.path,
            timeout_s=self.timeout_s + TRANSFER_TIMEOUT_S,
            connect_timeout_s=CONNECT_TIMEOUT_S,
            read_timeout_s=self.timeout_s,
            max_bytes=MAX_RESPONSE_BYTES,
            query=self.query,
            headers={**self.headers, SUDO_USER_HEADER: quote(os.fsencode(sudo_user))} if sudo_user else self.headers,
            body=self.content,
        )


class TransportError(Exception):
    """Raised if the connection to a node fails or times out before a response arrives."""

    def __init__(self, why: str, *, was_sent: bool, timed_out: bool) -> None:
        super().__init__(why)
        self.is_unknown_key = UNKNOWN_SERVER_KEY_MESSAGE in why
        """True if the server's public key is not pinned in the client context. Nothing was sent to it."""
        self.was_sent = was_sent
        """True if the node may have received the request."""
        self.timed_out = timed_out
        """True if the node kept the connection open, but sent nothing before the timeout."""


class NodeTransport(Protocol):
    """A connection to one node."""

    def __init__(self, endpoint: Endpoint) -> None: ...

    async def send(self, request: Request) -> Response:
        """Send a request, and return the response. May raise TransportError."""
        ...

    def lines(self, request: Request) -> AsyncGenerator[bytes]:
        """Yield the lines of a streaming response. May raise TransportError, Refused or CallFailed."""
        ...

    async def close(self) -> None:
        """Close the connection."""
        ...

    @staticmethod
    async def pause(seconds: float) -> None:
        """Wait before the next attempt to connect."""
        ...


class BlockingTransport:
    """A blocking HTTP connection to one node."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._url, self._http = endpoint.url, DirectHttpClient(**transport_options(endpoint))

    async def send(self, request: Request) -> Response:
        """Send a request, and return the response. May raise TransportError."""
        with translate_transport_errors():
            response = self._http.send(request.to(self._url))
        return Response(response.status, response.content)

    async def lines(self, request: Request) -> AsyncGenerator[bytes]:
        """Yield the lines of a streaming response. May raise TransportError, Refused or CallFailed."""
        lines = LineSplitter()
        with translate_transport_errors(), self._http.stream(request.to(self._url)) as (status, chunks):
            for chunk in chunks:
                for line in lines.split(chunk):
                    if status == 200:
                        yield line
        raise_for_status(Response(status, lines.rest))

    async def close(self) -> None:
        """Close the connection."""
        self._http.close()

    @staticmethod
    async def pause(seconds: float) -> None:
        """Wait before the next attempt to connect."""
        time.sleep(seconds)  # noqa: ASYNC251 - this class blocks


class LineSplitter:
    """Splits a byte stream into lines, at line feeds only.

    `iter_lines` of httpx2 is unsuitable: it also splits at other line separators, which can occur in the payload.
    """

    def __init__(self) -> None:
        self.rest = b""
        """The bytes after the last line feed. An error response has no line feed, so it ends up here."""

    def split(self, chunk: bytes) -> list[bytes]:
        """Add a chunk, and return the lines that it completes. Raise NoResponse if a line is too long."""
        *lines, self.rest = (self.rest + chunk).split(b"\n")
        if len(self.rest) > MAX_LINE_BYTES:
            raise NoResponse(f"a line of the response is longer than {MAX_LINE_BYTES} bytes")
        return lines


@contextlib.contextmanager
def translate_transport_errors() -> Iterator[None]:
    """Re-raise the HTTP client's `NoResponse` as `TransportError`."""
    try:
        yield
    except NoResponse as problem:
        is_silent = problem.was_sent and problem.timed_out
        raise TransportError(str(problem), was_sent=problem.was_sent, timed_out=is_silent) from problem


def transport_options(endpoint: Endpoint) -> dict[str, Any]:
    """Return the arguments for an HTTP client that connects to this endpoint."""
    if endpoint.socket is not None:
        return {"uds": str(endpoint.socket), "tls": None}
    from quorate.client.key_pinning import PinnedKeysSSLContext  # the ssl module is slow to import

    assert endpoint.context is not None
    assert endpoint.context_directory is not None
    context = PinnedKeysSSLContext.with_keys(endpoint.context.servers)
    context.load_cert_chain(endpoint.context_directory / "client.pem", endpoint.context_directory / "client.key")
    return {"tls": context, "socket_options": TCP_KEEPALIVE_OPTIONS}

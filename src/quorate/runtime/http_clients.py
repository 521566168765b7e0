"""HTTP clients that always enforce a timeout and a size limit.

They follow no redirects, ignore proxy environment variables, and never decompress a response. httpx2 is slow to import,
so processes that rarely send requests import this module lazily.
"""

from __future__ import annotations

import contextlib
import importlib
import ssl
from collections.abc import AsyncIterator, Iterator, Mapping
from contextvars import ContextVar
from typing import Any, Final, Literal

import httpx2

from quorate.runtime.clock import boot_time_s
from quorate.runtime.http_requests import (
    KEEPALIVE_TIMEOUT_S,
    HttpRequest,
    HttpResponse,
    SocketOptions,
    no_response,
    should_read_more,
)

# httpx2 would import this at the first request, in the event loop.
importlib.import_module("httpcore2")

_deadline_s: Final = ContextVar[float | None]("end_s", default=None)


class HttpClient:
    """An async HTTP client. Call `aclose` after use.

    `tls` is an SSL context, or False to skip verification. If `uds` is given, all requests go to the Unix socket at
    that path.
    """

    def __init__(
        self,
        tls: ssl.SSLContext | Literal[False],
        *,
        max_connections: int = 100,
        keepalive_s: float = KEEPALIVE_TIMEOUT_S,
        uds: str | None = None,
        proxy: str | None = None,
        socket_options: SocketOptions = (),
    ) -> None:
        limits = httpx2.Limits(max_connections=max_connections, keepalive_expiry=keepalive_s)
        pool = httpx2.AsyncHTTPTransport(
            tls, trust_env=False, limits=limits, uds=uds, proxy=proxy, socket_options=socket_options
        )
        self._http = httpx2.AsyncClient(transport=pool, trust_env=False)
        self._peer = "" if uds else proxy

    async def aclose(self) -> None:
        """Close all connections."""
        await self._http.aclose()

    async def send(self, request: HttpRequest) -> HttpResponse:
        """Send a request and return the response. May raise NoResponse."""
        import asyncio  # programs that use the blocking client do not load it

        content = bytearray()
        with _translate_errors(request, self._peer):
            async with asyncio.timeout(request.timeout_s), self.stream(request) as response:
                tls = response.extensions["network_stream"].get_extra_info("ssl_object")
                certificate = (tls and tls.getpeercert(binary_form=True)) or b""
                async with contextlib.aclosing(response.aiter_raw()) as parts:
                    while should_read_more(request, content) and (part := await anext(parts, None)) is not None:
                        content += part
        return HttpResponse(response.status_code, bytes(content[: request.max_bytes]), certificate)

    @contextlib.asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[httpx2.Response]:
        """Stream a response. No size limit applies, so the caller must enforce one. May raise NoResponse."""
        connected = list[Any]()

        async def close_after_failed_handshake(event: str, details: Mapping[str, Any]) -> None:
            if event == "connection.connect_tcp.complete":
                connected.append(details["return_value"])
            elif event.endswith(".start_tls.failed") and connected:  # httpx2 leaks it after a cancellation
                await connected.pop().aclose()

        with _translate_errors(request, self._peer):
            async with self._http.stream(**_options(request, close_after_failed_handshake)) as response:
                yield response


class BlockingHttpClient:
    """A synchronous HTTP client that supports proxies. Call `close` after use."""

    def __init__(self, tls: ssl.SSLContext | Literal[False], *, proxy: str | None = None) -> None:
        limits = httpx2.Limits(keepalive_expiry=KEEPALIVE_TIMEOUT_S)
        pool = httpx2.HTTPTransport(tls, trust_env=False, limits=limits, proxy=proxy)
        self._http = httpx2.Client(transport=pool, trust_env=False)
        self._peer = proxy

    def close(self) -> None:
        """Close all connections."""
        self._http.close()

    def send(self, request: HttpRequest) -> HttpResponse:
        """Send a request and return the response. May raise NoResponse."""
        content, previous = bytearray(), _deadline_s.set(boot_time_s() + request.timeout_s)
        try:
            with (
                _translate_errors(request, self._peer),
                self._http.stream(**_options(request, _limit_reading)) as response,
            ):
                parts = response.iter_raw()
                while should_read_more(request, content) and (part := next(parts, None)) is not None:
                    content += part
        finally:
            _deadline_s.reset(previous)
        return HttpResponse(response.status_code, bytes(content[: request.max_bytes]))


def _limit_reading(event: str, details: Mapping[str, Any]) -> None:
    """An httpx2 trace hook that enforces a total deadline per request, because httpx2 only times out each read."""
    if event.startswith("connection.") and (connection := details.get("return_value")) is not None:
        unlimited = connection.read

        def read(max_bytes: int, timeout: float) -> bytes:
            if (deadline_s := _deadline_s.get()) is not None and (
                timeout := min(timeout, deadline_s - boot_time_s())
            ) <= 0:
                raise TimeoutError
            return bytes(unlimited(max_bytes, timeout))

        connection.read = read


def _options(request: HttpRequest, trace: object) -> dict[str, Any]:
    return {
        "method": request.method,
        "url": request.url,
        "params": request.query or None,
        "headers": {**request.headers, "accept-encoding": "identity"},
        "content": request.body,
        "timeout": httpx2.Timeout(
            request.read_timeout_s or request.timeout_s, connect=request.connect_timeout_s or request.timeout_s
        ),
        "extensions": {"trace": trace, "sni_hostname": request.server_name or None},
    }


@contextlib.contextmanager
def _translate_errors(request: HttpRequest, peer: str | None) -> Iterator[None]:
    """Raise NoResponse for any failure. `peer` is a proxy's URL, "" for a Unix socket, or None for the server."""
    try:
        yield
    except (httpx2.HTTPError, httpx2.InvalidURL, OSError) as problem:
        not_sent = isinstance(problem, httpx2.ConnectError | httpx2.ConnectTimeout | httpx2.InvalidURL)
        is_late = isinstance(problem, httpx2.TimeoutException | TimeoutError)
        peer = request.url if peer is None else peer
        raise no_response(request, problem, peer=peer, was_sent=not not_sent, timed_out=is_late) from problem

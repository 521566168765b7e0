"""Limits the number of network connections that have not presented a certificate, to bound memory use.

A new connection is never refused, because it may come from an administrator. Instead the server closes the oldest
unauthenticated connection, preferably one from the same IP address. A connection stops counting against the limit as
soon as it presents a certificate.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
from asyncio.sslproto import SSLProtocol, _SSLProtocolTransport
from collections.abc import Awaitable, Callable, Container
from typing import Any, Final, override

MAX_UNAUTHENTICATED_CONNECTIONS: Final = 128
MAX_UNAUTHENTICATED_PER_SOURCE: Final = 4

ACCEPT_BATCH_SIZE: Final = 8
ACCEPT_BACKLOG: Final = 128

LOOP_YIELDS_AFTER_ACCEPT: Final = 4
"""Event loop iterations until an accepted connection has a protocol that owns it. If the server closes earlier, the
connection leaks, and asyncio offers no way to wait for this."""

LOOP_YIELDS_AFTER_CLOSE: Final = 4

HANDSHAKE_TIMEOUT_S: Final = 3.0

_IP_FREEBIND: Final = 15
_IPV6_FREEBIND: Final = 78
"""IP_FREEBIND and IPV6_FREEBIND from linux/in.h and linux/in6.h. Python does not define them."""


class UnauthenticatedConnections:
    """Tracks the connections, across all listening sockets, that have not presented a certificate.

    The callback `nodes` returns the cluster nodes' addresses. Connections from these addresses are evicted last.
    """

    def __init__(self, nodes: Callable[[], Container[str]]) -> None:
        self._nodes = nodes
        self._open: list[tuple[socket.socket, str]] = []

    def track(self, connection: socket.socket, source: str) -> None:
        """Track a new connection, and close another one if there are too many."""
        self._open = [known for known in self._open if known[0].fileno() != -1]
        own = [known for known in self._open if known[1] == source]
        if len(own) >= MAX_UNAUTHENTICATED_PER_SOURCE:
            self._disconnect(own[0])
        elif len(self._open) >= MAX_UNAUTHENTICATED_CONNECTIONS:
            nodes = self._nodes()
            self._disconnect(next((known for known in self._open if known[1] not in nodes), self._open[0]))
        self._open.append((connection, source))

    def untrack(self, descriptor: int) -> None:
        """Stop tracking a connection whose caller has presented a certificate."""
        self._open = [known for known in self._open if known[0].fileno() != descriptor]

    async def close_all(self) -> None:
        """Close all unauthenticated connections at shutdown. asyncio does not close those still in the handshake."""
        for known in list(self._open):
            self._disconnect(known)
        for _ in range(LOOP_YIELDS_AFTER_CLOSE):
            await asyncio.sleep(0)

    def _disconnect(self, known: tuple[socket.socket, str]) -> None:
        self._open.remove(known)
        with contextlib.suppress(OSError):
            known[0].shutdown(socket.SHUT_RDWR)  # the event loop reads EOF and closes the socket


class ConnectionLimitingSocket(socket.socket):
    """A listening socket that applies the limit on unauthenticated connections before the TLS handshake."""

    unauthenticated: UnauthenticatedConnections | None = None

    @override
    def listen(self, backlog: int = ACCEPT_BACKLOG, /) -> None:
        """Listen with a backlog of `ACCEPT_BACKLOG`, ignoring `backlog`.

        asyncio passes a small `backlog`, because it uses the same number to limit the accepts per event loop iteration.
        """
        del backlog
        super().listen(ACCEPT_BACKLOG)

    @override
    def accept(self) -> tuple[socket.socket, Any]:
        """Accept a connection, and track it as unauthenticated."""
        connection, source = super().accept()
        if self.unauthenticated is not None:
            self.unauthenticated.track(connection, source[0])
        return connection, source


def tcp_listener(
    host: str, port: int, unauthenticated: UnauthenticatedConnections, *, freebind: bool = False
) -> socket.socket:
    """Return a listening socket that limits unauthenticated connections. May raise OSError.

    `freebind` (IP_FREEBIND) allows binding an address that the machine does not have yet.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    # Pass IPPROTO_TCP explicitly, or asyncio does not set TCP_NODELAY and each response takes 40 ms longer.
    listener = ConnectionLimitingSocket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    listener.unauthenticated = unauthenticated
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if freebind:
            level, option = (socket.IPPROTO_IP, _IP_FREEBIND)
            if family == socket.AF_INET6:
                level, option = (socket.IPPROTO_IPV6, _IPV6_FREEBIND)
            with contextlib.suppress(OSError):
                listener.setsockopt(level, option, 1)
        listener.bind((host, port))
    except OSError:
        listener.close()
        raise
    return listener


class _TlsTransport(_SSLProtocolTransport):
    """A TLS transport that ignores a second `close`. In asyncio, that call makes a later `abort` do nothing."""

    @override
    def close(self) -> None:
        if not self.is_closing():
            super().close()


class _TlsConnection(SSLProtocol):
    """A TLS protocol that frees its memory as soon as the connection is lost.

    In asyncio's own protocol, a reference cycle keeps 300 KiB per failed connection until the garbage collector runs.
    Unauthenticated clients could exploit that to exhaust the memory.
    """

    max_size = 1 << 15

    def _get_app_transport(self) -> _SSLProtocolTransport:
        transport: _SSLProtocolTransport = super()._get_app_transport()  # type: ignore[misc]
        transport.__class__ = _TlsTransport
        return transport

    @override
    def connection_lost(self, exc: BaseException | None) -> None:
        super().connection_lost(exc)
        if exc is not None:
            exc.__traceback__ = None
        self._sslobj, self._extra, self._incoming, self._outgoing = None, {}, ssl.MemoryBIO(), ssl.MemoryBIO()
        self._ssl_buffer = self._ssl_buffer_view = None


async def serve_tls(
    listener: socket.socket, tls: ssl.SSLContext, make_protocol: Callable[[], asyncio.BaseProtocol]
) -> asyncio.Server:
    """Serve a `tcp_listener`, handing each connection to a new protocol after the TLS handshake."""
    loop = asyncio.get_running_loop()

    def begin_tls() -> SSLProtocol:
        options: dict[str, Any] = {"waiter": None, "server_side": True, "ssl_handshake_timeout": HANDSHAKE_TIMEOUT_S}
        return _TlsConnection(loop, make_protocol(), tls, **options)

    return await loop.create_server(begin_tls, sock=listener, backlog=ACCEPT_BATCH_SIZE)


async def stop_listening(*servers: asyncio.Server) -> None:
    """Stop accepting, let asyncio finish setting up the accepted connections, and close the servers."""
    for listening in (one for server in servers for one in server.sockets):
        asyncio.get_running_loop().remove_reader(listening.fileno())
    try:
        for _ in range(LOOP_YIELDS_AFTER_ACCEPT):
            await asyncio.sleep(0)
    finally:
        for server in servers:
            server.close()


def stream_protocol_factory(
    serve: Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]],
) -> Callable[[], asyncio.BaseProtocol]:
    """Return a protocol factory for `serve_tls` that runs `serve` per connection, like `asyncio.start_server`."""
    return lambda: asyncio.StreamReaderProtocol(asyncio.StreamReader(), serve)

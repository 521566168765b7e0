"""Limits the number of network connections that have not shown a certificate.

A machine without a certificate can open any number of connections, and each one takes memory. A new connection is never
refused, because it may come from an administrator. Instead of refusing it, the server ends the oldest connection
without a certificate, if possible one from the same source. An administrator shows a certificate within milliseconds.
After that, the administrator's connection does not count as a connection without a certificate.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
from asyncio.sslproto import SSLProtocol, _SSLProtocolTransport
from collections.abc import Awaitable, Callable, Container
from typing import Any, Final

from quorate.runtime.overriding import override

MAX_UNIDENTIFIED: Final = 128
MAX_UNIDENTIFIED_PER_SOURCE: Final = 4

ACCEPT_BATCH: Final = 8
"""The number of connections that are accepted in one round of the event loop. Each connection takes memory
until it is closed."""
ACCEPT_QUEUE: Final = 128
"""The number of connections that wait in the kernel to be accepted."""

ACCEPT_ROUNDS: Final = 4
"""How many rounds of the event loop an accepted connection needs until it has its protocol, and thus an owner. If the
server closes earlier, the connection stays open for ever, and asyncio offers no way to wait for that."""

CLOSING_ROUNDS: Final = 4
"""The number of rounds of the event loop that asyncio needs to close a connection that has ended."""

HANDSHAKE_LIMIT_S: Final = 3.0
"""The longest time for the TLS handshake of a new connection, in seconds."""

_IP_FREEBIND: Final = 15
_IPV6_FREEBIND: Final = 78
"""The options IP_FREEBIND and IPV6_FREEBIND of linux/in.h and linux/in6.h, for which Python has no names."""


class UnidentifiedConnections:
    """The connections of all sockets that have shown no certificate.

    `nodes` returns the addresses of the cluster's nodes. Connections from these addresses are closed last.
    """

    def __init__(self, nodes: Callable[[], Container[str]]) -> None:
        self._nodes = nodes
        self._open: list[tuple[socket.socket, str]] = []
        """The open connections with their sources, the oldest first."""

    def accepted(self, connection: socket.socket, source: str) -> None:
        """Count a new connection, and close another one if there are too many."""
        self._open = [known for known in self._open if known[0].fileno() != -1]
        own = [known for known in self._open if known[1] == source]
        if len(own) >= MAX_UNIDENTIFIED_PER_SOURCE:
            self._disconnect(own[0])
        elif len(self._open) >= MAX_UNIDENTIFIED:
            nodes = self._nodes()
            self._disconnect(next((known for known in self._open if known[1] not in nodes), self._open[0]))
        self._open.append((connection, source))

    def identified(self, descriptor: int) -> None:
        """Stop counting a connection, because its caller has shown a certificate."""
        self._open = [known for known in self._open if known[0].fileno() != descriptor]

    async def end_all(self) -> None:
        """Close all these connections, because the server stops. asyncio itself forgets them during their handshake."""
        for known in list(self._open):
            self._disconnect(known)
        for _ in range(CLOSING_ROUNDS):
            await asyncio.sleep(0)

    def _disconnect(self, known: tuple[socket.socket, str]) -> None:
        self._open.remove(known)
        with contextlib.suppress(OSError):
            known[0].shutdown(socket.SHUT_RDWR)  # the event loop reads the end and closes the socket


class CountingListener(socket.socket):
    """A listening socket that counts each connection before TLS takes memory for it."""

    unidentified: UnidentifiedConnections | None = None

    @override
    def listen(self, backlog: int = ACCEPT_QUEUE, /) -> None:
        """Listen with a queue of `ACCEPT_QUEUE` connections.

        `backlog` is ignored here. It is small, because asyncio also accepts `backlog` connections in one round of the
        event loop.
        """
        del backlog
        super().listen(ACCEPT_QUEUE)

    @override
    def accept(self) -> tuple[socket.socket, Any]:
        """Accept a connection and count it."""
        connection, source = super().accept()
        if self.unidentified is not None:
            self.unidentified.accepted(connection, source[0])
        return connection, source


def tcp_listener(
    host: str, port: int, unidentified: UnidentifiedConnections, *, before_address_exists: bool = False
) -> socket.socket:
    """Return a listening socket that counts connections without a certificate.

    Raise OSError. `before_address_exists` lets the socket use an address that this machine does not have yet. The
    machine gets this address when its network is up again.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    # The socket is made with the name of its protocol, because otherwise asyncio does not send small packets at once.
    # Each answer would then take 40 ms longer.
    listener = CountingListener(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    listener.unidentified = unidentified
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if before_address_exists:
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
    """A transport that can be closed twice. Python 3.11.2 then forgets its connection, so that `abort` fails."""

    @override
    def close(self) -> None:
        if not self.is_closing():
            super().close()


class _TlsConnection(SSLProtocol):
    """The TLS of one connection, which frees its memory when the connection ends.

    In asyncio's own servers, an error and the objects of its connection refer to each other. They keep 300 KiB until
    the garbage collector runs, and unknown callers can make such connections faster than that.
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
    """Accept the connections of a `tcp_listener`, and give each to a new protocol after its TLS handshake."""
    loop = asyncio.get_running_loop()

    def begin_tls() -> SSLProtocol:
        options: dict[str, Any] = {"waiter": None, "server_side": True, "ssl_handshake_timeout": HANDSHAKE_LIMIT_S}
        return _TlsConnection(loop, make_protocol(), tls, **options)

    return await loop.create_server(begin_tls, sock=listener, backlog=ACCEPT_BATCH)


async def stop_listening(*servers: asyncio.Server) -> None:
    """Close these servers, after every connection that they have accepted has got its protocol."""
    for listening in (one for server in servers for one in server.sockets):
        asyncio.get_running_loop().remove_reader(listening.fileno())
    try:
        for _ in range(ACCEPT_ROUNDS):
            await asyncio.sleep(0)
    finally:
        for server in servers:
            server.close()


def with_streams(
    serve: Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]],
) -> Callable[[], asyncio.BaseProtocol]:
    """Return the argument of `serve_tls` that runs `serve` for each connection, as `asyncio.start_server` does."""
    return lambda: asyncio.StreamReaderProtocol(asyncio.StreamReader(), serve)


def end_at_once(connection: asyncio.StreamWriter) -> None:
    """Close a connection without waiting for the other side.

    The Python of Debian 12 (3.11.2) raises AttributeError if a connection with TLS has already ended.
    """
    with contextlib.suppress(AttributeError):
        connection.transport.abort()

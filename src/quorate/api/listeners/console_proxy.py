"""The TLS proxy between browsers and this node's web console, which is started on demand.

The daemon terminates TLS and relays the bytes to the console's Unix socket. So the console needs no private key, and a
bug in the console cannot leak one.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import socket
import ssl
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.api.listeners.identity import peer_uid
from quorate.api.listeners.unauthenticated import (
    UnauthenticatedConnections,
    serve_tls,
    stop_listening,
    stream_protocol_factory,
    tcp_listener,
)
from quorate.model.base import MutableState
from quorate.wire.console_connection import browser_socket_name

MAX_CONNECTIONS: Final = 500
"""Maximum concurrent browser connections on this node."""
MAX_CONNECTIONS_PER_ADDRESS: Final = 60
"""Maximum connections from one address, which several users may share.

Above the limit, the longest-idle connection is closed. An open page gets a keepalive every second, so clients that
merely open connections lose theirs first."""
RELAY_CHUNK_BYTES: Final = 65_536
CONSOLE_START_TIMEOUT_S: Final = 15.0
CONSOLE_START_POLL_S: Final = 0.05


class _ProxiedConnection(MutableState, eq=False):
    address: str
    browser: asyncio.StreamWriter
    active_s: float


class ConsoleProxy:
    """Accepts browser connections and proxies them to the console."""

    def __init__(self, console: Path, user_id: int, start_console: Callable[[], None]) -> None:
        """Proxy to the web console's Unix socket `console`, whose listener must run as `user_id`.

        If nothing listens on the socket, the proxy calls `start_console`, which must not wait for the start.
        """
        self._console, self._user_id, self._start_console = console, user_id, start_console
        self.start_has_failed = False
        """True if the last browser timed out waiting for the console."""
        self._proxied = set[_ProxiedConnection]()
        self._servers: dict[tuple[str, int], asyncio.Server] = {}
        self._certificates: dict[tuple[str, int], ssl.SSLContext] = {}
        self._connections = set[asyncio.Task[None]]()
        self._numbers = itertools.count()
        self._unidentified = UnauthenticatedConnections(lambda: ())

    async def listen(self, endpoint: tuple[str, int], certificate: Path, key: Path) -> None:
        """Listen on `endpoint` with this certificate, replacing any previous certificate. May raise OSError."""
        self._certificates[endpoint] = _browser_tls_context(certificate, key)
        if endpoint in self._servers:
            return
        context = _browser_tls_context(certificate, key)

        def use_newest(connection: ssl.SSLObject, _name: str | None, _previous: ssl.SSLContext) -> None:
            connection.context = self._certificates[endpoint]

        context.sni_callback = use_newest
        listener = tcp_listener(*endpoint, self._unidentified, freebind=True)
        self._servers[endpoint] = await serve_tls(listener, context, stream_protocol_factory(self._proxy))

    async def stop(self) -> None:
        """Close all listeners and connections."""
        await stop_listening(*self._servers.values())
        for task in tuple(self._connections):
            task.cancel()
        if self._connections:
            await asyncio.wait(self._connections)
        await self._unidentified.close_all()

    async def _proxy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._unidentified.untrack(writer.get_extra_info("socket").fileno())
        self._connections.add(task)
        console: asyncio.StreamWriter | None = None
        address, port, *_ = writer.get_extra_info("peername") or ("", 0)
        self._close_idlest_if_full(address)
        proxied = _ProxiedConnection(address, writer, asyncio.get_running_loop().time())
        self._proxied.add(proxied)
        try:
            responses, console = await self._connect(address, port)
            async with asyncio.TaskGroup() as both:
                both.create_task(_copy(reader, console, proxied))
                both.create_task(_copy(responses, writer, proxied))
        except* OSError:
            pass  # one side disconnected, and the other is closed below
        finally:
            self._connections.discard(task)
            self._proxied.discard(proxied)
            for one in filter(None, (writer, console)):
                one.transport.abort()
            if (problem := reader.exception()) is not None:
                problem.__traceback__ = None  # it references the reader and keeps its buffer alive

    def _close_idlest_if_full(self, address: str) -> None:
        same = [one for one in self._proxied if one.address == address]
        crowd = (
            same
            if len(same) >= MAX_CONNECTIONS_PER_ADDRESS
            else self._proxied
            if len(self._proxied) >= MAX_CONNECTIONS
            else ()
        )
        if crowd:
            oldest = min(crowd, key=lambda one: one.active_s)
            self._proxied.discard(oldest)
            oldest.browser.transport.abort()

    async def _connect(self, address: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        deadline_s = None
        while True:
            try:
                streams = await self._connect_once(address, port)
            except ConnectionRefusedError, FileNotFoundError:
                now_s = asyncio.get_running_loop().time()
                if deadline_s is None:
                    self._start_console()
                    deadline_s = now_s + CONSOLE_START_TIMEOUT_S
                elif now_s >= deadline_s:
                    self.start_has_failed = True
                    raise
            else:
                self.start_has_failed = False
                return streams
            await asyncio.sleep(CONSOLE_START_POLL_S)

    async def _connect_once(self, address: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connect to the web console, from a Unix socket whose name tells the console the browser's IP address."""
        link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        try:
            link.bind(browser_socket_name(address, port, next(self._numbers)))
            await asyncio.get_running_loop().sock_connect(link, str(self._console))
            # The console's user owns the directory, and could redirect this connection to a socket that trusts root.
            if peer_uid(link) != self._user_id:
                raise PermissionError("another program listens at the socket of the console")
        except OSError:
            link.close()
            raise
        return await asyncio.open_unix_connection(sock=link)


async def _copy(source: asyncio.StreamReader, target: asyncio.StreamWriter, proxied: _ProxiedConnection) -> None:
    while data := await source.read(RELAY_CHUNK_BYTES):
        proxied.active_s = asyncio.get_running_loop().time()
        target.write(data)
        await target.drain()
    with contextlib.suppress(OSError):
        if target.can_write_eof():
            target.write_eof()
        else:
            target.close()


def _browser_tls_context(certificate: Path, key: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(certificate, key)
    return context

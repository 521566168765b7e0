"""The socket server through which the daemon sends commands to a resource host, and receives its reports.

On each new connection, the resource host first sends the states of all its resources. It closes a connection if the
daemon violates the protocol, or if the write buffer exceeds `MAX_WRITE_BUFFER_BYTES`. A daemon that reconnects gets all
states again.
"""

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Final, override

from quorate.wire.host_channel import (
    BadFrame,
    InventoryReport,
    ResourceHostCommand,
    ResourceHostReport,
    command_decoder,
    encode,
)

MAX_WRITE_BUFFER_BYTES: Final = 4 << 20
"""The maximum write buffer size for one daemon.

4 MiB hold several thousand states, so a daemon that is this far behind has hung."""


class CommandConnection(asyncio.Protocol):
    """Receives the commands of one daemon, and sends reports to it."""

    def __init__(self, server: CommandServer) -> None:
        self._server = server
        self._decoder = command_decoder()
        self._transport: asyncio.Transport | None = None

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport
        self.send(self._server.inventory())
        self._server.connections[self] = None
        self._server.on_connected()

    @override
    def connection_lost(self, exc: Exception | None) -> None:
        del exc
        self._server.connections.pop(self, None)
        self._transport = None

    @override
    def data_received(self, data: bytes) -> None:
        try:
            commands = self._decoder.feed(data)
        except BadFrame:
            self.abort()
            return
        for command in commands:
            self._server.on_command(command, self)

    def send(self, report: ResourceHostReport) -> None:
        """Send a report to this daemon. If the daemon is slow, the report is buffered."""
        if self._transport is None:
            return
        self._transport.write(encode(self._server.mask_secrets(report)))
        if self._transport.get_write_buffer_size() > MAX_WRITE_BUFFER_BYTES:
            self.abort()

    def close(self) -> None:
        """Close the connection after flushing all buffered reports."""
        if self._transport is not None:
            self._transport.close()

    def abort(self) -> None:
        """Abort the connection. Buffered reports are lost."""
        if self._transport is not None:
            self._transport.abort()


class CommandServer:
    """Accepts the daemon's connections to one resource host."""

    def __init__(
        self,
        inventory: Callable[[], InventoryReport],
        on_command: Callable[[ResourceHostCommand, CommandConnection], None],
        on_connected: Callable[[], None],
        mask_secrets: Callable[[ResourceHostReport], ResourceHostReport],
    ) -> None:
        self.mask_secrets = mask_secrets
        self.inventory = inventory
        self.on_command = on_command
        self.on_connected = on_connected
        self.connections: dict[CommandConnection, None] = {}
        """The connections, oldest first."""
        self._listener: asyncio.Server | None = None
        self._inode = 0
        """The inode of the socket file, which shows whether the path still leads to this host."""

    async def start(self, path: Path) -> None:
        """Listen on a Unix socket that only root can open.

        Raises OSError on failure, for example if another resource host uses the path.
        """
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as attempt:
            try:
                attempt.connect(str(path))
            except OSError:
                path.unlink(missing_ok=True)  # noqa: ASYNC240 - nobody listens: left over from a previous host
            else:
                raise FileExistsError(f"another resource host already listens at {path}")
        before = os.umask(0o177)
        try:
            loop = asyncio.get_running_loop()
            self._listener = await loop.create_unix_server(lambda: CommandConnection(self), path)
            self._inode = _inode(path)
        finally:
            os.umask(before)

    def broadcast(self, report: ResourceHostReport) -> None:
        """Send a report to every connected daemon."""
        for connection in list(self.connections):
            connection.send(report)

    def send_to_newest(self, report: ResourceHostReport) -> None:
        """Send a report to the daemon that connected last, if there is one."""
        if self.connections:
            next(reversed(self.connections)).send(report)

    async def stop(self, path: Path) -> None:
        """Flush all buffered reports, close all connections, and remove the socket."""
        if self._listener is not None:  # otherwise the socket belongs to another host
            self._listener.close()
            if _inode(path) == self._inode:  # a host of the next release may use this path now
                path.unlink()  # noqa: ASYNC240 - once, at the end
        for connection in list(self.connections):
            connection.close()
        await asyncio.sleep(0)


def _inode(path: Path) -> int:
    try:
        return path.stat().st_ino
    except FileNotFoundError:
        return 0

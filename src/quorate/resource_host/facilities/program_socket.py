"""Serve the HTTP API that one resource's programs use to reach the cluster, on a Unix socket.

Most programs never connect. So an idle socket has no task or thread, and the HTTP code is imported lazily.

Connections, request rate, request size and read time are limited, so that a program cannot slow down other resources.
Each connection carries one request.
"""

from __future__ import annotations

import asyncio
import socket
import struct
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Final

from quorate.runtime.tasks import start_task
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest

MAX_CONNECTIONS: Final = 16
LISTEN_BACKLOG: Final = 1000
"""The listen backlog. Beyond it, Linux immediately refuses nonblocking connects, such as curl's."""
MAX_REQUESTS_PER_S: Final = 50
RATE_LIMIT_BURST_S: Final = 2.0
"""The burst size of the rate limit, in seconds' worth of requests."""
ACCEPT_RETRY_DELAY_S: Final = 1.0

_CREDENTIALS: Final = struct.Struct("3i")
"""The PID, UID and GID of the connecting process (unix(7), SO_PEERCRED)."""


class ProgramSocket:
    """The Unix socket on which one resource's programs send HTTP requests to the cluster."""

    def __init__(
        self, path: Path, handler: Callable[[ProgramRequest], Coroutine[object, object, ProgramAnswer]]
    ) -> None:
        self._path = path
        self._handler = handler
        self._listener: socket.socket | None = None
        self._connections: set[asyncio.Task[None]] = set()
        self._next_s = 0.0
        self._timer: asyncio.TimerHandle | None = None

    def open(self) -> str:
        """Listen on the socket unless it is already open, and return its path. May raise OSError.

        Only root can connect at first. When a program is started, the socket is chowned to that program's user.
        """
        if self._listener is None:
            listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
            try:
                self._path.unlink(missing_ok=True)  # left over from a previous resource host
                listener.bind(str(self._path))
                self._path.chmod(0o600)
                listener.listen(LISTEN_BACKLOG)
            except OSError:
                listener.close()
                raise
            self._listener = listener
            self._resume_accepting()
        return str(self._path)

    def close(self) -> None:
        """Remove the socket, and close all connections."""
        if self._listener is None:
            return
        asyncio.get_running_loop().remove_reader(self._listener)
        self._listener.close()
        self._listener = None
        self._path.unlink(missing_ok=True)
        if self._timer is not None:
            self._timer.cancel()
        for connection in self._connections:
            connection.cancel()

    def _resume_accepting(self) -> None:
        if self._listener is None:
            return
        loop = asyncio.get_running_loop()
        loop.remove_reader(self._listener)
        if self._timer is not None:
            self._timer.cancel()
        if len(self._connections) >= MAX_CONNECTIONS:
            return  # called again when a connection closes
        wait_s = self._next_s - loop.time()
        if wait_s > 0:
            self._timer = loop.call_later(wait_s, self._resume_accepting)
        else:
            loop.add_reader(self._listener, self._accept)

    def _accept(self) -> None:
        assert self._listener is not None
        now_s = asyncio.get_running_loop().time()
        try:
            connection, _ = self._listener.accept()
        except BlockingIOError:  # the program has already closed the connection
            return
        except OSError:
            self._next_s = now_s + ACCEPT_RETRY_DELAY_S
        else:
            self._next_s = max(self._next_s, now_s - RATE_LIMIT_BURST_S) + 1 / MAX_REQUESTS_PER_S
            task = start_task(self._serve(connection), f"request at {self._path.name}")
            self._connections.add(task)
            task.add_done_callback(self._forget)
        self._resume_accepting()

    def _forget(self, connection: asyncio.Task[None]) -> None:
        self._connections.discard(connection)
        self._resume_accepting()

    async def _serve(self, connection: socket.socket) -> None:
        from quorate.resource_host.facilities.program_http import serve_request  # most programs send no request

        _, user, _ = _CREDENTIALS.unpack(
            connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
        )
        reader, writer = await asyncio.open_unix_connection(sock=connection)
        try:
            await serve_request(reader, writer, self._handler, from_root=user == 0)
        finally:
            writer.close()

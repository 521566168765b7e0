"""A small TCP proxy between a client and a server that can delay, drop and cut connections.

Each direction has a gate that can delay its bytes. A delayed request remains if its client disconnects. After its
release it reaches the server, and the connection to the server stays open until the response. So a request can be
executed after its caller gave up, as in a real network.
"""

from __future__ import annotations

import asyncio
import socket
from types import TracebackType
from typing import Self


class TcpProxy:
    """Listens on its own loopback port. Use it as an asynchronous context manager."""

    def __init__(self, target_port: int) -> None:
        self.port = 0
        self.request_held = asyncio.Event()
        """Set while a request waits at the gate."""
        self.answer_held = asyncio.Event()
        """Set while a response waits at the gate."""
        self.answered = asyncio.Event()
        """Set when the server has responded to a request, even if the response was dropped."""
        self._target_port = target_port
        self._requests_pass = asyncio.Event()
        self._answers_pass = asyncio.Event()
        self._requests_pass.set()
        self._answers_pass.set()
        self._drop_answers = False
        self._held_start: bytes | None = None
        self._dropped_start: bytes | None = None
        self._server: asyncio.Server | None = None
        self._open: set[asyncio.StreamWriter] = set()
        self._silent: set[asyncio.StreamWriter] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    async def __aenter__(self) -> Self:
        await self.restore()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.cut()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(asyncio.sleep(0), *self._tasks, return_exceptions=True)  # the server closes meanwhile

    @property
    def url(self) -> str:
        """Return the URL at which clients connect."""
        return f"http://127.0.0.1:{self.port}"

    def hold_requests(self) -> None:
        """Delay what clients send from now on."""
        self._requests_pass.clear()
        self.answered.clear()

    def hold_requests_like(self, start: bytes) -> None:
        """Delay what clients send from now on if it begins with `start`. Everything else passes."""
        self._held_start = start
        self.hold_requests()

    def drop_answer_to(self, start: bytes) -> None:
        """Close the client's connection instead of responding to the next request that begins with `start`."""
        self._dropped_start = start

    def release_requests(self) -> None:
        """Let delayed requests reach the server, even if their clients have disconnected."""
        self._held_start = None
        self.answered.clear()  # set by requests that passed in the meantime
        self._requests_pass.set()

    def hold_answers(self) -> None:
        """Delay what the server sends from now on."""
        self._answers_pass.clear()

    def release_answers(self) -> None:
        """Let delayed responses reach their clients."""
        self._answers_pass.set()

    def drop_next_answer(self) -> None:
        """Close the client's connection instead of sending the next response."""
        self._drop_answers = True

    def silence(self) -> None:
        """Let the open connections carry no more responses, as if the server's machine had lost its power.

        New connections work.
        """
        self._silent |= self._open

    def cut(self) -> None:
        """Break every connection and refuse new ones."""
        if self._server is not None:
            # asyncio leaks a connection that it has accepted in the same iteration in which the server is closed.
            loop, (listener,) = asyncio.get_running_loop(), self._server.sockets
            loop.remove_reader(listener.fileno())
            listener.shutdown(socket.SHUT_RDWR)
            loop.call_soon(self._server.close)
            self._server = None
        for writer in self._open:
            writer.transport.abort()

    async def restore(self) -> None:
        """Accept connections (again) on the same port."""
        self._server = await asyncio.start_server(self._accept, "127.0.0.1", self.port)
        self.port = self._server.sockets[0].getsockname()[1]

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self._server is None:  # the connection arrived just before the cut
            writer.transport.abort()
            return
        self._open.add(writer)
        task = asyncio.create_task(self._serve(reader, writer))
        task.add_done_callback(lambda _: writer.transport.abort())  # also if it never reaches the server
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        up_reader, up_writer = await asyncio.open_connection("127.0.0.1", self._target_port)
        self._open.add(up_writer)
        idle = asyncio.Event()
        idle.set()
        answers = asyncio.create_task(self._pump_answers(up_reader, writer, idle))
        try:
            await self._pump_requests(reader, up_writer, idle)
            await idle.wait()
        except OSError:
            pass  # a broken connection ends both sides
        finally:
            answers.cancel()
            await asyncio.gather(answers, return_exceptions=True)
            self._open -= {writer, up_writer}
            up_writer.transport.abort()

    async def _pump_requests(
        self, reader: asyncio.StreamReader, up_writer: asyncio.StreamWriter, idle: asyncio.Event
    ) -> None:
        while data := await reader.read(65536):
            idle.clear()
            if self._dropped_start is not None and data.startswith(self._dropped_start):
                self._dropped_start = None
                self._drop_answers = True
            if not self._requests_pass.is_set() and data.startswith(self._held_start or b""):
                self.request_held.set()
                await self._requests_pass.wait()
                self.request_held.clear()
            up_writer.write(data)
            await up_writer.drain()

    async def _pump_answers(
        self, up_reader: asyncio.StreamReader, writer: asyncio.StreamWriter, idle: asyncio.Event
    ) -> None:
        while data := await up_reader.read(65536):
            if is_about_connection(data):
                writer.write(data)
                continue
            idle.set()
            self.answered.set()
            if self._drop_answers:
                self._drop_answers = False
                break
            if not self._answers_pass.is_set():
                self.answer_held.set()
                await self._answers_pass.wait()
                self.answer_held.clear()
            if writer not in self._silent:
                writer.write(data)
        idle.set()
        writer.transport.abort()


def is_about_connection(data: bytes) -> bool:
    """Return True if an HTTP/2 server says something about the connection, and does not respond to a request.

    A server can send such frames at any moment (RFC 9113): settings (4), a ping (6) or a larger window (8).
    """
    place = 0
    while place + 9 <= len(data) and data[place + 3] in {4, 6, 8}:
        place += 9 + int.from_bytes(data[place : place + 3])
    return 0 < place == len(data)

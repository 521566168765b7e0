"""Sends requests to the members of etcd by gRPC, over connections that stay open for further requests.

Each request has a connection of its own, like the requests of HTTP/1.1. So a large answer or a hanging watch never
delays another request. No request is ever repeated here.
"""

from __future__ import annotations

import asyncio
import math
import ssl
from collections.abc import Mapping
from functools import lru_cache
from urllib.parse import unquote, urlsplit

from quorate.adapters.etcd.errors import EtcdError, NoAnswer, NotSent, Refused
from quorate.adapters.etcd.http2 import Connection, Headers
from quorate.runtime.tasks import start_task

CONNECT_S = 0.25
"""The time limit for making one connection, handshake included, in seconds, if no profile says another one."""

KEEP_S = 60.0
"""The time after which an unused connection is closed, in seconds."""

LATE_ANSWER_S = 2.0
"""If a caller gives up, its connection waits so many seconds for the answer, and can then carry another request.

A handshake costs as much as several requests. So a slow member would get slower with each request that it answers late.
"""

LATE_HANDSHAKE_S = 4.0
"""A handshake goes on for so many more seconds if its caller gives up. Otherwise a busy member would finish none."""

_PREFIX_BYTES = 5
"""gRPC puts one byte for the compression, which is never used, and the length before each message."""


class Connections:
    """The connections of one client. With `tls`, each member must have a certificate of the trusted authority."""

    def __init__(self, tls: ssl.SSLContext | None, connect_s: float = CONNECT_S) -> None:
        self._tls, self.connect_s = tls, connect_s
        self._is_closed = False
        self._used = set[Connection]()
        self._unused: list[tuple[float, str, Connection]] = []
        """The connections that wait for a request, with the time of their last request and their endpoints."""
        self._late: dict[Connection, tuple[str, asyncio.TimerHandle]] = {}
        """The connections whose callers have given up, each with its endpoint, and the end of its wait."""
        self._handshakes: dict[asyncio.Task[Connection], str] = {}
        """The endpoint of each handshake whose caller has given up."""
        if tls is not None:
            tls.set_alpn_protocols(["h2"])

    def close(self) -> None:
        """Close all connections. Their requests end with an error."""
        self._is_closed = True
        for opening in [one for one in self._handshakes if one.cancel()]:
            del self._handshakes[opening]
        for connection in tuple(self._late):
            self._end_wait(connection)
        for connection in (*self._used, *(connection for *_, connection in self._unused)):
            connection.close()
        self._unused.clear()

    async def take(self, endpoint: str, limit_s: float = math.inf) -> Connection:
        """Return a connection to an endpoint for one request. Raises NotSent. Pass the connection to `give_back`."""
        for answered in [one for one in self._late if one.is_free]:
            self._end_wait(answered)
        for number in range(len(self._unused) - 1, -1, -1):
            _, other, connection = self._unused[number]
            if other == endpoint:
                del self._unused[number]
                if connection.is_free:
                    self._used.add(connection)
                    return connection
                connection.close()
        try:
            async with asyncio.timeout(min(limit_s, self.connect_s)):
                connection = await self._connect(endpoint)
        except OSError as error:  # also a TLS error, and the end of the time
            raise NotSent(describe_error(error)) from error
        self._used.add(connection)
        return connection

    async def _connect(self, endpoint: str) -> Connection:
        """Wait for a handshake that another caller has left, or else make a new connection. Raises OSError."""
        reached = asyncio.Event()
        if opening := next((one for one, other in self._handshakes.items() if other == endpoint), None):
            del self._handshakes[opening]
            reached.set()
        else:
            opening = start_task(self._open(endpoint, reached), "connection to etcd", raises=OSError)
            opening.add_done_callback(self._end_handshake)
        try:
            await asyncio.wait([opening])
        except asyncio.CancelledError:
            if opening.done():
                self._keep_opened(endpoint, opening)
            elif reached.is_set() and not self._is_closed:
                self._handshakes[opening] = endpoint
            else:
                opening.cancel()  # the kernel would repeat a lost packet only after a second
            raise
        return opening.result()

    async def _open(self, endpoint: str, reached: asyncio.Event) -> Connection:
        address = urlsplit(endpoint)
        tls = self._tls if address.scheme == "https" else None
        async with asyncio.timeout(self.connect_s + LATE_HANDSHAKE_S):
            return await Connection.open(address.hostname or "", address.port or 0, tls, reached)

    def _end_handshake(self, opening: asyncio.Task[Connection]) -> None:
        if endpoint := self._handshakes.pop(opening, ""):
            self._keep_opened(endpoint, opening)

    def _keep_opened(self, endpoint: str, opening: asyncio.Task[Connection]) -> None:
        if not opening.cancelled() and opening.exception() is None:
            self._keep_if_free(endpoint, opening.result())

    def give_back(self, endpoint: str, connection: Connection) -> None:
        """Keep a connection for further requests, if its request has ended or ends soon."""
        self._used.discard(connection)
        if connection.awaits_answer and not self._is_closed:
            timer = asyncio.get_running_loop().call_later(LATE_ANSWER_S, self._end_wait, connection)
            self._late[connection] = endpoint, timer
        else:
            self._keep_if_free(endpoint, connection)

    def _end_wait(self, connection: Connection) -> None:
        endpoint, timer = self._late.pop(connection)
        timer.cancel()
        self._keep_if_free(endpoint, connection)

    def _keep_if_free(self, endpoint: str, connection: Connection) -> None:
        now = asyncio.get_running_loop().time()
        if connection.is_free and not self._is_closed:
            self._unused.append((now, endpoint, connection))
        else:
            connection.close()
        while self._unused and self._unused[0][0] < now - KEEP_S:
            self._unused.pop(0)[2].close()

    async def ask(self, endpoint: str, path: str, message: bytes, *, limit_s: float, with_leader: bool = True) -> bytes:
        """Send one message, and return the message of the answer. Raises EtcdError."""
        request_headers = head(endpoint, path, with_leader=with_leader)
        headers, content = await self._exchange(endpoint, request_headers, frame(message), limit_s)
        problem = problem_of(headers)
        if problem is not None:
            raise problem
        if len(content) < _PREFIX_BYTES or len(content) != _PREFIX_BYTES + int.from_bytes(content[1:_PREFIX_BYTES]):
            raise NoAnswer("the response is not from etcd")
        return content[_PREFIX_BYTES:]

    async def get(self, endpoint: str, path: str, limit_s: float) -> str:
        """Return a page of the member's HTTP server. Without TLS, etcd has this server only for HTTP/1.1.

        Raises EtcdError.
        """
        headers, content = await self._exchange(endpoint, head(endpoint, path, method="GET"), b"", limit_s)
        if headers.get(":status") != "200":
            raise NoAnswer(f"the member has no page {path}")
        return content.decode(errors="replace")

    async def _exchange(
        self, endpoint: str, headers: Headers, content: bytes, limit_s: float
    ) -> tuple[Mapping[str, str], bytes]:
        began_at = asyncio.get_running_loop().time()
        connection = await self.take(endpoint, limit_s)
        try:
            async with asyncio.timeout_at(began_at + limit_s):
                connection.send(headers, content)
                answer = await connection.read_all()
                return connection.headers, answer
        except OSError as error:
            self._close_unused(endpoint, began_at)  # only a newer answer proves that the member is there
            raise NoAnswer(describe_error(error)) from error
        finally:
            self.give_back(endpoint, connection)

    def _close_unused(self, endpoint: str, before: float) -> None:
        for unused in [unused for unused in self._unused if unused[1] == endpoint and unused[0] <= before]:
            self._unused.remove(unused)
            unused[2].close()


@lru_cache(maxsize=256)
def head(endpoint: str, path: str, *, with_leader: bool = True, method: str = "POST") -> Headers:
    """Return the headers of a request."""
    address = urlsplit(endpoint)
    headers = [(":method", method), (":scheme", address.scheme), (":path", path), (":authority", address.netloc)]
    if method == "POST":
        headers += [("content-type", "application/grpc"), ("te", "trailers")]
        headers += [("hasleader", "true")] if with_leader else []
    return tuple(headers)


def frame(message: bytes) -> bytes:
    """Return a message as the content of a request."""
    return b"\0" + len(message).to_bytes(4) + message


def take_message(content: bytearray) -> bytes | None:
    """Remove the first message from the content of an answer, and return it. Return None if it is not complete."""
    end = _PREFIX_BYTES + int.from_bytes(content[1:_PREFIX_BYTES])
    if len(content) < max(end, _PREFIX_BYTES):
        return None
    message = bytes(content[_PREFIX_BYTES:end])
    del content[:end]
    return message


def problem_of(headers: Mapping[str, str]) -> EtcdError | None:
    """Return the error with which an answer has ended, or None if the request was successful."""
    code = headers.get("grpc-status", "")
    if not code.isdecimal():
        return NoAnswer(f"HTTP status {headers.get(':status')} without a response from etcd")
    return Refused(int(code), unquote(headers.get("grpc-message", ""))) if int(code) else None


def describe_error(error: Exception) -> str:
    """Return the type and the text of an error."""
    return f"{type(error).__name__}: {error}" if str(error) else type(error).__name__

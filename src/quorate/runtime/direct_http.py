"""A blocking HTTP client for one server, on `http.client`.

It adds what that module lacks: a deadline for the whole response, and errors that say whether the request was sent.
"""

from __future__ import annotations

import contextlib
import io
import select
import socket
import ssl
from collections.abc import Buffer, Iterator
from http.client import HTTPConnection, HTTPException, HTTPResponse, RemoteDisconnected
from typing import Final, cast, override
from urllib.parse import urlencode, urlsplit

from quorate.runtime.clock import boot_time_s
from quorate.runtime.http_requests import (
    KEEPALIVE_TIMEOUT_S,
    HttpRequest,
    HttpResponse,
    SocketOptions,
    no_response,
    should_read_more,
)

READ_CHUNK_BYTES: Final = 1 << 16


class _Reader(io.RawIOBase):
    """Reads a socket until a deadline. `HTTPResponse` gets it instead of the socket."""

    def __init__(self, connection: socket.socket, read_timeout_s: float, deadline_s: float) -> None:
        self._connection, self._read_timeout_s, self._deadline_s = connection, read_timeout_s, deadline_s
        self.is_at_end = False

    @override
    def readable(self) -> bool:
        return True

    @override
    def readinto(self, buffer: Buffer, /) -> int:
        if (left_s := min(self._read_timeout_s, self._deadline_s - boot_time_s())) <= 0:
            raise TimeoutError("timed out")
        self._connection.settimeout(left_s)
        size = self._connection.recv_into(buffer)
        self.is_at_end = not size
        return size

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)


class DirectHttpClient:
    """A blocking client for one server. `uds` is the path of its Unix socket. Call `close` after use."""

    def __init__(
        self, tls: ssl.SSLContext | None, *, uds: str | None = None, socket_options: SocketOptions = ()
    ) -> None:
        self._tls, self._uds, self._options = tls, uds, socket_options
        self._unused: list[tuple[socket.socket, float]] = []

    def close(self) -> None:
        """Close all idle connections."""
        while self._unused:
            self._unused.pop()[0].close()

    def send(self, request: HttpRequest) -> HttpResponse:
        """Send a request and return the response. May raise NoResponse."""
        content = bytearray()
        with self.stream(request, deadline_s=boot_time_s() + request.timeout_s) as (status, parts):
            while should_read_more(request, content) and (part := next(parts, None)) is not None:
                content += part
        return HttpResponse(status, bytes(content[: request.max_bytes]))

    @contextlib.contextmanager
    def stream(self, request: HttpRequest, deadline_s: float = float("inf")) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Stream a response: yield its status code and an iterator of chunks. May raise NoResponse."""
        peer = "" if self._uds else request.url
        with _translate_errors(request, peer, was_sent=False):
            connection = self._idle_connection() or self._connect(request)
        read_timeout_s, is_kept = request.read_timeout_s or request.timeout_s, False
        try:
            with _translate_errors(request, peer, was_sent=True):
                connection.settimeout(read_timeout_s)
                _write(connection, request)
                with _open_response(_Reader(connection, read_timeout_s, deadline_s)) as response:
                    yield response.status, _chunks(response)
                    is_complete = response.isclosed() if response.chunked else not response.length
                    is_kept = is_complete and not response.will_close
        finally:
            if is_kept:
                self._unused.append((connection, boot_time_s()))
            else:
                connection.close()

    def _idle_connection(self) -> socket.socket | None:
        with contextlib.suppress(IndexError):
            while True:
                connection, since_s = self._unused.pop()
                poll = select.poll()
                poll.register(connection, select.POLLIN)
                if boot_time_s() < since_s + KEEPALIVE_TIMEOUT_S and not poll.poll(0):  # readable would mean EOF
                    return connection
                connection.close()
        return None

    def _connect(self, request: HttpRequest) -> socket.socket:
        url, timeout_s = urlsplit(request.url), request.connect_timeout_s or request.timeout_s
        with contextlib.ExitStack() as failing:
            if self._uds is not None:
                connection = failing.enter_context(socket.socket(socket.AF_UNIX))
                connection.settimeout(timeout_s)
                connection.connect(self._uds)
            else:
                port = url.port or (443 if url.scheme == "https" else 80)
                connection = failing.enter_context(socket.create_connection((url.hostname, port), timeout_s))
                for option in ((socket.IPPROTO_TCP, socket.TCP_NODELAY, 1), *self._options):
                    connection.setsockopt(*option)
                if url.scheme == "https":
                    assert self._tls is not None
                    name = request.server_name or url.hostname
                    connection = self._tls.wrap_socket(connection, server_hostname=name)
            failing.pop_all()
        return connection


def _write(connection: socket.socket, request: HttpRequest) -> None:
    url = urlsplit(request.url)
    query = "&".join(filter(None, (url.query, urlencode(request.query or {}))))
    target, headers = (url.path or "/") + f"?{query}" * bool(query), {"Host": url.netloc, **request.headers}
    writer = HTTPConnection(url.netloc)
    writer.sock = connection
    try:
        writer.request(request.method, target, request.body or b"", headers)
    except TimeoutError:
        raise
    except OSError:
        return  # a server that refuses a large request says why, and then closes the connection


@contextlib.contextmanager
def _open_response(reader: _Reader) -> Iterator[HTTPResponse]:
    # The garbage collector can close the buffer of a response before the response. Python 3.13 then prints a traceback.
    with HTTPResponse(cast("socket.socket", reader)) as response:
        with contextlib.suppress(RemoteDisconnected):
            response.begin()
        if reader.is_at_end:  # `begin` takes the end of the connection for the end of the headers
            raise ValueError("the connection has ended without a response")  # TLS reports a failed keepalive so, too
        if response.length is None and not response.chunked and response.getheader("content-length"):
            raise ValueError("the response has an invalid length")
        yield response


def _chunks(response: HTTPResponse) -> Iterator[bytes]:
    yield from iter(lambda: response.read1(READ_CHUNK_BYTES), b"")
    if response.length:  # `read1` takes the end of the connection for the end of the body
        raise ValueError("the response is incomplete")


@contextlib.contextmanager
def _translate_errors(request: HttpRequest, peer: str, *, was_sent: bool) -> Iterator[None]:
    try:
        yield
    except (OSError, ValueError) as problem:
        is_late = isinstance(problem, TimeoutError)
        raise no_response(request, problem, peer=peer, was_sent=was_sent, timed_out=is_late) from problem
    except HTTPException as problem:  # its text can be a whole line of the server
        raise no_response(
            request, "the response is incomplete, or not valid HTTP", peer=peer, was_sent=was_sent
        ) from problem

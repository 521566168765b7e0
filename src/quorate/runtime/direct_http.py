"""Send HTTP requests straight to a node, with Python's own library (docs/decisions/0239).

Every command sends such a request, and the library of `http_clients` needs longer to load than all the rest of it.
"""

from __future__ import annotations

import contextlib
import http.client
import io
import select
import socket
import ssl
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode, urlsplit

from quorate.runtime.clock import boot_time_s
from quorate.runtime.http_requests import HttpAnswer, HttpRequest, NoAnswer, SocketOptions, wants_more
from quorate.runtime.overriding import override
from quorate.runtime.tls_socket import without_leak

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

PART_BYTES: Final = 1 << 16
KEEP_S: Final = 4.0
"""How long an unused connection is used again. The server could close an older one just when a request is sent."""


class _Reader(io.RawIOBase):
    """Reads one answer from a socket, within the limits of its request."""

    def __init__(self, connection: socket.socket, silence_s: float, end_s: float) -> None:
        self._connection, self._silence_s, self._end_s = connection, silence_s, end_s

    def makefile(self, _: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    @override
    def readable(self) -> bool:
        return True

    @override
    def readinto(self, buffer: WriteableBuffer, /) -> int:
        if (left_s := min(self._silence_s, self._end_s - boot_time_s())) <= 0:
            raise TimeoutError("timed out")
        self._connection.settimeout(left_s)
        return self._connection.recv_into(buffer)


class DirectHttpClient:
    """A blocking client for one server. `uds` is the path of its Unix socket. Call `close` after use."""

    def __init__(
        self, tls: ssl.SSLContext | None, *, uds: str | None = None, socket_options: SocketOptions = ()
    ) -> None:
        self._tls, self._uds, self._options = tls and without_leak(tls), uds, socket_options
        self._unused: list[tuple[socket.socket, float]] = []

    def close(self) -> None:
        """Close all unused connections."""
        while self._unused:
            self._unused.pop()[0].close()

    def send(self, request: HttpRequest) -> HttpAnswer:
        """Return the answer to a request. Raises NoAnswer."""
        content = bytearray()
        with self.stream(request, end_s=boot_time_s() + request.limit_s) as (status, parts):
            while wants_more(request, content) and (part := next(parts, None)) is not None:
                content += part
        return HttpAnswer(status, bytes(content[: request.most_bytes]))

    @contextlib.contextmanager
    def stream(self, request: HttpRequest, end_s: float = float("inf")) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Begin an answer that has no end, and give its status and its parts. Raises NoAnswer."""
        with _failures(was_sent=False):
            connection = self._kept_connection() or self._connect(request)
        silence_s, is_kept = request.silence_s or request.limit_s, False
        try:
            with _failures(was_sent=True):
                connection.settimeout(silence_s)
                _write(connection, request)
                reader: Any = _Reader(connection, silence_s, end_s)
                with http.client.HTTPResponse(reader, method=request.method) as answer:
                    answer.begin()
                    yield answer.status, _parts(answer)
                    is_kept = answer.isclosed() and not answer.will_close
        finally:
            if is_kept:
                self._unused.append((connection, boot_time_s()))
            else:
                connection.close()

    def _kept_connection(self) -> socket.socket | None:
        with contextlib.suppress(IndexError):
            while True:
                connection, since_s = self._unused.pop()
                poll = select.poll()
                poll.register(connection, select.POLLIN)
                if boot_time_s() < since_s + KEEP_S and not poll.poll(0):  # only its end can be read now
                    return connection
                connection.close()
        return None

    def _connect(self, request: HttpRequest) -> socket.socket:
        url, limit_s = urlsplit(request.url), request.connect_s or request.limit_s
        with contextlib.ExitStack() as failing:
            if self._uds is not None:
                connection = failing.enter_context(socket.socket(socket.AF_UNIX))
                connection.settimeout(limit_s)
                connection.connect(self._uds)
            else:
                port = url.port or (http.client.HTTPS_PORT if url.scheme == "https" else http.client.HTTP_PORT)
                connection = failing.enter_context(socket.create_connection((url.hostname, port), limit_s))
                for option in ((socket.IPPROTO_TCP, socket.TCP_NODELAY, 1), *self._options):
                    connection.setsockopt(*option)
                if url.scheme == "https":
                    assert self._tls is not None
                    connection = self._tls.wrap_socket(connection, server_hostname=request.server_name or url.hostname)
            failing.pop_all()
        return connection


def _write(connection: socket.socket, request: HttpRequest) -> None:
    url = urlsplit(request.url)
    query = "&".join(filter(None, (url.query, urlencode(request.query or {}))))
    writer = http.client.HTTPConnection(url.netloc)
    writer.sock = connection
    # A server that refuses a large request says why, and then closes the connection.
    with contextlib.suppress(BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
        writer.request(
            request.method, (url.path or "/") + f"?{query}" * bool(query), request.body, dict(request.headers)
        )


def _parts(answer: http.client.HTTPResponse) -> Iterator[bytes]:
    while part := answer.read1(PART_BYTES):
        yield part
    if answer.length:
        raise http.client.IncompleteRead(b"", answer.length)
    answer.close()


@contextlib.contextmanager
def _failures(*, was_sent: bool) -> Iterator[None]:
    try:
        yield
    except (http.client.HTTPException, OSError, ValueError) as problem:
        is_late = isinstance(problem, TimeoutError)
        raise NoAnswer(str(problem) or "no answer", was_sent=was_sent, is_late=is_late) from problem

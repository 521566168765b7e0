"""A minimal HTTP/1.1 client for requests to a node (docs/decisions/0239).

Every CLI command sends such a request, and importing an HTTP or TLS library would take much of its run time.
"""

from __future__ import annotations

import contextlib
import io
import re
import select
import socket
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final
from urllib.parse import urlencode, urlsplit

from quorate.runtime.clock import boot_time_s
from quorate.runtime.http_requests import HttpRequest, HttpResponse, NoResponse, SocketOptions, should_read_more
from quorate.runtime.overriding import override

if TYPE_CHECKING:
    import ssl

    from _typeshed import WriteableBuffer

READ_CHUNK_BYTES: Final = 1 << 16
MAX_HEADERS: Final = 100
KEEPALIVE_TIMEOUT_S: Final = 4.0
"""Maximum idle time of a reused connection. The server could close an older one just as a request is sent."""


class _Reader(io.RawIOBase):
    def __init__(self, connection: socket.socket, read_timeout_s: float, deadline_s: float) -> None:
        self._connection, self._read_timeout_s, self._deadline_s = connection, read_timeout_s, deadline_s

    @override
    def readable(self) -> bool:
        return True

    @override
    def readinto(self, buffer: WriteableBuffer, /) -> int:
        if (left_s := min(self._read_timeout_s, self._deadline_s - boot_time_s())) <= 0:
            raise TimeoutError("timed out")
        self._connection.settimeout(left_s)
        return self._connection.recv_into(buffer)


class _Response:
    """A response whose headers have been read. All methods raise ValueError if it is malformed or truncated."""

    def __init__(self, reader: _Reader) -> None:
        self._file = io.BufferedReader(reader)
        self.status = int(self._line(r"HTTP/1\.[01] ([2-5][0-9][0-9])( .*)?"))
        self._headers = self._read_headers()
        self.leaves_connection_usable = False

    def chunks(self) -> Iterator[bytes]:
        """Yield the chunks of the body as they arrive."""
        if self._headers.get("transfer-encoding") == "chunked":
            while size := int(self._line(r"([0-9a-fA-F]+)(;.*)?"), 16):
                yield from self._exactly(size)
                self._line("()")
            self._read_headers()
        elif "content-length" in self._headers:
            yield from self._exactly(int(self._headers["content-length"]))
        elif self.status not in {204, 304}:
            yield from iter(lambda: self._file.read1(READ_CHUNK_BYTES), b"")
            return
        self.leaves_connection_usable = "close" not in self._headers.get("connection", "")

    def _exactly(self, size: int) -> Iterator[bytes]:
        while size:
            if size < 0 or not (part := self._file.read1(min(size, READ_CHUNK_BYTES))):
                raise ValueError("the response is incomplete")
            size -= len(part)
            yield part

    def _read_headers(self) -> dict[str, str]:
        headers: dict[str, str] = {}
        for _ in range(MAX_HEADERS):
            if not (line := self._line("(.*)")):
                return headers
            name, _, value = line.lower().partition(":")
            headers[name] = value.strip()
        raise ValueError("the response has too many headers")

    def _line(self, pattern: str) -> str:
        line = self._file.readline(READ_CHUNK_BYTES).decode("latin-1")
        if (found := re.fullmatch(pattern + r"\r\n", line)) is None:
            raise ValueError("the response is not valid HTTP" if line else "the server has closed the connection")
        return found[1]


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
        with _translate_errors(was_sent=False):
            connection = self._idle_connection() or self._connect(request)
        read_timeout_s, is_kept = request.read_timeout_s or request.timeout_s, False
        try:
            with _translate_errors(was_sent=True):
                connection.settimeout(read_timeout_s)
                _write(connection, request)
                response = _Response(_Reader(connection, read_timeout_s, deadline_s))
                yield response.status, response.chunks()
                is_kept = response.leaves_connection_usable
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
                    from quorate.runtime.tls_socket import patch_socket_leak

                    assert self._tls is not None
                    name = request.server_name or url.hostname
                    connection = patch_socket_leak(self._tls).wrap_socket(connection, server_hostname=name)
            failing.pop_all()
        return connection


def _write(connection: socket.socket, request: HttpRequest) -> None:
    url = urlsplit(request.url)
    query = "&".join(filter(None, (url.query, urlencode(request.query or {}))))
    target, body = (url.path or "/") + f"?{query}" * bool(query), request.body or b""
    headers = {"Host": url.netloc, "Accept-Encoding": "identity", "Content-Length": len(body), **request.headers}
    lines = [f"{request.method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
    if not all(line.isprintable() for line in lines):
        raise ValueError("the request contains a control character")
    try:
        connection.sendall("\r\n".join((*lines, "", "")).encode("ascii") + body)
    except TimeoutError:
        raise
    except OSError:
        return  # a server that refuses a large request says why, and then closes the connection


@contextlib.contextmanager
def _translate_errors(*, was_sent: bool) -> Iterator[None]:
    try:
        yield
    except (OSError, ValueError) as problem:
        is_late = isinstance(problem, TimeoutError)
        raise NoResponse(str(problem) or "no response", was_sent=was_sent, timed_out=is_late) from problem

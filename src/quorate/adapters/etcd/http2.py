"""An HTTP/2 client connection, built on the h2 library (RFC 9113).

It carries one request at a time, so a large response never delays another.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Mapping, Sequence
from typing import Any, Final, cast, override

from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import (
    ConnectionTerminated,
    DataReceived,
    Event,
    ResponseReceived,
    StreamEnded,
    StreamReset,
    TrailersReceived,
)
from h2.exceptions import H2Error
from h2.settings import SettingCodes, Settings

Headers = Sequence[tuple[str, str]]

_WINDOW_BYTES: Final = 1 << 24

_INITIAL_WINDOW_BYTES: Final = (1 << 16) - 1

_UNREAD_BYTES: Final = 1 << 20

_CONFIGURATION: Final = H2Configuration(
    header_encoding="utf-8",
    validate_outbound_headers=False,
    normalize_outbound_headers=False,
    validate_inbound_headers=False,
    normalize_inbound_headers=False,
)
"""Header validation protects proxies. It is off because this client reads only the status."""


_LAST_STREAM: Final = 1 << 30
"""Stream ids have 31 bits and are never reused (RFC 9113, section 5.1.1). So a connection must end before they do."""


class _Http2(H2Connection):
    MAX_CLOSED_STREAMS = 64  # the default of 65,536 takes several MiB for each connection

    @override
    def _receive_frame(self, frame: Any) -> list[Event]:
        """Ignore frames of extensions (RFC 9113, section 5.5). h2 raises KeyError for some, such as ORIGIN."""
        return super()._receive_frame(frame) if type(frame) in self._frame_dispatch_table else []


class Connection(asyncio.Protocol):
    """An HTTP/2 client connection. Its coroutines raise ConnectionError if the connection breaks."""

    def __init__(self) -> None:
        self.headers: Mapping[str, str] = {}
        """The most recent response headers. The gRPC status arrives in trailers, after the body."""
        self._http = _Http2(_CONFIGURATION)
        settings = {SettingCodes.ENABLE_PUSH: 0, SettingCodes.INITIAL_WINDOW_SIZE: _WINDOW_BYTES}
        self._http.local_settings = Settings(client=True, initial_values=settings)
        self._transport: asyncio.Transport | None = None
        self._problem = ""
        self._is_last_request = False
        self._stream = 0
        self._content = bytearray()
        self._ended = True
        self._reads_all = False
        self._waiter: asyncio.Future[None] | None = None
        self._unsent = memoryview(b"")
        self._has_more = False

    @classmethod
    async def open(cls, host: str, port: int, tls: ssl.SSLContext | None, reached: asyncio.Event) -> Connection:
        """Connect to a server. Set the event `reached` as soon as TCP is connected. May raise OSError.

        With `tls`, the server's certificate must match `host`, and `tls` must offer h2 by ALPN.
        """

        def factory() -> Connection:
            reached.set()
            return cls()

        _, connection = await asyncio.get_running_loop().create_connection(factory, host, port, ssl=tls)
        return connection

    @property
    def is_reusable(self) -> bool:
        """Return True if the connection can carry another request."""
        return (
            self._ended and self._stream < _LAST_STREAM and not (self._unsent or self._problem or self._is_last_request)
        )

    @property
    def awaits_response(self) -> bool:
        """Return True if the request was sent completely and its response is still pending."""
        return not (self._ended or self._has_more or self._unsent or self._problem or self._is_last_request)

    def close(self) -> None:
        """Abort the connection. A request in flight fails."""
        self._fail("the connection was closed")

    def send(self, headers: Headers, content: bytes, *, more: bool = False) -> None:
        """Send a request. With `more`, keep the request stream open, as an etcd watch requires."""
        if self._content and self._transport is not None:  # a late response was never read
            self._transport.resume_reading()
        self._stream = self._http.get_next_available_stream_id()
        self._content, self._ended = bytearray(), False
        self._unsent, self._has_more = memoryview(content), more
        self._http.send_headers(self._stream, headers, end_stream=not content and not more)
        self._send_content()

    def _send_content(self) -> None:
        http = self._http
        while self._unsent:
            size = min(len(self._unsent), http.max_outbound_frame_size, http.local_flow_control_window(self._stream))
            if size <= 0:
                break
            part, self._unsent = bytes(self._unsent[:size]), self._unsent[size:]
            http.send_data(self._stream, part, end_stream=not self._unsent and not self._has_more)
        self._write()

    def _write(self) -> None:
        if self._transport is not None and (data := self._http.data_to_send()):
            self._transport.write(data)

    async def read_all(self) -> bytes:
        """Return the whole response body."""
        self._reads_all = True
        try:
            while not self._ended:
                await self._wait()
        finally:
            self._reads_all = False
        content, self._content = self._content, bytearray()
        return bytes(content)

    async def read(self) -> bytes:
        """Return the next chunk of the body, or b"" at its end.

        Also raises ConnectionError after a GOAWAY, because a streaming response may never end.
        """
        while not (self._content or self._ended):
            if self._is_last_request:
                raise ConnectionError("the server ends its connections")
            await self._wait()
        content, self._content = self._content, bytearray()
        if self._transport is not None:
            self._transport.resume_reading()
        return bytes(content)

    async def _wait(self) -> None:
        if self._problem:
            raise ConnectionError(self._problem)
        self._waiter = asyncio.get_running_loop().create_future()
        try:
            await self._waiter
        finally:
            self._waiter = None

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def _fail(self, problem: str) -> None:
        self._problem = self._problem or problem
        if self._transport is not None:
            self._transport.abort()
        self._wake()

    # asyncio.Protocol callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:  # type: ignore[explicit-override]
        """Send the connection preface, and enlarge the flow-control window."""
        self._transport = cast("asyncio.Transport", transport)
        self._http.initiate_connection()
        self._http.increment_flow_control_window(_WINDOW_BYTES - _INITIAL_WINDOW_BYTES)
        self._write()

    def connection_lost(self, exc: Exception | None) -> None:  # type: ignore[explicit-override]
        """Fail the current request."""
        self._fail(f"the connection broke: {exc}" if exc is not None else "the server closed the connection")

    def data_received(self, data: bytes) -> None:  # type: ignore[explicit-override]
        """Process all frames that have arrived completely."""
        try:
            for event in self._http.receive_data(data):
                self._receive(event)
            if self._unsent and not self._ended:  # etcd can reject a request before reading all of it
                self._send_content()
        except (H2Error, ValueError) as error:  # ValueError: undecodable headers
            self._fail(f"the server breaks the rules of HTTP/2: {error}")
            return
        self._write()

    def _receive(self, event: Event) -> None:
        match event:
            case ConnectionTerminated():
                self._is_last_request = True
                self._wake()
            case DataReceived(stream_id=stream, data=data, flow_controlled_length=size):
                self._http.acknowledge_received_data(size, stream)
                self._content += data
                if not self._reads_all:
                    self._wake()
                    if len(self._content) > _UNREAD_BYTES and self._transport is not None:
                        self._transport.pause_reading()
            case ResponseReceived(headers=headers) | TrailersReceived(headers=headers):
                self.headers = dict(cast("Sequence[tuple[str, str]]", headers))
            case StreamEnded():
                self._ended = True
                self._wake()
            case StreamReset(stream_id=stream) if self._ended or stream != self._stream:
                pass  # the response is complete, and the server declines the rest of the request (RFC 9113, 8.1)
            case StreamReset(error_code=code):
                self._fail(f"the server ended the request (HTTP/2 error {int(code)})")
            case _:
                pass  # needs no action, or h2 has handled it

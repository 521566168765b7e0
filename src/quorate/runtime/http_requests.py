"""The request and response types that all HTTP clients share."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from typing import Final

from quorate.runtime.connection_errors import url_failure

SocketOptions = tuple[tuple[int, int, int], ...]
KEEPALIVE_TIMEOUT_S: Final = 4.0
"""Maximum idle time of a reused connection. Many servers, also ours, close it after 5 s, perhaps during a request."""


class NoResponse(Exception):
    """Raised if a request got no usable response. If `was_sent`, the server may have executed the request."""

    def __init__(self, why: str, *, was_sent: bool = True, timed_out: bool = False) -> None:
        super().__init__(why)
        self.was_sent, self.timed_out = was_sent, timed_out


@dataclass(frozen=True)
class HttpRequest:
    """An HTTP request, with its timeouts and its response size limit."""

    method: str
    url: str
    _: KW_ONLY
    timeout_s: float
    """Overall timeout, including reading the response."""
    max_bytes: int
    connect_timeout_s: float | None = None
    """A shorter timeout for the TCP connect, and again for the TLS handshake."""
    read_timeout_s: float | None = None
    """A shorter timeout for each read."""
    truncate: bool = False
    """Truncate a longer response to `max_bytes`, instead of raising NoResponse."""
    query: Mapping[str, str] | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None
    server_name: str = ""
    """The name for which the server's certificate must be valid, if it is not the host of `url`."""


@dataclass(frozen=True)
class HttpResponse:
    """An HTTP response. `certificate` is the server's TLS certificate (DER), and is set only by `HttpClient`."""

    status: int
    content: bytes
    certificate: bytes = b""


def should_read_more(request: HttpRequest, content: bytearray) -> bool:
    """Return True if more of the response should be read. Raises NoResponse if it is too large."""
    if len(content) > request.max_bytes and not request.truncate:
        raise NoResponse(f"the response is larger than {request.max_bytes} bytes")
    return len(content) < request.max_bytes or not request.truncate


def no_response(
    request: HttpRequest, cause: BaseException | str, *, peer: str, was_sent: bool, timed_out: bool = False
) -> NoResponse:
    """Build the error for a failed request. `peer` is the URL of the server or its proxy, or "" for a Unix socket."""
    timeout_s = (request.read_timeout_s if was_sent else request.connect_timeout_s) or request.timeout_s
    if peer:
        why = url_failure(peer, TimeoutError() if timed_out else cause, timeout_s=timeout_s)
    else:
        why = str(cause) or "no response"
    return NoResponse(why, was_sent=was_sent, timed_out=timed_out)

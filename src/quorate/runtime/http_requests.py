"""An HTTP request with its limits, and its answer. All HTTP clients use these (docs/decisions/0221)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field

SocketOptions = tuple[tuple[int, int, int], ...]


class NoAnswer(Exception):
    """A request got no usable answer. If it `was_sent`, the server can have carried it out."""

    def __init__(self, why: str, *, was_sent: bool = True, is_late: bool = False) -> None:
        super().__init__(why)
        self.was_sent, self.is_late = was_sent, is_late


@dataclass(frozen=True)
class HttpRequest:
    """A request, and the limits of its answer."""

    method: str
    url: str
    _: KW_ONLY
    limit_s: float
    """The limit for the whole request with its answer."""
    most_bytes: int
    connect_s: float | None = None
    """A shorter limit for the TCP connection, and again for its TLS handshake."""
    silence_s: float | None = None
    """A shorter limit for each part of the answer."""
    cuts: bool = False
    """Return the first `most_bytes` of a longer answer, instead of raising NoAnswer."""
    query: Mapping[str, str] | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None
    server_name: str = ""
    """The name for which the server's certificate must be valid, if it is not the host of `url`."""


@dataclass(frozen=True)
class HttpAnswer:
    """An answer. `certificate` is that of the server, as DER; only `HttpClient` gives it."""

    status: int
    content: bytes
    certificate: bytes = b""


def wants_more(request: HttpRequest, content: bytearray) -> bool:
    """Return True if more of the answer should be read. Raises NoAnswer if it is too large."""
    if len(content) > request.most_bytes and not request.cuts:
        raise NoAnswer(f"the response is larger than {request.most_bytes} bytes")
    return len(content) < request.most_bytes or not request.cuts

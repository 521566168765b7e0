"""The HTTP and PostgreSQL requests that a test client sends, and the parsers for their responses.

Each response names the node that served it: in the first word of the web page, or the first value of the query result.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

MAX_NODE_NAME_LENGTH: Final = 64

ProbeResult = tuple[str, str]
"""A probe's result, and the name of the node that responded."""


@dataclass(frozen=True, slots=True)
class ProbeProtocol:
    """The request that the prober sends, and the parser for the response.

    The parser gets all bytes received so far, and whether the stream has ended. It returns None if it needs more.
    """

    request: bytes
    parse: Callable[[bytes, bool], ProbeResult | None]


def http_probe(host: str) -> ProbeProtocol:
    """Return a probe that requests a web server's root page."""
    return ProbeProtocol(f"GET / HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode(), parse_http_response)


def postgresql_probe(text: str) -> ProbeProtocol:
    """Return a probe that runs the SQL query `text` as the PostgreSQL user `postgres`, with no password.

    The probe sends the startup message and the query together, without waiting for a reply in between.
    """
    names = b"user\0postgres\0database\0postgres\0\0"
    start = struct.pack("!ii", 8 + len(names), 3 << 16) + names
    words = text.encode() + b"\0"
    return ProbeProtocol(start + b"Q" + struct.pack("!i", 4 + len(words)) + words, parse_query_response)


def parse_http_response(response: bytes, ended: bool) -> ProbeResult | None:
    """Parse an HTTP response into the result and the node's name. Return None if it is incomplete."""
    head, separator, body = response.partition(b"\r\n\r\n")
    lines = head.split(b"\r\n")
    lengths = [line.split(b":", 1)[1].strip() for line in lines[1:] if line.lower().startswith(b"content-length:")]
    wanted = int(lengths[0]) if lengths and lengths[0].isdigit() else None
    if not separator or (wanted is not None and len(body) < wanted):
        return ("closed", "") if ended else None
    if wanted is None and not ended:
        return None
    return "ok" if lines[0].split(b" ")[1:2] == [b"200"] else "status", _first_word(body)


def parse_query_response(response: bytes, ended: bool) -> ProbeResult | None:
    """Parse PostgreSQL's messages into the result and the node's name. Return None if they are incomplete."""
    node, rest = "", response
    while len(rest) >= 5:
        kind, (length,) = rest[:1], struct.unpack_from("!i", rest, 1)
        if length < 4 or len(rest) <= length:
            break
        match kind:
            case b"E":
                return "error", ""
            case b"D":
                node = _first_word(rest[11 : 1 + length])  # skip the column count and the first value's length
            case b"C":
                return "ok", node
            case _:
                pass
        rest = rest[1 + length :]
    return ("closed", "") if ended else None


def _first_word(text: bytes) -> str:
    words = text.decode(errors="replace").split(maxsplit=1)
    return words[0][:MAX_NODE_NAME_LENGTH] if words else ""

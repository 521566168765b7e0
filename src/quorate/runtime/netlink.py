"""Encode and decode the parts of netlink messages that all families share (netlink(7)).

A message is a 16-byte header and a body. An attribute is length, type and value, padded to four bytes.
`adapters.kernel` has the family-specific parts.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import Final

NLM_F_REQUEST: Final = 0x1
NLM_F_ACK: Final = 0x4
NLM_F_DUMP: Final = 0x300
NLM_F_REPLACE: Final = 0x100
NLM_F_CREATE: Final = 0x400
NLM_F_APPEND: Final = 0x800

NLMSG_ERROR: Final = 2
NLMSG_DONE: Final = 3

_HEADER = struct.Struct("=IHHII")
_ATTRIBUTE = struct.Struct("=HH")
_ERROR_NUMBER = struct.Struct("=i")
_NESTED: Final = 0x8000
_KIND_MASK: Final = 0x3FFF


@dataclass(frozen=True, slots=True)
class Message:
    """A netlink message that was received from the kernel."""

    kind: int
    flags: int
    sequence: int
    body: bytes

    @property
    def error_number(self) -> int:
        """The positive errno of an ERROR message, or 0 for an ACK."""
        return -int(_ERROR_NUMBER.unpack_from(self.body)[0])


def encode_message(kind: int, flags: int, sequence: int, body: bytes) -> bytes:
    """Encode a netlink message. The sender's port ID is 0, because the kernel does not need it."""
    return _HEADER.pack(_HEADER.size + len(body), kind, flags, sequence, 0) + body + _padding(len(body))


def encode_attribute(kind: int, value: bytes) -> bytes:
    """Return one attribute of a netlink message as bytes."""
    return _ATTRIBUTE.pack(_ATTRIBUTE.size + len(value), kind) + value + _padding(len(value))


def encode_nested(kind: int, *children: bytes) -> bytes:
    """Return an attribute that contains other attributes."""
    return encode_attribute(kind | _NESTED, b"".join(children))


def encode_string(kind: int, value: str) -> bytes:
    """Encode a NUL-terminated string attribute."""
    return encode_attribute(kind, value.encode() + b"\0")


def parse_messages(data: bytes) -> list[Message]:
    """Return the netlink messages in one datagram. An incomplete message and everything after it are left out."""
    messages: list[Message] = []
    start = 0
    while start + _HEADER.size <= len(data):
        length, kind, flags, sequence, _ = _HEADER.unpack_from(data, start)
        if length < _HEADER.size or start + length > len(data):
            break
        messages.append(Message(kind, flags, sequence, data[start + _HEADER.size : start + length]))
        start += (length + 3) & ~3
    return messages


def parse_attributes(data: bytes) -> dict[int, bytes]:
    """Parse attributes into a dict by type. For a repeated type, the last one wins."""
    return dict(parse_attribute_list(data))


def parse_attribute_list(data: bytes) -> list[tuple[int, bytes]]:
    """Parse attributes into a list of (type, value), in order."""
    found: list[tuple[int, bytes]] = []
    start = 0
    while start + _ATTRIBUTE.size <= len(data):
        length, kind = _ATTRIBUTE.unpack_from(data, start)
        if length < _ATTRIBUTE.size or start + length > len(data):
            break
        found.append((kind & _KIND_MASK, data[start + _ATTRIBUTE.size : start + length]))
        start += (length + 3) & ~3
    return found


def pack_address(address: str) -> bytes:
    """Return an IPv4 address as four bytes, or an IPv6 address as sixteen. May raise ValueError."""
    if ":" in address:
        return _bytes6(address)
    value = bytes(int(part) for part in address.split("."))
    if len(value) != 4:
        raise ValueError(f"{address} is not an IPv4 address")
    return value


def format_address(value: bytes) -> str:
    """Format four bytes as an IPv4 address, or sixteen as a compressed IPv6 address (RFC 5952)."""
    if len(value) == 4:
        return ".".join(str(byte) for byte in value)
    groups = [f"{value[at] << 8 | value[at + 1]:x}" for at in range(0, 16, 2)]
    runs = [
        (length, -at) for at in range(8) for length in range(2, 9 - at) if groups[at : at + length] == ["0"] * length
    ]
    if not runs:
        return ":".join(groups)
    length, start = max(runs)
    return f"{':'.join(groups[:-start])}::{':'.join(groups[-start + length :])}"


def _bytes6(address: str) -> bytes:
    start, _, last = address.rpartition(":")
    if "." in last:  # as in ::ffff:192.0.2.1, which is how `ipaddress` writes such an address
        address = f"{start}:{pack_address(last).hex(':', 2)}"
    head, shortened, tail = address.partition("::")
    before, after = ([int(group, 16) for group in part.split(":") if part] for part in (head, tail))
    groups = [*before, *[0] * (8 - len(before) - len(after)), *after] if shortened else before
    if len(groups) != 8 or "::" in tail or max(groups) > 0xFFFF or min(groups) < 0:
        raise ValueError(f"{address} is not an IPv6 address")
    return struct.pack(">8H", *groups)


def _padding(length: int) -> bytes:
    return b"\0" * (-length % 4)

"""Build and parse IPv6 neighbor discovery probes and announcements (RFC 4861, RFC 4862, RFC 9131).

A probe is a neighbor solicitation from the unspecified address to the solicited-node group. An announcement is an
unsolicited neighbor advertisement to all nodes, which overrides their neighbor caches. Packets include the Ethernet and
IPv6 headers. `adapters.kernel.arp` is the IPv4 counterpart.
"""

from __future__ import annotations

import struct
from typing import Final

from quorate.runtime.netlink import format_address, pack_address

ETHER_TYPE: Final = 0x86DD
_ICMPV6: Final = 58
_SOLICITATION, _ADVERTISEMENT = 135, 136
_OVERRIDE: Final = 0x2000_0000
_TARGET_HARDWARE: Final = b"\x02\x01"
_HOP_LIMIT: Final = 255
"""The hop limit of every valid NDP packet. Routers decrement it, so 255 proves that the sender is on-link."""

_ETHERNET = struct.Struct(">6s6sH")
_HEADER = struct.Struct(">IHBB16s16s")
_MESSAGE = struct.Struct(">BBHI16s")
_BODY_AT: Final = _ETHERNET.size + _HEADER.size
_UNSPECIFIED: Final = bytes(16)
_ALL_NODES: Final = pack_address("ff02::1")


def build_probe(hardware: bytes, address: str) -> bytes:
    """Build a duplicate address detection probe (RFC 4862 section 5.4.2)."""
    target = pack_address(address)
    group = pack_address("ff02::1:ff00:0")[:13] + target[13:]
    return _build(hardware, _UNSPECIFIED, group, _MESSAGE.pack(_SOLICITATION, 0, 0, 0, target))


def build_announcements(hardware: bytes, address: str) -> tuple[bytes, ...]:
    """Build the unsolicited neighbor advertisements for an address (RFC 4861 section 7.2.6)."""
    target = pack_address(address)
    body = _MESSAGE.pack(_ADVERTISEMENT, 0, 0, _OVERRIDE, target) + _TARGET_HARDWARE + hardware
    return (_build(hardware, target, _ALL_NODES, body),)


def parse_claim(frame: bytes) -> tuple[str, bytes] | None:
    """Return the IP address that a frame's sender advertises or probes for, and the sender's MAC address.

    Return None for any other frame.
    """
    if len(frame) < _BODY_AT + _MESSAGE.size:
        return None
    _, sender, ether_type = _ETHERNET.unpack_from(frame)
    _, _, protocol, hop_limit, source, _ = _HEADER.unpack_from(frame, _ETHERNET.size)
    kind, _, _, _, target = _MESSAGE.unpack_from(frame, _BODY_AT)
    if ether_type != ETHER_TYPE or protocol != _ICMPV6 or hop_limit != _HOP_LIMIT:
        return None
    claims = kind == _ADVERTISEMENT or (kind == _SOLICITATION and source == _UNSPECIFIED)
    return (format_address(target), bytes(sender)) if claims else None


def _build(hardware: bytes, source: bytes, destination: bytes, body: bytes) -> bytes:
    pseudo = source + destination + struct.pack(">II", len(body), _ICMPV6)
    summed = body[:2] + struct.pack(">H", _checksum(pseudo + body)) + body[4:]
    header = _HEADER.pack(6 << 28, len(body), _ICMPV6, _HOP_LIMIT, source, destination)
    return _ETHERNET.pack(b"\x33\x33" + destination[12:], hardware, ETHER_TYPE) + header + summed


def _checksum(data: bytes) -> int:
    total: int = sum(struct.unpack(f">{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF

"""Read and write packets that check if an IPv6 address is in use, or announce it (RFC 4861, RFC 4862, RFC 9131).

A probe asks if another machine has an address: a neighbour solicitation from the unspecified address to the
solicited-node group. An announcement is an unsolicited neighbour advertisement to all machines of the network, which
replaces the hardware address that they remember. All packets include their Ethernet and IPv6 headers.
`adapters.kernel.arp` makes such packets for IPv4.
"""

from __future__ import annotations

import struct
from typing import Final

from quorate.runtime.netlink import address_bytes, address_text

ETHER_TYPE: Final = 0x86DD
_ICMPV6: Final = 58
_SOLICITATION, _ADVERTISEMENT = 135, 136
_OVERRIDE: Final = 0x2000_0000
_TARGET_HARDWARE: Final = b"\x02\x01"
_HOP_LIMIT: Final = 255
"""The hop limit that every valid packet of neighbour discovery has.

A packet that a router has forwarded has a lower hop limit. So the sender of a packet with 255 is on the same network.
"""

_ETHERNET = struct.Struct(">6s6sH")
_HEADER = struct.Struct(">IHBB16s16s")
_MESSAGE = struct.Struct(">BBHI16s")
_BODY_AT: Final = _ETHERNET.size + _HEADER.size
_UNSPECIFIED: Final = bytes(16)
_ALL_NODES: Final = address_bytes("ff02::1")


def probe(hardware: bytes, address: str) -> bytes:
    """Return a packet that asks which machine has an address, without claiming the address (RFC 4862 section 5.4.2)."""
    target = address_bytes(address)
    group = address_bytes("ff02::1:ff00:0")[:13] + target[13:]
    return _build(hardware, _UNSPECIFIED, group, _MESSAGE.pack(_SOLICITATION, 0, 0, 0, target))


def announcements(hardware: bytes, address: str) -> tuple[bytes, ...]:
    """Return the packets that tell all neighbours that this machine has the address now (RFC 4861 section 7.2.6)."""
    target = address_bytes(address)
    body = _MESSAGE.pack(_ADVERTISEMENT, 0, 0, _OVERRIDE, target) + _TARGET_HARDWARE + hardware
    return (_build(hardware, target, _ALL_NODES, body),)


def claimed(frame: bytes) -> tuple[str, bytes] | None:
    """Return the address that a machine uses or wants to use, and the hardware address of this machine.

    Return None if the frame tells nothing of this kind.
    """
    if len(frame) < _BODY_AT + _MESSAGE.size:
        return None
    _, sender, ether_type = _ETHERNET.unpack_from(frame)
    _, _, protocol, hop_limit, source, _ = _HEADER.unpack_from(frame, _ETHERNET.size)
    kind, _, _, _, target = _MESSAGE.unpack_from(frame, _BODY_AT)
    if ether_type != ETHER_TYPE or protocol != _ICMPV6 or hop_limit != _HOP_LIMIT:
        return None
    claims = kind == _ADVERTISEMENT or (kind == _SOLICITATION and source == _UNSPECIFIED)
    return (address_text(target), bytes(sender)) if claims else None


def _build(hardware: bytes, source: bytes, destination: bytes, body: bytes) -> bytes:
    pseudo = source + destination + struct.pack(">II", len(body), _ICMPV6)
    summed = body[:2] + struct.pack(">H", _checksum(pseudo + body)) + body[4:]
    header = _HEADER.pack(6 << 28, len(body), _ICMPV6, _HOP_LIMIT, source, destination)
    return _ETHERNET.pack(b"\x33\x33" + destination[12:], hardware, ETHER_TYPE) + header + summed


def _checksum(data: bytes) -> int:
    """Return the internet checksum of `data` (RFC 1071)."""
    total: int = sum(struct.unpack(f">{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF

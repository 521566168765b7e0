"""Build and parse ARP probes and announcements (RFC 826, RFC 5227).

Only IPv4 over Ethernet is supported, so every frame has a fixed 42-byte layout.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import Final

from quorate.runtime.netlink import format_address, pack_address

ETHER_TYPE: Final = 0x0806
BROADCAST_MAC: Final = b"\xff" * 6
ARPOP_REQUEST: Final = 1
ARPOP_REPLY: Final = 2

_FRAME = struct.Struct(">6s6sHHHBBH6s4s6s4s")
_KIND: Final = (ETHER_TYPE, 1, 0x0800, 6, 4)
"""Header fields that identify ARP for IPv4 (0x0800) over Ethernet (1), with both address lengths."""


@dataclass(frozen=True, slots=True)
class ArpPacket:
    """The content of an ARP packet."""

    operation: int
    sender_hardware: bytes
    sender_address: str
    target_hardware: bytes
    target_address: str


def build_probe(hardware: bytes, address: str) -> bytes:
    """Build an ARP probe, whose sender IP is 0.0.0.0 so that it updates no ARP cache (RFC 5227 section 1.1)."""
    return _build(ArpPacket(ARPOP_REQUEST, hardware, "0.0.0.0", bytes(6), address))  # noqa: S104 - no address, not all


def build_announcement(hardware: bytes, address: str, operation: int = ARPOP_REQUEST) -> bytes:
    """Build a gratuitous ARP packet (RFC 5227 section 1.1).

    Some neighbors accept it only as a request, others only as a reply.
    """
    return _build(
        ArpPacket(operation, hardware, address, bytes(6) if operation == ARPOP_REQUEST else BROADCAST_MAC, address)
    )


def parse(frame: bytes) -> ArpPacket | None:
    """Return the content of an ARP packet, or None if the frame is not ARP for IPv4 over Ethernet."""
    if len(frame) < _FRAME.size:
        return None
    fields = _FRAME.unpack_from(frame)
    if fields[2:7] != _KIND:
        return None
    return ArpPacket(fields[7], fields[8], format_address(fields[9]), fields[10], format_address(fields[11]))


def build_announcements(hardware: bytes, address: str) -> tuple[bytes, ...]:
    """Build a gratuitous ARP request and a gratuitous ARP reply for an address."""
    return build_announcement(hardware, address, ARPOP_REQUEST), build_announcement(hardware, address, ARPOP_REPLY)


def parse_claim(frame: bytes) -> tuple[str, bytes] | None:
    """Return the IP address that a frame's sender uses or probes for, and the sender's MAC address.

    Return None if the frame is not ARP.
    """
    packet = parse(frame)
    if packet is None:
        return None
    is_probe = packet.sender_address == "0.0.0.0"  # noqa: S104 - no address, not all
    return packet.target_address if is_probe else packet.sender_address, packet.sender_hardware


def _build(packet: ArpPacket) -> bytes:
    sender = packet.sender_hardware, pack_address(packet.sender_address)
    target = packet.target_hardware, pack_address(packet.target_address)
    return _FRAME.pack(BROADCAST_MAC, packet.sender_hardware, *_KIND, packet.operation, *sender, *target)

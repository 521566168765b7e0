"""Read and write ARP packets (RFC 826) that check if an IPv4 address is in use, or announce it (RFC 5227).

Each ARP packet has 42 bytes in a fixed form, for Ethernet and IPv4 only.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import Final

from quorate.runtime.netlink import address_bytes, address_text

ETHER_TYPE: Final = 0x0806
BROADCAST: Final = b"\xff" * 6
REQUEST: Final = 1
REPLY: Final = 2

_FRAME = struct.Struct(">6s6sHHHBBH6s4s6s4s")
_KIND: Final = (ETHER_TYPE, 1, 0x0800, 6, 4)
"""The fields that say that a frame is ARP for IPv4 (0x0800) over Ethernet (1), with the sizes of both addresses."""


@dataclass(frozen=True, slots=True)
class ArpPacket:
    """The content of an ARP packet."""

    operation: int
    sender_hardware: bytes
    sender_address: str
    target_hardware: bytes
    target_address: str


def probe(hardware: bytes, address: str) -> bytes:
    """Return a packet that asks which machine has an address, without claiming the address.

    The sender's address in this packet is zero (RFC 5227 section 1.1).
    """
    return _build(ArpPacket(REQUEST, hardware, "0.0.0.0", bytes(6), address))  # noqa: S104 - no address, not all


def announcement(hardware: bytes, address: str, operation: int = REQUEST) -> bytes:
    """Return a packet that tells all neighbours that this machine has the address (RFC 5227 section 1.1).

    Some neighbours accept an announcement only as an ARP request, others only as an ARP reply.
    """
    return _build(ArpPacket(operation, hardware, address, bytes(6) if operation == REQUEST else BROADCAST, address))


def parse(frame: bytes) -> ArpPacket | None:
    """Return the content of an ARP packet, or None if the frame is not ARP for IPv4 over Ethernet."""
    if len(frame) < _FRAME.size:
        return None
    fields = _FRAME.unpack_from(frame)
    if fields[2:7] != _KIND:
        return None
    return ArpPacket(fields[7], fields[8], address_text(fields[9]), fields[10], address_text(fields[11]))


def announcements(hardware: bytes, address: str) -> tuple[bytes, ...]:
    """Return an announcement of an address in both forms, as ARP request and as ARP reply."""
    return announcement(hardware, address, REQUEST), announcement(hardware, address, REPLY)


def claimed(frame: bytes) -> tuple[str, bytes] | None:
    """Return the address that a machine uses or wants to use, and the hardware address of this machine.

    Return None if the frame is not ARP.
    """
    packet = parse(frame)
    if packet is None:
        return None
    asks_for_itself = packet.sender_address == "0.0.0.0"  # noqa: S104 - no address, not all
    return packet.target_address if asks_for_itself else packet.sender_address, packet.sender_hardware


def _build(packet: ArpPacket) -> bytes:
    sender = packet.sender_hardware, address_bytes(packet.sender_address)
    target = packet.target_hardware, address_bytes(packet.target_address)
    return _FRAME.pack(BROADCAST, packet.sender_hardware, *_KIND, packet.operation, *sender, *target)

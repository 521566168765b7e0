"""Announce IP addresses with gratuitous ARP or neighbor advertisements (RFC 5227, RFC 4861).

One send-only packet socket serves all interfaces. It stays open, because closing a packet socket takes up to 30 ms.
"""

from __future__ import annotations

import contextlib
import socket

from quorate.adapters.kernel import arp, ndp


class Announcer:
    """Sends gratuitous ARP and neighbor advertisements. Does nothing without permission for packet sockets."""

    def __init__(self) -> None:
        self._socket: socket.socket | None = None
        with contextlib.suppress(OSError):
            self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_CLOEXEC, 0)
            self._socket.setblocking(False)

    def announce(self, interface_name: str, hardware_address: str, address: str) -> None:
        """Announce an IP address on an interface. Do nothing if the interface is down or does not exist."""
        hardware = bytes.fromhex(hardware_address.replace(":", ""))
        if self._socket is None or len(hardware) != 6 or not any(hardware):
            return
        protocol = ndp if ":" in address else arp
        for packet in protocol.build_announcements(hardware, address):
            with contextlib.suppress(OSError):
                self._socket.sendto(packet, (interface_name, protocol.ETHER_TYPE))

"""Tell the machines of a network which hardware address an IP address has (RFC 5227, RFC 4861).

The module uses one packet socket that sends on every interface and receives nothing. The socket stays open, because the
kernel takes up to 30 ms to close a packet socket. This module imports only the standard library, because the sentinel
loads it.
"""

from __future__ import annotations

import contextlib
import socket

from quorate.adapters.kernel import arp, ndp


class Announcer:
    """Announces IP addresses in the network namespace in which this object is made.

    Without the right to open a packet socket, the object does nothing.
    """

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
        for packet in protocol.announcements(hardware, address):
            with contextlib.suppress(OSError):
                self._socket.sendto(packet, (interface_name, protocol.ETHER_TYPE))

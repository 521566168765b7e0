"""Configure the IP addresses and routes that carry etcd traffic between nodes, over netlink (design §3).

Each node has one address for etcd on its loopback interface, and a host route to the etcd address of every other node.
"""

from __future__ import annotations

import errno
import os
import socket
import struct
from typing import Final

from quorate.runtime import netlink

_NEW_ADDRESS: Final = 20
_DELETE_ADDRESS: Final = 21
_NEW_ROUTE: Final = 24
_ADDRESS = struct.Struct("=BBBBI")
_ROUTE = struct.Struct("=BBBBBBBBI")
_MAIN_TABLE: Final = 254
_PROTOCOL_STATIC: Final = 4
_UNICAST: Final = 1
_DESTINATION, _GATEWAY, _PREFERRED_SOURCE, _VIA = 1, 5, 7, 18
_FAMILY = struct.Struct("=H")
_HARMLESS: Final = frozenset({0, errno.EEXIST, errno.EADDRNOTAVAIL})
"""Ignored errnos, which only mean that the address or route already exists or is already gone."""
_LOCAL, _ADDRESS_ATTRIBUTE = 2, 1


class RouteManager:
    """Sets loopback addresses and host routes over netlink. All methods raise OSError."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, 0)
        self._socket.bind((0, 0))

    def close(self) -> None:
        """Close the socket. The addresses and routes stay."""
        self._socket.close()

    def add_address(self, address: str) -> None:
        """Add an address to the loopback interface. Idempotent."""
        value = netlink.pack_address(address)
        body = (
            _ADDRESS.pack(socket.AF_INET, 32, 0, 0, socket.if_nametoindex("lo"))
            + netlink.encode_attribute(_LOCAL, value)
            + netlink.encode_attribute(_ADDRESS_ATTRIBUTE, value)
        )
        self._change(_NEW_ADDRESS, netlink.NLM_F_CREATE | netlink.NLM_F_REPLACE, body)

    def remove_address(self, address: str) -> None:
        """Remove an address from the loopback interface. Idempotent."""
        body = (
            _ADDRESS.pack(socket.AF_INET, 32, 0, 0, socket.if_nametoindex("lo"))
            + netlink.encode_attribute(_LOCAL, netlink.pack_address(address))
        )  # fmt: skip
        self._change(_DELETE_ADDRESS, 0, body)

    def set_route(self, address: str, gateway: str, source: str) -> None:
        """Add or replace the host route to `address` via `gateway`."""
        body = (
            _ROUTE.pack(socket.AF_INET, 32, 0, 0, _MAIN_TABLE, _PROTOCOL_STATIC, 0, _UNICAST, 0)
            + netlink.encode_attribute(_DESTINATION, netlink.pack_address(address))
            + _next_hop(gateway)
            + netlink.encode_attribute(_PREFERRED_SOURCE, netlink.pack_address(source))
        )
        self._change(_NEW_ROUTE, netlink.NLM_F_CREATE | netlink.NLM_F_REPLACE, body)

    def _change(self, kind: int, flags: int, body: bytes) -> None:
        self._socket.send(netlink.encode_message(kind, flags | netlink.NLM_F_REQUEST | netlink.NLM_F_ACK, 1, body))
        for message in netlink.parse_messages(self._socket.recv(1 << 14)):
            if message.kind == netlink.NLMSG_ERROR and message.error_number not in _HARMLESS:
                raise OSError(message.error_number, os.strerror(message.error_number))


def _next_hop(gateway: str) -> bytes:
    """Return the netlink attribute for a route's gateway.

    An IPv4 route may have an IPv6 gateway (RFC 5549, since Linux 5.2).
    """
    value = netlink.pack_address(gateway)
    if ":" not in gateway:
        return netlink.encode_attribute(_GATEWAY, value)
    return netlink.encode_attribute(_VIA, _FAMILY.pack(socket.AF_INET6) + value)

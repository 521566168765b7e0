"""Read and change this node's IP addresses and network interfaces over raw netlink (rtnetlink(7)).

Addresses are added with a lifetime, after which the kernel removes them. Adding an address again renews its lifetime.
"""

from __future__ import annotations

import contextlib
import errno
import os
import socket
import struct
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from quorate.runtime import netlink

_NEW_LINK, _DELETE_LINK, _GET_LINK = 16, 17, 18
_NEW_ADDRESS, _DELETE_ADDRESS, _GET_ADDRESS = 20, 21, 22
_GET_ROUTE: Final = 26
_ROUTE = struct.Struct("=BB10x")
_GROUPS: Final = 0x1 | 0x10 | 0x100  # interfaces, IPv4 addresses, IPv6 addresses
_UP, _LOOPBACK, _NO_ARP, _LOWER_UP = 0x1, 0x8, 0x80, 0x10000
_NUMBER = struct.Struct("=I")
_LINK = struct.Struct("=BxHiII")
_ADDRESS = struct.Struct("=BBBBi")
_LIFETIME = struct.Struct("=IIII")
_PERMANENT: Final = 0x80
"""The flag IFA_F_PERMANENT of an address without a lifetime."""
_NO_DUPLICATE_DETECTION: Final = 0x02
"""IFA_F_NODAD: skip duplicate address detection for a new IPv6 address.

DAD would leave the address unusable for a second. The caller has already run its own, faster probe."""
_NO_PREFIX_ROUTE: Final = 0x200
_FLAGS, _METRIC = 8, 9
_IPV6_ROUTE_METRIC: Final = 7400
"""With a metric of its own, an address gets its own route to the subnet.

IPv6 addresses with the same metric share that route. The kernel would give it the short lifetime of a virtual IP, and
the node would lose its subnet soon after the virtual IP has left."""


@dataclass(frozen=True, slots=True)
class Link:
    """A network interface of this node. `has_link` is True if the interface is up and has a carrier."""

    index: int
    name: str
    has_link: bool
    loopback: bool
    hardware_address: str = ""
    mtu: int = 0
    """MTU in bytes, or 0 if the kernel does not report it."""
    has_neighbours: bool = True
    """True if the interface uses ARP or NDP. False for loopback, dummy and tunnel interfaces."""


@dataclass(frozen=True, slots=True)
class InterfaceAddress:
    """An IP address on a network interface. IPv6 addresses are in compressed form."""

    interface_index: int
    address: str
    prefix_length: int
    expires: bool = field(default=False, compare=False)
    """True if the address has a finite lifetime, as every virtual IP does."""


@dataclass(frozen=True, slots=True)
class LinkChanged:
    """Notification that an interface changed or was removed. `has_link` is False after a removal."""

    index: int
    has_link: bool


@dataclass(frozen=True, slots=True)
class AddressRemoved:
    """Notification that an IP address was removed, by Quorate or anyone else."""

    interface_index: int
    address: str


@dataclass(frozen=True, slots=True)
class AddressAdded:
    """Notification that an IP address was added, or that its lifetime was extended."""

    interface_index: int
    address: str


NetworkChange = LinkChanged | AddressRemoved | AddressAdded


class RouteSocket:
    """An rtnetlink socket for the addresses and interfaces of the network namespace in which it is created.

    All methods raise OSError.
    """

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, 0)
        self._socket.bind((0, 0))

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()

    def promote_secondaries(self, interface_index: int) -> None:
        """Enable promote_secondaries on an interface. May raise OSError.

        By default, deleting the primary address of a subnet deletes its secondary addresses too.
        """
        name = socket.if_indextoname(interface_index)
        Path(f"/proc/sys/net/ipv4/conf/{name}/promote_secondaries").write_text("1")

    def add_address(self, address: InterfaceAddress, valid_s: int, *, is_first: bool = False) -> None:
        """Add an address with a lifetime of `valid_s` seconds, or reset its lifetime if this is not the first call."""
        if ":" not in address.address:
            self._set_address(address, valid_s, b"")
            return
        if is_first:  # somebody may have added it without a lifetime, and then it still shares the node's route
            flags = _NUMBER.pack(_NO_DUPLICATE_DETECTION | _NO_PREFIX_ROUTE)
            self._set_address(address, valid_s, netlink.encode_attribute(_FLAGS, flags))
        self._set_address(address, valid_s, netlink.encode_attribute(_METRIC, _NUMBER.pack(_IPV6_ROUTE_METRIC)))

    def _set_address(self, address: InterfaceAddress, valid_s: int, attributes: bytes) -> None:
        value = netlink.pack_address(address.address)
        # A preferred lifetime of 0 makes an IPv6 address deprecated: it accepts traffic, but is not selected as the
        # source of outgoing connections.
        preferred_s = 0 if ":" in address.address else valid_s
        lifetime = netlink.encode_attribute(6, _LIFETIME.pack(preferred_s, valid_s, 0, 0))
        body = (
            _address_body(address) + netlink.encode_attribute(2, value) + netlink.encode_attribute(1, value) + lifetime
        )
        self.change(_NEW_ADDRESS, netlink.NLM_F_CREATE | netlink.NLM_F_REPLACE, body + attributes)

    def delete_address(self, address: InterfaceAddress) -> bool:
        """Remove an address from its interface. Return True if the interface had the address."""
        try:
            body = _address_body(address) + netlink.encode_attribute(2, netlink.pack_address(address.address))
            self.change(_DELETE_ADDRESS, 0, body)
        except OSError as problem:
            if problem.errno in (errno.EADDRNOTAVAIL, errno.ENODEV):
                return False
            raise
        return True

    def addresses(self) -> list[InterfaceAddress]:
        """Return all addresses of this node, IPv4 and IPv6."""
        found = []
        for message in self.request(_GET_ADDRESS, netlink.NLM_F_DUMP, _ADDRESS.pack(socket.AF_UNSPEC, 0, 0, 0, 0)):
            _, prefix_length, flags, _, index = _ADDRESS.unpack_from(message.body)
            address = _address_in(message)
            if address:
                found.append(InterfaceAddress(index, address, prefix_length, expires=not flags & _PERMANENT))
        return found

    def links(self) -> list[Link]:
        """Return all network interfaces of this node."""
        messages = self.request(_GET_LINK, netlink.NLM_F_DUMP, _LINK.pack(socket.AF_UNSPEC, 0, 0, 0, 0))
        return [_link(message) for message in messages]

    def route_destinations(self) -> list[str]:
        """Return the destinations of the IPv4 routes in all tables as subnets, without default routes."""
        return [
            f"{netlink.format_address(destination)}/{_ROUTE.unpack_from(message.body)[1]}"
            for message in self.request(_GET_ROUTE, netlink.NLM_F_DUMP, _ROUTE.pack(socket.AF_INET, 0))
            if (destination := netlink.parse_attributes(message.body[_ROUTE.size :]).get(1))
        ]

    def change(self, kind: int, flags: int, body: bytes) -> None:
        """Send a request, and wait for its acknowledgement."""
        list(self.request(kind, flags | netlink.NLM_F_ACK, body))

    def request(self, kind: int, flags: int, body: bytes) -> Iterator[netlink.Message]:
        """Send a request, and yield the responses. A caller that does not read them all must close the socket."""
        self._socket.send(netlink.encode_message(kind, flags | netlink.NLM_F_REQUEST, 1, body))
        while True:
            for message in netlink.parse_messages(self._socket.recv(1 << 16)):
                if message.kind == netlink.NLMSG_DONE:
                    return
                if message.kind == netlink.NLMSG_ERROR:
                    if message.error_number:
                        raise OSError(message.error_number, os.strerror(message.error_number))
                    return
                yield message


class NetworkChangeSocket:
    """Receives the kernel's notifications about interface and address changes.

    The event loop polls `fileno`, and calls `read` when it is readable.
    """

    def __init__(self, on_change: Callable[[NetworkChange], None]) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, 0)
        self._socket.bind((0, _GROUPS))
        self._socket.setblocking(False)
        self._on_change = on_change

    def fileno(self) -> int:
        """Return the descriptor that the event loop must watch."""
        return self._socket.fileno()

    def read(self) -> None:
        """Pass the pending netlink notifications to the `on_change` callback.

        Notifications are lost if the socket buffer overflows. Health checks then detect the changes later.
        """
        try:
            data = self._socket.recv(1 << 16)
        except OSError:
            return
        for message in netlink.parse_messages(data):
            if message.kind in (_NEW_LINK, _DELETE_LINK):
                link = _link(message)
                self._on_change(LinkChanged(link.index, link.has_link and message.kind == _NEW_LINK))
            elif message.kind in (_NEW_ADDRESS, _DELETE_ADDRESS):
                address, index = _address_in(message), _ADDRESS.unpack_from(message.body)[4]
                if address:
                    kind = AddressAdded if message.kind == _NEW_ADDRESS else AddressRemoved
                    self._on_change(kind(index, address))

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()


def delete_address(interface_index: int, address: str, prefix_length: int) -> bool:
    """Remove an IP address from an interface. Return False if it was not there. May raise OSError."""
    with contextlib.closing(RouteSocket()) as route:
        return route.delete_address(InterfaceAddress(interface_index, address, prefix_length))


def list_links_and_addresses() -> tuple[list[Link], list[InterfaceAddress]] | None:
    """Return this machine's interfaces and addresses, or None if the netlink query fails."""
    try:
        with contextlib.closing(RouteSocket()) as route:
            return route.links(), route.addresses()
    except OSError:
        return None


def has_strict_rp_filter(interface: str) -> bool:
    """Return True if strict reverse path filtering (rp_filter=1) is in effect on the interface."""
    values = [0]
    for name in ("all", interface):
        with contextlib.suppress(OSError, ValueError):
            values.append(int(Path(f"/proc/sys/net/ipv4/conf/{name}/rp_filter").read_text()))
    return max(values) == 1


def _address_body(address: InterfaceAddress) -> bytes:
    is_6 = ":" in address.address
    family, flags = (socket.AF_INET6, _NO_DUPLICATE_DETECTION) if is_6 else (socket.AF_INET, 0)
    return _ADDRESS.pack(family, address.prefix_length, flags, 0, address.interface_index)


def _address_in(message: netlink.Message) -> str:
    """Return the IP address in an address message.

    IPv6 addresses come in IFA_ADDRESS instead of IFA_LOCAL, except on point-to-point interfaces.
    """
    found = netlink.parse_attributes(message.body[_ADDRESS.size :])
    value = found.get(2) or found.get(1)
    return netlink.format_address(value) if value and len(value) in (4, 16) else ""


def _link(message: netlink.Message) -> Link:
    _, _, index, flags, _ = _LINK.unpack_from(message.body)
    found = netlink.parse_attributes(message.body[_LINK.size :])
    mtu = found.get(4, b"")
    return Link(
        index,
        found.get(3, b"").rstrip(b"\0").decode(errors="replace"),
        has_link=bool(flags & _UP) and bool(flags & _LOWER_UP),
        loopback=bool(flags & _LOOPBACK),
        hardware_address=found.get(1, b"").hex(":"),
        mtu=_NUMBER.unpack(mtu)[0] if len(mtu) == _NUMBER.size else 0,
        has_neighbours=not flags & (_LOOPBACK | _NO_ARP),
    )

"""Add and remove the IP addresses of resources. A resource type uses this module as `context.addresses`.

Before the resource host adds an address to an interface, it checks the lease. Then it registers the address with the
sentinel and protects it with the packet filter. `resource_host.processes` starts programs in a similar order.

The kernel removes an address after ADDRESS_LIFETIME_S seconds. The watchdog thread extends this time while the lease is
valid, so the address stays even if the event loop is blocked. If the whole resource host has ended or hangs, the kernel
removes the address some seconds later. The packet filter blocks the address much earlier, at the end of the lease.
"""

# ruff: noqa: D102 - methods that override another one are documented at the original method

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import threading
from collections.abc import Callable
from typing import Final, assert_never

from quorate.adapters.neighbours import Neighbours
from quorate.adapters.netlink import (
    AddressAdded,
    AddressRemoved,
    InterfaceAddress,
    Link,
    LinkChanged,
    NetworkChange,
    NetworkChangeSocket,
    RouteSocket,
)
from quorate.adapters.packet_filter import AddressGuard, GuardError
from quorate.resource_host.holdings import HoldingsClient
from quorate.sdk.facilities import Addresses, HoldRefused, NoInterface, ServiceAddress
from quorate.sdk.overriding import override
from quorate.wire.holdings import AddressHolding
from quorate.wire.lease_page import boot_time_s

ADDRESS_LIFETIME_S: Final = 10
"""Seconds until the kernel removes an address.

This time is longer than the longest lease (profile `wide`: 5 s). With a shorter time, a healthy address would be lost
if the machine hangs for a moment.
"""

PROLONG_INTERVAL_S: Final = 2.0
KNOWN_S: Final = 0.2
"""At least so many seconds, the interfaces and addresses that the kernel has listed count as current."""
READING_SHARE: Final = 0.05
"""The largest part of its time that a node spends on reading them. With hundreds of addresses, that takes long."""


class AddressTable:
    """Adds, extends and removes the addresses of one resource host.

    The sockets to the kernel are opened at the first use, because most resource hosts have no address.
    """

    def __init__(self, guard_table: str | None) -> None:
        self._guard_table = guard_table
        self._guard: AddressGuard | None = None
        self._route: RouteSocket | None = None
        self._news: NetworkChangeSocket | None = None
        self._held: dict[InterfaceAddress, Callable[[str], None]] = {}
        self._lock = threading.Lock()  # the watchdog thread must not extend an address that the loop is deleting
        self._prolonged_s = 0.0
        self.neighbours = Neighbours()
        self._links: list[Link] = []
        self._known: dict[InterfaceAddress, None] = {}
        self._known_until_s = 0.0

    def links(self) -> list[Link]:
        """Return the network interfaces of this node."""
        self._read_again()
        return self._links

    def addresses(self) -> list[InterfaceAddress]:
        """Return the IP addresses of this node."""
        self._read_again()
        return list(self._known)

    def _read_again(self) -> None:
        """Ask the kernel for all interfaces and addresses, unless the last answer is still current.

        A node can have hundreds of addresses that come online or are checked together.
        """
        began_s = boot_time_s()
        if began_s >= self._known_until_s:
            with self._lock:
                self._links, self._known = self._routes().links(), dict.fromkeys(self._routes().addresses())
            ended_s = boot_time_s()
            self._known_until_s = ended_s + max(KNOWN_S, (ended_s - began_s) / READING_SHARE)

    def present(self, address: InterfaceAddress) -> bool:
        """Return True if this node has the address on this interface."""
        self._read_again()
        return address in self._known

    def protect(self, address: str) -> None:
        """Protect an address with the packet filter. Raises HoldRefused."""
        if self._guard_table is None:
            return
        try:
            if self._guard is None:
                self._guard = AddressGuard(self._guard_table)
            self._guard.protect(address)
        except GuardError as problem:
            raise HoldRefused(str(problem)) from problem

    def add(self, address: InterfaceAddress, on_loss: Callable[[str], None]) -> None:
        """Add an address to its interface, and watch it. Raises OSError."""
        if self._news is None:
            self._news = NetworkChangeSocket(self._handle_news)
            asyncio.get_running_loop().add_reader(self._news.fileno(), self._news.read)
        with self._lock:
            with contextlib.suppress(OSError):  # only for IPv4; without it, lost addresses come online again
                self._routes().keep_secondaries(address.interface_index)
            self._routes().add_address(address, ADDRESS_LIFETIME_S)
            self._held[address] = on_loss
        self._known[address] = None

    def remove(self, address: InterfaceAddress) -> None:
        """Remove an address from its interface, then from the packet filter. Raises OSError."""
        with self._lock:
            self._held.pop(address, None)
            self._routes().delete_address(address)
        self._known.pop(address, None)
        if self._guard is not None:
            with contextlib.suppress(GuardError):
                self._guard.unprotect(address.address)

    def holds(self, address: InterfaceAddress) -> bool:
        """Return True if this resource host has added the address to an interface and has not removed it."""
        return address in self._held

    def refresh(self, now_s: float, lease_is_valid: bool) -> None:
        """Extend the lifetimes of the addresses if the lease is valid.

        The watchdog thread calls this function regularly.
        """
        if not lease_is_valid or not self._held or now_s < self._prolonged_s + PROLONG_INTERVAL_S:
            return
        self._prolonged_s = now_s
        with self._lock:
            for address in list(self._held):
                with contextlib.suppress(OSError):  # the interface may be missing; health checks notice that
                    self._routes().add_address(address, ADDRESS_LIFETIME_S)

    def close(self) -> None:
        """Close all sockets."""
        self.neighbours.close()
        if self._news is not None:
            asyncio.get_running_loop().remove_reader(self._news.fileno())
            self._news.close()
        for opened in (self._route, self._guard):
            if opened is not None:
                opened.close()

    def _routes(self) -> RouteSocket:
        if self._route is None:
            self._route = RouteSocket()
        return self._route

    def _handle_news(self, news: NetworkChange) -> None:
        match news:
            case LinkChanged(index, has_link):
                self._known_until_s = 0.0
                for address, on_loss in list(self._held.items()):
                    if index == address.interface_index and not has_link:
                        on_loss("its network interface has lost its link")
            case AddressRemoved(index, gone):
                self._known_until_s = 0.0
                for address in [one for one in self._held if (one.interface_index, one.address) == (index, gone)]:
                    with self._lock:
                        on_loss = self._held.pop(address)
                    on_loss("the address was removed from its network interface")
            case AddressAdded():
                pass
            case _ as unreachable:
                assert_never(unreachable)


class HostedAddresses(Addresses):
    """Adds and removes the IP addresses of one resource."""

    def __init__(
        self,
        resource_id: str,
        address_table: AddressTable,
        holdings: HoldingsClient,
        lease_is_valid: Callable[[], bool],
    ) -> None:
        self._resource_id = resource_id
        self._address_table = address_table
        self._holdings = holdings
        self._lease_is_valid = lease_is_valid
        self._registered: dict[ServiceAddress, AddressHolding] = {}
        self._announcements: dict[ServiceAddress, asyncio.Task[None]] = {}

    @override
    def find_interface(self, address: str, prefix_length: int, network: str) -> ServiceAddress:
        address = str(ipaddress.ip_address(address))  # in the form that the kernel uses
        links = {link.index: link for link in self._address_table.links()}
        own = self._own_addresses(links, address, prefix_length, network)
        chosen = next((link for link in links.values() if link.name == network), None)
        if chosen is None and not own:
            subnet = f"{address}/{prefix_length}" if prefix_length else address
            wanted = f"network {network}" if network else f"the subnet of {subnet}"
            raise NoInterface(f"this node has no network interface in {wanted}")
        chosen = chosen or links[own[0].interface_index]
        if not chosen.has_link:
            raise NoInterface(f"network interface {chosen.name} has no link")
        lengths = (one.prefix_length for one in own if one.interface_index == chosen.index and _is_near(address, one))
        if not (prefix_length := prefix_length or next(lengths, 0)):
            raise NoInterface(f"{chosen.name} has no address in the subnet of {address}; set prefix_length")
        return ServiceAddress(address, prefix_length, chosen.index, chosen.name)

    @override
    async def protect(self, address: ServiceAddress) -> None:
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired")
        if address not in self._registered and self._address_table.holds(_on_interface(address)):
            raise HoldRefused(f"another resource on this node has the address {address.address}")
        holding = AddressHolding(address.interface_index, address.address, address.prefix_length)
        await self._holdings.register(self._resource_id, holding)
        self._registered[address] = holding
        self._address_table.protect(address.address)

    @override
    async def probe(self, address: ServiceAddress, limit_ms: int) -> str | None:
        try:
            return await self._address_table.neighbours.probe(address.interface_name, address.address, limit_ms)
        except OSError as problem:
            raise NoInterface(
                f"network interface {address.interface_name} cannot check if the address is in use: {problem}"
            ) from problem

    @override
    async def add(self, address: ServiceAddress, on_loss: Callable[[str], None]) -> None:
        if address not in self._registered:
            raise HoldRefused("the address guard does not protect the address yet")
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired in the meantime")
        try:
            self._address_table.add(_on_interface(address), on_loss)
        except OSError as problem:
            raise NoInterface(
                f"address {address.address} cannot be added to network interface {address.interface_name}: {problem}"
            ) from problem

    @override
    def announce(self, address: ServiceAddress) -> None:
        def may_announce() -> bool:
            # The packet filter does not see a packet socket, so check the lease before every packet.
            return self._lease_is_valid() and self._address_table.holds(_on_interface(address))

        self._stop_announcing(address)
        work = self._announce(address, may_announce)
        self._announcements[address] = asyncio.create_task(work, name=f"announce {address.address}")

    @override
    async def remove(self, address: ServiceAddress) -> None:
        if address not in self._registered:
            return  # another resource may have the address
        self._stop_announcing(address)
        self._address_table.remove(_on_interface(address))
        holding = self._registered.pop(address, None)
        if holding is not None:
            await self._holdings.release(self._resource_id, holding)

    async def end_all(self) -> None:
        """Remove every address of the resource. Raises OSError if the kernel cannot remove an address."""
        for address in list(self._registered):
            await self.remove(address)

    @override
    def present(self, address: ServiceAddress) -> bool:
        return self._address_table.present(_on_interface(address))

    @override
    def link_up(self, address: ServiceAddress) -> bool:
        return any(link.index == address.interface_index and link.has_link for link in self._address_table.links())

    def _own_addresses(
        self, links: dict[int, Link], address: str, prefix_length: int, network: str
    ) -> list[InterfaceAddress]:
        """Return the other addresses of this node that are on the interface or in the subnet `network`.

        Without `network`, the subnet is that of the address. Addresses with a link come first, then longer prefixes.
        """
        own = [entry for entry in self._address_table.addresses() if entry.address != address]
        if any(link.name == network for link in links.values()):
            own = [entry for entry in own if links[entry.interface_index].name == network]
        elif not network and not prefix_length:
            own = [entry for entry in own if _is_near(address, entry)]
        else:
            try:
                subnet = ipaddress.ip_network(network or f"{address}/{prefix_length}", strict=False)
            except ValueError:
                return []
            own = [entry for entry in own if ipaddress.ip_address(entry.address) in subnet]
        return sorted(own, key=lambda entry: (not links[entry.interface_index].has_link, -entry.prefix_length))

    async def _announce(self, address: ServiceAddress, may_announce: Callable[[], bool]) -> None:
        with contextlib.suppress(OSError):  # the link may go down meanwhile; the address is then reported as lost
            await self._address_table.neighbours.announce(address.interface_name, address.address, may_announce)

    def _stop_announcing(self, address: ServiceAddress) -> None:
        announcement = self._announcements.pop(address, None)
        if announcement is not None:
            announcement.cancel()


def _on_interface(address: ServiceAddress) -> InterfaceAddress:
    return InterfaceAddress(address.interface_index, address.address, address.prefix_length)


def _is_near(address: str, own: InterfaceAddress) -> bool:
    """Return True if an address is in the subnet of an address of this node."""
    return ipaddress.ip_address(address) in ipaddress.ip_network((own.address, own.prefix_length), strict=False)

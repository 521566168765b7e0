"""Add and remove the virtual IPs of resources. A resource type uses this module as `context.addresses`.

A virtual IP must not outlive the node's lease. So before adding one, this module checks the lease and registers the
address with the sentinel, the node's supervisor process. An nftables filter also blocks the address on lease expiry.

An address can disappear, because a link goes down briefly or because systemd-networkd or NetworkManager removes it.
This module then re-adds the address with the same precautions, and the resource does not fail.
"""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import itertools
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, override

from quorate.adapters.kernel.address_probe import ANNOUNCE_SCHEDULE_S
from quorate.adapters.kernel.interfaces import InterfaceAddress, Link
from quorate.adapters.kernel.static_routes import StaticRoute
from quorate.resource_host.facilities.address_table import AddressTable
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.outages import OutageDetector
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_supervised, start_task
from quorate.sdk.facilities import SHORT_FAULT_MS, Addresses, FacilityError, HoldRefused, NoInterface, ServiceAddress
from quorate.wire.handles import AddressHandle

ANNOUNCE_INTERVAL_S: Final = 60.0
"""The interval between gratuitous ARP/NDP announcements. A neighbor may have silently learned a wrong MAC address."""
ADDRESS_RESTORE_DELAY_S: Final = 0.1
"""The delay before each attempt to re-add an address. It lets a network manager finish its own changes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _RestoreInfo:
    on_loss: Callable[[str], None]
    wait_s: float
    has_node_address: bool
    """True if the interface had one of the node's own addresses in the same subnet.

    That address must come back first. Otherwise the node would use the virtual IP for its own connections."""
    routes: tuple[StaticRoute, ...] = ()
    """The routes that had the address as their source at its last health check. The kernel deletes them with it."""


class VirtualIpManager(Addresses):
    """Adds and removes the virtual IPs of one resource."""

    def __init__(
        self,
        resource_id: str,
        address_table: AddressTable,
        handles: HandlesClient,
        lease_is_valid: Callable[[], bool],
        log: Callable[[str], None],
        on_wait: Callable[[bool], None] = lambda _: None,
        outages: OutageDetector | None = None,
    ) -> None:
        """Set up the manager. It calls `on_wait(True)` when a virtual IP is lost, and `on_wait(False)` afterwards."""
        self._on_wait = on_wait
        self._outages = outages or OutageDetector()
        self._resource_id = resource_id
        self._address_table = address_table
        self._handles = handles
        self._lease_is_valid = lease_is_valid
        self._log = log
        self._registered: dict[ServiceAddress, AddressHandle] = {}
        """The virtual IPs registered with the sentinel, with their interface's index, which changes if it is
        recreated."""
        self._watches: dict[ServiceAddress, _RestoreInfo] = {}
        self._restorations: dict[ServiceAddress, asyncio.Task[None]] = {}
        self._announcements: dict[ServiceAddress, asyncio.Task[None]] = {}

    @override
    def find_interface(self, address: str, prefix_length: int, network: str) -> ServiceAddress:
        address = str(ipaddress.ip_address(address))  # in the form that the kernel uses
        links = {link.index: link for link in self._address_table.links()}
        own = self._node_addresses(links, address, prefix_length, network)
        chosen = next((link for link in links.values() if link.name == network), None)
        if chosen is None and not own:
            subnet = f"{address}/{prefix_length}" if prefix_length else address
            wanted = f"network {network}" if network else f"the subnet of {subnet}"
            raise NoInterface(f"this node has no network interface in {wanted}")
        chosen = chosen or links[own[0].interface_index]
        if not chosen.has_link:
            raise NoInterface(f"network interface {chosen.name} has no link")
        lengths = (
            one.prefix_length for one in own if one.interface_index == chosen.index and _shares_subnet(address, one)
        )
        if not (prefix_length := prefix_length or next(lengths, 0)):
            raise NoInterface(f"{chosen.name} has no address in the subnet of {address}; set prefix_length")
        return ServiceAddress(address, prefix_length, chosen.index, chosen.name)

    @override
    async def protect(self, address: ServiceAddress) -> None:
        await self._protect(address, address.interface_index)

    @override
    async def probe(self, address: ServiceAddress, limit_ms: int) -> str | None:
        table = self._address_table
        try:
            # Linux answers ARP for an address on all its interfaces, and two of them can be on the same switch.
            own = [link.hardware_address for link in table.links()] if table.holds(self._on_interface(address)) else []
            return await table.neighbours.probe(address.interface_name, address.address, limit_ms, own)
        except OSError as problem:
            raise NoInterface(
                f"network interface {address.interface_name} cannot check if the address is in use: {problem}"
            ) from problem

    @override
    async def add(self, address: ServiceAddress, on_loss: Callable[[str], None], wait_ms: int = SHORT_FAULT_MS) -> None:
        if address not in self._registered:
            raise HoldRefused("the address guard does not protect the address yet")
        self._add(address)
        has_node_address = not all(map(self._address_table.holds, self._in_subnet(address, address.interface_index)))
        self._watches[address] = _RestoreInfo(on_loss=on_loss, wait_s=wait_ms / 1000, has_node_address=has_node_address)

    @override
    def announce(self, address: ServiceAddress) -> None:
        _cancel(self._announcements, address)
        self._announcements[address] = start_supervised(f"announce {address.address}", lambda: self._announce(address))

    @override
    async def remove(self, address: ServiceAddress) -> None:
        self._watches.pop(address, None)
        _cancel(self._restorations, address)
        self._on_wait(bool(self._restorations))
        _cancel(self._announcements, address)
        await self._release(address)

    async def remove_all(self) -> None:
        """Remove every address of the resource. Raises OSError if the kernel cannot remove an address."""
        for address in {*self._registered, *self._watches}:
            await self.remove(address)

    @override
    def present(self, address: ServiceAddress) -> bool:
        found = self._address_table.is_present(self._on_interface(address))
        return found or self._restore_soon(address, "the address is missing on its network interface")

    @override
    def is_on_node(self, address: str) -> bool:
        wanted = str(ipaddress.ip_address(address))
        return any(one.address == wanted for one in self._address_table.addresses())

    @override
    def link_up(self, address: ServiceAddress) -> bool:
        index = self._on_interface(address).interface_index
        found = any(link.index == index and link.has_link for link in self._address_table.links())
        if found:
            self._save_routes(address)
        return found or self._restore_soon(address, "its network interface has no link")

    async def _protect(self, address: ServiceAddress, interface_index: int) -> None:
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired")
        handle = AddressHandle(interface_index, address.address, address.prefix_length)
        # Claim before the first await. Two resources that start together would otherwise both add the address.
        self._address_table.claim(interface_index, address.address, self._resource_id)
        try:
            await self._handles.register(self._resource_id, handle)
        except BaseException:
            if address not in self._registered:
                self._address_table.unclaim(interface_index, address.address)
            raise
        self._registered[address] = handle
        self._address_table.protect(address.address)

    def _add(self, address: ServiceAddress) -> None:
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired in the meantime")
        try:
            self._address_table.add(self._on_interface(address), partial(self._restore_soon, address))
        except OSError as problem:
            raise NoInterface(
                f"address {address.address} cannot be added to network interface {address.interface_name}: {problem}"
            ) from problem

    async def _release(self, address: ServiceAddress) -> None:
        if address in self._registered:  # otherwise, another resource may have the address
            self._address_table.remove(self._on_interface(address))
            handle = self._registered.pop(address)
            self._address_table.unclaim(handle.interface_index, handle.address)
            await self._handles.release(self._resource_id, handle)

    def _on_interface(self, address: ServiceAddress) -> InterfaceAddress:
        index = self._registered.get(address, address).interface_index
        return InterfaceAddress(index, address.address, address.prefix_length)

    def _save_routes(self, address: ServiceAddress) -> None:
        is_watched = address in self._watches and address not in self._restorations
        if is_watched and self._address_table.is_present(self._on_interface(address)):
            routes = tuple(self._address_table.routes_from(address.address))
            self._watches[address] = replace(self._watches[address], routes=routes)

    def _restore_soon(self, address: ServiceAddress, why: str) -> bool:
        """Start re-adding a lost virtual IP in the background. Return False if the resource no longer holds it."""
        if address in self._watches and address not in self._restorations:
            work = self._restore(address, self._watches[address], why)
            self._restorations[address] = start_task(work, f"restore {address.address}")
            self._on_wait(True)
        return address in self._watches

    async def _restore(self, address: ServiceAddress, watch: _RestoreInfo, why: str) -> None:
        clock = asyncio.get_running_loop()
        began_s = clock.time()
        while True:
            await asyncio.sleep(ADDRESS_RESTORE_DELAY_S)
            problem = await self._add_again(address, watch)
            if not problem or (
                clock.time() - began_s >= watch.wait_s and not self._outages.may_have_affected(boot_time_s())
            ):
                break
        del self._restorations[address]
        if problem:
            del self._watches[address]
            watch.on_loss(problem)
        else:
            if address in self._announcements:
                self.announce(address)
            self._log(f"{address.address} works again after {clock.time() - began_s:.1f} s ({why})")
        self._on_wait(bool(self._restorations))

    async def _add_again(self, address: ServiceAddress, watch: _RestoreInfo) -> str:
        """Re-add a virtual IP to the interface with the same name. Return "" on success, or else the error text."""
        name = address.interface_name
        try:
            link = next((link for link in self._address_table.links() if link.name == name), None)
            if link is None or not link.has_link:
                return f"network interface {name} {'has no link' if link else 'was removed'}"
            subnet = self._in_subnet(address, link.index)
            if watch.has_node_address and all(map(self._address_table.holds, subnet)):
                return f"network interface {name} has lost its addresses in this subnet"
            # The kernel uses the primary (first) IPv4 address of a subnet for the node's own connections.
            earlier = itertools.takewhile(self._address_table.holds, subnet)
            comes_first = watch.has_node_address and "." in address.address and self._on_interface(address) in earlier
            if comes_first or link.index != self._on_interface(address).interface_index:
                await self._release(address)
            # The sentinel removes addresses too, and refuses them from then on. So register the address again.
            await self._protect(address, link.index)
            self._add(address)
            self._address_table.restore(watch.routes)
        except (FacilityError, OSError) as problem:
            return str(problem)
        return ""

    def _in_subnet(self, address: ServiceAddress, interface_index: int) -> list[InterfaceAddress]:
        found = (one for one in self._address_table.addresses() if one.interface_index == interface_index)
        return [one for one in found if _shares_subnet(address.address, one)]

    def _node_addresses(
        self, links: dict[int, Link], address: str, prefix_length: int, network: str
    ) -> list[InterfaceAddress]:
        """Return this node's other IP addresses in `network`, which is an interface name or a subnet.

        `network` defaults to the subnet of `address`. Addresses on working links come first, then longer prefixes.
        """
        own = [entry for entry in self._address_table.addresses() if entry.address != address]
        if any(link.name == network for link in links.values()):
            own = [entry for entry in own if links[entry.interface_index].name == network]
        elif not network and not prefix_length:
            own = [entry for entry in own if _shares_subnet(address, entry)]
        else:
            try:
                subnet = ipaddress.ip_network(network or f"{address}/{prefix_length}", strict=False)
            except ValueError:
                return []
            own = [entry for entry in own if ipaddress.ip_address(entry.address) in subnet]
            if not network:  # a prefix that is too short spans the subnets of other interfaces, too
                own = [entry for entry in own if _shares_subnet(address, entry)] or own
        return sorted(own, key=lambda entry: (not links[entry.interface_index].has_link, -entry.prefix_length))

    async def _announce(self, address: ServiceAddress) -> None:
        def may_announce() -> bool:
            # The packet filter does not see a packet socket, so check the lease before every packet.
            return self._lease_is_valid() and self._address_table.holds(self._on_interface(address))

        for times_s in itertools.chain([ANNOUNCE_SCHEDULE_S], itertools.repeat((0.0,))):
            with contextlib.suppress(OSError):  # if the link is down, the address is announced when it returns
                neighbours = self._address_table.neighbours
                await neighbours.announce(address.interface_name, address.address, may_announce, times_s)
            await asyncio.sleep(ANNOUNCE_INTERVAL_S)


def _cancel(tasks: dict[ServiceAddress, asyncio.Task[None]], address: ServiceAddress) -> None:
    if (task := tasks.pop(address, None)) is not None:
        task.cancel()


def _shares_subnet(address: str, own: InterfaceAddress) -> bool:
    return ipaddress.ip_address(address) in ipaddress.ip_network((own.address, own.prefix_length), strict=False)

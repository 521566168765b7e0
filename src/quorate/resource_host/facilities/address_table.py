"""Keep a resource host's virtual IPs on their interfaces, and detect when an address is lost.

Each address has a short lifetime, which the watchdog thread renews while the node's lease is valid. So if the resource
host exits or hangs, the kernel removes the address a few seconds later. An nftables filter blocks the address earlier,
as soon as the lease expires.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Callable
from typing import Final, assert_never

from quorate.adapters.kernel.address_probe import AddressProber
from quorate.adapters.kernel.interfaces import (
    AddressAdded,
    AddressRemoved,
    InterfaceAddress,
    Link,
    LinkChanged,
    NetworkChange,
    NetworkChangeSocket,
    RouteSocket,
)
from quorate.adapters.kernel.packet_filter import AddressGuard, AddressGuardError
from quorate.adapters.kernel.static_routes import StaticRoute, list_static_routes, restore_routes
from quorate.runtime.clock import boot_time_s
from quorate.sdk.facilities import HoldRefused
from quorate.wire.lease_page import address_lifetime_s

ADDRESS_RENEW_INTERVAL_S: Final = 2.0
MIN_INTERFACE_CACHE_TTL_S: Final = 0.2
MAX_CACHE_RELOAD_TIME_RATIO: Final = 0.05
"""The maximum fraction of time spent reloading the interface cache, which is slow with hundreds of addresses."""


class AddressTable:
    """Adds, renews and removes the virtual IPs of one resource host.

    The netlink sockets are opened on first use, because most resource hosts have no virtual IP.
    """

    def __init__(self, guard_table: str | None) -> None:
        self._guard_table = guard_table
        self._guard: AddressGuard | None = None
        self._route: RouteSocket | None = None
        self._change_socket: NetworkChangeSocket | None = None
        self._held: dict[InterfaceAddress, Callable[[str], object]] = {}
        self._claims: dict[tuple[int, str], str] = {}
        """Maps (interface index, address) to the ID of the resource that has claimed the address."""
        self._lock = threading.Lock()  # the watchdog thread must not renew an address that the loop is deleting
        self._renewed_s = 0.0
        self._lifetime_s = int(address_lifetime_s(0.0))
        self.neighbours = AddressProber()
        self._links: list[Link] = []
        self._cached: dict[InterfaceAddress, None] = {}
        self._static_routes: list[StaticRoute] = []
        self._cached_until_s = 0.0

    def links(self) -> list[Link]:
        """Return the network interfaces of this node."""
        self._reload()
        return self._links

    def addresses(self) -> list[InterfaceAddress]:
        """Return the IP addresses of this node."""
        self._reload()
        return list(self._cached)

    def routes_from(self, address: str) -> list[StaticRoute]:
        """Return the cached static routes that have `address` as their source address."""
        return [route for route in self._static_routes if route.source == address]

    def restore(self, routes: tuple[StaticRoute, ...]) -> None:
        """Re-add static routes that the kernel deleted when their source address was lost. May raise OSError."""
        restore_routes(routes)
        self._static_routes += [route for route in routes if route not in self._static_routes]

    def _reload(self) -> None:
        """Reload all routes, interfaces and addresses from the kernel, unless the cache is still fresh.

        The cache avoids hundreds of reloads when a node starts or checks hundreds of virtual IPs at the same time.
        """
        began_s = boot_time_s()
        if began_s >= self._cached_until_s:
            self._static_routes = list_static_routes() or []
            with self._lock:
                self._links, self._cached = self._routes().links(), dict.fromkeys(self._routes().addresses())
            ended_s = boot_time_s()
            self._cached_until_s = ended_s + max(
                MIN_INTERFACE_CACHE_TTL_S, (ended_s - began_s) / MAX_CACHE_RELOAD_TIME_RATIO
            )

    def is_present(self, address: InterfaceAddress) -> bool:
        """Return True if this node has the address on this interface."""
        self._reload()
        return address in self._cached

    def claim(self, interface_index: int, address: str, resource_id: str) -> None:
        """Claim an address for a resource until `unclaim`. Raise HoldRefused if another resource has claimed it."""
        if self._claims.setdefault((interface_index, address), resource_id) != resource_id:
            raise HoldRefused(f"another resource on this node has the address {address}")

    def unclaim(self, interface_index: int, address: str) -> None:
        """Release the claim on an address."""
        self._claims.pop((interface_index, address), None)

    def protect(self, address: str) -> None:
        """Make nftables block this virtual IP when the node's lease expires. Raise HoldRefused on failure."""
        if self._guard_table is None:
            return
        try:
            if self._guard is None:
                self._guard = AddressGuard(self._guard_table)
            self._guard.protect(address)
        except AddressGuardError as problem:
            raise HoldRefused(str(problem)) from problem

    def add(self, address: InterfaceAddress, on_loss: Callable[[str], object]) -> None:
        """Add a virtual IP to its interface. Call `on_loss` if the address or link is lost. May raise OSError."""
        if self._change_socket is None:
            self._change_socket = NetworkChangeSocket(self._handle_change)
            asyncio.get_running_loop().add_reader(self._change_socket.fileno(), self._change_socket.read)
        with self._lock:
            with contextlib.suppress(OSError):  # IPv4 only; without it, lost addresses are re-added
                self._routes().promote_secondaries(address.interface_index)
            self._routes().add_address(address, self._lifetime_s, is_first=True)
            self._held[address] = on_loss
        self._cached[address] = None

    def remove(self, address: InterfaceAddress) -> None:
        """Remove an address from its interface, then from the packet filter. May raise OSError."""
        with self._lock:
            self._held.pop(address, None)
            self._routes().delete_address(address)
        self._cached.pop(address, None)
        if self._guard is not None:
            with contextlib.suppress(AddressGuardError):
                self._guard.unprotect(address.address)

    def holds(self, address: InterfaceAddress) -> bool:
        """Return True if this resource host has added the address to an interface and has not removed it."""
        return address in self._held

    def refresh(self, now_s: float, lease_left_s: float) -> None:
        """Extend the kernel lifetime of each virtual IP if the node's lease is valid. Runs in the watchdog thread."""
        self._lifetime_s = int(address_lifetime_s(lease_left_s))
        if not lease_left_s or not self._held or now_s < self._renewed_s + ADDRESS_RENEW_INTERVAL_S:
            return
        self._renewed_s = now_s
        with self._lock:
            for address in list(self._held):
                with contextlib.suppress(OSError):  # the interface may be missing; health checks notice that
                    self._routes().add_address(address, self._lifetime_s)

    def close(self) -> None:
        """Close the netlink, ARP/NDP and nftables sockets."""
        self.neighbours.close()
        if self._change_socket is not None:
            asyncio.get_running_loop().remove_reader(self._change_socket.fileno())
            self._change_socket.close()
        for opened in (self._route, self._guard):
            if opened is not None:
                opened.close()

    def _routes(self) -> RouteSocket:
        if self._route is None:
            self._route = RouteSocket()
        return self._route

    def _handle_change(self, change: NetworkChange) -> None:
        match change:
            case LinkChanged(index, has_link):
                self._cached_until_s = 0.0
                for address, on_loss in list(self._held.items()):
                    if index == address.interface_index and not has_link:
                        on_loss("its network interface has lost its link")
            case AddressRemoved(index, gone):
                self._cached_until_s = 0.0
                for address in [one for one in self._held if (one.interface_index, one.address) == (index, gone)]:
                    with self._lock:
                        on_loss = self._held.pop(address)
                    on_loss("the address was removed from its network interface")
            case AddressAdded():
                pass
            case _ as unreachable:
                assert_never(unreachable)

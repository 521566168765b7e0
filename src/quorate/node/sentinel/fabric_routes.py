"""Maintain the routes to the other nodes' fabric addresses: the fixed IPs of their etcd members (design §3).

When heartbeats show that a network has failed, `core.network.routes` chooses another network for the route.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from quorate.adapters.kernel.routes import RouteManager
from quorate.core.network.routes import RouteSelector
from quorate.node.hardening import DeduplicatingLogger


class EtcdPeerRoutes:
    """Manages the fixed IP of this node's etcd member (its fabric address), and the routes to the peers' IPs."""

    def __init__(self, own_address: str, own_networks: dict[str, str], *, managed: bool) -> None:
        self._own = own_address
        self._routes = RouteManager() if managed and own_address and own_address not in own_networks.values() else None
        self.choice = RouteSelector()
        self._problem_log = DeduplicatingLogger()
        if self._routes is not None:
            with self._logged(f"fabric address {own_address}"):
                self._routes.add_address(own_address)

    def restore(self, fabrics: dict[int, str], addresses: dict[int, dict[str, str]]) -> None:
        """Re-add the IP of this node's etcd member and the routes to the other members.

        The kernel silently removes addresses and routes together with their interface. `fabrics` has each node's etcd
        IP. `addresses` has each node's address on each network.
        """
        if self._routes is None:
            return
        with self._logged(f"fabric address {self._own}"):
            self._routes.add_address(self._own)
        for node, network in self.choice.chosen.items():
            if fabrics.get(node) and network in addresses.get(node, {}):
                # The route to a node that is off can be on a network that is gone. That must not cost the others.
                with self._logged(f"route to node {node} over {network}"):
                    self._routes.set_route(fabrics[node], addresses[node][network], self._own)

    @contextlib.contextmanager
    def _logged(self, label: str) -> Iterator[None]:
        try:
            yield
        except OSError as problem:
            self._problem_log.report(label, problem)
        else:
            self._problem_log.clear(label)

    def close(self) -> None:
        """Remove the IP of this node's etcd member after a clean shutdown. The routes stay, but have no effect."""
        if self._routes is not None:
            with contextlib.suppress(OSError):
                self._routes.remove_address(self._own)
            self._routes.close()

    def update(
        self,
        node: int,
        fabric: str,
        addresses: dict[str, str],
        working: tuple[str, ...],
        large_packet_networks: tuple[str, ...],
        now: float,
    ) -> str | None:
        """Route the peer's etcd IP address `fabric` over the best network. Return that network if the route changed.

        `working` lists the networks on which the peer's heartbeats arrive. `large_packet_networks` is the subset that
        also passes the MTU probe.
        """
        if self._routes is None or not fabric:
            return None
        for network in self.choice.candidates(node, tuple(addresses), working, large_packet_networks, now):
            with self._logged(f"route to node {node} over {network}"):
                self._routes.set_route(fabric, addresses[network], self._own)
                self.choice.record_route(node, network)
                return network
        return None

"""Maintain the IP routes from a witness host to the fixed internal addresses of the nodes' etcd members.

Each route uses one of the node's own addresses as its gateway, and is tested with a TLS request to etcd. If the test
fails, the node's next address is tried. A member that listens on the node's own address needs no route.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from quorate.adapters.etcd.peers import PeerClient, PeerUnreachable
from quorate.adapters.kernel.routes import RouteManager
from quorate.model.quorum.witness_host import WitnessPeerNode
from quorate.node.hardening import DeduplicatingLogger


class WitnessRoutes:
    """Sets and tests the routes from one witness host to the nodes of one cluster."""

    def __init__(self, own_address: str, peers: PeerClient) -> None:
        self._local_address = own_address
        self._peers = peers
        self._routes: RouteManager | None = None
        self._tried: dict[int, int] = {}
        self._problem_log = DeduplicatingLogger("witness")

    def close(self) -> None:
        """Close the netlink socket. The routes stay in the kernel."""
        if self._routes is not None:
            self._routes.close()

    async def maintain(self, nodes: Iterable[WitnessPeerNode]) -> None:
        """Probe every node that needs a route, and reroute those that do not respond."""
        routed = [node for node in nodes if node.fabric_address not in node.addresses.values()]
        results = await asyncio.gather(*(self._responds(node) for node in routed))
        for node, responded in zip(routed, results, strict=True):
            if not responded:
                self._use_next_address(node)

    def _use_next_address(self, node: WitnessPeerNode) -> None:
        gateways = list(node.addresses.values())
        for _ in gateways:
            number = self._tried.get(node.node, -1) + 1
            self._tried[node.node] = number
            label = f"route to {node.name} by {gateways[number % len(gateways)]}"
            try:
                self._routes = self._routes or RouteManager()
                self._routes.set_route(node.fabric_address, gateways[number % len(gateways)], self._local_address)
            except OSError as problem:
                self._problem_log.report(label, problem)
                continue
            self._problem_log.clear(label)
            return

    async def _responds(self, node: WitnessPeerNode) -> bool:
        try:
            await self._peers.probe(f"{node.fabric_address}:{node.peer_port}")
        except PeerUnreachable:
            return False
        return True

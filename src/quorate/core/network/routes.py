"""Choose the network over which etcd's connections reach each peer (design §3).

A route uses the working network with the lowest metric; ties are broken by name. So both ends choose the same network,
as strict reverse path filtering and stateful firewalls require.

To avoid flapping, a route returns to a better network only after that network has worked for some time. A network that
loses large packets is a last resort, because connections would hang on it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

ROUTE_HOLD_DOWN_S: Final = 5.0


class RouteSelector:
    """Chooses the networks over which the etcd connections of one node reach its peers."""

    def __init__(self) -> None:
        self.metrics: Mapping[str, int] = {}
        """The routing metric of each network. The lowest is preferred, and the default is 0."""
        self.chosen: dict[int, str] = {}
        """For each peer: the network over which the route to it goes now."""
        self._better_since: dict[int, tuple[str, float]] = {}

    def candidates(
        self, node: int, networks: tuple[str, ...], working: tuple[str, ...], full_mtu: tuple[str, ...], now: float
    ) -> tuple[str, ...]:
        """Return the networks to try for the route to `node`, best first; empty to keep the current route.

        `networks` are all networks of that node. `working` are those that deliver its heartbeats, and `full_mtu` are
        the working networks that also carry large packets.
        """
        current = self.chosen.get(node)
        if current not in networks:
            current = None  # the current network is no longer used, because its role or name was changed
        usable = [network for network in full_mtu or working if network in networks]
        if current is not None and not usable:
            return ()
        ranked = sorted(usable, key=lambda network: (self.metrics.get(network, 0), network))
        if current in usable and not self._is_stably_better(node, ranked[0], current, now):
            return ()
        return tuple(dict.fromkeys(network for network in (*ranked, *networks) if network != current))

    def record_route(self, node: int, network: str) -> None:
        """Record that the route to the peer `node` goes over `network` now."""
        self.chosen[node] = network
        self._better_since.pop(node, None)

    def _is_stably_better(self, node: int, best: str, current: str | None, now: float) -> bool:
        if best == current:
            self._better_since.pop(node, None)
            return False
        network, since = self._better_since.get(node, ("", 0.0))
        if network != best:
            self._better_since[node] = (best, now)
            return False
        return now - since >= ROUTE_HOLD_DOWN_S

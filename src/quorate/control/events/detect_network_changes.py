"""Derive events from changes of networks and interfaces, such as a network that was discovered or is down.

`NetworkEventDetector` remembers the last state of every network, and compares it with the current one.
"""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.events.event import ClusterEvent
from quorate.control.execution.lookup import interface_name
from quorate.core.network.network_state import NetworkStatus, network_statuses
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label
from quorate.model import keys
from quorate.model.cluster.topology import InterfaceState, NetworkSpec, NetworkState

NETWORK_KEY_PREFIXES = (keys.SPEC_NETWORK, keys.SPEC_NODE, keys.MEMBER)


def affects_networks(key: str) -> bool:
    """Return True if a change of this store key can change the state of a network."""
    return key.startswith(NETWORK_KEY_PREFIXES) or (
        key.startswith(keys.STATUS) and key.endswith(("/adapters", "/paths"))
    )


class NetworkEventDetector:
    """Derives events from changes of networks, by comparing each with its last known state."""

    def __init__(self) -> None:
        self._specs: dict[str, NetworkSpec] = {}
        self._states: dict[str, NetworkState] = {}
        self._interfaces: dict[tuple[str, int], InterfaceState] = {}

    def describe(self, view: ClusterView) -> Iterator[ClusterEvent]:
        """Return the events about networks since the last call."""
        for found in network_statuses(view):
            yield from self._describe_spec(found)
            yield from self._describe_state(found)
            yield from self._describe_interfaces(view, found)

    def _describe_spec(self, found: NetworkStatus) -> Iterator[ClusterEvent]:
        spec, previous = found.network, self._specs.get(found.network.id)
        self._specs[spec.id] = spec
        data = {"role": spec.role}
        if previous is None:
            yield ClusterEvent("network_added", spec.name, data, {"subnets": ", ".join(spec.prefixes)})
        elif previous.name != spec.name:
            yield ClusterEvent("network_property.name", spec.name, data, {"previous": previous.name})
        elif previous != spec:
            yield ClusterEvent("network_property", spec.name, data)

    def _describe_state(self, found: NetworkStatus) -> Iterator[ClusterEvent]:
        name, previous = found.network.name, self._states.get(found.network.id)
        self._states[found.network.id] = found.state
        if previous is not None and previous != found.state:
            yield ClusterEvent(f"network_state.{found.state}", name, {"state": found.state, "previous": previous})

    def _describe_interfaces(self, view: ClusterView, found: NetworkStatus) -> Iterator[ClusterEvent]:
        for interface in found.interfaces:
            key = (found.network.id, interface.node)
            previous = self._interfaces.get(key)
            self._interfaces[key] = interface.state
            if previous is None or previous == interface.state:
                continue
            name = interface_name(view, found.network, interface)
            data = {"state": interface.state, "previous": previous, "node": interface.node}
            params = {
                "network": found.network.name,
                "nodes": ", ".join(node_label(view, node) for node in interface.unreachable),
            }
            if interface.state == "unreachable" and interface.unreachable:
                yield ClusterEvent("interface_state.unreachable", name, data, params)
            elif interface.adapter is not None and not interface.adapter.has_link:
                yield ClusterEvent("interface_state.no_link", name, data, params)
            else:
                yield ClusterEvent("interface_state", name, data, params)

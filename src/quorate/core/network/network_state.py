"""Derive the states of networks and their interfaces.

Two interfaces reach each other if both adapters have a link, and each node reports receiving the other's heartbeats on
this network. If the network carries no heartbeats, or the nodes have not reported yet, only the links are considered.

Only nodes that are up count. An interface has *failed* if it reaches no other one, and is *unreachable* if it misses
one that has not failed. A network is *up* if all pairs reach each other, *down* if none does, and else *partitioned*.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping

from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import (
    AdapterStatus,
    HeartbeatPathsStatus,
    InterfaceState,
    NetworkSpec,
    NetworkState,
)


class NetworkInterface(LocalValue):
    """The connection of one node to one network, and its state."""

    node: int
    address: str
    """The address at which other nodes reach this node on the network."""
    adapter: AdapterStatus | None
    """The adapter with this address; None if the node has not reported its adapters, or no longer has the address."""
    state: InterfaceState = "unknown"
    unreachable: tuple[int, ...] = ()
    """Nodes that are up but that this node does not reach on the network."""


class NetworkStatus(LocalValue):
    """The state of a network, and the states of its interfaces, sorted by node."""

    network: NetworkSpec
    state: NetworkState
    interfaces: tuple[NetworkInterface, ...]


def network_status(view: ClusterView, network: NetworkSpec) -> NetworkStatus:
    """Return the state of a network and its interfaces, according to the cache."""
    interfaces = [made for node in sorted(view.nodes) if (made := _interface(view, view.nodes[node].record, network))]
    members = view.authority.up()
    up = {i.node: i for i in interfaces if i.node in members}
    reached = _two_way_peers(view, network, up)
    states = _interface_states(up, reached)
    shown = tuple(
        NetworkInterface(
            i.node,
            i.address,
            i.adapter,
            states.get(i.node, "unavailable"),
            tuple(sorted(up.keys() - reached[i.node] - {i.node})) if i.node in up else (),
        )
        for i in interfaces
    )
    return NetworkStatus(network, _network_state(up, reached), shown)


def network_statuses(view: ClusterView) -> tuple[NetworkStatus, ...]:
    """Return the states of all networks, sorted by name."""
    specs = sorted((known.record for known in view.networks.values()), key=lambda spec: spec.name.casefold())
    return tuple(network_status(view, spec) for spec in specs)


def find_network_adapter(view: ClusterView, node: int, network: NetworkSpec, address: str) -> AdapterStatus | None:
    """Return the node's adapter with `address`, or else any adapter with an address in the network."""
    known = view.adapters.get(node)
    adapters = known.record.adapters if known else ()
    if exact := [a for a in adapters if any(text.partition("/")[0] == address for text in a.addresses)]:
        return exact[0]
    subnets = {ipaddress.ip_network(prefix) for prefix in network.prefixes}
    near = [a for a in adapters if any(ipaddress.ip_interface(text).network in subnets for text in a.addresses)]
    return next(iter(near), None)


def _interface(view: ClusterView, node: NodeSpec, network: NetworkSpec) -> NetworkInterface | None:
    address = node.addresses.get(network.name, "")
    adapter = find_network_adapter(view, node.node, network, address)
    if not address and adapter is None:
        return None
    return NetworkInterface(node.node, address, adapter)


def _has_link(view: ClusterView, interface: NetworkInterface) -> bool:
    """Return True if the interface's adapter has a link, or if the node has not reported its adapters yet."""
    if interface.adapter is not None:
        return interface.adapter.has_link
    status = view.adapters.get(interface.node)
    member = view.authority.members.get(interface.node)
    has_reported = status is not None and member is not None and status.record.incarnation == member.record.incarnation
    # No adapter is reported for a loopback address, or by a node that cannot read its adapters.
    return not has_reported or not interface.address or ipaddress.ip_address(interface.address).is_loopback


def _reported_peers(view: ClusterView, network: NetworkSpec, node: int) -> tuple[int, ...] | None:
    """Return the peers whose heartbeats `node` reports on the network; None if it has made no report.

    Peers that joined after the report are assumed to be reachable.
    """
    known = view.paths.get(node)
    member = view.authority.members.get(node)
    if known is None or member is None or known.record.incarnation != member.record.incarnation:
        return None
    status: HeartbeatPathsStatus = known.record
    row = status.heard.get(network.id)
    newer = (other for other, one in view.authority.members.items() if one.record.incarnation not in status.missed)
    return None if row is None else (*row, *newer)


def _two_way_peers(
    view: ClusterView, network: NetworkSpec, up: Mapping[int, NetworkInterface]
) -> dict[int, frozenset[int]]:
    linked = {node for node, interface in up.items() if _has_link(view, interface)}
    rows = {node: _reported_peers(view, network, node) if network.carries_heartbeats else None for node in linked}
    hears = {node: (linked if row is None else linked.intersection(row)) - {node} for node, row in rows.items()}
    return {node: frozenset(other for other in hears.get(node, ()) if node in hears[other]) for node in up}


def _interface_states(
    up: Mapping[int, NetworkInterface], reached: Mapping[int, frozenset[int]]
) -> dict[int, InterfaceState]:
    if len(up) == 1:
        return {node: "up" if i.adapter is None or i.adapter.has_link else "failed" for node, i in up.items()}
    working = {node for node in up if reached[node]}
    return {
        node: "failed" if node not in working else "up" if working - {node} <= reached[node] else "unreachable"
        for node in up
    }


def _network_state(up: Mapping[int, NetworkInterface], reached: Mapping[int, frozenset[int]]) -> NetworkState:
    if not up:
        return "unavailable"
    if len(up) == 1:
        alone = next(iter(up.values()))
        return "up" if alone.adapter is None or alone.adapter.has_link else "down"
    if not any(reached.values()):
        return "down"
    everybody = all(up.keys() - {node} <= reached[node] for node in up)
    return "up" if everybody else "partitioned"

"""Show the networks and network interfaces of the cluster.

Each role and state is shown by name, and by the number that Windows Server failover clusters use.
`core.network.network_state` determines the states.
"""

from __future__ import annotations

import hashlib
import ipaddress

from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_interface, find_network, find_or_refuse, interface_name
from quorate.control.execution.read_context import cache_freshness
from quorate.core.network.network_state import NetworkInterface, NetworkStatus, network_status, network_statuses
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.cluster.topology import INTERFACE_STATES, NETWORK_ROLES, NETWORK_STATES, NetworkSpec
from quorate.schema.objects import InterfaceList, InterfaceView, NetworkList, NetworkView


def list_networks(context: Context) -> NetworkList:
    """Return all cluster networks, and how fresh the cached data is."""
    return NetworkList(as_of=cache_freshness(context), networks=to_network_views(context.view))


def to_network_views(view: ClusterView) -> tuple[NetworkView, ...]:
    """Return all networks, sorted by name."""
    return tuple(_network(view, found) for found in network_statuses(view))


def show_network(context: Context, name: str) -> NetworkView:
    """Return one network. Raises Refused if there is no such network."""
    spec = find_or_refuse(find_network, context.view, name)
    return _network(context.view, network_status(context.view, spec))


def list_interfaces(context: Context) -> InterfaceList:
    """Return the network interfaces of all nodes, and how fresh the cached data is."""
    found = tuple(interface for network in to_network_views(context.view) for interface in network.interfaces)
    return InterfaceList(as_of=cache_freshness(context), interfaces=found)


def show_interface(context: Context, name: str) -> InterfaceView:
    """Return one network interface. Raises Refused if there is no such network interface."""
    found = find_or_refuse(find_interface, context.view, name)
    network, interface = found
    return _interface(context.view, network, interface)


def _network(view: ClusterView, found: NetworkStatus) -> NetworkView:
    spec = found.network
    subnets = [ipaddress.ip_network(prefix) for prefix in spec.prefixes]
    four, six = ([net for net in subnets if net.version == version] for version in (4, 6))
    return NetworkView(
        id=spec.id,
        name=spec.name,
        description=spec.description,
        role=spec.role,
        role_value=NETWORK_ROLES.index(spec.role),
        state=found.state,
        state_value=-1 if found.state == "unknown" else NETWORK_STATES.index(found.state),
        metric=spec.effective_metric,
        auto_metric=spec.auto_metric,
        prefixes=spec.prefixes,
        ipv4_addresses=tuple(str(net.network_address) for net in four),
        ipv4_prefix_lengths=tuple(net.prefixlen for net in four),
        ipv6_addresses=tuple(str(net.network_address) for net in six),
        ipv6_prefix_lengths=tuple(net.prefixlen for net in six),
        interfaces=tuple(_interface(view, spec, interface) for interface in found.interfaces),
    )


def _interface(view: ClusterView, network: NetworkSpec, interface: NetworkInterface) -> InterfaceView:
    adapter = interface.adapter
    addresses = [text.partition("/")[0] for text in adapter.addresses] if adapter else [interface.address]
    return InterfaceView(
        id=_uuid(f"{network.id} {interface.node}"),
        name=interface_name(view, network, interface),
        node=node_name(view, interface.node),
        network=network.name,
        state=interface.state,
        state_value=-1 if interface.state == "unknown" else INTERFACE_STATES.index(interface.state),
        adapter=adapter.name if adapter else "",
        adapter_id=_uuid(adapter.hardware_address) if adapter and adapter.hardware_address else "",
        has_link=adapter.has_link if adapter else True,
        address=interface.address,
        ipv4_addresses=tuple(address for address in addresses if ":" not in address),
        ipv6_addresses=tuple(address for address in addresses if ":" in address),
        description=network.interface_descriptions.get(interface.node, ""),
        unreachable=tuple(node_name(view, node) for node in interface.unreachable),
    )


def _uuid(seed: str) -> str:
    text = hashlib.sha256(seed.encode()).hexdigest()
    return "-".join((text[:8], text[8:12], f"8{text[13:16]}", f"8{text[17:20]}", text[20:32]))

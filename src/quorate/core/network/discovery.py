"""Discover the networks that connect the nodes, from the adapters that they report.

Discovery only adds and updates records. It never deletes a network or an address, because a node that is down will
probably return with its last known address.
"""

from __future__ import annotations

import hashlib
import ipaddress
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.core.authority.heartbeat_intervals import HeartbeatSettings, NodeLocation, PeerTimings, peer_timings_of
from quorate.core.authority.timings import Timings
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, MutableState, replace
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import AdapterStatus, NetworkRole, NetworkSpec

Subnet = ipaddress.IPv4Network | ipaddress.IPv6Network
Interface = ipaddress.IPv4Interface | ipaddress.IPv6Interface

MIN_NODES_PER_NETWORK: Final = 2
"""How many nodes need distinct addresses in a subnet before it is registered as a cluster network.

The bridge of a container engine has the same subnet, and even the same address, on every machine, but does not
connect the machines."""


class DiscoveryResult(LocalValue):
    """The records that must be written because the nodes reported new networks or addresses."""

    networks: tuple[NetworkSpec, ...] = ()
    """Records of new networks, and of known networks with a new subnet."""
    nodes: tuple[NodeSpec, ...] = ()
    """Records of nodes whose addresses have changed, with the current addresses."""

    def __bool__(self) -> bool:
        return bool(self.networks or self.nodes)


class _Sighting(MutableState):
    addresses: dict[int, str] = {}
    beside: list[frozenset[Subnet]] = []


def virtual_ips(view: ClusterView) -> frozenset[str]:
    """Return every IP address that appears as the value of a resource property. These count as virtual IPs."""
    values = (value for known in view.resources.values() for value in known.record.properties.values())
    return frozenset(address for value in values if isinstance(value, str) and (address := _address(value)))


def reportable_adapters(view: ClusterView, adapters: Iterable[AdapterStatus]) -> tuple[AdapterStatus, ...]:
    """Return the adapters with only the node's own addresses: no virtual, link-local or etcd overlay addresses."""
    vips = virtual_ips(view)
    fabric = _fabric(view)
    found = []
    for adapter in adapters:
        kept = tuple(text for text in adapter.addresses if _is_reportable(text, vips, fabric))
        if kept:
            found.append(replace(adapter, addresses=kept))
    return tuple(sorted(found, key=lambda adapter: adapter.name))


def is_machine_replaced(before: Iterable[AdapterStatus], now: Iterable[AdapterStatus]) -> bool:
    """Return True if a node has none of its previous MAC addresses, which means that the machine was replaced."""
    previous, current = ({card.hardware_address for card in cards} - {""} for cards in (before, now))
    return bool(previous and current) and not previous & current


def _address(text: str) -> str:
    try:
        return str(ipaddress.ip_address(text))
    except ValueError:
        return ""


def _fabric(view: ClusterView) -> Subnet | None:
    prefix = view.cluster_spec.fabric_prefix
    return ipaddress.ip_network(prefix) if prefix else None


def _is_reportable(text: str, vips: frozenset[str], fabric: Subnet | None) -> bool:
    interface = ipaddress.ip_interface(text)
    address = interface.ip
    if str(address) in vips or address.is_link_local or address.is_loopback or address.is_multicast:
        return False
    if fabric is not None and address.version == fabric.version and address in fabric:
        return False
    return interface.network.prefixlen < interface.max_prefixlen


def networks_without_heartbeats(view: ClusterView) -> tuple[str, ...]:
    """Return the names of the networks that are not used for heartbeats, such as client-only networks."""
    recorded = {known.record.name: known.record.carries_heartbeats for known in view.networks.values()}
    given = view.cluster_spec.client_networks
    return tuple(sorted({name for name, carries in recorded.items() if not carries} | given.keys() - recorded.keys()))


def network_metrics(view: ClusterView) -> dict[str, int]:
    """Return, for the name of each network, the metric that the cluster uses for it."""
    return {known.record.name: known.record.effective_metric for known in view.networks.values()}


def timings_of(cluster: ClusterSpec) -> Timings:
    """Return the heartbeat and lease timings for nodes in one subnet: the timing profile plus any overrides."""
    return heartbeat_settings_of(cluster).timings()


def heartbeat_settings_of(cluster: ClusterSpec) -> HeartbeatSettings:
    """Return the heartbeat settings of the cluster."""
    return HeartbeatSettings(
        cluster.profile,
        {
            "same_subnet": cluster.same_subnet_delay_ms,
            "cross_subnet": cluster.cross_subnet_delay_ms,
            "cross_site": cluster.cross_site_delay_ms,
        },
        {
            "same_subnet": cluster.same_subnet_threshold,
            "cross_subnet": cluster.cross_subnet_threshold,
            "cross_site": cluster.cross_site_threshold,
        },
        cluster.lease_ms,
        cluster.settled_profile,
    )


def node_locations(nodes: Iterable[NodeSpec], quiet: Iterable[str]) -> dict[int, NodeLocation]:
    """Return each node's site and networks, omitting the networks named in `quiet`."""
    silent = frozenset(quiet)
    return {spec.node: NodeLocation(spec.site, spec.addresses.keys() - silent) for spec in nodes}


def heartbeat_intervals_of(
    cluster: ClusterSpec, node: int, nodes: Iterable[NodeSpec], quiet: Iterable[str]
) -> PeerTimings:
    """Return the heartbeat intervals and failure detection timeouts between `node` and each other node."""
    return peer_timings_of(heartbeat_settings_of(cluster), node, node_locations(nodes, quiet))


def discover_networks(view: ClusterView) -> DiscoveryResult:
    """Compare the nodes' reported addresses with the stored ones; return the network and node specs to update."""
    if view.cluster is None:
        return DiscoveryResult()
    cluster = view.cluster.record
    known = {spec.id: spec for spec in (k.record for k in view.networks.values())}
    networks = {**initial_networks(cluster, known), **known}
    sightings = _sightings(view)
    for subnet in sorted(sightings, key=lambda net: (net.version, int(net.network_address), net.prefixlen)):
        sighting = sightings[subnet]
        if any(_overlap(subnet, prefix) for spec in networks.values() for prefix in spec.prefixes):
            continue
        dual_stack = _dual_stack_network(subnet, sighting, networks)
        if dual_stack is not None:
            networks[dual_stack.id] = replace(dual_stack, prefixes=(*dual_stack.prefixes, str(subnet)))
        elif len(set(sighting.addresses.values())) == len(sighting.addresses) >= MIN_NODES_PER_NETWORK:
            made = NetworkSpec(
                id=network_id(cluster, str(subnet)),
                name=_free_name(spec.name for spec in networks.values()),
                prefixes=(str(subnet),),
                role=cluster.default_network_role,
            )
            networks[made.id] = made
    changed = tuple(spec for spec in networks.values() if known.get(spec.id) != spec)
    return DiscoveryResult(changed, _nodes_with_new_addresses(view, networks.values()))


def network_id(cluster: ClusterSpec, prefix: str) -> str:
    """Return the id of the network with the subnet `prefix`. Every node calculates the same id."""
    digest = hashlib.sha256(f"{cluster.id} {prefix}".encode()).digest()
    number = int.from_bytes(digest[:16], "big") & ~(0xF << 76 | 0x3 << 62) | 0x8 << 76 | 0x2 << 62
    text = f"{number:032x}"  # a UUID of version 8 (RFC 9562), whose content may be chosen freely
    return "-".join((text[:8], text[8:12], text[12:16], text[16:20], text[20:]))


def initial_networks(cluster: ClusterSpec, known: Mapping[str, NetworkSpec]) -> dict[str, NetworkSpec]:
    """Return the networks that were named in `quorate cluster create` and have no record yet."""
    given: list[tuple[str, str, NetworkRole]] = [(name, prefix, "both") for name, prefix in cluster.networks.items()]
    given += [(name, prefix, "client") for name, prefix in cluster.client_networks.items()]
    names = {spec.name.casefold() for spec in known.values()}
    made = [
        NetworkSpec(id=network_id(cluster, prefix), name=name, prefixes=(prefix,), role=role)
        for name, prefix, role in given
        if name.casefold() not in names
    ]
    return {spec.id: spec for spec in made if spec.id not in known}


def _sightings(view: ClusterView) -> dict[Subnet, _Sighting]:
    found: dict[Subnet, _Sighting] = {}
    for node, known in sorted(view.adapters.items()):
        if node not in view.nodes:
            continue
        for adapter in known.record.adapters:
            interfaces = [ipaddress.ip_interface(text) for text in adapter.addresses]
            subnets = frozenset(interface.network for interface in interfaces)
            for interface in interfaces:
                sighting = found.setdefault(interface.network, _Sighting())
                sighting.addresses.setdefault(node, str(interface.ip))
                sighting.beside.append(subnets)
    return found


def _overlap(subnet: Subnet, prefix: str) -> bool:
    other = ipaddress.ip_network(prefix)
    return subnet.version == other.version and subnet.overlaps(other)


def _dual_stack_network(subnet: Subnet, sighting: _Sighting, networks: Mapping[str, NetworkSpec]) -> NetworkSpec | None:
    for spec in networks.values():
        prefixes = {ipaddress.ip_network(prefix) for prefix in spec.prefixes}
        if all(prefix.version != subnet.version for prefix in prefixes) and all(
            beside & prefixes for beside in sighting.beside
        ):
            return spec
    return None


def _free_name(taken: Iterable[str]) -> str:
    used = {name.casefold() for name in taken}
    return next(name for number in range(1, len(used) + 2) if (name := f"network_{number}") not in used)


def _nodes_with_new_addresses(view: ClusterView, networks: Iterable[NetworkSpec]) -> tuple[NodeSpec, ...]:
    changed: list[NodeSpec] = []
    networks = list(networks)
    for node, known in sorted(view.nodes.items()):
        status = view.adapters.get(node)
        if status is None:
            continue
        spec = known.record
        here = [ipaddress.ip_interface(text) for adapter in status.record.adapters for text in adapter.addresses]
        addresses = dict(spec.addresses)
        for network in networks:
            found = _address_in(here, network.prefixes[0], addresses.get(network.name, ""))
            if found:
                addresses[network.name] = found
        if addresses != spec.addresses:
            changed.append(replace(spec, addresses=addresses))
    return tuple(changed)


def _address_in(here: Iterable[Interface], prefix: str, recorded: str) -> str:
    subnet = ipaddress.ip_network(prefix)
    found = [str(interface.ip) for interface in here if interface.network == subnet]
    return recorded if recorded in found else next(iter(found), "")

"""Validate the addresses of a joining machine, and detect the new networks that it is connected to.

Usually the machine has an address on every cluster network. A machine behind a router must name its own networks in the
join request. Such a machine cannot join if etcd uses Quorate's internal addresses, because these are not routable.
"""

from __future__ import annotations

import contextlib
import ipaddress
from collections.abc import Mapping

from quorate.control.execution.names import name_problems
from quorate.core.network.discovery import Interface, network_id, networks_without_heartbeats
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.problems import Problem, error, quote_name


def with_detected_networks(cluster: ClusterSpec, request: EnrolmentRequest) -> EnrolmentRequest:
    """Return the join request, with the machine's address added for each cluster network it omits."""
    found = dict(request.networks)
    for network, prefix in cluster.networks.items():
        for given in request.addresses:
            with contextlib.suppress(ValueError):
                if str(ipaddress.ip_interface(given).network) == prefix:
                    found.setdefault(network, given)
    return replace(request, networks=found)


def network_problems(view: ClusterView, cluster: ClusterSpec, networks: dict[str, str]) -> list[Problem]:
    """Return a problem for every cluster network on which the machine has no free, valid address."""
    problems: list[Problem] = []
    optional = set(networks_without_heartbeats(view)) | set(cluster.client_networks)
    recorded = {known.record.name: known.record.prefixes[0] for known in view.networks.values()}
    prefixes = {**recorded, **cluster.client_networks, **cluster.networks}
    new_addresses = _addresses_on_new_networks(cluster, networks, prefixes)
    for network, prefix in prefixes.items():
        given = networks.get(network)
        if given is None and new_addresses:
            continue  # the machine is in other subnets, and is reached through routers
        if given is None and (network in optional or network not in cluster.networks):
            continue  # if the machine has an address there, the cluster discovers it later
        where, length = f"network.{network}", prefix.partition("/")[2]
        if given is None:
            problems.append(error("network_missing", where=where, network=network, prefix=prefix))
            continue
        try:
            interface = ipaddress.ip_interface(given)
        except ValueError:
            example = f"{ipaddress.ip_network(prefix)[2]}/{length}"
            problems.append(error("network_address_form", where=where, address=quote_name(given), example=example))
            continue
        if "/" not in given and interface.ip in ipaddress.ip_network(prefix):
            problems.append(error("network_address_form", where=where, address=given, example=f"{given}/{length}"))
        elif str(interface.network) != prefix:
            problems.append(error("network_mismatch", where=where, address=given, network=network, prefix=prefix))
        else:
            problems += _address_problems(view, str(interface.ip), where)
    for network in sorted(networks.keys() - prefixes.keys()):
        if network in new_addresses:
            problems += _new_problems(view, network, new_addresses[network], prefixes)
            continue
        known = ", ".join(f"{name} ({prefix})" for name, prefix in prefixes.items())
        problems.append(error("network_unknown", where=f"network.{network}", network=quote_name(network), known=known))
    return problems


def new_networks(view: ClusterView, cluster: ClusterSpec, networks: dict[str, str]) -> tuple[NetworkSpec, ...]:
    """Return a `NetworkSpec` for each subnet of a joining machine that is new to the cluster."""
    recorded = {known.record.name for known in view.networks.values()}
    known = dict.fromkeys((*recorded, *cluster.client_networks, *cluster.networks), "")
    return tuple(
        NetworkSpec(id=network_id(cluster, str(at.network)), name=name, prefixes=(str(at.network),), role="both")
        for name, at in sorted(_addresses_on_new_networks(cluster, networks, known).items())
    )


def _addresses_on_new_networks(
    cluster: ClusterSpec, networks: dict[str, str], known: Mapping[str, str]
) -> dict[str, Interface]:
    """Return a joining machine's addresses on networks that are new to the cluster.

    The result is empty if etcd uses Quorate's internal addresses, which cannot be routed to other subnets.
    """
    if cluster.fabric_prefix:
        return {}
    found = {}
    names = {name.casefold() for name in known}
    for network, given in networks.items():
        with contextlib.suppress(ValueError):
            if network.casefold() not in names:
                found[network] = ipaddress.ip_interface(given)
    return found


def _address_problems(view: ClusterView, address: str, where: str) -> list[Problem]:
    holder = next((k.record for k in view.nodes.values() if address in k.record.addresses.values()), None)
    if holder is None:
        return []
    if holder.node in view.authority.up():
        return [error("address_in_use", where=where, node=holder.name, address=address)]
    return [error("address_of_lost_node", where=where, node=holder.name, address=address)]


def _new_problems(view: ClusterView, network: str, interface: Interface, prefixes: Mapping[str, str]) -> list[Problem]:
    where = f"network.{network}"
    problems = name_problems(network, where)
    for name, prefix in prefixes.items():
        other = ipaddress.ip_network(prefix)
        if other.version == interface.version and other.overlaps(interface.network):
            example = f"{interface.ip}/{prefix.partition('/')[2]}"
            problems.append(
                error("network_overlaps", where=where, address=interface, network=name, prefix=prefix, example=example)
            )
    return problems + _address_problems(view, str(interface.ip), where)

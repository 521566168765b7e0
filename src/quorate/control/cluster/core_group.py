"""Manage the virtual IP and DNS name of the cluster itself.

Both are resources in the core group. The cluster starts this group first, but other groups do not wait for it.
"""

from __future__ import annotations

import ipaddress
import itertools
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.groups.group import create_group, start_group
from quorate.control.groups.resource import fail_resource
from quorate.control.groups.resource_definition import change_resource, create_resource
from quorate.control.groups.resource_maintenance import resource_state_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.core_group import cluster_address
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import CORE_ADDRESS_RESOURCE_ID, CORE_GROUP_ID, ResourceSpec
from quorate.schema.groups import NewGroup
from quorate.schema.resources import NewResource, ResourceChange

CORE_GROUP_NAME: Final = "cluster"
ADDRESS_RESOURCE_NAME: Final = "cluster-address"
NAME_RESOURCE_NAME: Final = "cluster-name"


def change_cluster_address(view: ClusterView, address: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Set or change the virtual IP of the cluster itself. May raise Refused.

    The caller adds the audit record. The address cannot be cleared here: to remove it, stop and delete the group that
    holds it.
    """
    combined, current = TransactionBuilder(view), cluster_address(view)
    done = ChangeResult(id=CORE_GROUP_ID, name=address)
    if address == current:
        return combined.build(replace(done, changed=False))
    if not address:
        raise Refused([error("core_address_in_use", where="address", group=view.groups[CORE_GROUP_ID].record.name)])
    network, problems = _network_of(view, address)
    if network is None:
        raise Refused(problems)
    properties: dict[str, PropertyValue] = {"address": address, "prefix_length": network.prefixlen}
    if CORE_ADDRESS_RESOURCE_ID in view.resources:
        combined.add(
            change_resource(view, CORE_ADDRESS_RESOURCE_ID, ResourceChange(properties=properties), change_context)
        )
        _repoint_dns_names(combined, current, address, change_context)
        spec = combined.view.resources[CORE_ADDRESS_RESOURCE_ID].record
        if not resource_state_problems(combined.view, spec, frozenset({"online", "starting"})):
            restarted = fail_resource(
                combined.view, CORE_ADDRESS_RESOURCE_ID, change_context
            )  # clients can use the address now
            combined.add(restarted)
            return combined.build(replace(done, operation=restarted.result.operation))
        if combined.view.intent(CORE_GROUP_ID).persistent_state:
            combined.add(start_group(combined.view, CORE_GROUP_ID, change_context))
        return combined.build(done)
    if CORE_GROUP_ID not in view.groups:
        group_name = _free_name(CORE_GROUP_NAME, (known.record.name for known in view.groups.values()))
        new_group = NewGroup(name=group_name, properties={"description": "the cluster's own address"})
        combined.add(create_group(view, new_group, replace(change_context, id=CORE_GROUP_ID)))
    resource_name = _free_name(
        ADDRESS_RESOURCE_NAME, (one.name for one in view.resources_of.get(CORE_GROUP_ID, {}).values())
    )
    new_address = NewResource(name=resource_name, group=CORE_GROUP_ID, type="ip_address", properties=properties)
    combined.add(create_resource(combined.view, new_address, replace(change_context, id=CORE_ADDRESS_RESOURCE_ID)))
    combined.add(start_group(combined.view, CORE_GROUP_ID, change_context))
    return combined.build(done)


def add_dns_name(
    view: ClusterView, properties: Mapping[str, PropertyValue], change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Add a Network Name with these properties, which leads to the cluster's virtual IP. May raise Refused."""
    new = NewResource(
        name=NAME_RESOURCE_NAME,
        group=CORE_GROUP_ID,
        type="network_name",
        properties={**properties, "address": cluster_address(view)},
        depends_on=f"[{view.resources[CORE_ADDRESS_RESOURCE_ID].record.name}]",
    )
    return create_resource(view, new, change_context)


def update_dns_names(
    view: ClusterView, previous: str, name: str, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Update the cluster's DNS name resources after the cluster is renamed. May raise Refused.

    A DNS name is changed only if its first label is the `previous` cluster name. The caller adds the audit record.
    """
    combined, published = TransactionBuilder(view), list[str]()
    for spec in _dns_name_resources(view):
        first, dot, domain = str(spec.properties.get("name", "")).partition(".")
        if first.casefold() == previous.casefold():
            published.append(f"{name.lower()}{dot}{domain}")
            wanted = ResourceChange(properties={"name": published[-1]})
            combined.add(change_resource(combined.view, spec.id, wanted, change_context))
    return combined.build(ChangeResult(id=CORE_GROUP_ID, name=", ".join(published), changed=bool(published)))


def _dns_name_resources(view: ClusterView) -> list[ResourceSpec]:
    members = view.resources_of.get(CORE_GROUP_ID, {}).values()
    return sorted((spec for spec in members if spec.type == "network_name"), key=lambda spec: spec.id)


def _repoint_dns_names(
    combined: TransactionBuilder, previous: str, address: str, change_context: ChangeContext
) -> None:
    for spec in _dns_name_resources(combined.view):
        if spec.properties.get("address") == previous:
            wanted = ResourceChange(properties={"address": address})
            combined.add(change_resource(combined.view, spec.id, wanted, change_context))


Network = ipaddress.IPv4Network | ipaddress.IPv6Network


def _network_of(view: ClusterView, address: str) -> tuple[Network | None, list[Problem]]:
    """Return the subnet that contains the address, or None and the problems that make the address unusable."""
    cluster = view.cluster_spec
    found = [prefix for known in view.networks.values() for prefix in known.record.prefixes]
    found += [*cluster.networks.values(), *cluster.client_networks.values()]
    networks = [ipaddress.ip_network(prefix, strict=False) for prefix in dict.fromkeys(found)]
    wanted = ipaddress.ip_address(address)
    for known in view.nodes.values():
        if wanted in map(ipaddress.ip_address, known.record.addresses.values()):
            return None, [error("core_address_of_node", where="address", address=address, node=known.record.name)]
    fitting = next((network for network in networks if wanted in network and _is_host_address(wanted, network)), None)
    if fitting is None:
        names = ", ".join(map(str, networks))
        return None, [error("core_address_elsewhere", where="address", address=quote_name(address), networks=names)]
    return fitting, []


def _is_host_address(address: ipaddress.IPv4Address | ipaddress.IPv6Address, network: Network) -> bool:
    return network.num_addresses <= 2 or address not in {network.network_address, network.broadcast_address}


def _free_name(wanted: str, taken: Iterable[str]) -> str:
    used = {name.casefold() for name in taken}
    numbered = (f"{wanted}-{number}" for number in itertools.count(2))
    return next(name for name in itertools.chain((wanted,), numbered) if name not in used)

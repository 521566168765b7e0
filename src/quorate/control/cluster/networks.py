"""Commands that change or rename networks and network interfaces (behaviours 01 §5, behaviours 05 §6 and §7).

A change is refused if the nodes would lose their last working heartbeat network, or if a network with a virtual IP
would be closed to clients.
"""

from __future__ import annotations

import ipaddress
from typing import Any

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.lookup import find_interface, find_network
from quorate.control.execution.names import name_in_use_error, name_problems, update_name_index
from quorate.core.network.network_state import network_status
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import INTERFACE_SCHEMA, NETWORK_SCHEMA, parse_common_properties
from quorate.model.problems import Problem, Refused, error
from quorate.model.records import Guard, Write, unchanged_guard
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange, RenameRequest


def change_network(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the role, the metric or the description of a network."""
    problems: list[Problem] = []
    spec = find_network(view, name, problems)
    values, more = parse_common_properties(NETWORK_SCHEMA, request.properties, "properties")
    problems += more
    if "metric" in values and values.get("auto_metric") is True:
        problems.append(error("metric_contradiction", where="properties.metric"))
    if spec is None or problems:
        raise Refused(problems)
    if "metric" in values and "auto_metric" not in values:
        values["auto_metric"] = False  # a metric that is set turns auto_metric off (behaviours 01 §5.2)
    wanted = replace(spec, **dict[str, Any](values))
    if wanted == spec:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    problems = _role_change_problems(view, spec, wanted)
    if problems:
        raise Refused(problems)
    change = Transaction(
        guards=_all_guards(view) if wanted.role != spec.role else (_guard(view, spec),),
        writes=(put(keys.SPEC_NETWORK + spec.id, wanted),),
        result=ChangeResult(id=spec.id, name=spec.name),
    )
    return with_audit(change, change_context, "change", "network")


def rename_network(
    view: ClusterView, name: str, request: RenameRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Rename a network, including in the node and cluster records that refer to it."""
    problems: list[Problem] = []
    spec = find_network(view, name, problems)
    problems += name_problems(request.name, "name")
    same = spec is not None and request.name.casefold() == spec.name.casefold()
    if not same and view.find(view.networks, request.name) is not None:
        problems.append(name_in_use_error("network", request.name, "name"))
    if spec is None or problems:
        raise Refused(problems)
    if request.name == spec.name:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    name_guards, name_writes = update_name_index("network", spec.id, spec.name, request.name)
    guards = [_guard(view, spec), *name_guards]
    writes = [put(keys.SPEC_NETWORK + spec.id, replace(spec, name=request.name)), *name_writes]
    _rename_in_nodes(view, spec.name, request.name, guards, writes)
    change = Transaction(tuple(guards), tuple(writes), ChangeResult(id=spec.id, name=request.name))
    return with_audit(change, change_context, "rename", "network", f"it was {spec.name}")


def change_interface(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the description of a network interface. Nodes detect all its other properties themselves."""
    problems: list[Problem] = []
    found = find_interface(view, name, problems)
    values, more = parse_common_properties(INTERFACE_SCHEMA, request.properties, "properties")
    problems += more
    if found is None or problems:
        raise Refused(problems)
    network, interface = found
    descriptions = dict(network.interface_descriptions)
    if "description" in values:
        descriptions[interface.node] = str(values["description"])
    wanted = replace(network, interface_descriptions={node: text for node, text in descriptions.items() if text})
    if wanted == network:
        return no_change(ChangeResult(id=network.id, name=name, changed=False))
    change = Transaction(
        guards=(_guard(view, network),),
        writes=(put(keys.SPEC_NETWORK + network.id, wanted),),
        result=ChangeResult(id=network.id, name=name),
    )
    return with_audit(change, change_context, "change", "interface")


def _role_change_problems(view: ClusterView, spec: NetworkSpec, wanted: NetworkSpec) -> list[Problem]:
    """Return problems if a network's new role bars clients from a virtual IP, or leaves no heartbeat network."""
    problems: list[Problem] = []
    if wanted.role in {"none", "cluster"} and spec.role not in {"none", "cluster"}:
        for resource in virtual_ips_on_network(view, spec):
            problems.append(error("network_in_use", where="properties.role", resource=resource, network=spec.name))
    if spec.carries_heartbeats and not wanted.carries_heartbeats:
        others = [k.record for k in view.networks.values() if k.record.carries_heartbeats and k.record.id != spec.id]
        if not any(network_status(view, other).state == "up" for other in others):
            problems.append(error("network_is_needed", where="properties.role", network=spec.name))
    return problems


def virtual_ips_on_network(view: ClusterView, spec: NetworkSpec) -> tuple[str, ...]:
    """Return the names of the `ip_address` resources that use this network, by address or by name."""
    subnets = [ipaddress.ip_network(prefix) for prefix in spec.prefixes]

    def refers(value: PropertyValue) -> bool:
        if not isinstance(value, str):
            return False
        if value.casefold() == spec.name.casefold():
            return True
        try:
            return any(ipaddress.ip_address(value) in subnet for subnet in subnets)
        except ValueError:
            return value in spec.prefixes

    found = [k.record for k in view.stored_resources.values() if k.record.type == "ip_address"]
    return tuple(
        sorted(
            view.resource_name(r)
            for r in found
            if any(refers(r.properties.get(name)) for name in ("address", "network"))
        )
    )


def _rename_in_nodes(view: ClusterView, old: str, new: str, guards: list[Guard], writes: list[Write]) -> None:

    def renamed(table: dict[str, str]) -> dict[str, str]:
        return {new if name == old else name: value for name, value in table.items()}

    for node, known in sorted(view.nodes.items()):
        if old in known.record.addresses:
            key = f"{keys.SPEC_NODE}{node}"
            guards.append(unchanged_guard(key, known))
            writes.append(put(key, replace(known.record, addresses=renamed(known.record.addresses))))
    cluster = view.cluster
    if cluster is not None and old in {**cluster.record.networks, **cluster.record.client_networks}:
        networks, clients = renamed(cluster.record.networks), renamed(cluster.record.client_networks)
        guards.append(unchanged_guard(keys.SPEC_CLUSTER, cluster))
        writes.append(put(keys.SPEC_CLUSTER, replace(cluster.record, networks=networks, client_networks=clients)))


def _guard(view: ClusterView, spec: NetworkSpec) -> Guard:
    return unchanged_guard(keys.SPEC_NETWORK + spec.id, view.networks[spec.id])


def _all_guards(view: ClusterView) -> tuple[Guard, ...]:
    """Return etcd compares that fail if any network changes, to protect the last heartbeat network from races."""
    return tuple(_guard(view, known.record) for known in view.networks.values())

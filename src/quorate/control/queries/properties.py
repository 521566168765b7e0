"""Show the properties of objects, each with its effective value and that value's source.

This module covers the cluster, nodes, groups, group sets, networks and network interfaces.
`control.queries.resource_properties` covers resources and resource types.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_or_refuse, find_resource
from quorate.control.execution.names import unknown_name_error
from quorate.control.execution.read_context import TypedReadContext, cache_freshness
from quorate.control.execution.wait import WaitOutcome, until_node_drained
from quorate.control.groups.group_sets import list_group_sets
from quorate.control.nodes.join import MAX_NODES
from quorate.control.queries import objects as queries
from quorate.control.queries.heartbeats import heartbeat_interval_views
from quorate.control.queries.networks import list_interfaces, list_networks
from quorate.control.queries.object_properties import EffectiveValues, object_properties
from quorate.control.queries.quorum import show_quorum
from quorate.control.queries.resource_properties import resource_properties, type_properties
from quorate.core.fencing.required_proof import required_proof_level
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.core_group import cluster_address
from quorate.core.view.fault_domains import node_domain_names
from quorate.core.view.reasons import node_name
from quorate.model.base import Value
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.model.kinds import KINDS_BY_NAME, name_of
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import GroupSpec
from quorate.schema.properties import ObjectProperties, PropertyList

_DRAIN_STATUS_BY_OUTCOME: Final[dict[WaitOutcome, str]] = {
    "pending": "draining",
    "done": "completed",
    "failed": "failed",
}


def precompute_properties(context: TypedReadContext, kind: str, name: str) -> dict[str, list[ObjectProperties]]:
    """Compute the properties of groups, resources and resource types in advance, keyed by object kind.

    This is slow in a large cluster, so it can run in a thread on a copy of the cache.
    """
    wanted = _full_name(context.view, kind, name).casefold()
    return {each: find(context, wanted) for each, find in _BULK_KINDS.items() if kind in {"", each}}


def _full_name(view: ClusterView, kind: str, name: str) -> str:
    return view.resource_name(find_or_refuse(find_resource, view, name)) if name and kind == "resource" else name


def list_properties(context: Context, kind: str, name: str, bulk: Mapping[str, list[ObjectProperties]]) -> PropertyList:
    """Return the properties of one object, of all objects of one kind, or of all objects.

    If no object of the given kind exists, return the default properties of that kind. Raises Refused for an unknown
    name. `bulk` holds the precomputed properties of groups, resources and resource types.
    """
    kinds = (kind,) if kind else PROPERTY_SCHEMAS
    view, name = context.view, _full_name(context.view, kind, name)
    found = [made for each in kinds for made in (bulk[each] if each in _BULK_KINDS else _objects(context, each))]
    chosen = [one for one in found if not name or one.name.casefold() == name.casefold()]
    if name and not chosen:
        names = [one.name for one in found]
        names += [one.record.name for one in view.stored_groups.values() if "group" in kinds]
        names += [view.resource_name(one.record) for one in view.stored_resources.values() if "resource" in kinds]
        raise Refused([unknown_name_error(kind or "object", name, names, "name")])
    if kind and not chosen:
        chosen = [object_properties(kind, "", None, {}, {})]
    return PropertyList(as_of=cache_freshness(context), objects=tuple(chosen))


def _objects(context: Context, kind: str) -> list[ObjectProperties]:
    if kind in _OBJECTS:
        return _OBJECTS[kind](context)
    specs = sorted(context.view.specs(KINDS_BY_NAME[kind]).items())
    return [object_properties(kind, name_of(spec), spec, {}, {}) for _, spec in specs]


def _cluster(context: Context) -> list[ObjectProperties]:
    view = context.view
    if view.cluster is None:
        return []
    spec = view.cluster.record
    quorum = show_quorum(context)
    coordinator = view.authority.coordinator
    shown: dict[str, PropertyValue] = {
        "id": spec.id,
        "name": spec.name,
        "address": cluster_address(view),
        "functional_level": spec.functional_level,
        "max_number_of_nodes": MAX_NODES,
        "quorum_type": quorum.model,
        "fix_quorum": quorum.forced,
        "coordinator": node_name(view, coordinator.record.node) if coordinator is not None else "",
        "networks": [f"{name}={prefix}" for name, prefix in sorted(spec.networks.items())],
    }
    return [object_properties("cluster", spec.name, spec, _heartbeats(view, spec), shown)]


def _heartbeats(view: ClusterView, spec: ClusterSpec) -> EffectiveValues:
    """Return the effective value of each unset heartbeat setting, and where that value comes from."""
    made: EffectiveValues = {}
    heartbeat_intervals = {interval.distance: interval for interval in heartbeat_interval_views(view, spec)}
    for distance, interval in heartbeat_intervals.items():
        for name, value in (
            (f"{distance}_delay_ms", interval.heartbeat_ms),
            (f"{distance}_threshold", interval.threshold),
        ):
            if not getattr(spec, name):
                nearest = getattr(spec, name.replace(distance, "same_subnet"))
                made[name] = (value, "cluster" if nearest else "profile")
    return made


def _nodes(context: Context) -> list[ObjectProperties]:
    made = []
    for number, known in sorted(context.view.nodes.items()):
        spec: NodeSpec = known.record
        seen = queries.to_node_view(context, number)
        intent = context.view.node_intent(number)
        shown: dict[str, PropertyValue] = {
            "id": number,
            "name": spec.name,
            "state": seen.state,
            "node_instance_id": seen.incarnation,
            "dynamic_weight": int(spec.votes > 0),
            "node_drain_status": _DRAIN_STATUS_BY_OUTCOME[until_node_drained(number)(context.view)]
            if intent.drain
            else "not initiated",
            "node_drain_target": intent.drain_target if intent.drain and intent.drain_target else -1,
            "node_highest_version": seen.release,
            "node_lowest_version": seen.lowest_release,
            "fault_domain_path": list(node_domain_names(spec)),
            "addresses": [f"{name}={address}" for name, address in sorted(spec.addresses.items())],
        }
        made.append(object_properties("node", spec.name, spec, {}, shown))
    return made


def _groups(context: TypedReadContext, wanted: str) -> list[ObjectProperties]:
    view, made = context.view, []
    for own, known in sorted(view.stored_groups.items(), key=lambda entry: entry[1].record.name.casefold()):
        spec: GroupSpec = known.record
        if wanted and spec.name.casefold() != wanted:
            continue
        seen = queries.to_group_view(view, own)
        assigned = view.assignments.get(own)
        shown: dict[str, PropertyValue] = {
            "id": own,
            "name": spec.name,
            "state": seen.state,
            "owner": seen.owner,
            "persistent_state": view.intent(own).persistent_state,
            "preferred_owners": list(seen.preferred_owners),
            "default_owner": assigned.record.owner if assigned is not None else -1,
            "failovers": seen.failovers,
            "status_information": list(seen.flags),
            "is_core": spec.is_core,
        }
        made.append(object_properties("group", spec.name, spec, _of_group(view, spec), shown))
    return made


def _of_group(view: ClusterView, spec: GroupSpec) -> EffectiveValues:
    made: EffectiveValues = {}
    cluster = view.cluster_spec
    if spec.failover_threshold is None:
        made["failover_threshold"] = (max(len(view.nodes) - 1, 0), "nodes")
    if not spec.preferred_site and cluster.preferred_site:
        made["preferred_site"] = (cluster.preferred_site, "cluster")
    if not spec.anti_affinity_enforced and cluster.cluster_enforced_anti_affinity:
        made["anti_affinity_enforced"] = (True, "cluster")
    wanted = required_proof_level(view, spec.id)
    if wanted != spec.required_proof:
        made["required_proof"] = (wanted, "resources")
    return made


def _sets(context: Context) -> list[ObjectProperties]:
    made = []
    for seen in list_group_sets(context).sets:
        shown: dict[str, PropertyValue] = {
            "id": seen.id,
            "name": seen.name,
            "status_information": "ready" if seen.ready else "not ready",
            "groups": list(seen.groups),
            "depends_on": seen.depends_on,
        }
        made.append(object_properties("set", seen.name, context.view.sets[seen.id].record, {}, shown))
    return made


def _networks(context: Context) -> list[ObjectProperties]:
    made = []
    for seen in list_networks(context).networks:
        spec: NetworkSpec = context.view.networks[seen.id].record
        first, _, length = spec.prefixes[0].partition("/")
        shown: dict[str, PropertyValue] = {
            "id": seen.id,
            "name": seen.name,
            "state": seen.state,
            "address": first,
            "address_mask": length,
            "prefixes": list(seen.prefixes),
            "ipv4_addresses": list(seen.ipv4_addresses),
            "ipv4_prefix_lengths": list(seen.ipv4_prefix_lengths),
            "ipv6_addresses": list(seen.ipv6_addresses),
            "ipv6_prefix_lengths": list(seen.ipv6_prefix_lengths),
            "characteristics": 0,
            "flags": 0,
        }
        automatic: EffectiveValues = {"metric": (seen.metric, "cluster")} if spec.auto_metric else {}
        made.append(object_properties("network", spec.name, spec, automatic, shown))
    return made


class _Described(Value, frozen=True, kw_only=True):
    description: str = ""


def _interfaces(context: Context) -> list[ObjectProperties]:
    made = []
    for seen in list_interfaces(context).interfaces:
        shown: dict[str, PropertyValue] = {
            "id": seen.id,
            "name": seen.name,
            "state": seen.state,
            "node": seen.node,
            "network": seen.network,
            "adapter": seen.adapter,
            "adapter_id": seen.adapter_id,
            "address": seen.address,
            "ipv4_addresses": list(seen.ipv4_addresses),
            "ipv6_addresses": list(seen.ipv6_addresses),
            "dhcp_enabled": 0,
        }
        made.append(object_properties("interface", seen.name, _Described(description=seen.description), {}, shown))
    return made


_BULK_KINDS: dict[str, Callable[[TypedReadContext, str], list[ObjectProperties]]] = {
    "group": _groups,
    "resource": resource_properties,
    "type": lambda context, _: type_properties(context),
}
_OBJECTS: dict[str, Callable[[Context], list[ObjectProperties]]] = {
    "cluster": _cluster,
    "node": _nodes,
    "set": _sets,
    "network": _networks,
    "interface": _interfaces,
}

"""Look up objects by name or id, and report a problem if there is no such object.

Names are case-insensitive. If an object is not found, each function appends a problem to the caller's list and returns
None, so that a command can continue and find all other problems. A command that cannot continue uses `find_or_refuse`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from ipaddress import ip_interface
from typing import Final

from quorate.control.execution.names import ambiguous_name_error, unknown_name_error
from quorate.core.network.network_state import NetworkInterface, network_statuses
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import Value
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.kinds import Kind, name_of
from quorate.model.monitoring.incident import Incident, incident_sort_key
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error, quote_name
from quorate.model.records import Guard, unchanged_guard
from quorate.model.resources.clones import INSTANCE_SEPARATOR, instance_id, strip_instance_suffix
from quorate.model.resources.workload import GroupSpec, ResourceSpec


def find_or_refuse[T](find: Callable[[ClusterView, str, list[Problem]], T | None], view: ClusterView, name: str) -> T:
    """Look up a name with `find`, a function of this module. Raises Refused if there is no such object."""
    problems: list[Problem] = []
    found = find(view, name, problems)
    if found is None:
        raise Refused(problems)
    return found


def find_object[S: Value](view: ClusterView, kind: Kind[S], name: str) -> S:
    """Return the object of this kind that has this name. Raises Refused if there is none."""
    specs = view.specs(kind).values()
    if (found := next((spec for spec in specs if name_of(spec).casefold() == name.casefold()), None)) is None:
        raise Refused([unknown_name_error(kind.noun, name, map(name_of, specs), kind.name)])
    return found


def find_group(view: ClusterView, name: str, problems: list[Problem], where: str = "group") -> GroupSpec | None:
    """Return the group with this name or id, or add a problem and return None. `GROUP@NODE` is not accepted."""
    found = view.stored_groups.get(name)
    spec = found.record if found else view.find(view.stored_groups, name)
    if spec is None and (instance := parse_instance_name(view, name)) is not None:
        problems.append(error("name_of_an_instance", where=where, name=name, stored=instance[0].name))
    elif (
        spec is None and (group := view.cloned_groups.get(name.partition(INSTANCE_SEPARATOR)[0].casefold())) is not None
    ):
        instances = (f"{group.name}{INSTANCE_SEPARATOR}{known.record.name}" for known in view.nodes.values())
        problems.append(unknown_name_error("group", name, instances, where))
    elif spec is None:
        problems.append(unknown_name_error("group", name, [k.record.name for k in view.stored_groups.values()], where))
    return spec


def parse_instance_name(view: ClusterView, name: str) -> tuple[GroupSpec, NodeSpec] | None:
    """Return the cloned group and the node in a name such as `proxy@node2`, or None if either does not exist."""
    own, at, node_part = name.partition(INSTANCE_SEPARATOR)
    group = find_group(view, own, []) if at else None
    node = find_node(view, node_part, []) if group is not None and group.is_cloned else None
    return (group, node) if group is not None and node is not None else None


def find_group_or_instance(view: ClusterView, name: str, problems: list[Problem]) -> GroupSpec | None:
    """Return the group or clone instance with this name or id."""
    if (instance := parse_instance_name(view, name)) is None:
        return find_group(view, name, problems)
    group, node = instance
    if (known := view.groups.get(instance_id(group.id, node.node))) is None:
        problems.append(error("instance_does_not_run", where="group", group=group.name, node=node.name))
    return known.record if known is not None else None


def find_instance_resource(view: ClusterView, name: str, problems: list[Problem]) -> ResourceSpec | None:
    """Return the resource with this name or id. Also accept a clone instance, such as `proxy@node2/haproxy`."""
    if known := view.resources.get(name):
        return known.record
    group_name, _, own = name.rpartition("/")
    if (instance := parse_instance_name(view, group_name)) is None:
        return find_resource(view, name, problems)
    stored = find_resource(view, f"{instance[0].id}/{own}", problems)
    group = find_group_or_instance(view, group_name, problems)
    return view.find_resource(group.id, own) if stored is not None and group is not None else None


def find_resource(
    view: ClusterView, name: str, problems: list[Problem], where: str = "resource"
) -> ResourceSpec | None:
    """Return the resource with this id or `GROUP/NAME`, or the only resource with this name."""
    if known := view.stored_resources.get(name):
        return known.record
    group_name, has_group, own = name.rpartition("/")
    if (instance := parse_instance_name(view, group_name)) is not None:
        problems.append(error("name_of_an_instance", where=where, name=name, stored=f"{instance[0].name}/{own}"))
        return None
    specs = [known.record for known in view.stored_resources.values()]
    found = [spec for spec in specs if spec.name.casefold() == own.casefold()]
    if has_group:
        group = find_group(view, group_name, [])
        found = [spec for spec in found if group is not None and spec.group == group.id]
    if len(found) == 1:
        return found[0]
    if found:
        problems.append(ambiguous_name_error(name, map(view.full_name, found), where))
    elif not has_group and (group := find_group(view, name, [])) is not None:
        members = ", ".join(sorted(map(view.full_name, view.resources_of.get(group.id, {}).values()))) or "none"
        problems.append(error("name_of_a_group", where=where, name=group.name, resources=members))
    else:
        names = map(view.full_name if has_group else view.resource_name, specs)
        problems.append(unknown_name_error("resource", name, names, where))
    return None


MAX_INTEGER_DIGITS: Final = 18


def parse_uint(text: str) -> int | None:
    """Parse a non-negative integer.

    Return None if the text is not one, or has more than `MAX_INTEGER_DIGITS` digits.
    """
    return int(text) if text.isascii() and text.isdigit() and len(text) <= MAX_INTEGER_DIGITS else None


def find_node(view: ClusterView, name: str, problems: list[Problem], where: str = "node") -> NodeSpec | None:
    """Return the node with this name or number."""
    number = parse_uint(name)
    found = view.nodes.get(number) if number is not None else None
    folded = name.casefold()
    named = (known.record for known in view.nodes.values() if known.record.name.casefold() == folded)
    spec = found.record if found else next(named, None)
    if spec is None and not view.nodes:
        problems.append(error("cluster_not_formed"))
    elif spec is None:
        problems.append(unknown_name_error("node", name, [k.record.name for k in view.nodes.values()], where))
    return spec


def find_network(view: ClusterView, name: str, problems: list[Problem], where: str = "network") -> NetworkSpec | None:
    """Return the network with this name, id or subnet."""
    found = view.networks.get(name)
    spec = found.record if found else view.find(view.networks, name)
    spec = spec or next((k.record for k in view.networks.values() if name in k.record.prefixes), None)
    if spec is None:
        problems.append(unknown_name_error("network", name, [k.record.name for k in view.networks.values()], where))
    return spec


LAST_INCIDENT_ALIAS: Final = "last"


def find_incident(
    view: ClusterView, incident: str, problems: list[Problem], where: str = "incident"
) -> Incident | None:
    """Return the incident with this id (`last` means the newest), or add a problem and return None."""
    newest = max(view.incidents, key=incident_sort_key, default="")
    found = view.incidents.get(newest if incident == LAST_INCIDENT_ALIAS else incident)
    if found is None:
        problems.append(error("incident_unknown", where=where, incident=quote_name(incident)))
    return found.record if found is not None else None


def interface_name(view: ClusterView, network: NetworkSpec, interface: NetworkInterface) -> str:
    """Return the name of a network interface, in the form `<node> - <adapter>`.

    If the adapter is not known, the name of the network takes its place.
    """
    adapter = interface.adapter
    name = f"{node_name(view, interface.node)} - {adapter.name if adapter else network.name}"
    subnets = {str(ip_interface(text).network) for text in adapter.addresses} if adapter else set()
    others = (known.record for known in view.networks.values() if known.record.id != network.id)
    # An adapter that is on two networks counts as two network interfaces.
    return f"{name} ({network.name})" if any(subnets & set(other.prefixes) for other in others) else name


def find_interface(
    view: ClusterView, name: str, problems: list[Problem], where: str = "interface"
) -> tuple[NetworkSpec, NetworkInterface] | None:
    """Return the network interface with this name, and the network that it belongs to."""
    known = {
        interface_name(view, network_status.network, interface): (network_status.network, interface)
        for network_status in network_statuses(view)
        for interface in network_status.interfaces
    }
    found = next((pair for entry, pair in known.items() if entry.casefold() == name.casefold()), None)
    if found is None:
        problems.append(unknown_name_error("interface", name, known, where))
    return found


def find_nodes(view: ClusterView, names: Iterable[str], problems: list[Problem], where: str) -> tuple[int, ...]:
    """Return the numbers of the nodes with these names, in the given order and without duplicates."""
    return tuple(dict.fromkeys(node.node for node in find_each(find_node, view, names, problems, where)))


def find_each[T](
    find: Callable[[ClusterView, str, list[Problem], str], T | None],
    view: ClusterView,
    names: Iterable[str],
    problems: list[Problem],
    where: str,
) -> list[T]:
    """Return the objects with these names. `find` looks up one name.

    A request can contain very many unknown names, so the lookup stops after `MAX_REPORTED_PROBLEMS` of them.
    """
    found, unknown = list[T](), list[Problem]()
    for rank, name in enumerate(names):
        if len(unknown) >= MAX_REPORTED_PROBLEMS:
            unknown.append(error("more_problems", more="perhaps more problems"))
            break
        one = find(view, name, unknown, f"{where}.{rank}")
        if one is not None:
            found.append(one)
    problems += unknown
    return found


def guard_group(view: ClusterView, group: str) -> Guard:
    """Return a transaction guard (precondition) that fails if the group's spec has changed.

    Every command that changes a group's resources uses this guard and rewrites the group's spec, so such commands are
    serialized. Otherwise two concurrent commands could create a dependency cycle, or delete a group that still has
    resources.
    """
    known = view.groups.get(group)
    return unchanged_guard(keys.SPEC_GROUP + strip_instance_suffix(group), known)


def guard_desired_state(view: ClusterView, group: str) -> Guard:
    """Return a transaction guard that fails if the group's desired state has changed."""
    known = view.intents.get(group)
    return unchanged_guard(keys.INTENT_GROUP + strip_instance_suffix(group), known)


def duplicate_node_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for every node whose identity two machines claim at the same time."""
    claimed = {
        node
        for reporter in view.authority.up()
        if view.authority.reachable_peers(reporter) is not None
        for node in view.paths[reporter].record.duplicate_nodes
        if node in view.nodes
    }
    return [
        error("node_claimed_twice", where=f"node.{name}", node=name)
        for name in (node_name(view, node) for node in sorted(claimed))
    ]

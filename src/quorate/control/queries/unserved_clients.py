"""Report, for `quorate status`, the groups that are online but may not serve their clients."""

from __future__ import annotations

from ipaddress import ip_address

from quorate.control.execution.group_state import display_status
from quorate.core.failover.maintenance import find_maintenance
from quorate.core.incidents.service_probes import groups_with_failed_probes, unreachable_targets
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, error, warning
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.virtual_ips import virtual_ip
from quorate.model.resources.workload import ResourceSpec
from quorate.model.text.formatting import join_names


def unserved_client_problems(view: ClusterView, wall_s: float) -> list[Problem]:
    """Return a problem for each group that other nodes cannot reach, and each resource that hangs or lacks a port."""
    found = list[Problem]()
    for group in sorted(groups_with_failed_probes(view)):
        for one in unreachable_targets(view, group, wall_s)[:1]:
            name, owner = view.group_name(group), node_name(view, view.assignments[group].record.owner)
            found.append(
                error(
                    "group_unreachable",
                    where=f"group.{name}",
                    group=name,
                    owner=owner,
                    node=node_name(view, one.node),
                    problem=one.failure.problem,
                    resource=view.resource_name(one.target.resource),
                    ignored=_ignored_with(one.target.resource, one.target.port),
                )
            )
    for group, known in view.assignments.items():
        if known.record.phase == "run" and find_maintenance(view, group, known.record.owner, wall_s) is None:
            for spec in view.resources_of.get(group, {}).values():
                found += _process_problems(view, spec, node_name(view, known.record.owner))
            found += _unused_address_warning(view, group, known.record.owner)
    return found


def _unused_address_warning(view: ClusterView, group: str, owner: int) -> list[Problem]:
    """Warn if a group has a virtual IP, but all its ports are open only at addresses that do not move with it."""
    members = view.resources_of.get(group, {}).values()
    addresses = [one for one in members if one.type == "ip_address"]
    if not addresses or any(effective_values(one.properties, str(owner)).get("mode") == "routed" for one in addresses):
        return []  # a routed address is often the target of a redirection
    statuses = [(spec, display_status(view, spec)) for spec in members]
    ports = [(spec, port) for spec, status in statuses for port in status.ports]
    virtual = [virtual_ip(one, owner) for one in addresses]
    if not ports or any(status.working_state != "online" or status.missing_ports for _, status in statuses):
        return []
    if any(ip_address(port.address).is_unspecified or port.address in virtual for _, port in ports):
        return []
    spec, own = ports[0][0], [port for one, port in ports if one is ports[0][0]]
    return [
        warning(
            "virtual_ip_unused",
            where=f"group.{view.group_name(group)}",
            resource=view.resource_name(spec),
            node=node_name(view, owner),
            ports=join_names([one.text for one in own]),
            address=join_names(virtual, "or"),
            ignored=_ignored_with(spec, *(one.port for one in own)),
        )
    ]


def _process_problems(view: ClusterView, spec: ResourceSpec, node: str) -> list[Problem]:
    status, found = display_status(view, spec), list[Problem]()
    if not (status.hang or status.missing_ports) or status.working_state != "online" or status.flags.maintained:
        return []
    name, stored = view.resource_name(spec), view.resources[strip_instance_suffix(spec.id)].record
    if status.hang:
        found.append(error("resource_hangs", where=f"resource.{name}", resource=name, node=node, observed=status.hang))
    if status.missing_ports:
        before = (one for one in status.ports if one.port in status.missing_ports)
        found.append(
            warning(
                "port_missing",
                where=f"resource.{name}",
                resource=view.resource_name(stored),
                node=node,
                ports=join_names([one.text for one in before]),
                previous=node_name(view, status.ports_node),
                ignored=_ignored_with(spec, *status.missing_ports),
            )
        )
    return found


def _ignored_with(spec: ResourceSpec, *ports: int) -> str:
    return ",".join((*spec.ignored_ports, *map(str, ports)))

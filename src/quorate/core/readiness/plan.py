"""Decide which resources a node checks for readiness, and with which inputs."""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import ip_address

from quorate.core.group_run.ports import last_ports
from quorate.core.group_run.probation import known_good_digests
from quorate.core.placement.readiness import could_own, is_online_on, status_on_node
from quorate.core.placement.replicas import healthy_replicas
from quorate.core.readiness.schedule import CheckInputs
from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.clones import instance_id
from quorate.model.resources.dependency import referenced_resources, transitive_closure
from quorate.model.resources.health_check import CommandCheck, parse_health_check
from quorate.model.resources.moving_paths import MOUNT_POINT_PROPERTIES, paths_moving_with
from quorate.model.resources.node_overrides import effective_values, without_overrides
from quorate.model.resources.probation import health_check_digest
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.virtual_ips import VIRTUAL_IP_PROPERTIES, virtual_ip
from quorate.model.resources.workload import TRANSITIONAL_STATES, ResourceSpec


def plan_checks(view: ClusterView, node: int, key: str, groups: Iterable[str]) -> dict[str, CheckInputs]:
    """Return the inputs for each resource of `groups` that `node` could own, by id. `key` names the key of digests."""
    planned = dict[str, CheckInputs]()
    for group in (one for one in groups if one in view.stored_groups and could_own(view, one, node)):
        programs = _proven_check_programs(view, group, node)
        for spec in view.resources_of.get(group, {}).values():
            request = _request(view, spec, node, programs.get(spec.id, ""))
            planned[spec.id] = CheckInputs(request, view.resources[spec.id].revision, key, group)
    return planned


def is_in_transit(view: ClusterView, group: str, node: int) -> bool:
    """Return True if a group is about to start or stop on `node`. A test could then hold its port or its disk."""
    for own in (group, instance_id(group, node)):
        known = view.assignments.get(own)
        if known is None or node not in {known.record.owner, known.record.to}:
            continue
        if known.record.is_moving or view.group_status(known.record) is None:
            return True
    statuses = (status_on_node(view, spec, node) for spec in view.resources_of.get(group, {}).values())
    return any(one is not None and (one.state in TRANSITIONAL_STATES or one.restart_at_s) for one in statuses)


def _request(view: ClusterView, spec: ResourceSpec, node: int, health_check_program: str) -> ReadinessRequest:
    members, is_running = view.resources_of[spec.group], spec.is_replicated or is_online_on(view, spec, node)
    providers = transitive_closure(
        spec.id, lambda own: referenced_resources(members[own].depends_on) if own in members else ()
    )
    waits_for = (members[own] for own in sorted(providers & members.keys() - {spec.id}))
    peers = healthy_replicas(view, spec) - {node} if spec.is_replicated else frozenset[int]()
    owners_node, owners = ("", {}) if is_running else _file_owners(view, spec, node)
    values = effective_values(spec.properties, str(node))
    return ReadinessRequest(
        resource_id=spec.id,
        type=spec.type,
        name=spec.name,
        properties=values,
        secret_names=tuple(sorted(spec.secrets)),
        is_running=is_running,
        waits_for=tuple(
            one.name for one in waits_for if one.type not in VIRTUAL_IP_PROPERTIES and not is_online_on(view, one, node)
        ),
        peers={one.record.name: one.record.fabric_address for own, one in sorted(view.nodes.items()) if own in peers},
        ports=() if is_running else _ports(view, spec, node),
        mount_point=str(values.get(MOUNT_POINT_PROPERTIES.get(spec.type, "")) or ""),
        file_owners=owners,
        file_owners_node=owners_node,
        health_check_program=health_check_program,
        health_check_user=spec.health_check_user,
        config_test=spec.config_test,
        config_paths=spec.config_paths,
        config_paths_excluded=spec.config_paths_excluded,
        has_node_values=without_overrides(spec.properties) != spec.properties,
    )


def _proven_check_programs(view: ClusterView, group: str, node: int) -> dict[str, str]:
    """Return the programs of the group's health checks that have passed on some node, by resource id."""
    checks = ((spec, parse_health_check(spec.health_check)) for spec in view.resources_of.get(group, {}).values())
    commands = [(spec, check.arguments[0]) for spec, check in checks if isinstance(check, CommandCheck)]
    proofs = known_good_digests(view, group) | known_good_digests(view, instance_id(group, node)) if commands else {}
    return {
        spec.id: program
        for spec, program in commands
        for own in (spec.id, instance_id(spec.id, node))
        if any(one.startswith(health_check_digest(spec)) for one in proofs.get(own, ()))
    }


def _ports(view: ClusterView, spec: ResourceSpec, node: int) -> tuple[tuple[str, int], ...]:
    if any(ip_address(address).is_loopback for address in view.nodes[node].record.addresses.values()):
        return ()  # all nodes share one machine, as in a lab, so the owner's ports are taken everywhere
    known = last_ports(view, spec.group).get(spec.id)
    return tuple((one.address, one.port) for one in known.ports) if known is not None else ()


def _file_owners(view: ClusterView, spec: ResourceSpec, node: int) -> tuple[str, dict[str, str]]:
    for other, known in sorted(view.readiness.items()) if spec.type in MOUNT_POINT_PROPERTIES else ():
        result = known.record.resources.get(spec.id)
        if other != node and other in view.nodes and result is not None and result.file_owners:
            return view.nodes[other].record.name, result.file_owners
    return "", {}


def moving_paths(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the mount points and checkpoints of all resources, whose content moves between nodes."""
    return tuple(
        sorted({path for known in view.stored_resources.values() for path in paths_moving_with(known.record, node)})
    )


def absent_paths_and_addresses(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the paths and virtual IPs that `node` lacks, because their resources do not run there."""
    found = set[str]()
    for known in view.stored_resources.values():
        if not is_online_on(view, spec := known.record, node):
            found.update(paths_moving_with(spec, node), [virtual_ip(spec, node)])
    return tuple(sorted(found - {""}))

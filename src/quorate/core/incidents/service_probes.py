"""Decide which nodes probe a group's virtual IP, and when clients count as not served.

The owner's own health check does not pass through the network or the firewall, so other nodes repeat it. A failed probe
is only reported. Nothing is restarted or moved for it.
"""

from __future__ import annotations

import functools
import hashlib
import ipaddress
from collections.abc import Iterator
from typing import Final

from quorate.core.failover.maintenance import find_maintenance
from quorate.core.network.network_state import NetworkStatus, network_statuses
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.monitoring.service_probes import ProbeFailure
from quorate.model.resources.clones import instance_id
from quorate.model.resources.health_check import HttpCheck, TcpCheck, parse_health_check
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.redis_servers import redis_tls_port
from quorate.model.resources.virtual_ips import normal_address, virtual_ip
from quorate.model.resources.workload import Assignment, ResourceSpec, should_be_online

CLIENT_PORTS: Final = {"nfs_share": 2049, "postgresql": 5432, "redis": 6379, "samba_share": 445}
"""The built-in types that declare a port for clients, each with the default of its property `port`."""
PROBERS_PER_GROUP: Final = 2
"""If the second node reaches the group, the fault is at the first one."""


class ProbeTarget(LocalValue):
    """One declared port at one virtual IP."""

    key: str
    """Identifies the resource, the address and the check, on every owner."""
    resource: ResourceSpec
    address: str
    port: int
    url: str = ""
    """The URL of an HTTP check, with its original host. Empty if a TCP connection is enough."""
    dns_name: str = ""
    """If set, the target is valid only if this name resolves to `address`."""


class UnreachableTarget(LocalValue):
    """A target that `node` no longer reaches."""

    target: ProbeTarget
    node: int
    failure: ProbeFailure


def probe_targets(view: ClusterView, assignment: Assignment) -> list[ProbeTarget]:
    """Return the declared ports of a group at its virtual IPs, whatever the state of the group."""
    group = view.stored_groups.get(assignment.group)  # instances share their address with the probing node
    members = view.resources_of.get(assignment.group, {}).values()
    addresses = [address for spec in members if (address := virtual_ip(spec, assignment.owner))]
    if group is None or not addresses:
        return []
    clones = (view.cloned_groups.get(name.casefold()) for name in group.record.needs_instance_of)
    behind = (view.resources_of.get(clone.id, {}).values() for clone in clones if clone is not None)
    servers = (*members, *(spec for specs in behind for spec in specs))
    found = (one for spec in servers for address in addresses for one in _targets(spec, address, assignment.owner))
    return [one for one in found if not one.resource.ignores_port(one.port)]


def _targets(spec: ResourceSpec, address: str, owner: int) -> Iterator[ProbeTarget]:
    key, port = f"{spec.id} {address}", 0
    if isinstance(check := parse_health_check(spec.health_check), HttpCheck | TcpCheck):
        endpoint, url = (check.endpoint, check.url) if isinstance(check, HttpCheck) else (check, "")
        host = endpoint.host.lower()
        named = normal_address("::1" if host == "localhost" else host)
        if named in {"", address} or ipaddress.ip_address(named).is_loopback:
            port = endpoint.port
            yield ProbeTarget(_digest(f"{key} {spec.health_check}"), spec, address, port, url, "" if named else host)
    if spec.type in CLIENT_PORTS:
        values = effective_values(spec.properties, str(owner))
        declared = int(str(values.get("port") or CLIENT_PORTS[spec.type]))
        if spec.type == "redis" and "tls_certificate" in spec.secrets and not values.get("allow_plaintext"):
            declared = redis_tls_port(declared, int(str(values.get("replication_port", 0))))
        if declared != port and normal_address(str(values.get("address", ""))) in {"", address}:
            yield ProbeTarget(_digest(f"{key} {declared}"), spec, address, declared)


def _digest(text: str) -> str:
    return hashlib.blake2s(text.encode(), digest_size=8).hexdigest()


def should_respond(view: ClusterView, assignment: Assignment, target: ProbeTarget, wall_s: float) -> bool:
    """Return True if the owner says that the target works, and no start, move, maintenance or node loss explains it."""
    owner, spec = assignment.owner, target.resource
    if not view.owner_is_up(assignment) or view.authority.members[owner].record.suspicion is not None:
        return False
    server = spec.id if spec.group == assignment.group else instance_id(spec.id, owner)
    members = view.resources_of[assignment.group]
    needed = {server, *(own for own, one in members.items() if virtual_ip(one, owner) == target.address)}
    if not needed <= view.resources.keys():
        return False
    for resource in (
        view.resources[own].record for own in needed.union(own for own in members if members[own].critical)
    ):
        known, intent = view.assignments[resource.group].record, view.intent(resource.group)
        report = view.group_status(known) if known.phase == "run" else None
        status = report.resources.get(resource.id) if report is not None else None
        if status is not None and status.is_spare and resource.id not in needed:
            continue
        if status is None or status.state != "online":
            return False
        check = status.flags.check
        has_passed = not resource.health_check or (check is not None and check.has_passed)
        is_starting = not has_passed if resource.id == server else status.awaits_check
        is_maintained = status.flags.maintained or find_maintenance(view, resource.group, owner, wall_s) is not None
        if is_starting or is_maintained or not should_be_online(resource, intent):
            return False
    return True


def probing_nodes(view: ClusterView, networks: tuple[NetworkStatus, ...], owner: int, address: str) -> list[int]:
    """Return the nodes that probe a virtual IP of `owner`.

    If other nodes are on the subnet of the address, only those whose interface works are eligible.
    """
    attached = {
        one.node: one.state
        for status in networks
        if any(_is_in(address, prefix) for prefix in status.network.prefixes)
        for one in status.interfaces
        if one.node != owner
    }
    nodes = [node for node in view.authority.up() if node != owner and (not attached or attached.get(node) == "up")]
    return sorted(nodes, key=lambda node: _digest(f"{address} {node}"))[:PROBERS_PER_GROUP]


@functools.lru_cache(maxsize=4096)
def _is_in(address: str, subnet: str) -> bool:
    return ipaddress.ip_address(address) in ipaddress.ip_network(subnet, strict=False)


def source_subnet(view: ClusterView, node: int, source: str) -> str:
    """Return the subnet of one of a node's addresses; the address itself if the node has not reported it."""
    adapters = known.record.adapters if (known := view.adapters.get(node)) is not None else ()
    own = (text for adapter in adapters for text in adapter.addresses if text.partition("/")[0] == source)
    return _subnet(next(own, source))


@functools.lru_cache(maxsize=256)
def _subnet(address: str) -> str:
    return str(ipaddress.ip_interface(address).network)


def has_passed_from(view: ClusterView, key: str, subnet: str) -> bool:
    """Return True if a probe has passed on any node of this subnet. From other subnets, it may never have worked."""
    return any(known.record.passed_from.get(key) == subnet for known in view.service_probes.values())


def groups_with_failed_probes(view: ClusterView) -> set[str]:
    """Return the groups for which a node has reported a failure, which may be outdated."""
    return {one.group for known in view.service_probes.values() for one in known.record.failures.values()}


def unreachable_targets(view: ClusterView, group: str, wall_s: float) -> list[UnreachableTarget]:
    """Return the targets of a group that should respond, but that no probing node reaches any more."""
    if group not in view.assignments or group not in groups_with_failed_probes(view):
        return []
    assignment, networks, found = view.assignments[group].record, network_statuses(view), []
    for target in probe_targets(view, assignment):
        failed, is_reached = [], False
        for node in view.service_probes.keys() & probing_nodes(view, networks, assignment.owner, target.address):
            report, member = view.service_probes[node].record, view.authority.members[node].record
            failure = report.failures.get(target.key) if report.incarnation == member.incarnation else None
            if failure is not None and failure.number == assignment.number:
                failed.append(UnreachableTarget(target, node, failure))
            else:
                is_reached = is_reached or target.key in report.passed_from
        if failed and not is_reached and should_respond(view, assignment, target, wall_s):
            found.append(min(failed, key=lambda one: one.node))
    return found

"""Propose the node names and networks for `quorate cluster create`, from measurements of the machines."""

from __future__ import annotations

import ipaddress
import string
from collections.abc import Mapping

from quorate.core.validation.measurements import Measurements, machine_location
from quorate.core.validation.networks import common_networks
from quorate.model.base import LocalValue
from quorate.model.problems import Problem, Refused, error, quote_name


class ProposedNode(LocalValue):
    """A machine that would become a node of the proposed cluster."""

    machine: str
    name: str
    is_node: bool
    """True if an earlier run has made the machine a node of this cluster."""


class ClusterProposal(LocalValue):
    """What `cluster create` would create. The first node creates the cluster, and the others join it."""

    nodes: tuple[ProposedNode, ...]
    networks: Mapping[str, str]
    """The address of the first node on each network between the nodes, with its prefix length."""
    client_networks: Mapping[str, str]


def propose_cluster(
    cluster: str, measured: Measurements, networks: Mapping[str, str], client_networks: Mapping[str, str]
) -> ClusterProposal:
    """Propose the nodes and networks of a new cluster. Raise `Refused` if the machines cannot form one.

    All machines must have responded. `networks` and `client_networks` map names to the subnets that the user has
    chosen. If `networks` is empty, all remaining subnets that connect all machines are proposed.
    """
    machines = measured.machines
    problems = other_cluster_problems(cluster, measured)
    found = (
        ProposedNode(machine, machines[machine].host_name.partition(".")[0], bool(machines[machine].cluster))
        for machine in measured.logins
    )
    nodes = tuple(sorted(found, key=lambda node: not node.is_node))
    first = nodes[0].machine
    common = shared_subnets(measured, first)
    for_clients, for_nodes = (
        _resolve_subnets(client_networks, common, problems),
        _resolve_subnets(networks, common, problems),
    )
    if not networks:
        broken = {path.network for path in measured.paths if not path.received or path.blocked_ports}
        broken |= {network for _, _, network in measured.fabric_failures}
        usable = [subnet for subnet in common if subnet not in {*broken, *for_clients.values()}]
        # Temporary IPv6 addresses come and go, and a second subnet on the same cable adds no safety.
        usable = [subnet for subnet in usable if ":" not in subnet] or usable
        names = (name for name in string.ascii_lowercase if name not in for_clients)
        for_nodes = dict(zip(names, usable, strict=False))
        if not usable and not nodes[0].is_node:
            problems.append(error("validation_no_common_network", machines=", ".join(machines)))
    if problems:
        raise Refused(problems)
    own_addresses = (
        {name: f"{common[subnet]}/{subnet.partition('/')[2]}" for name, subnet in subnets.items()}
        for subnets in (for_nodes, for_clients)
    )
    return ClusterProposal(nodes, *own_addresses)


def other_cluster_problems(cluster: str, measured: Measurements) -> list[Problem]:
    """Return an error for each machine that is a node of a cluster with another name."""
    return [
        error("machine_in_other_cluster", where=machine_location(machine), machine=machine, cluster=facts.cluster)
        for machine, facts in measured.machines.items()
        if facts.cluster not in {"", cluster}
    ]


def shared_subnets(measured: Measurements, machine: str) -> dict[str, str]:
    """Return the address of `machine` in each subnet that all machines have."""
    machines = measured.machines
    if len(machines) == 1:
        own = (ipaddress.ip_interface(f"{one.address}/{one.prefix_length}") for one in machines[machine].addresses)
        return {str(one.network): str(one.ip) for one in own if one.network.num_addresses > 1}
    return {subnet: at[machine] for subnet, at in common_networks(machines).items() if at.keys() == machines.keys()}


def _resolve_subnets(given: Mapping[str, str], common: Mapping[str, str], problems: list[Problem]) -> dict[str, str]:
    found = {}
    for name, text in given.items():
        try:
            subnet = str(ipaddress.ip_interface(text).network)
        except ValueError:
            subnet = ""
        if subnet in common:
            found[name] = subnet
        else:
            known = ", ".join(common) or "none"
            problems.append(error("subnet_not_common", where=f"network.{name}", given=quote_name(text), known=known))
    return found

"""Choose a fabric prefix that no machine uses, and judge the connections between fabric addresses."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from ipaddress import IPv4Network, IPv6Network, ip_network

from quorate.core.validation.measurements import Measurements, machine_location
from quorate.model.base import replace
from quorate.model.cluster.fabric_ranges import FABRIC_RANGES
from quorate.model.problems import Problem, Severity, error, quote_name, warning


def choose_fabric_prefix(seed: str, claimed: Iterable[str]) -> IPv4Network | None:
    """Return a /24 that overlaps none of the subnets `claimed`, or None. Different seeds spread over the range."""
    taken = [ip_network(one) for one in claimed]
    start = int.from_bytes(hashlib.sha256(seed.encode()).digest()[:2], "big")
    for space in FABRIC_RANGES:
        if any(one.overlaps(space) and one.prefixlen <= space.prefixlen for one in taken):
            continue
        count = space.num_addresses >> 8
        for step in range(count):
            prefix = IPv4Network((int(space.network_address) + ((start + step) % count << 8), 24))
            if not any(prefix.overlaps(one) for one in taken):
                return prefix
    return None


def fabric_prefix_problems(given: str, networks: Mapping[str, IPv4Network | IPv6Network]) -> list[Problem]:
    """Return why the subnet `given` cannot be the fabric prefix of a cluster that has `networks`, by name."""
    where = "fabric_prefix"
    try:
        prefix = IPv4Network(given)
    except ValueError as problem:
        return [error("fabric_prefix_form", where=where, given=quote_name(given), problem=problem)]
    problems = [
        error("fabric_overlaps", where=where, prefix=prefix, network=quote_name(network), subnet=subnet)
        for network, subnet in networks.items()
        if prefix.overlaps(subnet)
    ]
    return problems + ([error("fabric_too_small", where=where, prefix=prefix)] if prefix.num_addresses < 8 else [])


def fabric_problems(measured: Measurements) -> list[Problem]:
    """Return one problem for each machine and network on which etcd's ports are closed only for fabric addresses."""
    working = [path for path in measured.paths if path.received and not path.blocked_ports]
    failures = [(path, measured.fabric_failures.get((path.sender, path.receiver, path.network))) for path in working]
    connected = {(path.sender, path.receiver) for path, failure in failures if not failure}
    found: dict[tuple[str, str], Problem] = {}
    for path, failure in failures:
        known, is_needed = found.get((path.receiver, path.network)), (path.sender, path.receiver) not in connected
        if failure and (known is None or (is_needed and known.severity is Severity.WARNING)):
            problem = error(
                "validation_fabric_blocked",
                where=machine_location(path.receiver),
                sender=path.sender,
                machine=path.receiver,
                network=path.network,
                failure=failure,
                prefix=measured.fabric_prefix,
            )
            found[path.receiver, path.network] = problem if is_needed else replace(problem, severity=Severity.WARNING)
    untried = (
        warning("validation_fabric_not_tried", where=machine_location(machine), machine=machine, why=why)
        for machine, why in measured.fabric_not_tried.items()
    )
    return [*found.values(), *untried]

"""Check the networks of the machines: common subnets, addresses, blocked ports, packet loss, latency and MTU.

A subnet that passes no traffic is only a warning if another subnet connects the machines. It may be a host-local
network, such as a container bridge.
"""

from __future__ import annotations

import ipaddress
from collections import defaultdict
from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from typing import Final

from quorate.core.authority.timings import PROFILES
from quorate.core.validation.fabric import fabric_problems
from quorate.core.validation.measurements import Measurements, build_check_result, join_names, machine_location
from quorate.model.base import replace
from quorate.model.problems import Problem, Severity, error, warning
from quorate.model.text.formatting import pluralize
from quorate.schema.validation import MachineAddress, MachineInventory, NetworkMeasurement, ValidationCheck

MAX_PACKET_LOSS: Final = 0.02


def _subnet(address: MachineAddress) -> str:
    interface = ipaddress.ip_interface(f"{address.address}/{address.prefix_length}")
    return str(interface.network) if interface.network.num_addresses > 1 else ""


def common_networks(machines: Mapping[str, MachineInventory]) -> dict[str, dict[str, str]]:
    """Return the subnets in which several machines have an address, each with the addresses by machine.

    A subnet in which two machines have the same address is omitted, because it is host-local, like a container bridge.
    """
    found: defaultdict[str, dict[str, str]] = defaultdict(dict)
    for machine, facts in machines.items():
        for address in facts.addresses:
            if subnet := _subnet(address):
                found[subnet].setdefault(machine, address.address)
    return {
        subnet: addresses
        for subnet, addresses in found.items()
        if len(addresses) > 1 and len(set(addresses.values())) == len(addresses)
    }


def check_networks(measured: Measurements) -> ValidationCheck:
    """Check the IP addresses of the machines, and the connectivity between them."""
    problems = _local_address_problems(measured)
    if not (measured.paths or _should_have_paths(measured)):
        return build_check_result("networks", "the networks to other machines are not checked", problems)
    working = sorted({path.network for path in measured.paths if _works(path)})
    if not working:
        problems.append(error("validation_no_common_network", machines=join_names(measured.machines)))
    if len(working) == 1 and not measured.has_only_nodes:
        problems.append(warning("validation_one_network", network=working[0]))
    problems += _blocked_ports(measured) + fabric_problems(measured)
    problems += _path_quality_problems(measured.paths)
    trips = [path.round_trip_us for path in measured.paths if path.round_trip_us >= 0]
    longest = f"; the longest round trip is {max(trips) / 1000:.2f} ms" if trips else ""
    networks = f": {', '.join(working)}" if working else ""
    return build_check_result(
        "networks", f"{pluralize(len(working), 'network')} between the machines{networks}{longest}", problems
    )


def _should_have_paths(measured: Measurements) -> bool:
    if measured.has_only_nodes:
        return len(measured.machines) > 1
    free = [machine for machine, facts in measured.machines.items() if not facts.cluster]
    return len(free) > (0 if measured.joining else 1)


def _local_address_problems(measured: Measurements) -> list[Problem]:
    problems: list[Problem] = []
    for machine, facts in measured.machines.items():
        for one in facts.addresses:
            if one.used_by:
                problems.append(
                    error(
                        "validation_address_twice",
                        where=machine_location(machine),
                        machine=machine,
                        address=one.address,
                        hardware=one.used_by,
                        interface=one.interface,
                    )
                )
        if strict := join_names(one.interface for one in facts.addresses if one.strict_source_check):
            problems.append(
                warning(
                    "validation_strict_source_check",
                    where=machine_location(machine),
                    machine=machine,
                    interfaces=strict,
                )
            )
    return problems


def _works(path: NetworkMeasurement) -> bool:
    return path.received > 0 and not path.blocked_ports


def _blocked_ports(measured: Measurements) -> list[Problem]:
    """Return a problem for each blocked port. Skip this check if all machines are already cluster nodes."""
    if measured.has_only_nodes:
        return []
    connected = {(path.sender, path.receiver) for path in measured.paths if _works(path)}
    networks: defaultdict[str, list[NetworkMeasurement]] = defaultdict(list)
    for path in measured.paths:
        networks[path.network].append(path)
    problems: list[Problem] = []
    for network, paths in networks.items():
        is_needed = any((path.sender, path.receiver) not in connected for path in paths)
        if not is_needed and all(path.received == 0 for path in paths):
            machines = join_names(path.sender for path in paths)
            problems.append(warning("validation_network_down", network=network, machines=machines))
        else:
            problems += _blocked_port_problems(network, [path for path in paths if path.blocked_ports], connected)
    return problems


def _blocked_port_problems(
    network: str, paths: Iterable[NetworkMeasurement], connected: AbstractSet[tuple[str, str]]
) -> list[Problem]:
    senders: defaultdict[tuple[str, tuple[str, ...], bool], list[str]] = defaultdict(list)
    for path in paths:
        has_other_path = (path.sender, path.receiver) in connected
        senders[path.receiver, path.blocked_ports, has_other_path].append(path.sender)
    problems: list[Problem] = []
    for (receiver, ports, has_other_path), names in senders.items():
        problem = error(
            "validation_ports_blocked",
            where=machine_location(receiver),
            machine=receiver,
            senders=join_names(names),
            network=network,
            family="ip6" if ":" in network else "ip",
            ports=", ".join(ports),
        )
        problems.append(replace(problem, severity=Severity.WARNING) if has_other_path else problem)
    return problems


def _path_quality_problems(paths: Iterable[NetworkMeasurement]) -> list[Problem]:
    problems: list[Problem] = []
    limit_us = round(PROFILES["default"].store_heartbeat_s * 1e6)
    slowest: NetworkMeasurement | None = None
    for path in paths:
        if path.received == 0:
            continue
        where = machine_location(path.receiver)
        sender, receiver, network = path.sender, path.receiver, path.network
        if (lost := path.sent - path.received) > max(1, MAX_PACKET_LOSS * path.sent):
            problems.append(
                warning(
                    "validation_packets_lost",
                    where=where,
                    sender=sender,
                    receiver=receiver,
                    network=network,
                    lost=lost,
                    sent=path.sent,
                )
            )
        if not path.large_arrive:
            problems.append(
                error(
                    "validation_large_packets_lost",
                    where=where,
                    sender=sender,
                    receiver=receiver,
                    network=network,
                    size=path.large_bytes,
                )
            )
        if path.round_trip_us > (slowest.round_trip_us if slowest is not None else limit_us):
            slowest = path
    if slowest is not None:  # the remedy is the same for all paths
        problems.append(
            warning(
                "validation_round_trip_long",
                where=machine_location(slowest.receiver),
                sender=slowest.sender,
                receiver=slowest.receiver,
                network=slowest.network,
                time_ms=round(slowest.round_trip_us / 1000),
                limit_ms=limit_us // 1000,
            )
        )
    return problems

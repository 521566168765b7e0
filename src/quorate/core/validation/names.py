"""Check that the machines have unique host names, and can resolve each other's names.

Quorate itself uses only IP addresses, but users and their applications rely on host names.
"""

from __future__ import annotations

import ipaddress
from collections import defaultdict
from collections.abc import Iterable, Mapping

from quorate.core.validation.measurements import Measurements, build_check_result, join_names, machine_location
from quorate.model.problems import Problem, error, warning
from quorate.schema.validation import ValidationCheck


def check_host_names(measured: Measurements) -> ValidationCheck:
    """Check the host names and machine ids, and to which addresses the names resolve."""
    problems: list[Problem] = []
    for host_name, machines in _duplicates({name: facts.host_name for name, facts in measured.machines.items()}):
        problems.append(error("validation_host_name_twice", host_name=host_name, machines=join_names(machines)))
    for _, machines in _duplicates({name: facts.machine_id for name, facts in measured.machines.items()}):
        problems.append(warning("validation_machine_id_twice", machines=join_names(machines)))
    for machine, facts in measured.machines.items():
        if loopback := [address for address in facts.own_name_addresses if _is_loopback(address)]:
            problems.append(
                warning(
                    "validation_name_is_loopback",
                    where=machine_location(machine),
                    machine=machine,
                    host_name=facts.host_name,
                    address=loopback[0],
                )
            )
    for machine, found in measured.names.items():
        if wrong := [
            host_name for other, host_name in _others(measured, machine) if _resolves_wrongly(measured, other, found)
        ]:
            problems.append(
                warning(
                    "validation_names_not_found",
                    where=machine_location(machine),
                    machine=machine,
                    names=join_names(wrong),
                )
            )
    host_names = join_names(facts.host_name for facts in measured.machines.values())
    return build_check_result("names", f"host names: {host_names}", problems)


def _duplicates(values: dict[str, str]) -> Iterable[tuple[str, list[str]]]:
    having: defaultdict[str, list[str]] = defaultdict(list)
    for machine, value in values.items():
        having[value].append(machine)
    return [(value, machines) for value, machines in having.items() if value and len(machines) > 1]


def _others(measured: Measurements, machine: str) -> list[tuple[str, str]]:
    return [(other, facts.host_name) for other, facts in measured.machines.items() if other != machine]


def _resolves_wrongly(measured: Measurements, machine: str, found: Mapping[str, tuple[str, ...]]) -> bool:
    facts = measured.machines[machine]
    return not set(found.get(facts.host_name, ())) & {one.address for one in facts.addresses}


def _is_loopback(address: str) -> bool:
    return ipaddress.ip_address(address).is_loopback

"""Check that all machines respond, and that they have the same software."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Callable
from typing import Final

from quorate.core.validation.measurements import Measurements, build_check_result, join_names, machine_location
from quorate.model.base import replace
from quorate.model.problems import Problem, error, warning
from quorate.model.text.formatting import pluralize
from quorate.schema.validation import MachineInventory, ValidationCheck

_SSH_REMEDIES: Final = {
    "Host key verification failed": "log in once by hand, and check the key of the machine",
    "Permission denied (": "allow your key there: ssh-copy-id {login}",
    "Could not resolve hostname": "correct the name, or give the address of the machine",
    "Connection refused": "start the ssh server there: systemctl start ssh",
    "password is required": "let this user run sudo without a password, or log in as root",
    "not found": "install the missing program there",
}


def _ssh_remedy(why: str, login: str) -> str:
    found = (step for error_text, step in _SSH_REMEDIES.items() if error_text in why)
    return next(found, "check that the machine is on, and has the package").format(login=shlex.quote(login))


def check_reachability(measured: Measurements) -> ValidationCheck:
    """Check that every machine has responded, that none is a node of another cluster, and that new ones may join."""
    problems = [
        warning("validation_node_unreachable", where=machine_location(machine), node=machine)
        if measured.cluster and machine not in measured.joining
        else error(
            "validation_machine_unreachable",
            where=machine_location(machine),
            machine=machine,
            problem=why,
            step=_ssh_remedy(why, measured.logins.get(machine, machine)),
            login=measured.logins.get(machine, machine),
        )
        for machine, why in measured.unreachable.items()
    ]
    problems += [
        warning("validation_machine_is_node", where=machine_location(machine), machine=machine, cluster=facts.cluster)
        for machine, facts in measured.machines.items()
        if facts.cluster != ("" if machine in measured.joining else measured.cluster)
    ]
    problems += [
        replace(one, where=machine_location(machine)) for machine, why in measured.joining.items() for one in why
    ]
    total = len(measured.machines) + len(measured.unreachable)
    found = f"{len(measured.machines)} of {pluralize(total, 'machine')} responded"
    if asked := measured.joining.keys() & measured.machines.keys():
        accepted = join_names(machine for machine in asked if not measured.joining[machine])
        found += f"; cluster {measured.cluster} would accept {accepted or 'no new machine'}"
    return build_check_result("machines", found, problems)


def check_software(measured: Measurements) -> ValidationCheck:
    """Check that each machine has the software that a node needs, and that all have the same versions."""
    problems = [
        replace(problem, where=machine_location(machine))
        for machine, facts in measured.machines.items()
        for problem in facts.problems
    ]
    found = []
    for program, versions in {
        "Quorate": _machines_by_version(measured, lambda facts: facts.quorate),
        "etcd": _machines_by_version(measured, lambda facts: facts.etcd),
        "Python": _machines_by_version(measured, lambda facts: facts.python),
        "Linux": _machines_by_version(measured, lambda facts: facts.kernel),
    }.items():
        summary = "; ".join(f"{version} on {join_names(machines)}" for version, machines in versions.items())
        found.append(f"{program} {next(iter(versions)) if len(versions) == 1 else summary}")
        if len(versions) > 1:
            problems.append(warning("validation_versions_differ", program=program, versions=summary))
    return build_check_result("software", ", ".join(found), [*problems, *_missing_programs(measured)])


def _machines_by_version(measured: Measurements, version: Callable[[MachineInventory], str]) -> dict[str, list[str]]:
    found: defaultdict[str, list[str]] = defaultdict(list)
    for machine, facts in measured.machines.items():
        found[version(facts) or "missing"].append(machine)
    return found


def _missing_programs(measured: Measurements) -> list[Problem]:
    having: defaultdict[str, set[str]] = defaultdict(set)
    for machine, facts in measured.machines.items():
        for program in facts.programs:
            having[program].add(machine)
    return [
        warning(
            "validation_program_missing",
            program=program,
            missing=join_names(measured.machines.keys() - machines),
            machines=join_names(machines),
        )
        for program, machines in sorted(having.items())
        if len(machines) < len(measured.machines)
    ]

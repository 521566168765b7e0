"""Define the measurements of a validation, and the helpers that build the results of checks."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TypeAlias

from quorate.model.base import LocalValue
from quorate.model.problems import Problem, has_errors
from quorate.schema.validation import (
    CheckResult,
    LockTrial,
    MachineFacts,
    MeasuredPath,
    ReservationTrial,
    ValidationCheck,
)


class Measurements(LocalValue):
    """What was measured on the machines, and between them. All mappings have the names of machines as keys."""

    machines: Mapping[str, MachineFacts]
    """The data collected from each machine that has responded."""
    silent: Mapping[str, str] = {}
    """The machines that have not responded, each with the reason."""
    clocks_s: Mapping[str, float] = {}
    """By how many seconds the clock of each machine is ahead of that of the calling machine."""
    names: Mapping[str, Mapping[str, tuple[str, ...]]] = {}
    """For each machine: the addresses to which it resolves the host names of all machines."""
    paths: tuple[MeasuredPath, ...] = ()
    """The measured paths. Empty if only one machine is checked."""
    locks: Mapping[str, Mapping[str, LockTrial]] = {}
    """For each machine and shared directory: the result of its attempt to take the lock that the first machine
    holds."""
    reservations: Mapping[str, Mapping[str, ReservationTrial]] | None = None
    """For each machine and shared disk: the result of its attempt to reserve it. None if no attempt was made."""
    storage: Mapping[str, str] = {}
    """The shared directories and disks that all machines outside a cluster must check. For the quorum disk of a
    running cluster, the value is the key of the node that has reserved it."""
    logins: Mapping[str, str] = {}
    """The ssh destination of each machine, such as root@n1."""
    cluster: str = ""
    """The name of the cluster that runs on these machines. Empty: none."""
    cluster_problems: tuple[Problem, ...] = ()
    """The current problems of this cluster."""
    votes: int = 0
    """The number of votes in this cluster."""
    joining: Mapping[str, tuple[Problem, ...]] = {}
    """The machines that want to join this cluster, each with everything that would prevent this. All other machines are
    its nodes."""

    @property
    def has_only_nodes(self) -> bool:
        """Return True if all machines are nodes of a running cluster."""
        return self.cluster != "" and not self.joining


Check: TypeAlias = Callable[[Measurements], ValidationCheck]


def check_result(area: str, found: str, problems: Sequence[Problem] = ()) -> ValidationCheck:
    """Build the result of a check that ran."""
    result: CheckResult = "failed" if has_errors(problems) else "warning" if problems else "passed"
    return ValidationCheck(area=area, result=result, found=found, problems=tuple(problems))


def where_of(machine: str) -> str:
    """Return the `where` of a problem that concerns one machine."""
    return f"node.{machine}"


def join_names(names: Iterable[str]) -> str:
    """Return names as a sorted, comma-separated list without duplicates."""
    return ", ".join(sorted(set(names)))

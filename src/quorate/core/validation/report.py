"""Run all checks on the measurements, and build the report of a validation."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.validation.clocks import check_clocks
from quorate.core.validation.measurements import CheckFunction, Measurements, machine_location
from quorate.core.validation.names import check_host_names
from quorate.core.validation.networks import check_networks
from quorate.core.validation.quorum import check_cluster_problems, check_quorum
from quorate.core.validation.software import check_reachability, check_software
from quorate.core.validation.storage import check_storage
from quorate.model.base import replace
from quorate.model.problems import Severity
from quorate.schema.validation import ValidatedMachine, ValidationCheck, ValidationReport, ValidationStatus

VALIDATION_CHECKS: Final[tuple[CheckFunction, ...]] = (
    check_reachability,
    check_software,
    check_clocks,
    check_host_names,
    check_networks,
    check_storage,
    check_quorum,
    check_cluster_problems,
)


def build_report(measured: Measurements, at: str) -> ValidationReport:
    """Run all validation checks on the measurements, and return the report with the timestamp `at`."""
    checks = tuple(check(measured) for check in VALIDATION_CHECKS)
    if not measured.machines:
        missing = (replace(one, result="not_run", found="no machine has responded", problems=()) for one in checks[1:])
        checks = (checks[0], *missing)
    status = _status(checks)
    machines = (
        *(
            ValidatedMachine(
                name=name,
                status=int(_status(checks, machine_location(name))),
                clock_ahead_s=round(measured.clocks_s.get(name, 0.0), 3),
                facts=facts,
            )
            for name, facts in measured.machines.items()
        ),
        *(ValidatedMachine(name=name, status=0) for name in measured.unreachable),
    )
    return ValidationReport(
        at=at,
        cluster=measured.cluster,
        status=int(status),
        successful=not status & (ValidationStatus.HAS_UNSELECTED_TESTS | ValidationStatus.HAS_FAILURES),
        machines=tuple(sorted(machines, key=lambda machine: machine.name)),
        checks=checks,
        paths=measured.paths,
    )


def _status(checks: Iterable[ValidationCheck], where: str = "") -> ValidationStatus:
    status = ValidationStatus.COMPLETED
    for check in checks:
        severities = {problem.severity for problem in check.problems if not where or problem.where == where}
        status |= ValidationStatus.HAS_FAILURES if Severity.ERROR in severities else 0
        status |= ValidationStatus.HAS_WARNINGS if Severity.WARNING in severities else 0
        status |= ValidationStatus.HAS_UNSELECTED_TESTS if check.result == "not_run" else 0
        status |= ValidationStatus.HAS_INAPPLICABLE_TESTS if check.result == "not_applicable" else 0
    return status

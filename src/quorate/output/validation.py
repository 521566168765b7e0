"""Formats a validation report."""

from __future__ import annotations

from quorate.model.problems import Problem, Severity
from quorate.model.text.formatting import humanize_identifier, pluralize
from quorate.output.page import Page, Section, Table
from quorate.schema.validation import ValidatedMachine, ValidationReport, ValidationStatus


def validation_page(report: ValidationReport) -> Page:
    """Return a page with the result, the machines, the checks, and all problems with their remedies."""
    checks = tuple((check.area, humanize_identifier(check.result), check.found) for check in report.checks)
    machines = tuple((machine.name, machine_result(machine)) for machine in report.machines)
    return Page(
        (
            Section(details=(("result", overall_result(report)), ("at", report.at))),
            Section(table=Table(("machine", "result"), machines)),
            Section(table=Table(("check", "result", "found"), checks)),
            *map(_section, report_problems(report)),
        )
    )


def report_problems(report: ValidationReport) -> list[Problem]:
    """Return all problems of a report, the errors first."""
    found = [problem for check in report.checks for problem in check.problems]
    return sorted(found, key=lambda problem: problem.severity is Severity.WARNING)


def overall_result(report: ValidationReport) -> str:
    """Return the result of the whole validation as a sentence."""
    severities = [problem.severity for problem in report_problems(report)]
    errors, warnings = severities.count(Severity.ERROR), severities.count(Severity.WARNING)
    found = " and ".join(pluralize(count, noun) for count, noun in ((errors, "error"), (warnings, "warning")) if count)
    return f"{'failed' if errors else 'passed'}{f', with {found}' if found else ''}"


def machine_result(machine: ValidatedMachine) -> str:
    """Return a machine's validation result as text, such as `passed, with warnings`."""
    if not machine.status:
        return "no response"
    if machine.status & ValidationStatus.HAS_FAILURES:
        return "failed"
    return "passed, with warnings" if machine.status & ValidationStatus.HAS_WARNINGS else "passed"


def _section(problem: Problem) -> Section:
    where = f" at {problem.where}" if problem.where else ""
    heading = f"{problem.severity.value}: {problem.what} [{problem.code}{where}]"
    return Section(heading, sentences=(problem.remedy,) if problem.remedy else ())

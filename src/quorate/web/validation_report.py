"""Renders a validation report as one self-contained, printable HTML file."""

from __future__ import annotations

from quorate.output.validation import machine_result, overall_result, report_problems
from quorate.schema.validation import ValidationReport
from quorate.web.templating import create_environment


def report_as_html(report: ValidationReport) -> str:
    """Return the report as a complete HTML document."""
    return (
        create_environment()
        .get_template("validation.html")
        .render(
            report=report,
            result=overall_result(report),
            machine_result=machine_result,
            problems=report_problems(report),
        )
    )

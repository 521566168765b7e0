"""Preflight check results, shown next to each setting in the wizard that creates a service."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from quorate.model.base import LocalValue
from quorate.model.text.formatting import capitalize_sentence, join_names
from quorate.schema.preflight import PreflightCheckView, ResourcePreflightResponse


class PreflightFinding(LocalValue):
    """The result of one preflight check of a setting."""

    what: str
    passed: bool
    failing_nodes: tuple[str, ...] = ()
    """The nodes that fail the check while others pass, so that they can be excluded."""


class PreflightFindings(LocalValue):
    """The results of the preflight checks for all settings of a new service."""

    checks: tuple[PreflightCheckView, ...] = ()
    unresponsive_nodes: tuple[str, ...] = ()
    """The nodes that timed out."""

    def for_setting(self, setting: str) -> tuple[PreflightFinding, ...]:
        """Return one setting's failed checks. If all its checks passed, return one finding that summarizes them."""
        about = [check for check in self.checks if check.property == setting]
        if failures := [check for check in about if not check.passed]:
            return tuple(map(_finding, failures))
        what = ". ".join(capitalize_sentence(check.what) for check in about)
        return (PreflightFinding(what, passed=True),) if about else ()

    @property
    def failures(self) -> tuple[PreflightFinding, ...]:
        """Return all failed checks."""
        return tuple(_finding(check) for check in self.checks if not check.passed)

    def unresolved(self, nodes: Collection[str]) -> str:
        """Describe the preflight checks that failed or timed out on `nodes`. Return "" if there are none."""
        failures = [check.what for check in self.checks if not check.passed and set(check.failed_on) & set(nodes)]
        if unresponsive_nodes := [node for node in self.unresponsive_nodes if node in nodes]:
            failures.append(f"it is not known if the service can run on {join_names(unresponsive_nodes)}")
        return " ".join(f"{capitalize_sentence(what)}." for what in failures)


def combine_preflight_results(responses: Iterable[ResourcePreflightResponse]) -> PreflightFindings:
    """Combine the preflight responses for all resources of a service."""
    heard = tuple(responses)
    silent = dict.fromkeys(node for response in heard for node in response.unreachable)
    checks = tuple(check for answer in heard for check in answer.checks if check.passed_on or check.failed_on)
    return PreflightFindings(checks, tuple(silent))


def _finding(check: PreflightCheckView) -> PreflightFinding:
    can_exclude = bool(check.passed_on) and not check.is_shared
    return PreflightFinding(check.what, passed=False, failing_nodes=check.failed_on if can_exclude else ())

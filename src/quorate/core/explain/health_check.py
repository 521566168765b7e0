"""Describe the result of a resource's health check, and its consequences."""

from __future__ import annotations

import re
import shlex

from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, warning
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.health_check import HealthCheckResult
from quorate.model.resources.probation import health_check_digest
from quorate.model.resources.workload import ResourceSpec, ResourceStatus


def health_check_result(spec: ResourceSpec, status: ResourceStatus) -> HealthCheckResult | None:
    """Return the result of the resource's current health check; None if the owner has not reported one."""
    result = status.flags.check
    return result if result is not None and result.check_id == health_check_digest(spec) else None


def describe_check_state(spec: ResourceSpec, status: ResourceStatus) -> str:
    """Return the state of a resource's health check as a phrase such as "passes", or "" if there is none."""
    result = health_check_result(spec, status)
    if not spec.health_check:
        return ""
    if result is None:
        return "has not been tried since the start" if status.state == "online" else ""
    if result.state == "passing":
        return "passes"
    if not status.check_is_proven:
        return f"has never passed, so it only warns: {result.problem}"
    return f"fails: {result.problem}" if result.has_passed else f"has not passed since the start: {result.problem}"


def failing_check_remedy(view: ClusterView, spec: ResourceSpec, status: ResourceStatus) -> str:
    """Return advice for the administrator on how to fix a health check that has never passed."""
    name = view.resource_name(
        view.resources[strip_instance_suffix(spec.id)].record
    )  # all instances have the same settings
    command, result = f"quorate resource set {shlex.quote(name)}", health_check_result(spec, status)
    if result is not None and result.problem.startswith(f"user {spec.health_check_user}: "):
        return f"create the user on every node, or choose another one: {command} --health-check-user USER"
    return f"if the resource works, correct the check: {command} --health-check CHECK"


def health_check_warnings(view: ClusterView, spec: ResourceSpec, status: ResourceStatus) -> list[Problem]:
    """Return a warning if the health check of an online resource has never passed, and its last attempt failed."""
    result = health_check_result(spec, status)
    if result is None or result.state == "passing" or status.check_is_proven:
        return []
    return [
        warning(
            "health_check_never_passed",
            where=f"resource.{view.resource_name(spec)}",
            resource=view.resource_name(spec),
            check=spec.health_check,
            problem=result.problem,
            steps=failing_check_remedy(view, spec, status),
        )
    ]


def stale_check_warnings(view: ClusterView, before: ResourceSpec, after: ResourceSpec) -> list[Problem]:
    """Return a warning for each health check that still contains the old value of a changed resource property."""
    specs = (after if known.record.id == after.id else known.record for known in view.stored_resources.values())
    old = {value for value in before.properties.values() if isinstance(value, str) and re.search(r"[./:]", value)}
    return [
        warning("health_check_names_old_value", where="properties", resource=view.resource_name(spec), value=value)
        for spec in specs
        for value in sorted(old)
        if value not in after.properties.values()
        and re.search(rf"(?<![\w.]){re.escape(value)}(?![\w.])", spec.health_check)
    ]

"""Parse dependency expressions into resource ids, and validate them.

A resource can depend only on resources of its own group. Dependencies and start order must not form a cycle.
`model.resources.dependency` defines the syntax.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import pairwise

from quorate.control.execution.group_state import resource_status
from quorate.control.execution.lookup import find_resource
from quorate.control.execution.names import unknown_name_error
from quorate.control.rules.base import Plan
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, build_capped_problems, error
from quorate.model.resources.dependency import (
    DependencyExpression,
    find_cycle,
    format_dependency,
    parse_dependency,
    referenced_resources,
)
from quorate.model.resources.workload import ResourceSpec


def resolve_dependency(
    view: ClusterView, text: str, group: str, resource: str, resource_name: str, problems: list[Problem]
) -> DependencyExpression:
    """Parse a dependency expression, and return it with ids instead of names.

    Adds a problem for every syntax error, and for every name that is unknown or from another group.
    """
    written, faults = parse_dependency(text)
    problems += faults
    members = view.resources_of.get(group, {})
    by_name = _ids_by_name(view, members.values()) | {resource_name.casefold(): resource}

    def describe(entry: str) -> Problem:
        elsewhere = find_resource(view, entry, [])
        if elsewhere is not None:
            return error("dependency_in_other_group", where="depends_on", resource=view.resource_name(elsewhere))
        names = [member.name for member in members.values() if member.id != resource]
        return unknown_name_error("resource", entry, names, "depends_on")

    problems += build_capped_problems(
        [entry for entry in referenced_resources(written) if entry.casefold() not in by_name], describe
    )
    return tuple(tuple(by_name[e.casefold()] for e in part if e.casefold() in by_name) for part in written)


def _ids_by_name(view: ClusterView, members: Iterable[ResourceSpec]) -> dict[str, str]:
    return {name.casefold(): one.id for one in members for name in (one.name, view.full_name(one), one.id)}


def resolve_starts_after(
    view: ClusterView, names: tuple[str, ...], group: str, resource: str, problems: list[Problem]
) -> tuple[str, ...]:
    """Resolve the resource names in a `starts_after` list to ids.

    Append an error to `problems` for each name that is not another resource of the same group.
    """
    members = [member for member in view.resources_of.get(group, {}).values() if member.id != resource]
    by_name = _ids_by_name(view, members)
    known = [member.name for member in members]
    problems += build_capped_problems(
        [entry for entry in names if entry.casefold() not in by_name],
        lambda entry: unknown_name_error("resource", entry, known, "starts_after"),
    )
    return tuple(dict.fromkeys(by_name[entry.casefold()] for entry in names if entry.casefold() in by_name))


def resource_cycle_problems(plan: Plan, spec: ResourceSpec) -> Iterator[Problem]:
    """Refuse a cycle of dependencies and start order through this resource. It is reported once."""
    members = plan.wanted.resources_of[spec.group]

    def find() -> list[str]:
        return list(
            find_cycle({m.id: (*referenced_resources(m.depends_on), *m.starts_after) for m in members.values()})
        )

    cycle = plan.once(("cycle of resources", spec.group), find)
    if spec.id in cycle:
        path = " → ".join(members[entry].name for entry in cycle)
        is_order = any(later in members[at].starts_after for at, later in pairwise(cycle))
        cycle.clear()
        yield error("circular_dependency", where="starts_after" if is_order else "depends_on", path=path)


def online_dependency_problems(
    view: ClusterView, spec: ResourceSpec, expression: DependencyExpression
) -> list[Problem]:
    """Return an error if the resource is online or starting, but its new dependencies `expression` are not met."""
    if resource_status(view, spec).state not in {"online", "starting"}:
        return []
    members = view.resources_of.get(spec.group, {})
    missing = [
        part
        for part in expression
        if part and not any(e in members and resource_status(view, members[e]).state == "online" for e in part)
    ]
    if not missing:
        return []
    text = format_dependency(tuple(missing), lambda entry: members[entry].name if entry in members else entry)
    return [error("new_dependency_offline", where="depends_on", resource=view.resource_name(spec), dependency=text)]

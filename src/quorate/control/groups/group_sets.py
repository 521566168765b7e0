"""Commands for group sets and for dependencies between groups.

`core.group_run.start_order` decides when a group starts.
"""

from __future__ import annotations

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
)
from quorate.control.execution.lookup import find_each, find_group, find_or_refuse
from quorate.control.execution.names import unknown_name_error
from quorate.control.execution.read_context import ReadContext
from quorate.control.planner import change_object, with_properties
from quorate.control.rules.groups import group_or_set_name
from quorate.core.group_run.start_order import StartOrder
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.common_properties import GROUP_SET_SCHEMA
from quorate.model.problems import Problem, Refused, build_capped_problems
from quorate.model.resources.dependency import (
    DependencyExpression,
    format_dependency,
    parse_dependency,
    referenced_resources,
)
from quorate.model.resources.workload import GroupSetSpec
from quorate.schema.changes import PropertyChange
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetList, GroupSetRequest, GroupSetView


def _set_view(context: ReadContext, spec: GroupSetSpec) -> GroupSetView:
    view = context.view
    return GroupSetView(
        id=spec.id,
        name=spec.name,
        groups=tuple(view.groups[group].record.name for group in spec.groups if group in view.groups),
        depends_on=format_dependency(spec.depends_on, lambda entry: group_or_set_name(view, entry)),
        is_global=spec.is_global,
        startup_setting=spec.startup_setting,
        startup_count=spec.startup_count,
        needed=StartOrder.required_count(spec, len([group for group in spec.groups if group in view.groups])),
        startup_delay_s=spec.startup_delay_s,
        ready=StartOrder(view, context.wall_time_s()).is_set_ready(spec),
        description=spec.description,
    )


def list_group_sets(context: ReadContext) -> GroupSetList:
    """Return all group sets, sorted by name."""
    specs = sorted((known.record for known in context.view.sets.values()), key=lambda one: one.name.casefold())
    return GroupSetList(sets=tuple(_set_view(context, spec) for spec in specs))


def show_group_set(context: ReadContext, name: str) -> GroupSetView:
    """Return one group set. Raises Refused if there is no such group set."""
    return _set_view(context, find_or_refuse(find_group_set, context.view, name))


def find_group_set(view: ClusterView, name: str, problems: list[Problem], where: str = "set") -> GroupSetSpec | None:
    """Return the group set with this name or id."""
    found = view.sets.get(name)
    spec = found.record if found else view.find(view.sets, name)
    if spec is None:
        problems.append(
            unknown_name_error("group set", name, [known.record.name for known in view.sets.values()], where)
        )
    return spec


def create_group_set(
    view: ClusterView, request: GroupSetRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Create a group set from the given groups and settings."""
    problems = list[Problem]()
    spec = requested_group_set(view, GroupSetSpec(id=change_context.id, name=request.name), request, problems)
    return change_object(view, None, spec, change_context, "create", problems=problems)


def change_group_set(
    view: ClusterView, name: str, request: GroupSetRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the given fields of a group set. The name of a group set never changes."""
    spec, problems = find_or_refuse(find_group_set, view, name), list[Problem]()
    changed = requested_group_set(view, spec, request, problems)
    return change_object(view, spec, changed, change_context, "set", problems=problems)


def delete_group_set(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a group set, but keep its groups. Refuse if a group or another group set depends on the set."""
    return change_object(view, find_or_refuse(find_group_set, view, name), None, change_context, "delete")


def change_group_set_properties(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set common properties of a group set."""
    spec, problems = find_or_refuse(find_group_set, view, name), list[Problem]()
    changed = with_properties(spec, request.properties, problems)
    return change_object(view, spec, changed, change_context, "set", problems=problems)


def set_group_dependency(
    view: ClusterView, name: str, request: GroupDependencyRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set the groups and group sets that must be ready before a group starts."""
    problems: list[Problem] = []
    spec, expression = find_group(view, name, problems), resolve_group_dependency(view, request.depends_on, problems)
    if spec is None:
        raise Refused(problems)
    changed = replace(spec, depends_on=expression)
    return change_object(view, spec, changed, change_context, "set-dependency", problems=problems)


def resolve_group_dependency(view: ClusterView, text: str, problems: list[Problem]) -> DependencyExpression:
    """Parse what a group waits for, and return it with ids. Add the faults to `problems`."""
    specs = (known.record for table in (view.stored_groups, view.sets) for known in table.values())
    return _resolve_expression(text, {spec.name.casefold(): spec.id for spec in specs}, problems) if text else ()


def requested_group_set(
    view: ClusterView, spec: GroupSetSpec, request: GroupSetRequest, problems: list[Problem]
) -> GroupSetSpec:
    """Return the record that a request asks for, and add the faults of the request to `problems`."""
    given = {d.name: value for d in GROUP_SET_SCHEMA.settable if (value := getattr(request, d.name)) is not None}
    spec = with_properties(spec, given, problems)
    if request.groups is not None:
        found = find_each(find_group, view, request.groups, problems, "groups")
        spec = replace(spec, groups=tuple(dict.fromkeys(group.id for group in found)))
    if request.depends_on is not None:
        known = {k.record.name.casefold(): k.record.id for k in view.sets.values()} | {spec.name.casefold(): spec.id}
        spec = replace(spec, depends_on=_resolve_expression(request.depends_on, known, problems))
    return spec


def _resolve_expression(text: str, known: dict[str, str], problems: list[Problem]) -> DependencyExpression:
    written, faults = parse_dependency(text)
    problems += faults
    unknown = [entry for entry in referenced_resources(written) if entry.casefold() not in known]
    problems += build_capped_problems(
        unknown, lambda entry: unknown_name_error("group or set", entry, known, "depends_on")
    )
    return tuple(tuple(known[e.casefold()] for e in part if e.casefold() in known) for part in written)

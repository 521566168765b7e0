"""Commands for group sets and for dependencies between groups (behaviours 03 §13).

A group can belong to only one group set. Groups and group sets must not wait for each other in a cycle.
`core.group_run.start_order` decides when a group starts.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.lookup import find_each, find_group, find_or_refuse, guard_group
from quorate.control.execution.names import name_in_use_error, name_problems, unknown_name_error
from quorate.control.execution.read_context import ReadContext
from quorate.core.group_run.start_order import StartOrder
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.common_properties import GROUP_SET_SCHEMA, parse_common_properties, to_record_fields
from quorate.model.problems import Problem, Refused, build_capped_problems, error
from quorate.model.records import Put, unchanged_guard
from quorate.model.resources.dependency import (
    DependencyExpression,
    find_cycle,
    format_dependency,
    parse_dependency,
    referenced_resources,
)
from quorate.model.resources.workload import CORE_GROUP_ID, GroupSetSpec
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


def group_or_set_name(view: ClusterView, entry: str) -> str:
    """Return the name of the group or group set with this id, or the id itself if there is none."""
    found = view.sets.get(entry) or view.groups.get(entry)
    return found.record.name if found is not None else entry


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
    problems = name_problems(request.name, "name")
    if view.find(view.sets, request.name) is not None:
        problems.append(name_in_use_error("group set", request.name, "name"))
    spec = _apply_request(view, GroupSetSpec(id=change_context.id, name=request.name), request, problems)
    if problems:
        raise Refused(problems)
    key, name_key = keys.SPEC_GROUP_SET + spec.id, keys.name_index_key("set", spec.name)
    change = Transaction(
        (unchanged_guard(key, None), unchanged_guard(name_key, None)),
        (put(key, spec), Put(name_key, spec.id.encode())),
        ChangeResult(id=spec.id, name=spec.name),
    )
    return with_audit(change, change_context, "create", "set")


def change_group_set(
    view: ClusterView, name: str, request: GroupSetRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the given fields of a group set. The name of a group set never changes."""
    spec = find_or_refuse(find_group_set, view, name)
    problems: list[Problem] = []
    changed = _apply_request(view, spec, request, problems)
    if problems:
        raise Refused(problems)
    return _write_set(view, spec, changed, change_context)


def _write_set(
    view: ClusterView, spec: GroupSetSpec, changed: GroupSetSpec, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    if changed == spec:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    key = keys.SPEC_GROUP_SET + spec.id
    change = Transaction(
        (unchanged_guard(key, view.sets[spec.id]),), (put(key, changed),), ChangeResult(id=spec.id, name=spec.name)
    )
    return with_audit(change, change_context, "set", "set")


def change_group_set_properties(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set common properties of a group set."""
    problems: list[Problem] = []
    spec = find_group_set(view, name, problems)
    values, faults = parse_common_properties(GROUP_SET_SCHEMA, request.properties, "properties")
    if spec is None or problems + faults:
        raise Refused([*problems, *faults])
    return _write_set(view, spec, replace(spec, **to_record_fields(GROUP_SET_SCHEMA, values)), change_context)


def delete_group_set(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a group set, but keep its groups. Refuse if a group or another group set depends on the set."""
    spec = find_or_refuse(find_group_set, view, name)
    waiting = [
        known.record.name
        for table in (view.sets, view.groups)
        for known in table.values()
        if spec.id in referenced_resources(known.record.depends_on)
    ]
    if waiting:
        raise Refused([error("set_in_use", where="set", set=spec.name, dependents=", ".join(sorted(waiting)))])
    key = keys.SPEC_GROUP_SET + spec.id
    change = Transaction(
        (unchanged_guard(key, view.sets[spec.id]),),
        (delete(key), delete(keys.name_index_key("set", spec.name))),
        ChangeResult(id=spec.id, name=spec.name),
    )
    return with_audit(change, change_context, "delete", "set")


def set_group_dependency(
    view: ClusterView, name: str, request: GroupDependencyRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set the groups and group sets that must be ready before a group starts."""
    problems: list[Problem] = []
    spec = find_group(view, name, problems)
    known = {k.record.name.casefold(): k.record.id for k in view.stored_groups.values()}
    known |= {k.record.name.casefold(): k.record.id for k in view.sets.values()}
    expression = _resolve_expression(request.depends_on, known, problems)
    problems += _core_group_problems(view, referenced_resources(expression), "depends_on")
    if spec is not None and spec.id == CORE_GROUP_ID and expression:
        problems.append(error("core_group_waits", where="depends_on", group=spec.name))
    if spec is not None:
        problems += group_cycle_problems(view, {spec.id: expression}, {})
    if spec is None or problems:
        raise Refused(problems)
    if expression == spec.depends_on:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    key = keys.SPEC_GROUP + spec.id
    written = (put(key, replace(spec, depends_on=expression)),)
    change = Transaction((guard_group(view, spec.id),), written, ChangeResult(id=spec.id, name=spec.name))
    return with_audit(change, change_context, "set-dependency", "group")


def _apply_request(
    view: ClusterView, spec: GroupSetSpec, request: GroupSetRequest, problems: list[Problem]
) -> GroupSetSpec:
    given = {d.name: value for d in GROUP_SET_SCHEMA.settable if (value := getattr(request, d.name)) is not None}
    values, faults = parse_common_properties(GROUP_SET_SCHEMA, given, "")
    problems += faults
    groups, expression = spec.groups, spec.depends_on
    if request.groups is not None:
        found = find_each(find_group, view, request.groups, problems, "groups")
        groups = tuple(dict.fromkeys(group.id for group in found))
        problems += _core_group_problems(view, groups, "groups")
        for other in (k.record for k in view.sets.values() if k.record.id != spec.id):
            for group in set(groups) & set(other.groups):
                name = view.groups[group].record.name
                problems.append(error("group_in_other_set", where="groups", group=name, set=other.name))
    if request.depends_on is not None:
        known = {k.record.name.casefold(): k.record.id for k in view.sets.values()} | {spec.name.casefold(): spec.id}
        expression = _resolve_expression(request.depends_on, known, problems)
    problems += group_cycle_problems(view, {spec.id: expression}, {spec.id: groups})
    if faults:
        return spec
    return replace(spec, groups=groups, depends_on=expression, **to_record_fields(GROUP_SET_SCHEMA, values))


def _core_group_problems(view: ClusterView, groups: Iterable[str], where: str) -> list[Problem]:
    """Return an error if `groups` includes the group with the cluster's virtual IP. Nothing may depend on it."""
    if CORE_GROUP_ID not in groups:
        return []
    return [error("core_group_awaited", where=where, group=view.groups[CORE_GROUP_ID].record.name)]


def _resolve_expression(text: str, known: dict[str, str], problems: list[Problem]) -> DependencyExpression:
    written, faults = parse_dependency(text)
    problems += faults
    unknown = [entry for entry in referenced_resources(written) if entry.casefold() not in known]
    problems += build_capped_problems(
        unknown, lambda entry: unknown_name_error("group or set", entry, known, "depends_on")
    )
    return tuple(tuple(known[e.casefold()] for e in part if e.casefold() in known) for part in written)


def group_cycle_problems(
    view: ClusterView, changed: dict[str, DependencyExpression], members: dict[str, tuple[str, ...]]
) -> list[Problem]:
    """Return a problem if a group or group set would wait for itself, directly or through others."""
    edges: dict[str, set[str]] = {}
    sets = {key: known.record for key, known in view.sets.items()}
    for group, spec in ((key, known.record) for key, known in view.stored_groups.items()):
        edges.setdefault(group, set()).update(referenced_resources(changed.get(group, spec.depends_on)))
    for own in sets.keys() | members.keys():
        inside = members.get(own, sets[own].groups if own in sets else ())
        waits = referenced_resources(changed.get(own, sets[own].depends_on if own in sets else ()))
        edges.setdefault(own, set()).update(inside)  # a group set is ready only when its groups are ready
        for group in inside:
            edges.setdefault(group, set()).update(waits)
    edges |= {own: edges.get(own, set()) | set(referenced_resources(expression)) for own, expression in changed.items()}
    cycle = find_cycle(edges)
    if not cycle:
        return []
    path = " → ".join(group_or_set_name(view, entry) for entry in cycle)
    return [error("circular_dependency", where="depends_on", path=path)]

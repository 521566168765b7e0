"""Add or remove a single dependency of a resource, and query dependencies.

`control.groups.resource_definition` validates the resulting dependency expression.
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.group_state import display_status, resource_status
from quorate.control.execution.lookup import find_group, find_or_refuse, find_resource
from quorate.control.execution.read_context import ReadContext
from quorate.control.groups.resource_definition import change_resource
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.dependency import DependencyExpression, format_dependency, referenced_resources
from quorate.model.resources.workload import ResourceSpec, display_state
from quorate.schema.dependencies import (
    DependencyRequest,
    DependencyResponse,
    DependencyView,
    GroupDependencies,
    OfflineImpactView,
    UnaffectedResource,
)
from quorate.schema.resources import ResourceChange


def add_dependency(
    view: ClusterView, name: str, request: DependencyRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Add one resource to the dependencies of another."""
    spec, other = _both(view, name, request.on)
    if other.id in referenced_resources(spec.depends_on):
        raise Refused(
            [error("dependency_already_exists", where="on", resource=view.resource_name(spec), on=other.name)]
        )
    wanted = format_dependency((*spec.depends_on, (other.id,)))
    return change_resource(view, spec.id, ResourceChange(depends_on=wanted), change_context)


def remove_dependency(
    view: ClusterView, name: str, request: DependencyRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Remove one resource from the dependency expression of the resource `name`."""
    spec, other = _both(view, name, request.on)
    if other.id not in referenced_resources(spec.depends_on):
        raise Refused([error("dependency_not_found", where="on", resource=view.resource_name(spec), on=other.name)])
    parts = (tuple(entry for entry in part if entry != other.id) for part in spec.depends_on)
    left: DependencyExpression = tuple(part for part in parts if part)
    return change_resource(view, spec.id, ResourceChange(depends_on=format_dependency(left)), change_context)


def check_new_dependency(view: ClusterView, name: str, on: str, change_context: ChangeContext) -> DependencyResponse:
    """Check whether a dependency could be added now, without adding it. Raises Refused if a name is unknown."""
    spec, other = _both(view, name, on)
    try:
        add_dependency(view, spec.id, DependencyRequest(on=other.id), change_context)
    except Refused as refused:
        return DependencyResponse(
            resource=view.resource_name(spec), on=other.name, possible=False, problems=refused.problems
        )
    return DependencyResponse(resource=view.resource_name(spec), on=other.name, possible=True)


def show_dependencies(context: ReadContext, name: str) -> DependencyView:
    """Return a resource's direct dependencies and dependents. Raises Refused if there is no such resource."""
    return _view(context.view, find_or_refuse(find_resource, context.view, name))


def group_dependencies(context: ReadContext, name: str) -> GroupDependencies:
    """Return the dependencies of every resource of a group. Raises Refused if there is no such group."""
    view, spec = context.view, find_or_refuse(find_group, context.view, name)
    members = sorted(view.resources_of.get(spec.id, {}).values(), key=lambda member: member.name.casefold())
    return GroupDependencies(group=spec.name, resources=tuple(_view(view, member) for member in members))


def show_offline_impact(context: ReadContext, name: str) -> OfflineImpactView:
    """Return which resources would go offline if this resource went offline.

    Raises Refused if there is no such resource.
    """
    view, spec = context.view, find_or_refuse(find_resource, context.view, name)
    members = view.resources_of.get(spec.group, {})
    online = frozenset(own for own, member in members.items() if resource_status(view, member).state == "online")
    assumed = spec.id not in online
    found = _offline_impact_of(members, frozenset(members) if assumed else online, spec.id)
    return OfflineImpactView(
        resource=spec.name,
        group=view.groups[spec.group].record.name,
        assumed=assumed,
        goes_offline=tuple(members[own].name for own in found.goes_offline),
        unaffected=tuple(
            UnaffectedResource(resource=members[own].name, by=tuple(members[entry].name for entry in by))
            for own, by in found.unaffected.items()
        ),
    )


def _both(view: ClusterView, name: str, on: str) -> tuple[ResourceSpec, ResourceSpec]:
    problems: list[Problem] = []
    spec = find_resource(view, name, problems)
    other = (view.find_resource(spec.group, on) if spec is not None else None) or find_resource(
        view, on, problems, "on"
    )
    if spec is None or other is None:
        raise Refused(problems)
    return spec, other


def _view(view: ClusterView, spec: ResourceSpec) -> DependencyView:
    members = view.resources_of.get(spec.group, {})

    def title(own: str) -> str:
        return members[own].name if own in members else own

    users = (member.name for member in members.values() if spec.id in referenced_resources(member.depends_on))
    return DependencyView(
        resource=spec.name,
        group=view.groups[spec.group].record.name,
        expression=format_dependency(spec.depends_on, title),
        expression_by_id=format_dependency(spec.depends_on),
        depends_on=tuple(title(own) for own in referenced_resources(spec.depends_on)),
        provides_for=tuple(sorted(users, key=str.casefold)),
        starts_after=tuple(sorted((title(own) for own in spec.starts_after), key=str.casefold)),
        parts=tuple(tuple(title(own) for own in part) for part in spec.depends_on),
        state=display_state(display_status(view, spec).working_state),
    )


# Find which dependent resources go offline with a resource, and which stay online thanks to "or" dependencies. The
# result applies while the resource is offline, whether or not it will be restarted.
class _OfflineImpact(LocalValue):
    """The effect on dependent resources if one resource goes offline.

    `goes_offline` has the ids of the resources that stop, in stop order. `unaffected` maps each dependent that stays
    online to the alternative dependencies that it still has.
    """

    goes_offline: tuple[str, ...]
    unaffected: dict[str, tuple[str, ...]]


def _offline_impact_of(members: Mapping[str, ResourceSpec], online: frozenset[str], resource: str) -> _OfflineImpact:
    left = set(online) - {resource}
    rounds: list[list[str]] = []
    while fallen := {m for m in left if any(not left & set(part) for part in members[m].depends_on)}:
        rounds.append(sorted(fallen, key=lambda own: members[own].name.casefold()))
        left -= fallen
    away = {resource, *(own for one in rounds for own in one)}
    unaffected = {
        own: tuple(entry for part in members[own].depends_on if away & set(part) for entry in part if entry in left)
        for own in sorted(left, key=lambda own: members[own].name.casefold())
        if any(away & set(part) for part in members[own].depends_on)
    }
    return _OfflineImpact(tuple(own for one in reversed(rounds) for own in one), unaffected)

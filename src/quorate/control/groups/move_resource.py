"""Move a resource to another group, with all resources that are linked to it.

Resources that are linked by a dependency or by start order must be in one group, so they move together. All of them
must be offline, because the move would otherwise stop them.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.lookup import find_group, find_resource
from quorate.control.planner import change_object
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.kinds import key_of
from quorate.model.problems import Problem, Refused
from quorate.model.resources.dependency import referenced_resources, transitive_closure
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.resources import MoveResourceRequest


def connected_resources(spec: ResourceSpec, members: dict[str, ResourceSpec]) -> list[ResourceSpec]:
    """Return the resource and all resources that dependencies or start order connect with it, sorted by name."""
    linked: dict[str, set[str]] = {own: set() for own in members}
    for member in members.values():
        for other in (*referenced_resources(member.depends_on), *member.starts_after):
            if other in linked:
                linked[member.id].add(other)
                linked[other].add(member.id)
    found = transitive_closure(spec.id, linked.__getitem__)
    return sorted((members[own] for own in found), key=lambda member: member.name.casefold())


def move_to_group(
    view: ClusterView, name: str, request: MoveResourceRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Move a resource to another group, together with all connected resources. All these resources stay offline."""
    problems: list[Problem] = []
    spec = find_resource(view, name, problems)
    target = find_group(view, request.group, problems)
    if spec is None or target is None:
        raise Refused(problems)
    moving = connected_resources(spec, view.resources_of[spec.group])
    moved = {key_of(member): replace(member, group=target.id) for member in moving}
    detail = f"from {view.group_name(spec.group)} to {target.name}: {', '.join(member.name for member in moving)}"
    return change_object(view, spec, moved[key_of(spec)], change_context, "move-to-group", detail, together=moved)

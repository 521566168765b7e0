"""Commands that start, stop and delete resources.

`control.groups.resource_definition` creates and changes resources.
"""

from __future__ import annotations

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    no_change,
)
from quorate.control.execution.group_state import get_group_assignment, resource_status
from quorate.control.execution.lookup import (
    find_instance_resource,
    find_or_refuse,
    find_resource,
)
from quorate.control.groups.clone_instances import clone_dependent_problems, require_single_instance
from quorate.control.groups.group import start_on_owner_problems
from quorate.control.groups.maintenance import maintenance_problems
from quorate.control.groups.resource_maintenance import maintenance_without_resources, resource_state_problems
from quorate.control.groups.writes import change_group_intent
from quorate.control.planner import change_object, rename_object
from quorate.control.rules.requirements import locked_resource_problems, resource_start_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, has_errors
from quorate.model.resources.dependency import referenced_resources
from quorate.model.resources.workload import (
    FailResourceRequest,
    ResourceSpec,
    should_be_online,
)
from quorate.schema.changes import RenameRequest


def start_resource(
    view: ClusterView, name: str, change_context: ChangeContext, *, ignore_locked: bool = False
) -> Transaction[ChangeResult]:
    """Start a resource, and any offline resources that it depends on."""
    spec = find_or_refuse(find_resource, view, name)
    members = view.resources_of.get(spec.group, {})
    needed = _resource_and_dependencies(spec, members)
    problems: list[Problem] = list(start_on_owner_problems(view, view.groups[spec.group].record))
    for resource in needed.values():
        problems += resource_start_problems(view, resource, change_context.types)
    problems += maintenance_problems(view, view.groups[spec.group].record, change_context.at_s)
    problems += [] if ignore_locked else locked_resource_problems(view, needed.values())
    if has_errors(problems):
        raise Refused(problems)
    intent = view.intent(spec.group)
    online = all(resource_status(view, resource).state == "online" for resource in needed.values())
    if online and all(should_be_online(resource, intent) for resource in needed.values()):
        return no_change(ChangeResult(id=spec.id, name=view.resource_name(spec), changed=False))
    # The group's desired state becomes online, and the resource no longer has a desired state of its own.
    # Other resources that should be offline stay offline.
    own = {r.id: False for r in members.values() if r.id not in needed and not should_be_online(r, intent)}
    wanted = replace(
        intent,
        persistent_state=True,
        own_states=own,
        clear_failures=intent.clear_failures + 1,
        online_requested_at_s=change_context.at_s,
    )
    return change_group_intent(view, spec, wanted, change_context, "online")


def stop_resource(
    view: ClusterView, name: str, change_context: ChangeContext, *, ignore_locked: bool = False
) -> Transaction[ChangeResult]:
    """Stop a resource and end its maintenance mode. The resources that depend on it stop first."""
    spec = find_or_refuse(find_resource, view, name)
    intent = view.intent(spec.group)
    if not should_be_online(spec, intent):
        return no_change(ChangeResult(id=spec.id, name=view.resource_name(spec), changed=False))
    problems = (
        []
        if ignore_locked
        else locked_resource_problems(view, resource_and_dependents(spec, view.resources_of.get(spec.group, {})))
    )
    problems += (
        clone_dependent_problems(view, view.groups[spec.group].record, view.full_name(spec)) if spec.critical else []
    )
    if problems:
        raise Refused(problems)
    own, rest = {**intent.own_states, spec.id: False}, maintenance_without_resources(intent, spec.id)
    wanted = replace(intent, own_states=own, resource_maintenance=rest)
    return change_group_intent(view, spec, wanted, change_context, "offline")


def fail_resource(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Inject a failure into a running resource. The cluster handles and counts it like a real one."""
    spec = find_or_refuse(find_instance_resource, view, name)
    require_single_instance(view, spec)
    intent, assignment = view.intent(spec.group), get_group_assignment(view, spec.group)
    problems = resource_state_problems(view, spec, frozenset({"online", "starting"}))
    if assignment is None or problems:
        raise Refused(problems)
    request = FailResourceRequest(id=change_context.audit_id, number=assignment.number, author=change_context.author)
    wanted = replace(intent, fail={**intent.fail, spec.id: request})
    return change_group_intent(view, spec, wanted, change_context, "fail", operation=change_context.audit_id)


def delete_resource(
    view: ClusterView, name: str, change_context: ChangeContext, *, drop_dependencies: bool = False
) -> Transaction[ChangeResult]:
    """Delete a resource that is offline.

    With `drop_dependencies`, other resources that depend on the deleted resource lose this dependency.
    """
    spec, problems = find_or_refuse(find_resource, view, name), list[Problem]()
    members = view.resources_of[spec.group].values()
    dependents = ", ".join(sorted(one.name for one in members if spec.id in referenced_resources(one.depends_on)))
    if dependents and not drop_dependencies:
        shown = view.resource_name(spec)
        problems.append(
            error(
                "dependent_resource_exists", where="resource", override="--force", resource=shown, dependents=dependents
            )
        )
    return change_object(view, spec, None, change_context, "delete", problems=problems, force=True)


def _resource_and_dependencies(spec: ResourceSpec, members: dict[str, ResourceSpec]) -> dict[str, ResourceSpec]:
    """Return the resource and its transitive dependencies. For a dependency "A or B", include both A and B."""
    found: dict[str, ResourceSpec] = {}
    waiting = [spec]
    while waiting:
        at = waiting.pop()
        if at.id not in found:
            found[at.id] = at
            waiting += [members[entry] for entry in referenced_resources(at.depends_on) if entry in members]
    return found


def resource_and_dependents(spec: ResourceSpec, members: dict[str, ResourceSpec]) -> list[ResourceSpec]:
    """Return the resource and its transitive dependents. A dependency "A or B" counts for both A and B."""
    found = {spec.id: spec}
    while more := [
        m for m in members.values() if m.id not in found and set(referenced_resources(m.depends_on)) & found.keys()
    ]:
        found |= {member.id: member for member in more}
    return list(found.values())


def rename_resource(
    view: ClusterView, name: str, request: RenameRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Rename a resource. Running resources are not affected, and dependencies remain valid."""
    return rename_object(view, find_resource, name, request.name, change_context)

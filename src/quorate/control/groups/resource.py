"""Commands that start, stop and delete resources (behaviours 03 §4 to §6).

`control.groups.resource_definition` creates and changes resources.
"""

from __future__ import annotations

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.group_state import get_group_assignment, resource_status
from quorate.control.execution.lookup import (
    find_instance_resource,
    find_or_refuse,
    find_resource,
    guard_desired_state,
    guard_group,
)
from quorate.control.execution.names import name_in_use_error, name_problems
from quorate.control.groups.checkpoints import resource_data_deletions
from quorate.control.groups.clone_instances import clone_dependent_problems, require_single_instance
from quorate.control.groups.group import start_on_owner_problems
from quorate.control.groups.maintenance import maintenance_problems
from quorate.control.groups.requirements import (
    deletion_guards,
    deletion_problems,
    locked_resource_problems,
    resource_start_problems,
)
from quorate.control.groups.resource_maintenance import maintenance_without_resources, resource_state_problems
from quorate.control.groups.writes import change_group_intent, change_resource_spec
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, has_errors
from quorate.model.records import Guard, Write
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.dependency import referenced_resources
from quorate.model.resources.workload import (
    STOPPED_STATES,
    FailResourceRequest,
    ResourceSpec,
    display_state,
    should_be_online,
)
from quorate.model.text.formatting import humanize_identifier
from quorate.schema.changes import RenameRequest


def start_resource(
    view: ClusterView, name: str, change_context: ChangeContext, *, ignore_locked: bool = False
) -> Transaction[ChangeResult]:
    """Start a resource, and any offline resources that it depends on (behaviours 03 §5)."""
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
    # P-3: the group's desired state becomes online, and the resource no longer has a desired state of its own.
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
    spec = find_or_refuse(find_resource, view, name)
    problems: list[Problem] = []
    state = resource_status(view, spec).state
    if should_be_online(spec, view.intent(spec.group)) or state not in STOPPED_STATES:
        now = humanize_identifier(display_state(state))
        wanted = "online" if should_be_online(spec, view.intent(spec.group)) else "offline"
        problems.append(
            error(
                "resource_not_offline",
                where="resource",
                resource=view.resource_name(spec),
                state=now,
                desired_state=wanted,
            )
        )
    problems += deletion_problems(view, (spec,))
    members = view.resources_of.get(spec.group, {})
    dependents = [resource for resource in members.values() if spec.id in referenced_resources(resource.depends_on)]
    ordered = [resource for resource in members.values() if spec.id in resource.starts_after]
    if dependents and not drop_dependencies:
        names = ", ".join(sorted(resource.name for resource in dependents))
        problems.append(
            error(
                "dependent_resource_exists",
                where="resource",
                override="--force",
                resource=view.resource_name(spec),
                dependents=names,
            )
        )
    if problems:
        raise Refused(problems)
    group = view.groups[spec.group].record
    intent = view.intent(spec.group)
    guards: list[Guard] = [guard_group(view, spec.group), guard_desired_state(view, spec.group)]
    guards += deletion_guards(view, (spec,))
    writes: list[Write] = [
        delete(keys.SPEC_RESOURCE + spec.id),
        put(keys.SPEC_GROUP + group.id, group),
        *resource_data_deletions(view, spec),
    ]
    for other in {resource.id: resource for resource in (*dependents, *ordered)}.values():
        parts = (tuple(entry for entry in part if entry != spec.id) for part in other.depends_on)
        after = tuple(entry for entry in other.starts_after if entry != spec.id)
        freed = replace(other, depends_on=tuple(part for part in parts if part), starts_after=after)
        writes.append(put(keys.SPEC_RESOURCE + other.id, freed))
    if (
        spec.id in intent.own_states
        or spec.id in map(strip_instance_suffix, intent.fail)
        or spec.id in intent.resource_maintenance
    ):
        own = {resource: state for resource, state in intent.own_states.items() if resource != spec.id}
        fail = {
            resource: request for resource, request in intent.fail.items() if strip_instance_suffix(resource) != spec.id
        }
        left = replace(
            intent, own_states=own, fail=fail, resource_maintenance=maintenance_without_resources(intent, spec.id)
        )
        writes.append(put(keys.INTENT_GROUP + spec.group, left))
    change = Transaction(tuple(guards), tuple(writes), ChangeResult(id=spec.id, name=view.resource_name(spec)))
    return with_audit(change, change_context, "delete", "resource")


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
    problems: list[Problem] = []
    spec = find_resource(view, name, problems)
    problems += name_problems(request.name, "name")
    holder = view.find_resource(spec.group, request.name) if spec is not None else None
    if spec is not None and holder is not None and holder.id != spec.id:
        problems.append(name_in_use_error("resource", view.full_name(holder), "name"))
    if spec is None or problems:
        raise Refused(problems)
    if request.name == spec.name:
        return no_change(ChangeResult(id=spec.id, name=view.resource_name(spec), changed=False))
    change = change_resource_spec(view, replace(spec, name=request.name))
    return with_audit(change, change_context, "rename", "resource", f"it was {spec.name}")

"""Move a resource to another group, with all resources that are linked to it (behaviours 03 §4).

Resources that are linked by a dependency or by start order must be in one group, so they move together. All of them
must be offline, because the move would otherwise stop them.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.group_state import get_group_assignment, owner_saw_desired_state, resource_status
from quorate.control.execution.lookup import find_group, find_resource, guard_desired_state, guard_group
from quorate.control.execution.names import name_in_use_error
from quorate.control.groups.requirements import singleton_problems
from quorate.control.groups.resource_maintenance import maintenance_without_resources
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.records import Guard, Write, unchanged_guard
from quorate.model.resources.dependency import referenced_resources, transitive_closure
from quorate.model.resources.workload import STOPPED_STATES, GroupSpec, ResourceSpec, display_state, should_be_online
from quorate.model.text.formatting import humanize_identifier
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
    if spec.group == target.id:
        return no_change(ChangeResult(id=spec.id, name=view.resource_name(spec), changed=False))
    source = view.groups[spec.group].record
    moving = connected_resources(spec, view.resources_of.get(source.id, {}))
    problems += _owner_problems(view, source, target)
    for member in moving:
        problems += _not_offline_problems(view, member)
        if holder := view.find_resource(target.id, member.name):
            problems.append(name_in_use_error("resource", view.full_name(holder), "group"))
        manifest = change_context.types.find(member.type)
        problems += singleton_problems(view, target.id, manifest, without=member.id) if manifest is not None else []
    if problems:
        raise Refused(list(dict.fromkeys(problems)))
    moved_ids = {member.id for member in moving}
    source_intent, target_intent = view.intent(source.id), view.intent(target.id)
    writes: list[Write] = [put(keys.SPEC_RESOURCE + m.id, replace(m, group=target.id)) for m in moving]
    writes += [put(keys.SPEC_GROUP + group.id, group) for group in (source, target)]
    if moved_ids & (
        source_intent.own_states.keys() | source_intent.fail.keys() | source_intent.resource_maintenance.keys()
    ):
        own = {resource: state for resource, state in source_intent.own_states.items() if resource not in moved_ids}
        fail = {resource: request for resource, request in source_intent.fail.items() if resource not in moved_ids}
        rest = replace(
            source_intent,
            own_states=own,
            fail=fail,
            resource_maintenance=maintenance_without_resources(source_intent, *moved_ids),
        )
        writes.append(put(keys.INTENT_GROUP + source.id, rest))
    if target_intent.persistent_state:
        states = {**target_intent.own_states, **dict.fromkeys(sorted(moved_ids), False)}
        writes.append(put(keys.INTENT_GROUP + target.id, replace(target_intent, own_states=states)))
    guards = [unchanged_guard(keys.SPEC_RESOURCE + member.id, view.resources[member.id]) for member in moving]
    for group in (source, target):
        guards += [guard_group(view, group.id), guard_desired_state(view, group.id), *_owner_guards(view, group.id)]
    names = ", ".join(member.name for member in moving)
    done = ChangeResult(id=spec.id, name=view.resource_name(replace(spec, group=target.id)))
    change = Transaction(tuple({one.key: one for one in guards}.values()), tuple(writes), done)
    return with_audit(
        change, change_context, "move-to-group", "resource", f"from {source.name} to {target.name}: {names}"
    )


def _owner_problems(view: ClusterView, source: GroupSpec, target: GroupSpec) -> list[Problem]:
    source_assignment, target_assignment = get_group_assignment(view, source.id), get_group_assignment(view, target.id)
    for group in (source, target):
        if fencing_shortfall(view, group.id) is not None:
            return [error("group_stop_unproven", where="group", group=group.name)]
    owners = {known.owner if known is not None else 0 for known in (source_assignment, target_assignment)}
    for group, known in ((source, source_assignment), (target, target_assignment)):
        if known is not None and known.is_moving:
            return [error("group_leaves_node", where="group", group=group.name, node=node_name(view, known.owner))]
    if len(owners) > 1:
        owner, other_owner = (
            node_name(view, known.owner) if known is not None else "none"
            for known in (source_assignment, target_assignment)
        )
        return [
            error(
                "groups_on_different_nodes",
                where="group",
                group=source.name,
                owner=owner,
                other=target.name,
                other_owner=other_owner,
            )
        ]
    member = view.authority.members.get(source_assignment.owner) if source_assignment is not None else None
    if source_assignment is not None and (member is None or member.record.state != "up"):
        return [error("owner_down", where="group", node=node_name(view, source_assignment.owner))]
    return []


def _not_offline_problems(view: ClusterView, member: ResourceSpec) -> list[Problem]:
    state = resource_status(view, member).state
    if (
        not should_be_online(member, view.intent(member.group))
        and state in STOPPED_STATES
        and owner_saw_desired_state(view, member.group)
    ):
        return []
    wanted = "online" if should_be_online(member, view.intent(member.group)) else "offline"
    return [
        error(
            "moving_resource_not_offline",
            where=f"resource.{view.resource_name(member)}",
            resource=view.resource_name(member),
            state=humanize_identifier(display_state(state)),
            desired_state=wanted,
        )
    ]


def _owner_guards(view: ClusterView, group: str) -> list[Guard]:
    """Return etcd guards that fail if the group's assignment, status or owner's member record changes."""
    known = view.assignments.get(group)
    if known is None:
        return [unchanged_guard(keys.ASSIGNMENT + group, None)]
    found = [unchanged_guard(keys.ASSIGNMENT + group, known)]
    member = view.authority.members.get(known.record.owner)
    if member is not None:
        found.append(unchanged_guard(keys.member_key(known.record.owner), member))
    status = view.facts.get((known.record.owner, group))
    return [*found, unchanged_guard(keys.group_status_key(known.record.owner, group), status)]

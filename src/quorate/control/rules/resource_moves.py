"""The rules for a resource that leaves its group, because it is deleted or moved."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from quorate.control.execution.change import delete, put
from quorate.control.execution.group_state import (
    get_group_assignment,
    is_group_offline,
    owner_saw_desired_state,
    resource_status,
)
from quorate.control.execution.lookup import guard_desired_state
from quorate.control.rules.base import Effect, Plan
from quorate.control.rules.checkpoints import checkpoint_deletions
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, error
from quorate.model.records import Guard, unchanged_guard
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import STOPPED_STATES, GroupSpec, ResourceSpec, display_state, should_be_online
from quorate.model.text.formatting import humanize_identifier


def move_effects(plan: Plan, before: ResourceSpec, after: ResourceSpec) -> Iterator[Effect]:
    """Check that a resource can move to another group, in which it stays offline."""
    view, target = plan.view, plan.wanted.groups[after.group].record
    if (source := view.groups.get(before.group)) is not None:  # an earlier part of a restore can have deleted it
        same_owner = not (plan.restores and is_group_offline(view, before.group))
        yield from _owner_problems(view, source.record, target, same_owner=same_owner)
        yield from _not_offline_problems(view, before)
    for group in (before.group, after.group):
        yield from (*membership_effects(plan, group), *_owner_guards(view, group))


def deletion_effects(plan: Plan, spec: ResourceSpec) -> Iterator[Effect]:
    """Check that a resource can be deleted, and delete what the cluster database holds about it."""
    view = plan.view
    if spec.group in plan.wanted.groups:  # otherwise the rule of the group checks all its resources
        state, is_wanted = resource_status(view, spec).state, should_be_online(spec, view.intent(spec.group))
        if is_wanted or state not in STOPPED_STATES:
            yield error(
                "resource_not_offline",
                where="resource",
                resource=view.resource_name(spec),
                state=humanize_identifier(display_state(state)),
                desired_state="online" if is_wanted else "offline",
            )
        yield from membership_effects(plan, spec.group)
    if spec.delete_requires_all_nodes:  # its type must clean up on every node
        name = view.resource_name(spec)
        if down := sorted(known.record.name for node, known in view.nodes.items() if node not in view.authority.up()):
            yield error("host_node_not_available", where=f"resource.{name}", resource=name, nodes=", ".join(down))
        yield from (unchanged_guard(keys.member_key(node), known) for node, known in view.authority.members.items())
    yield delete(keys.RESOURCE_DATA + spec.id)
    yield from [delete(keys.LOCAL_STATE + spec.id)] if spec.id in view.local_state else []
    yield from [delete(keys.REPLICATION + spec.id)] if spec.id in view.replication else []
    yield from (delete(keys.replica_status_key(node, spec.id)) for node in view.replicas.get(spec.id, {}))
    yield from checkpoint_deletions(view, spec.id, spec.checkpoints)


def membership_effects(plan: Plan, group: str) -> Iterator[Effect]:
    """Drop a group's requests for resources that leave it, and keep those offline that come from other groups."""
    if group not in plan.wanted.groups:
        return
    intent, old, new = (
        plan.view.intent(group),
        plan.view.resources_of.get(group, {}),
        plan.wanted.resources_of.get(group, {}),
    )

    def staying[T](by_resource: Mapping[str, T]) -> dict[str, T]:
        return {own: one for own, one in by_resource.items() if strip_instance_suffix(own) in new}

    arriving = sorted(own for own in new if own not in old and own in plan.view.resources and intent.persistent_state)
    wanted = replace(
        intent,
        own_states=staying(intent.own_states) | dict.fromkeys(arriving, False),
        fail=staying(intent.fail),
        resource_maintenance=staying(intent.resource_maintenance),
    )
    yield from (*plan.touch(keys.SPEC_GROUP + group), guard_desired_state(plan.view, group))
    if wanted != intent:
        yield put(keys.INTENT_GROUP + group, wanted)


def _owner_problems(view: ClusterView, source: GroupSpec, target: GroupSpec, *, same_owner: bool) -> list[Problem]:
    source_assignment, target_assignment = get_group_assignment(view, source.id), get_group_assignment(view, target.id)
    for group in (source, target):
        if fencing_shortfall(view, group.id) is not None:
            return [error("group_stop_unproven", where="group", group=group.name)]
    owners = {known.owner if known is not None else 0 for known in (source_assignment, target_assignment)}
    for group, known in ((source, source_assignment), (target, target_assignment)):
        if known is not None and known.is_moving:
            return [error("group_leaves_node", where="group", group=group.name, node=node_name(view, known.owner))]
    if same_owner and len(owners) > 1:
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

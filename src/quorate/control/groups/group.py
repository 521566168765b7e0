"""Commands that create, change, delete, start and stop groups.

The commands only record the desired state. The cluster then starts or stops the resources asynchronously.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    no_change,
)
from quorate.control.execution.group_state import get_group_assignment, is_group_offline, state_of_group
from quorate.control.execution.lookup import (
    find_group,
    find_nodes,
    find_or_refuse,
    parse_instance_name,
)
from quorate.control.groups.clone_instances import clone_dependent_problems, start_instance, stop_instance
from quorate.control.groups.maintenance import maintenance_problems
from quorate.control.groups.writes import change_group_intent
from quorate.control.planner import change_object, describe_properties, rename_object, with_properties
from quorate.control.rules.requirements import group_locked_problems, resource_start_problems
from quorate.core.failover.failed_check import blocking_failed_check
from quorate.core.failover.replica_reports import replica_reports
from quorate.core.failover.unreadable import unreadable_assignments
from quorate.core.fencing.required_proof import unfenced_primaries
from quorate.core.placement.choose import choose_node, placement_violation
from quorate.core.placement.filters import (
    CLONE_INSTANCE_REASON_CODES,
    CONSTRAINT_REASON_CODES,
    placement_requirements,
    violated_constraint,
)
from quorate.core.placement.state import EVACUATION_REASON_CODES, PlacementState
from quorate.core.readiness.past_failures import past_failures
from quorate.core.view.clones import healthy_instance_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason, node_name
from quorate.model.base import replace
from quorate.model.common_properties import GROUP_SCHEMA, parse_common_properties
from quorate.model.kinds import key_of
from quorate.model.problems import Problem, Refused, error, has_errors, quote_name, warning
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import DataLossApproval
from quorate.model.resources.workload import GroupMoveRequest, GroupSpec, Reason, should_group_be_online
from quorate.model.text.formatting import join_names
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.groups import NewGroup

NON_BLOCKING_REASON_CODES: Final = EVACUATION_REASON_CODES | CLONE_INSTANCE_REASON_CODES | {"node_in_maintenance"}
"""Codes of placement obstacles that do not make `start_on_owner_problems` refuse to start a group.

A node that is down or stopping loses the group anyway, `maintenance_problems` reports maintenance, and a group waits
for a clone instance that it needs."""
FAILBACK_TYPES = {"prevent": 0, "immediate": 1}


def create_group(view: ClusterView, request: NewGroup, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Create a group that has no resources yet and is offline."""
    problems: list[Problem] = []
    preferred = find_nodes(view, request.preferred_owners, problems, "preferred_owners")
    blank = GroupSpec(id=change_context.id, name=request.name, preferred_owners=preferred)
    spec = requested_group(view, blank, request.properties, problems)
    if preferred and "preferred_owners" in parse_common_properties(GROUP_SCHEMA, request.properties, "")[0]:
        problems.append(error("property_given_twice", where="preferred_owners", property="preferred_owners"))
    if request.failback in FAILBACK_TYPES:
        spec = replace(spec, auto_failback_type=FAILBACK_TYPES[request.failback])
    elif request.failback:
        value, choices = quote_name(request.failback), ", ".join(FAILBACK_TYPES)
        problems.append(error("property_choice", where="failback", property="failback", value=value, choices=choices))
    return change_object(view, None, spec, change_context, "create", problems=problems)


def change_group(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set properties of a group. A new list, such as the preferred owners, replaces the old one."""
    problems: list[Problem] = []
    spec = find_group(view, name, problems)
    changed = requested_group(view, spec or GroupSpec(id="", name=name), request.properties, problems)
    if spec is None:
        raise Refused(problems)
    detail = describe_properties(spec, request.properties)
    return change_object(view, spec, changed, change_context, "set", detail, problems=problems)


def requested_group(
    view: ClusterView, spec: GroupSpec, given: Mapping[str, PropertyValue], problems: list[Problem]
) -> GroupSpec:
    """Return the record with these properties, and add their faults to `problems`."""
    spec = with_properties(spec, given, problems)
    if isinstance(nodes := parse_common_properties(GROUP_SCHEMA, given, "")[0].get("preferred_owners"), list):
        return replace(
            spec, preferred_owners=find_nodes(view, map(str, nodes), problems, "properties.preferred_owners")
        )
    return spec


def delete_group(
    view: ClusterView, name: str, change_context: ChangeContext, *, with_resources: bool = False
) -> Transaction[ChangeResult]:
    """Delete a group that is offline and has no resources. With `with_resources`, delete its resources, too."""
    spec, problems = find_or_refuse(find_group, view, name), list[Problem]()
    members = view.resources_of.get(spec.id, {}).values()
    if members and not with_resources:
        names = ", ".join(sorted(resource.name for resource in members))
        problems.append(error("group_not_empty", where="group", override="--force", group=spec.name, resources=names))
    together = dict.fromkeys(map(key_of, members))
    return change_object(view, spec, None, change_context, "delete", problems=problems, together=together)


def start_group(
    view: ClusterView,
    name: str,
    change_context: ChangeContext,
    *,
    ignore_locked: bool = False,
    ignore_start_order: bool = False,
    on_current_owner: bool = True,
    accept_loss: bool = False,
) -> Transaction[ChangeResult]:
    """Start the group with all its resources, and reset its failure counts.

    With `ignore_start_order`, the group does not wait for other groups. With `on_current_owner`,
    the owner is checked first: if it may not run the group, the group moves or the command is refused. With
    `accept_loss`, the cluster promotes a replica without waiting for missing ones, which can lose data.
    """
    instance = parse_instance_name(view, name)
    spec = instance[0] if instance is not None else find_or_refuse(find_group, view, name)
    move = _move_to_other_node(view, spec, change_context) if on_current_owner else None
    problems = start_on_owner_problems(view, spec) if on_current_owner and move is None else []
    problems += maintenance_problems(view, spec, change_context.at_s)
    for resource in view.resources_of.get(spec.id, {}).values():
        problems += resource_start_problems(view, resource, change_context.types)
    problems += [] if ignore_locked else group_locked_problems(view, spec.id)
    loss = _accepted_loss(view, spec, change_context, problems) if accept_loss else view.intent(spec.id).accepted_loss
    if has_errors(problems):
        raise Refused(problems)
    if instance is not None:
        return start_instance(view, *instance, change_context)
    intent = view.intent(spec.id)
    is_whole = not intent.stopped_on and len(healthy_instance_nodes(view, spec.id)) == len(
        view.instances.get(spec.id, ())
    )
    is_started = intent.persistent_state and not intent.own_states and state_of_group(view, spec.id) == "online"
    if is_started and is_whole and not past_failures(view, spec.id) and not unreadable_assignments(view, spec.id):
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    wanted = replace(
        intent,
        persistent_state=True,
        own_states={},
        stopped_on=(),
        clear_failures=intent.clear_failures + 1,
        online_requested_at_s=change_context.at_s,
        ignore_start_order=ignore_start_order,
        accepted_loss=loss,
        move=move if move is not None else intent.move,
    )
    operation = move.id if move is not None else ""
    detail = "without the missing replicas" if accept_loss else ""
    change = change_group_intent(view, spec, wanted, change_context, "online", operation=operation, detail=detail)
    hold = view.rebuild_hold
    held = [warning("rebuild_unconfirmed", where="cluster", machines=join_names(hold.machines))] if hold else []
    return replace(change, result=replace(change.result, warnings=(*change.result.warnings, *held)))


def _move_to_other_node(view: ClusterView, spec: GroupSpec, change_context: ChangeContext) -> GroupMoveRequest | None:
    """Return a request to start an offline group elsewhere if its owner node may not run it, else None."""
    known = view.assignments.get(spec.id)
    if known is None or known.record.phase == "hold" or not is_group_offline(view, spec.id) or spec.locked_from_moving:
        return None
    owner = known.record.owner
    found, placement_state = _owner_violation(view, spec, owner), PlacementState(view, change_context.at_s)
    if (found is None or found.code not in CONSTRAINT_REASON_CODES) and blocking_failed_check(
        placement_state, spec, owner
    ) is None:
        return None
    best, _ = choose_node(placement_state, spec, "move", owner=owner, without=frozenset({owner}), runs=True)
    if best is None or view.intent(spec.id).move is not None:
        return None
    return GroupMoveRequest(
        id=change_context.audit_id, reason=change_context.reason, author=change_context.author, starts=True
    )


def _owner_violation(view: ClusterView, spec: GroupSpec, owner: int) -> Reason | None:
    """Return the reason why the group cannot run on its owner node, or None if it can.

    If the node is draining and a placement constraint is also violated, return the constraint.
    """
    found = placement_violation(view, spec, owner, runs=True)
    if found is None or found.code != "node_draining":
        return found
    placement_state = PlacementState(view)
    return (
        violated_constraint(
            placement_state, spec, owner, placement_requirements(placement_state, spec, runs=True, room=True)
        )
        or found
    )


def start_on_owner_problems(view: ClusterView, spec: GroupSpec) -> list[Problem]:
    """Return a problem if a placement rule forbids starting the group on its current owner."""
    assignment = get_group_assignment(view, spec.id)
    if assignment is None or assignment.phase == "hold":
        return []  # a group on hold goes to the first node that can take it
    found = _owner_violation(view, spec, assignment.owner)
    if found is None or found.code in NON_BLOCKING_REASON_CODES:
        return []
    node, reason = node_name(view, assignment.owner), format_reason(view, found)
    return [error("owner_cannot", where="group", group=spec.name, node=node, reason=reason)]


def stop_group(
    view: ClusterView, name: str, change_context: ChangeContext, *, ignore_locked: bool = False, force: bool = False
) -> Transaction[ChangeResult]:
    """Stop a group or one clone instance, and cancel a move of the group that has not started.

    With `force`, a cloned group stops even if other groups need it.
    """
    if (instance := parse_instance_name(view, name)) is not None:
        return stop_instance(view, *instance, change_context)
    spec = find_or_refuse(find_group, view, name)
    intent = view.intent(spec.id)
    if not should_group_be_online(intent) and intent.move is None and not unreadable_assignments(view, spec.id):
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    problems = [] if ignore_locked else group_locked_problems(view, spec.id)
    problems += [] if force else clone_dependent_problems(view, spec, spec.name)
    if problems:
        raise Refused(problems)
    wanted = replace(intent, persistent_state=False, own_states={}, stopped_on=(), move=None, resource_maintenance={})
    return change_group_intent(view, spec, wanted, change_context, "offline")


def rename_group(
    view: ClusterView, name: str, request: RenameRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Rename a group, also in the groups that name it. Running resources are not affected."""
    return rename_object(view, find_group, name, request.name, change_context)


def _accepted_loss(
    view: ClusterView, spec: GroupSpec, change_context: ChangeContext, problems: list[Problem]
) -> DataLossApproval | None:
    """Return a record of the user's consent to start without the missing replicas and lose data.

    The consent covers only the current primary election. Reasons to refuse it are appended to `problems`.
    """
    known = view.assignments.get(spec.id)
    choosing = known is not None and known.record.phase == "choose"
    found = replica_reports(view, known.record) if known is not None and choosing else None
    if known is None or found is None or not found.missing:
        problems.append(error("no_loss_to_accept", where="group", group=spec.name))
        return None
    if not found.positions:
        problems.append(error("no_replica_responded", where="group", group=spec.name))
    for needed in unfenced_primaries(view, spec.id):
        node = node_name(view, needed.node)
        problems.append(error("previous_primary_may_run", where="group", group=spec.name, node=node))
    return DataLossApproval(number=known.record.number, author=change_context.author, reason=change_context.reason)

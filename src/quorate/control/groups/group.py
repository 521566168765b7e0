"""Commands that create, change, delete, start and stop groups (behaviours 03 §4 to §6).

The commands only record the desired state. The cluster then starts or stops the resources asynchronously.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.group_state import get_group_assignment, is_group_offline, state_of_group
from quorate.control.execution.lookup import (
    find_group,
    find_nodes,
    find_or_refuse,
    guard_desired_state,
    guard_group,
    parse_instance_name,
)
from quorate.control.execution.names import name_in_use_error, name_problems, unknown_name_error, update_name_index
from quorate.control.groups.checkpoints import resource_data_deletions
from quorate.control.groups.clone_instances import clone_dependent_problems, start_instance, stop_instance
from quorate.control.groups.maintenance import maintenance_problems
from quorate.control.groups.placement_warnings import placement_warnings
from quorate.control.groups.requirements import (
    deletion_guards,
    deletion_problems,
    group_locked_problems,
    resource_start_problems,
)
from quorate.control.groups.writes import change_group_intent
from quorate.core.authority.authority_view import Versioned
from quorate.core.failover.failed_check import blocking_failed_check
from quorate.core.failover.replica_reports import replica_reports
from quorate.core.fencing.required_proof import fencing_shortfall, unfenced_primaries
from quorate.core.placement.choose import choose_node, placement_violation
from quorate.core.placement.filters import (
    CLONE_INSTANCE_REASON_CODES,
    CONSTRAINT_REASON_CODES,
    placement_requirements,
    violated_constraint,
)
from quorate.core.placement.state import EVACUATION_REASON_CODES, PlacementState
from quorate.core.view.clones import healthy_instance_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason, node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.common_properties import GROUP_SCHEMA, parse_common_properties, to_record_fields
from quorate.model.problems import Problem, Refused, deprecation_warnings, error, has_errors, quote_name, warning
from quorate.model.records import Guard, Put, unchanged_guard
from quorate.model.resources.clones import instance_id, strip_instance_suffix
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import DataLossApproval
from quorate.model.resources.workload import GroupMoveRequest, GroupSetSpec, GroupSpec, Reason, should_group_be_online
from quorate.model.text.formatting import humanize_identifier
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.groups import NewGroup

NON_BLOCKING_REASON_CODES: Final = EVACUATION_REASON_CODES | CLONE_INSTANCE_REASON_CODES | {"node_in_maintenance"}
"""Codes of placement obstacles that do not make `start_on_owner_problems` refuse to start a group.

A node that is down or stopping loses the group anyway, `maintenance_problems` reports maintenance, and a group waits
for a clone instance that it needs."""
FAILBACK_TYPES = {"prevent": 0, "immediate": 1}


def create_group(view: ClusterView, request: NewGroup, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Create a group that has no resources yet and is offline."""
    problems = name_problems(request.name, "name")
    if view.find(view.groups, request.name) is not None:
        problems.append(name_in_use_error("group", request.name, "name"))
    preferred = find_nodes(view, request.preferred_owners, problems, "preferred_owners")
    values, faults = parse_common_properties(GROUP_SCHEMA, request.properties, "properties")
    problems += faults
    fields = _to_spec_fields(view, values, problems)
    if preferred and "preferred_owners" in values:
        problems.append(error("property_given_twice", where="preferred_owners", property="preferred_owners"))
    if request.failback:
        if request.failback not in FAILBACK_TYPES:
            value, choices = quote_name(request.failback), ", ".join(FAILBACK_TYPES)
            problems.append(
                error("property_choice", where="failback", property="failback", value=value, choices=choices)
            )
        fields["auto_failback_type"] = FAILBACK_TYPES.get(request.failback, 0)
    if problems:
        raise Refused(problems)
    spec = replace(GroupSpec(id=change_context.id, name=request.name, preferred_owners=preferred), **fields)
    name_key = keys.name_index_key("group", request.name)
    warnings = deprecation_warnings("group", request.properties) + placement_warnings(view, spec)
    change = Transaction(
        guards=(unchanged_guard(keys.SPEC_GROUP + spec.id, None), unchanged_guard(name_key, None)),
        writes=(put(keys.SPEC_GROUP + spec.id, spec), Put(name_key, spec.id.encode())),
        result=ChangeResult(id=spec.id, name=spec.name, warnings=warnings),
    )
    return with_audit(change, change_context, "create", "group")


def change_group(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set properties of a group. A new list, such as the preferred owners, replaces the old one."""
    problems: list[Problem] = []
    spec = find_group(view, name, problems)
    values, faults = parse_common_properties(GROUP_SCHEMA, request.properties, "properties")
    problems += faults
    fields = _to_spec_fields(view, values, problems)
    if spec is None or problems:
        raise Refused(problems)
    changed, warnings = replace(spec, **fields), deprecation_warnings("group", request.properties)
    if changed == spec:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False, warnings=warnings))
    needed_proof = next(filter(None, (fencing_shortfall(view, own) for own in view.assigned_ids(spec.id))), None)
    if needed_proof is not None and changed.required_proof != spec.required_proof:
        node, where = node_name(view, needed_proof.node), "properties.required_proof"
        raise Refused([error("required_proof_in_use", where=where, group=spec.name, node=node)])
    warnings += placement_warnings(view, changed)
    if changed.is_cloned != spec.is_cloned and should_group_be_online(view.intent(spec.id)):
        warnings += (warning("cloning_restarts_group", where="properties.instances", group=spec.name),)
    change = Transaction(
        guards=(guard_group(view, spec.id), *_owner_guards(view, spec.id)),
        writes=(put(keys.SPEC_GROUP + spec.id, changed),),
        result=ChangeResult(id=spec.id, name=spec.name, warnings=warnings),
    )
    detail = ", ".join(f"{n}={v}" for n, v in sorted(values.items()))
    return with_audit(change, change_context, "set", "group", detail)


def _to_spec_fields(view: ClusterView, values: Mapping[str, PropertyValue], problems: list[Problem]) -> dict[str, Any]:
    """Convert properties to `GroupSpec` fields, resolving node names to numbers. Return {} on any problem."""
    if isinstance(needed := values.get("needs_checks"), list):
        known = [one.record.name for one in view.checks.values()]
        unknown = (str(name) for name in needed if str(name).casefold() not in view.checks)
        problems += [unknown_name_error("check", name, known, "properties.needs_checks") for name in unknown]
    nodes = values.get("preferred_owners", [])
    if isinstance(nodes, list) and all(isinstance(node, str) for node in nodes):
        found = find_nodes(view, map(str, nodes), problems, "properties.preferred_owners")
        owners = {"preferred_owners": found} if "preferred_owners" in values else {}
        return {} if problems else {**to_record_fields(GROUP_SCHEMA, values), **owners}
    return {}


def _owner_guards(view: ClusterView, group: str) -> tuple[Guard, ...]:
    """Return etcd compares that fail if the membership record of the group's owner node changes."""
    members = (view.authority.members.get(view.assignments[own].record.owner) for own in view.assigned_ids(group))
    return tuple(
        unchanged_guard(keys.member_key(member.record.node), member) for member in members if member is not None
    )


def delete_group(
    view: ClusterView, name: str, change_context: ChangeContext, *, with_resources: bool = False
) -> Transaction[ChangeResult]:
    """Delete a group that is offline and has no resources. With `with_resources`, delete its resources, too."""
    problems: list[Problem] = []
    spec = find_or_refuse(find_group, view, name)
    members = view.resources_of.get(spec.id, {})
    if not is_group_offline(view, spec.id):
        state = humanize_identifier(state_of_group(view, spec.id))
        wanted = "online" if should_group_be_online(view.intent(spec.id)) else "offline"
        problems.append(error("group_not_offline", where="group", group=spec.name, state=state, desired_state=wanted))
    if members and not with_resources:
        names = ", ".join(sorted(resource.name for resource in members.values()))
        problems.append(error("group_not_empty", where="group", override="--force", group=spec.name, resources=names))
    problems = problems or deletion_problems(view, members.values())
    if problems:
        raise Refused(problems)
    deleted_keys = [keys.SPEC_GROUP + spec.id, keys.name_index_key("group", spec.name), keys.INTENT_GROUP + spec.id]
    deleted_keys.append(keys.GROUP_DATA + spec.id)
    for resource in members.values():
        deleted_keys.append(keys.SPEC_RESOURCE + resource.id)
    guards = [guard_group(view, spec.id), guard_desired_state(view, spec.id)]
    guards += deletion_guards(view, members.values())
    known = view.assignments.get(spec.id)
    if known is not None:
        deleted_keys.append(keys.ASSIGNMENT + spec.id)
        guards.append(unchanged_guard(keys.ASSIGNMENT + spec.id, known))
    for (node, group), status in view.facts.items():
        if group != spec.id == strip_instance_suffix(group):
            deleted_keys += [keys.GROUP_DATA + group, *(keys.RESOURCE_DATA + instance_id(own, node) for own in members)]
        if strip_instance_suffix(group) == spec.id:
            # No resource may have started meanwhile, so the last reports of the owners must not have changed.
            deleted_keys.append(keys.group_status_key(node, group))
            guards.append(unchanged_guard(keys.group_status_key(node, group), status))
    saved = (write for resource in members.values() for write in resource_data_deletions(view, resource))
    referrers = []
    for key, other in _groups_and_sets(view):
        # A missing group counts as ready, so each list of alternatives that names it is always satisfied.
        kept = replace(other.record, depends_on=tuple(part for part in other.record.depends_on if spec.id not in part))
        if isinstance(kept, GroupSetSpec):
            kept = replace(kept, groups=tuple(group for group in kept.groups if group != spec.id))
        if kept != other.record:
            guards.append(unchanged_guard(key, other))
            referrers.append(put(key, kept))
    writes = (*(delete(key) for key in deleted_keys), *saved, *referrers)
    change = Transaction(tuple(guards), writes, ChangeResult(id=spec.id, name=spec.name))
    return with_audit(change, change_context, "delete", "group")


def _groups_and_sets(view: ClusterView) -> Iterator[tuple[str, Versioned[Any]]]:
    yield from ((keys.SPEC_GROUP + own, known) for own, known in view.stored_groups.items())
    yield from ((keys.SPEC_GROUP_SET + own, known) for own, known in view.sets.items())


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

    With `ignore_start_order`, the group does not wait for other groups (behaviours 03 §10.2). With `on_current_owner`,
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
    if intent.persistent_state and not intent.own_states and state_of_group(view, spec.id) == "online" and is_whole:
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
    return change_group_intent(view, spec, wanted, change_context, "online", operation=operation, detail=detail)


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
    """Return a problem if a placement rule forbids starting the group on its current owner (behaviours 03 §6.1)."""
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
    if not should_group_be_online(intent) and intent.move is None:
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
    """Rename a group. Running resources are not affected."""
    problems: list[Problem] = []
    spec = find_group(view, name, problems)
    problems += name_problems(request.name, "name")
    holder = view.find(view.groups, request.name)
    if spec is not None and holder is not None and holder.id != spec.id:
        problems.append(name_in_use_error("group", request.name, "name"))
    if spec is None or problems:
        raise Refused(problems)
    if request.name == spec.name:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    guards, writes = update_name_index("group", spec.id, spec.name, request.name)

    def renamed(given: str) -> str:
        return request.name if given.casefold() == spec.name.casefold() else given

    others = (
        view.groups[own].record
        for own in sorted((view.readers_of({spec.id}) | view.clone_dependents.keys()) - {spec.id})
    )
    readers = [
        changed
        for one in others
        if (
            changed := replace(
                one, reads_from=renamed(one.reads_from), needs_instance_of=tuple(map(renamed, one.needs_instance_of))
            )
        )
        != one
    ]
    change = Transaction(
        (guard_group(view, spec.id), *guards, *(guard_group(view, reader.id) for reader in readers)),
        (
            put(keys.SPEC_GROUP + spec.id, replace(spec, name=request.name)),
            *(put(keys.SPEC_GROUP + reader.id, reader) for reader in readers),
            *writes,
        ),
        ChangeResult(id=spec.id, name=request.name),
    )
    return with_audit(change, change_context, "rename", "group", f"it was {spec.name}")


def _accepted_loss(
    view: ClusterView, spec: GroupSpec, change_context: ChangeContext, problems: list[Problem]
) -> DataLossApproval | None:
    """Return a record of the user's consent to start without the missing replicas and lose data (decision 0202).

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

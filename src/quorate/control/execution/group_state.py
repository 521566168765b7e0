"""Derive the states of groups and resources from the status reports of their owner nodes."""

from __future__ import annotations

from quorate.core.failover.clones import instance_may_be_active
from quorate.core.failover.initial_data import CREATING_DATA_MESSAGE, is_creating_initial_data
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.resources.clones import instance_id
from quorate.model.resources.workload import (
    STOPPED_STATES,
    Assignment,
    DisplayResourceState,
    GroupState,
    GroupStatus,
    ResourceSpec,
    ResourceStatus,
    display_state,
    group_state,
    should_be_online,
    should_group_be_online,
)

_STATES_BY_ACTIVITY = ("unable_to_stop", "online", "starting", "stopping", "failed", "cannot_anywhere", "cannot_here")


def resource_instance_to_show(view: ClusterView, resource: ResourceSpec) -> ResourceSpec:
    """Return the resource whose status should be displayed for `resource`.

    For a cloned resource, this is the most active of its per-node instances: for example, an online one is preferred to
    a failed one. Otherwise it is `resource` itself.
    """
    nodes = sorted(view.instances.get(resource.group, ()))
    instances = [known.record for node in nodes if (known := view.resources.get(instance_id(resource.id, node)))]
    living = [one for one in instances if instance_may_be_active(view, view.assignments[one.group].record)]
    states = {one.id: resource_status(view, one).state for one in living}
    return next((one for state in _STATES_BY_ACTIVITY for one in living if states[one.id] == state), resource)


def get_group_assignment(view: ClusterView, group: str) -> Assignment | None:
    """Return the record of which node owns the group, or None if no owner has been chosen yet."""
    known = view.assignments.get(group)
    return known.record if known else None


def resource_status(view: ClusterView, resource: ResourceSpec) -> ResourceStatus:
    """Return the status of a resource as last reported by its owner node.

    If the owner has not reported since it last joined the cluster, the resource counts as offline (design §4, rule 14).
    """
    resource = resource_instance_to_show(view, resource) if view.instances.get(resource.group) else resource
    status = last_group_status(view, resource.group)
    known = status.resources.get(resource.id) if status is not None else None
    return known or ResourceStatus(state="offline")


def last_group_status(view: ClusterView, group: str) -> GroupStatus | None:
    """Return the owner node's last status report for a group, or None if it has not reported since joining.

    The report may be older than the latest placement decision for the group. So use it for display, and not for
    failover decisions.
    """
    assignment = get_group_assignment(view, group)
    known = view.facts.get((assignment.owner, group)) if assignment is not None else None
    if assignment is None or known is None or known.record.incarnation != assignment.incarnation:
        return None
    return known.record


def owner_saw_desired_state(view: ClusterView, group: str) -> bool:
    """Return True if the group's owner node has seen the latest desired state, or if there is no live owner.

    While this is False, the owner's status reports are outdated. For example, a group could be reported as offline
    although it is starting.
    """
    if instances := view.instances.get(group):
        return all(owner_saw_desired_state(view, instance) for instance in instances.values())
    intent, assignment = view.intents.get(group), get_group_assignment(view, group)
    if intent is None or assignment is None:
        return True
    owner = view.authority.up().get(assignment.owner)
    if owner is None or owner.record.incarnation != assignment.incarnation:
        return True
    report = last_group_status(view, group)
    return report is not None and report.intent >= intent.revision


def display_status(view: ClusterView, resource: ResourceSpec) -> ResourceStatus:
    """Return the status of a resource for display.

    Normally this is the owner's last report. If the owner has failed or lost its lease, the status is offline or
    failed.
    """
    resource = resource_instance_to_show(view, resource) if view.instances.get(resource.group) else resource
    assignment = get_group_assignment(view, resource.group)
    owner = view.authority.members.get(assignment.owner) if assignment is not None else None
    if assignment is None or owner is None:
        return resource_status(view, resource)
    is_frozen = resource.group in view.observed.suspended_groups
    if owner.record.state == "up" and assignment.owner in view.observed.lapsed_nodes and not is_frozen:
        return ResourceStatus(state="offline", detail="its owner has no lease")
    if owner.record.state == "up" and owner.record.incarnation == assignment.incarnation:
        status = resource_status(view, resource)
        is_new = status.state == "offline" and is_creating_initial_data(view, resource)
        return replace(status, state="starting", detail=CREATING_DATA_MESSAGE) if is_new else status
    needed_proof = fencing_shortfall(view, resource.group)
    if needed_proof is None:
        return ResourceStatus(state="offline", detail="its owner has failed")
    return ResourceStatus(
        state="failed",
        detail=f"its owner has failed; the group waits for the proof {needed_proof.required_proof_level!r}",
    )


def state_of_resource(view: ClusterView, resource: ResourceSpec) -> DisplayResourceState:
    """Return the state of a resource for display."""
    state = display_state(display_status(view, resource).serving_state)
    return (
        "suspended"
        if resource.group in view.observed.suspended_groups and state not in {"offline", "failed"}
        else state
    )


def state_of_group(view: ClusterView, group: str) -> GroupState:
    """Return the state of a group, derived from the states of its resources.

    Non-critical resources that failed to start are ignored, and an empty group is offline. The state `on_hold` means
    that the group should be online, but the cluster is not starting it. A cloned group is online if at least one
    instance is online.
    """
    if view.instances.get(group) or (group in view.groups and view.groups[group].record.is_cloned):
        states_seen = {state_of_group(view, instance) for instance in view.instances.get(group, {}).values()}
        order: tuple[GroupState, ...] = ("online", "partly_online", "starting", "suspended", "failed", "stopping")
        is_held = not states_seen and should_group_be_online(view.intent(group)) and bool(view.resources_of.get(group))
        return next((state for state in order if state in states_seen), "on_hold" if is_held else "offline")
    intent, assignment = view.intent(group), get_group_assignment(view, group)
    members = view.resources_of.get(group, {}).values()
    states = [
        (status.serving_state, False) if resource.critical else (status.state, should_be_online(resource, intent))
        for resource in members
        if not (status := display_status(view, resource)).is_spare
    ]
    counting = [state for state, is_failure_ignored in states if not (is_failure_ignored and state in STOPPED_STATES)]
    found = group_state(counting or [state for state, _ in states] or ["offline"])
    if group in view.observed.suspended_groups and found not in {"offline", "failed"}:
        return "suspended"
    on_hold = assignment is not None and assignment.phase == "hold" and should_group_be_online(intent)
    return "on_hold" if found == "offline" and on_hold else found


def is_failure_ignored(view: ClusterView, resource: ResourceSpec) -> bool:
    """Return True if the resource has failed permanently, but its group keeps running.

    This applies to a non-critical resource that should be online, but has used up its restarts on the current node.
    """
    status = resource_status(view, resource)
    failed = status.exhausted and status.state in STOPPED_STATES
    return failed and not resource.critical and should_be_online(resource, view.intent(resource.group))


def is_group_offline(view: ClusterView, group: str) -> bool:
    """Return True if the group should be offline, and all its resources are offline."""
    members = view.resources_of.get(group, {})
    intent = view.intent(group)
    wanted = should_group_be_online(intent)
    quiet = all(resource_status(view, resource).state in STOPPED_STATES for resource in members.values())
    return not wanted and quiet and owner_saw_desired_state(view, group) and not view.instances.get(group)


def is_in_desired_state(view: ClusterView, group: str) -> bool:
    """Return True if all resources of the group are in their desired state, and no move is in progress.

    Resources that failed but are not critical are ignored.
    """
    intent = view.intent(group)
    assignment = get_group_assignment(view, group)
    if (
        intent.move is not None
        or assignment is None
        or assignment.is_moving
        or not owner_saw_desired_state(view, group)
    ):
        return False
    status = view.group_status(assignment)
    if status is None:
        return False
    for resource in view.resources_of.get(group, {}).values():
        known = status.resources.get(resource.id)
        if known is None:
            return False
        if known.is_spare:
            continue
        if should_be_online(resource, intent) != (known.state == "online") and not is_failure_ignored(view, resource):
            return False
        if not should_be_online(resource, intent) and known.state not in STOPPED_STATES:
            return False
    return True


def can_cancel_move(view: ClusterView, group: str) -> bool:
    """Return True if a requested move of the group is queued, or is still stopping the group."""
    assignment = get_group_assignment(view, group)
    is_stopping = assignment is not None and assignment.phase == "stop" and assignment.cause == "moved"
    return view.intent(group).move is not None or is_stopping

"""Wait until an operation is done, has failed, or times out.

A wait condition is evaluated whenever the cached cluster state changes. A timeout does not cancel the operation.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Literal

from quorate.control.execution.context import Context
from quorate.control.execution.group_state import (
    get_group_assignment,
    is_failure_ignored,
    is_group_offline,
    is_in_desired_state,
    owner_saw_desired_state,
    resource_status,
)
from quorate.core.authority.authority_view import Versioned
from quorate.core.failover.clones import instance_stop_blocker
from quorate.core.failover.decide import decide_group
from quorate.core.failover.failover_limits import failover_limit, failovers_since_reset
from quorate.core.failover.initial_data import has_initial_data_failed, initial_data_wait_reason
from quorate.core.membership.eviction_steps import unmovable_groups, vote_removal_obstacle
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.quorum.light_witness_view import is_witness_record_converged
from quorate.core.quorum.votes import MAX_VOTERS, NodeVote, VoteState, is_configured_to_vote
from quorate.core.view.clones import dependent_group_names, healthy_instance_nodes, instance_health, is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import MODELS_WITH_QUORUM_RESOURCE
from quorate.model.resources.clones import instance_node, strip_instance_suffix
from quorate.model.resources.workload import (
    CORE_ADDRESS_RESOURCE_ID,
    CORE_GROUP_ID,
    STOPPED_STATES,
    Reason,
    should_be_online,
    should_group_be_online,
)

WaitOutcome = Literal["done", "failed", "pending"]
WaitCondition = Callable[[ClusterView], WaitOutcome]

MAX_WAIT_TIMEOUT_S = 3600.0
HEARTBEAT_POLL_INTERVAL_S = 0.05


async def wait_for(context: Context, condition: WaitCondition, timeout_s: float, revision: int = 0) -> WaitOutcome:
    """Wait until `condition` returns `done` or `failed`, and return that. Return `pending` on timeout.

    The condition is evaluated only after the cache has reached the etcd revision `revision`. An older cache could meet
    the condition by accident, before the awaited change has even begun.
    """

    def check() -> WaitOutcome:
        return condition(context.view) if context.view.position.revision >= revision else "pending"

    outcome = check()
    try:
        async with asyncio.timeout(min(timeout_s, MAX_WAIT_TIMEOUT_S)):
            while outcome == "pending" and not context.changes.closed:
                await context.changes.wait_for_change()
                outcome = check()
    except TimeoutError:
        return "pending"
    return outcome


async def wait_for_heartbeats_to_stop(context: Context, node: int, timeout_s: float) -> WaitOutcome:
    """Wait until this node receives no more heartbeats from `node`.

    That shows that `node` has stopped completely, because the process that sends heartbeats is the last to exit.
    """
    try:
        async with asyncio.timeout(min(timeout_s, MAX_WAIT_TIMEOUT_S)):
            while True:
                report = context.report()
                if report is not None and all(heard.silent for heard in report.heard if heard.peer.node == node):
                    return "done"
                await asyncio.sleep(HEARTBEAT_POLL_INTERVAL_S)  # a sentinel's report does not change the cache
    except TimeoutError:
        return "pending"


def until_group_online(group: str, target: int = 0, move: str = "") -> WaitCondition:
    """Return a wait condition that is met when all resources of the group that should be online are online.

    With `target`, the group must also be on that node. The condition fails if the group has failed permanently, or if
    someone has stopped the group.
    """
    moved = until_group_moved(group, move, target.__eq__)

    def check(view: ClusterView) -> WaitOutcome:
        stored = strip_instance_suffix(group)
        if not view.resources_of.get(stored) or not should_group_be_online(view.intent(stored)):
            return "failed"  # the group is deleted, has no resources that could be online, or should be offline
        if view.groups[stored].record.is_cloned:
            return _clone_start_outcome(view, group)
        if target:
            return moved(view)
        if is_in_desired_state(view, group):
            return "done"
        return "failed" if _has_failed_permanently(view, group) else "pending"

    return check


def _clone_start_outcome(view: ClusterView, group: str) -> WaitOutcome:
    spec = view.groups[strip_instance_suffix(group)].record
    decided = decide_group(PlacementState(view), spec, DecisionTime(0.0))
    instances = [group] if is_clone_instance(group) else view.assigned_ids(group)
    if decided.decisions or spec.id in view.assignments or not owner_saw_desired_state(view, spec.id):
        return "pending"
    found = {instance_health(view, instance) for instance in instances}
    if "starts" in found or any(why.code == "copy_starts" for why in decided.waits):
        return "pending"
    is_enough = not is_clone_instance(group) and len(healthy_instance_nodes(view, group)) >= spec.instances
    return "done" if is_enough or ("works" in found and "failed" not in found) else "failed"


def until_cluster_ip_online(restart: str) -> WaitCondition:
    """Return a wait condition that is met when the cluster's virtual IP is online.

    `restart` is the id of a restart request that must be handled first, or "" if there is none.
    """
    restarted, online = until_resource_failed(CORE_ADDRESS_RESOURCE_ID, restart), until_group_online(CORE_GROUP_ID)

    def check(view: ClusterView) -> WaitOutcome:
        outcome: WaitOutcome = restarted(view) if restart else "done"
        return online(view) if outcome == "done" else outcome

    return check


def until_desired_state(view: ClusterView, group: str) -> WaitCondition:
    """Return a condition that is met when a group reaches the state that is currently desired."""
    return until_group_online(group) if view.intent(group).persistent_state else until_group_offline(group)


def all_of(conditions: Sequence[WaitCondition]) -> WaitCondition:
    """Combine wait conditions: the result is met when all are met, and fails when any fails."""

    def check(view: ClusterView) -> WaitOutcome:
        found = {condition(view) for condition in conditions}
        return "failed" if "failed" in found else "pending" if "pending" in found else "done"

    return check


def until_group_offline(group: str) -> WaitCondition:
    """Return a condition that is met when nothing of the group is running.

    The condition fails if a resource does not stop, and its `stop_failure_action` is `hold`.
    """

    def check(view: ClusterView) -> WaitOutcome:
        if group not in view.groups or is_group_offline(view, group):
            return "done"
        if is_clone_instance(group) and any(
            _cannot_leave(view, one) for one in groups_owned_by(view, instance_node(group)) if _needs(view, one, group)
        ):
            return "failed"
        return "failed" if owner_saw_desired_state(view, group) and _is_stop_blocked(view, group) else "pending"

    return check


def _is_stop_blocked(view: ClusterView, group: str) -> bool:
    members = view.resources_of.get(group, {}).values()
    stuck = (member for member in members if resource_status(view, member).state == "unable_to_stop")
    return any(member.stop_failure_action == "hold" for member in stuck)


def until_group_moved(group: str, move: str, is_target: Callable[[int], bool]) -> WaitCondition:
    """Return a condition that is met when a move has finished and the group is on an expected node.

    `is_target` says whether a node is expected. The condition fails if the group ends up on another node.
    """

    def check(view: ClusterView) -> WaitOutcome:
        intent, assignment = view.intent(group), get_group_assignment(view, group)
        if assignment is None:
            return "failed"
        if (intent.move is not None and intent.move.id == move) or assignment.is_moving:
            return "failed" if assignment.phase == "stop" and _is_stop_blocked(view, group) else "pending"
        if is_in_desired_state(view, group):
            return "done" if is_target(assignment.owner) else "failed"
        return "failed" if _has_failed_permanently(view, group) else "pending"

    return check


def until_resource_online(resource: str) -> WaitCondition:
    """Return a wait condition that is met when the resource is online, and fails when its restarts are exhausted."""

    def check(view: ClusterView) -> WaitOutcome:
        known = view.resources.get(resource)
        if known is None:
            return "failed"
        if not owner_saw_desired_state(view, known.record.group):
            return "pending"
        if resource_status(view, known.record).state == "online":
            return "done"
        return (
            "failed"
            if is_failure_ignored(view, known.record) or _has_failed_permanently(view, known.record.group)
            else "pending"
        )

    return check


def until_resource_offline(resource: str) -> WaitCondition:
    """Return a condition that is met when nothing of the resource is running."""

    def check(view: ClusterView) -> WaitOutcome:
        known = view.resources.get(resource)
        if known is None:
            return "done"
        quiet = resource_status(view, known.record).state in STOPPED_STATES
        return "done" if quiet and owner_saw_desired_state(view, known.record.group) else "pending"

    return check


def until_resource_failed(resource: str, request: str) -> WaitCondition:
    """Return a wait condition that is met when the owner node has marked the resource as failed.

    The condition does not wait for the resulting restart or failover.
    """

    def check(view: ClusterView) -> WaitOutcome:
        known = view.resources.get(resource)
        if known is None:
            return "failed"
        requested = view.intent(known.record.group).fail.get(resource)
        assignment = get_group_assignment(view, known.record.group)
        if requested is None or requested.id != request or assignment is None or assignment.number != requested.number:
            return "failed" if resource_status(view, known.record).fail_request != request else "done"
        return "done" if resource_status(view, known.record).fail_request == request else "pending"

    return check


def until_resource_maintenance(resource: str, *, on: bool) -> WaitCondition:
    """Return a condition that is met when the resource's maintenance mode equals `on`.

    The condition fails if the resource is deleted, or if `on` is True and the resource is stopped.
    """

    def check(view: ClusterView) -> WaitOutcome:
        known = view.resources.get(resource)
        if known is None or not owner_saw_desired_state(view, known.record.group):
            return "failed" if known is None else "pending"
        status = resource_status(view, known.record)
        if status.flags.maintained == on:
            return "done"
        return "failed" if on and status.state in STOPPED_STATES else "pending"

    return check


def until_node_drained(node: int) -> WaitCondition:
    """Return a condition that is met when the node no longer owns any group, and those that were online are again.

    The condition fails if groups remain that no other node can take, or if a moved group has failed permanently.
    """

    def check(view: ClusterView) -> WaitOutcome:
        left = groups_owned_by(view, node)
        if not left:
            return all_of([until_group_online(group) for group in interrupted_by_drain(view, node)])(view)
        moving = any(view.assignments[group].record.is_moving for group in left)
        return "failed" if not moving and all(_cannot_leave(view, group) for group in left) else "pending"

    return check


def interrupted_by_drain(view: ClusterView, node: int) -> list[str]:
    """Return the groups that were online before the drain of `node`, have left it, and have yet to come online."""
    moved = set(view.node_intent(node).drained_groups).difference(groups_owned_by(view, node))
    wanted = (own for own in sorted(moved) if view.resources_of.get(own) and should_group_be_online(view.intent(own)))
    return [own for own in wanted if not is_in_desired_state(view, own)]


def _cannot_leave(view: ClusterView, group: str) -> bool:
    now = view.assignments[group].record
    if is_clone_instance(group):
        return now.phase == "run" and instance_stop_blocker(view, now, Reason(code="node_draining")) is not None
    return (
        not now.is_moving
        and rank_nodes(view, view.groups[group].record, "move", without=frozenset({now.owner})).best is None
    )


def _needs(view: ClusterView, group: str, instance: str) -> bool:
    return not is_clone_instance(group) and view.groups[group].record.name in dependent_group_names(view, instance)


def groups_owned_by(view: ClusterView, node: int) -> list[str]:
    """Return the groups that a node owns."""
    return [group for group, known in view.assignments.items() if known.record.owner == node and group in view.groups]


def until_node_evicted(node: int) -> WaitCondition:
    """Return a wait condition that is met when the node has been removed from the cluster.

    The condition fails if the eviction is canceled, if a group cannot move away, or if the quorum needs the node's
    vote.
    """

    def check(view: ClusterView) -> WaitOutcome:
        if node not in view.nodes:
            return "done"
        eviction = view.node_intent(node).eviction
        if eviction is None:
            return "failed"  # the eviction was canceled
        moving = any(view.assignments[group].record.is_moving for group in groups_owned_by(view, node))
        stuck = not eviction.force and not moving and node in view.authority.up() and bool(unmovable_groups(view, node))
        return "failed" if stuck or vote_removal_obstacle(view, node) else "pending"

    return check


def until_vote_removed(node: int) -> WaitCondition:
    """Return a condition that is met when a node with weight 0 (never vote) has lost its quorum vote.

    For a node with any other weight, the condition is met immediately.
    """

    def check(view: ClusterView) -> WaitOutcome:
        known = view.nodes.get(node)
        if known is None:
            return "failed"
        spec = known.record
        return "pending" if spec.weight == 0 and (spec.votes or spec.vote_pending) else "done"

    return check


def until_node_stopped(node: int) -> WaitCondition:
    """Return a condition that is met when the node is no longer up."""
    return lambda view: "pending" if node in view.authority.up() else "done"


def until_node_restarted(node: int, previous: str) -> WaitCondition:
    """Return a wait condition that is met when the node has restarted and rejoined the cluster.

    The node must be up, have no pending stop request, and have an incarnation id other than `previous`. A node gets a
    new incarnation id each time it joins.
    """

    def check(view: ClusterView) -> WaitOutcome:
        known = view.authority.up().get(node)
        is_back = known is not None and known.record.incarnation != previous and not view.node_intent(node).stopping
        return "done" if is_back else "pending"

    return check


def _has_failed_permanently(view: ClusterView, group: str) -> bool:
    if instances := view.instances.get(group):
        return all(_has_failed_permanently(view, instance) for instance in instances.values())
    assignment = get_group_assignment(view, group)
    if assignment is None or assignment.is_moving or group not in view.groups:
        return False
    if not owner_saw_desired_state(view, group):
        return False  # the owner has not seen the latest request yet, so the failure is older
    if (why := initial_data_wait_reason(view, assignment)) is not None and why.code == "data_on_several_nodes":
        return True  # only an administrator can choose between them
    if has_initial_data_failed(view, assignment):
        return True
    status = view.group_status(assignment)
    if status is None:
        return False
    if status.gives_up is not None:
        is_at_limit = len(failovers_since_reset(view, assignment)) >= failover_limit(view, view.groups[group].record)
        return is_at_limit or len(view.authority.up()) < 2
    members = view.resources_of.get(group, {}).values()
    intent = view.intent(group)
    # `gives_up` stays None with restart action 0 or 1, after the report "cannot run anywhere" (126), and on probation.
    # If `gives_up` is None for one of these reasons, the resource has no restart left.
    return any(
        member.critical
        and should_be_online(member, intent)
        and resource_status(view, member).state in STOPPED_STATES
        and resource_status(view, member).exhausted
        for member in members
    )


def _nodes_to_wait_for(view: ClusterView) -> dict[int, Versioned[NodeSpec]]:
    """Return all voting nodes. If fewer than `MAX_VOTERS` vote, also return the non-voters that are up."""
    full = sum(known.record.votes for known in view.nodes.values()) >= MAX_VOTERS
    up = view.authority.up()
    return {n: known for n, known in view.nodes.items() if known.record.votes or (n in up and not full)}


def are_votes_settled(view: ClusterView) -> bool:
    """Return True if the quorum votes match the quorum settings as far as possible, and no change is pending."""
    spec = view.quorum_spec
    wanted = spec.model in MODELS_WITH_QUORUM_RESOURCE
    up = view.authority.up()
    votes = {
        node: NodeVote(bool(known.record.votes), known.record.vote_pending, known.record.weight, node in up)
        for node, known in view.nodes.items()
    }
    vote_state = VoteState(
        spec.model, votes, (), quorum_votes=bool(spec.votes), lower_priority=spec.lower_priority_node
    )
    nodes = all(
        known.record.votes == int(is_configured_to_vote(node, vote_state))
        for node, known in _nodes_to_wait_for(view).items()
    )
    return (
        not view.authority.pending_voters and wanted == bool(spec.votes) and nodes and is_witness_record_converged(view)
    )


def until_quorum_settled() -> WaitCondition:
    """Return a wait condition that is met when the quorum votes match the settings, and no change is pending."""
    return lambda view: "done" if are_votes_settled(view) else "pending"

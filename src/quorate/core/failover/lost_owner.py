"""Fail over a group whose owner was lost, or has left and rejoined the cluster.

This module is called only after the lost owner is fenced as the group requires. So the group can go directly to a new
owner, without being stopped first. A stopped group also gets a new owner, but does not start there.
"""

from __future__ import annotations

from typing import Final

from quorate.core.authority.timings import MAX_SUSPICION_DELAY_S
from quorate.core.failover.decision import DecisionResult, build_run_assignment, result_from_assignment
from quorate.core.failover.on_hold import hold_or_preempt
from quorate.core.fencing.required_proof import required_proof_level
from quorate.core.network.blocked_heartbeats import is_blocked_from_joining
from quorate.core.network.discovery import timings_of
from quorate.core.placement.choose import choose_node, placement_violation
from quorate.core.placement.state import PlacementState
from quorate.core.view.decision_time import DecisionTime
from quorate.model.resources.workload import Assignment, GroupSpec, Reason, should_group_be_online

JOINING_NODE_WAIT_S: Final = 10.0
"""Seconds after which groups stop waiting for a node that asks to be admitted.

Normally a node is up within a second of its join request. If it is not up after 10 s, its heartbeats are blocked, or
it has another release."""


def decide_after_owner_loss(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult:
    """Decide which node gets a group whose owner was lost, and whether the group starts there."""
    view = placement_state.view
    intent = view.intent(group.id)
    wanted = should_group_be_online(intent)
    cold = _is_cold_start(placement_state, group)
    by_hand = cold and _requested_since_forming(placement_state, group)
    if wanted and (waits := decide_cold_start_wait(placement_state, group, current, decision_time)) is not None:
        return waits
    lost = Reason(code="owner_lost", node=current.owner, detail=_proof(placement_state, current.owner))
    started = cold and view.formed is not None and not view.formed.record.machine_kept_running
    refusal = autostart_obstacle(placement_state, group, cold=started) if wanted and not by_hand else None
    runs = wanted and refusal is None
    best, against = choose_node(placement_state, group, "failover", owner=current.owner, runs=runs)
    back = placement_violation(placement_state, group, current.owner, runs=runs) is None
    if back and (group.preferred_owners[:1] == (current.owner,) or best is None or not wanted):
        node, reason = current.owner, Reason(code="owner_returned", node=current.owner)
    elif best is not None:
        node, reason = best.node, best.reason
    else:
        return hold_or_preempt(placement_state, group, current, "node_lost", (lost,), decision_time)
    if runs and _may_be_lost_too(placement_state, group, current, node, decision_time):
        return DecisionResult(waits=(Reason(code="target_silent", node=node),), next_check_s=decision_time.wall_s + 0.2)
    reasons = (lost, *((refusal,) if refusal is not None else ()), reason, *against)
    made = build_run_assignment(
        view, current, node, "node_lost", reasons, decision_time, phase="hold" if refusal is not None else "run"
    )
    return result_from_assignment(made, current.owner, node, finishes_move=intent.move)


def _may_be_lost_too(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, node: int, time: DecisionTime
) -> bool:
    """Return True if the failover should wait until the unreachable target `node` responds or is declared down.

    Otherwise the group could be assigned to a dead node, which would then need fencing too, perhaps by an operator.
    """
    view = placement_state.view
    owner = view.authority.members.get(current.owner)
    if node not in view.observed.silent_nodes or owner is None or required_proof_level(view, group.id) == "lease":
        return False
    longest_s = MAX_SUSPICION_DELAY_S + 2 * timings_of(view.cluster_spec).takeover_bound_s
    return time.wall_s < time.clamp_to_past(owner.record.at_s) + longest_s


def _proof(placement_state: PlacementState, node: int) -> str:
    if node not in placement_state.view.nodes:
        return "evicted"
    member = placement_state.view.authority.members.get(node)
    return member.record.proof if member is not None and member.record.state == "down" else "replaced"


def _is_cold_start(placement_state: PlacementState, group: GroupSpec) -> bool:
    formed, known = placement_state.view.formed, placement_state.view.assignments.get(group.id)
    return formed is not None and known is not None and known.revision < formed.revision


def _requested_since_forming(placement_state: PlacementState, group: GroupSpec) -> bool:
    formed, known = placement_state.view.formed, placement_state.view.intents.get(group.id)
    return formed is not None and known is not None and known.revision > formed.revision


def decide_cold_start_wait(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Make a group wait for its preferred or last owner after a cold start; None if it need not wait.

    Without this wait, the first node to boot would get all groups.
    """
    view = placement_state.view
    formed, cluster = view.formed, view.cluster
    if (
        formed is None
        or cluster is None
        or not _is_cold_start(placement_state, group)
        or _requested_since_forming(placement_state, group)
    ):
        return None
    node = group.preferred_owners[0] if group.preferred_owners else current.owner
    delay_s: float = cluster.record.cluster_group_wait_delay_s
    if formed.record.machine_kept_running:
        delay_s = min(delay_s, JOINING_NODE_WAIT_S)  # every live node joins immediately, because it need not boot
    until_s = next_check_s = decision_time.clamp_to_past(formed.record.at_s) + delay_s
    joining_since_s = decision_time.joining_since_s.get(node)
    if joining_since_s is not None:
        until_s = min(until_s, joining_since_s + JOINING_NODE_WAIT_S)
        # Poll: if the node's heartbeats are blocked, no change in the store triggers a new decision.
        next_check_s = min(until_s, decision_time.wall_s + 1.0)
    if is_blocked_from_joining(view, node):
        return None
    barred = placement_state.barred.get(node)
    if (
        barred is None
        or barred.code != "node_down"
        or node not in formed.record.expected_nodes
        or decision_time.wall_s >= until_s
    ):
        return None
    return DecisionResult(waits=(Reason(code="waits_for_node", node=node),), next_check_s=next_check_s)


def autostart_obstacle(placement_state: PlacementState, group: GroupSpec, *, cold: bool) -> Reason | None:
    """Return the setting, such as priority 0, that blocks the automatic start of a group; None if none does."""
    if group.is_core:
        return None
    if group.priority == 0:
        return Reason(code="priority_zero")
    if cold and group.cold_start_setting:
        return Reason(code="cold_start_off", detail=str(group.cold_start_setting))
    if cold and placement_state.view.cluster_spec.ignore_persistent_state_on_startup:
        return Reason(code="all_stay_offline")
    return None

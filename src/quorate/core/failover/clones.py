"""Place the instances of a cloned group, and move the groups that depend on an instance.

Each instance has an assignment: an etcd record that tells a node to run or stop the instance. An instance counts toward
the configured number of instances until its node has reported the stop or is fenced.

Transactions that write assignments are serialized. Otherwise a delayed transaction and a newer one could each start the
last allowed instance (design §4, rule 14).
"""

from __future__ import annotations

from quorate.core.eligibility.checks import checks_fixed_by_move, has_passed_since_failure
from quorate.core.failover.decision import (
    Decision,
    DecisionResult,
    build_first_assignment,
    build_run_assignment,
    build_stop_assignment,
    result_from_assignment,
)
from quorate.core.failover.failover_limits import failover_backoff_s, failover_limit
from quorate.core.failover.lost_owner import autostart_obstacle
from quorate.core.failover.maintenance import maintenance_end_s, maintenance_reason
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.placement.choose import Candidate, choose_node, rank_nodes
from quorate.core.placement.filters import INTER_GROUP_REASON_CODES, placement_requirements, violated_constraint
from quorate.core.placement.state import EVACUATION_REASON_CODES, PlacementState
from quorate.core.view.clones import (
    clone_dependency_obstacle,
    dependent_group_names,
    healthy_instance_nodes,
    instance_health,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import replace
from quorate.model.resources.clones import instance_id, strip_instance_suffix
from quorate.model.resources.workload import STOPPED_STATES, Assignment, GroupSpec, Reason, should_group_be_online


def decide_instances(placement_state: PlacementState, group: GroupSpec, time: DecisionTime) -> DecisionResult:
    """Decide which instances of a cloned group start or stop.

    If cloning was just enabled or disabled for the group, the group first stops on all nodes.
    """
    view = placement_state.view
    assignments = [view.assignments[own].record for own in view.assigned_ids(group.id)]
    if not group.is_cloned or group.id in view.assignments:
        why = Reason(code="copies_changed")
        return DecisionResult(tuple(filter(None, (_stop(view, current, why, time) for current in assignments))), (why,))
    return _ClonePlanner(placement_state, group, assignments, time).result()


def instance_may_be_active(view: ClusterView, current: Assignment) -> bool:
    """Return True unless the clone instance is confirmed stopped, or its node has been fenced."""
    if not view.owner_is_up(current):
        return fencing_shortfall(view, current.group) is not None
    status = view.group_status(current)
    return current.phase != "hold" or status is None or not status.stopped


def _stop(
    view: ClusterView, current: Assignment, why: Reason, time: DecisionTime, *, failed: bool = False
) -> Decision | None:
    """Return the next decision that removes a clone instance; None while waiting for its stop or for fencing."""
    move = view.intent(current.group).move
    if not instance_may_be_active(view, current):
        return Decision(current, move, (current.owner,), removes=True)
    if current.phase == "hold" or not view.owner_is_up(current):
        return None
    made = build_run_assignment(
        view, current, current.owner, "resource_failed" if failed else "copy_ended", (why,), time
    )
    return Decision(replace(made, phase="hold"), move, (current.owner,))


class _ClonePlanner:
    def __init__(
        self, state: PlacementState, group: GroupSpec, assignments: list[Assignment], time: DecisionTime
    ) -> None:
        self._state, self._view, self._group, self._assignments, self._time = (
            state,
            state.view,
            group,
            assignments,
            time,
        )
        self._intent = state.view.intent(group.id)
        self._free = group.instances - sum(instance_may_be_active(state.view, current) for current in assignments)
        self._made: dict[int, Decision] = {}
        self._waits: list[Reason] = []
        self._checks_s: list[float] = []

    def result(self) -> DecisionResult:
        """Decide which instances of the cloned group to stop, and on which nodes to start new ones."""
        view, wall_s = self._view, self._time.wall_s
        is_wanted = should_group_be_online(self._intent)
        pause = (
            (maintenance_reason(view, self._group.id, 0, wall_s) or self._cold_start_blocker()) if is_wanted else None
        )
        spare = self._spare_nodes() if is_wanted and pause is None else []
        running = []
        for current in self._assignments:
            if current.phase != "run" or not view.owner_is_up(current):
                if not self._is_in_backoff(current, is_needed=self._free > 0 and not spare):
                    self._end(current, Reason(code="not_wanted"))
            elif not is_wanted:
                self._end(current, Reason(code="not_wanted"))
            elif (
                not self._stop_if_misplaced(current)
                and maintenance_reason(view, current.group, current.owner, wall_s) is None
            ):
                running.append(current)
        is_stopping = any(now.phase == "hold" and instance_may_be_active(view, now) for now in self._assignments)
        if self._free > 0:
            self._start(spare)
        elif not is_stopping and not any(not one.removes for one in self._made.values()):
            self._stop_surplus_or_relocate(running, spare)
        if pause is not None:
            self._waits.append(pause)
            self._checks_s += filter(None, [maintenance_end_s(view, self._group.id, 0, wall_s)])
        waits = tuple(dict.fromkeys(self._waits))
        return DecisionResult(tuple(self._made.values()), waits, min(self._checks_s, default=None))

    def _end(self, current: Assignment, why: Reason, *, failed: bool = False) -> None:
        if (decision := _stop(self._view, current, why, self._time, failed=failed)) is not None:
            self._made[current.owner] = decision

    def _cold_start_blocker(self) -> Reason | None:
        view, formed, intent = self._view, self._view.formed, self._view.intents[self._group.id]
        if formed is None or intent.revision > formed.revision or any(map(view.owner_is_up, self._assignments)):
            return None
        return autostart_obstacle(self._state, self._group, cold=not formed.record.machine_kept_running)

    def _spare_nodes(self) -> list[Candidate]:
        view = self._view
        taken = {current.owner for current in self._assignments if view.owner_is_up(current)} | set(
            self._intent.stopped_on
        )
        if taken.issuperset(self._state.available):
            return []
        found = rank_nodes(self._state, self._group, "place", without=frozenset(taken))
        if self._free > len(found.candidates):
            self._waits += (
                why for why in found.against if why.code in INTER_GROUP_REASON_CODES and why.node not in taken
            )
        return list(found.candidates)

    def _start(self, spare: list[Candidate]) -> None:
        """Start instances on the best nodes. With anti-affinity or spread rules, start only one per call."""
        view, group = self._view, self._group
        count = 1 if group.anti_affinity_class_names or group.spread_class_names else self._free
        is_choice = len(spare) > self._free
        for best in spare[:count]:
            instance = replace(group, id=instance_id(group.id, best.node))
            made = build_first_assignment(view, instance, best.node, (best.reason,) if is_choice else (), self._time)
            made = replace(made, cause="copy_begun", clear_failures=self._intent.clear_failures)
            self._made[best.node] = Decision(made, None, (best.node,))

    def _is_in_backoff(self, current: Assignment, *, is_needed: bool) -> bool:
        """Return True if a failed clone instance is in backoff, so that it must not restart on its node yet."""
        period_s = 3600 * (self._group.failover_period_h or 1)
        until_s = self._time.clamp_to_past(current.at_s) + min(period_s, failover_backoff_s(self._view, self._group))
        barred = self._state.barred.get(current.owner)
        is_kept = (
            current.cause == "resource_failed"
            and current.clear_failures == self._intent.clear_failures
            and should_group_be_online(self._intent)
            and self._view.owner_is_up(current)
            and (barred is None or barred.code not in EVACUATION_REASON_CODES)
            and self._time.wall_s < until_s
            and not is_needed
        )
        if is_kept:
            self._waits.append(Reason(code="copy_failed", node=current.owner, subject=self._group.name))
            self._checks_s.append(until_s)
        return is_kept

    def _stop_if_misplaced(self, current: Assignment) -> bool:
        """Return True if a clone instance must leave its node. Also stop the instance, unless the stop is blocked."""
        why = self._reason_to_stop(current)
        if why is None:
            return False
        if (obstacle := instance_stop_blocker(self._view, current, why)) is None:
            self._end(current, why)
        else:
            self._waits += (why, obstacle)
        return True

    def _reason_to_stop(self, current: Assignment) -> Reason | None:
        view, group, node = self._view, self._group, current.owner
        if node in self._intent.stopped_on:
            return Reason(code="copy_stopped", node=node, subject=group.name)
        if (barred := self._state.barred.get(node)) is not None and barred.code in EVACUATION_REASON_CODES:
            return barred
        if maintenance_reason(view, current.group, node, self._time.wall_s) is not None:
            return None
        status = view.group_status(current)
        if status is not None and all(one.state in STOPPED_STATES for one in status.resources.values()):
            unfit = violated_constraint(
                self._state, group, node, placement_requirements(self._state, group, runs=False, room=False)
            )
            if unfit is not None:
                return unfit
        lacking = clone_dependency_obstacle(view, group, node)
        if lacking is None or lacking.code == "copy_starts":
            return None
        # If no other instance has its dependencies, this one keeps running: a degraded service is better than none.
        is_served = any(
            clone_dependency_obstacle(view, group, other) is None for other in healthy_instance_nodes(view, group.id)
        )
        return lacking if is_served else None

    def _stop_surplus_or_relocate(self, running: list[Assignment], spare: list[Candidate]) -> None:
        view = self._view
        if self._free < 0:
            order = sorted(running, key=self._keep_priority)
            for current in order[: min(-self._free, max(0, len(running) - self._group.instances))]:
                self._end(current, Reason(code="copy_surplus", detail=str(self._group.instances)))
            return
        tried = sum(now.cause == "resource_failed" for now in self._assignments)
        for current in running if spare else ():
            if instance_health(view, current.group) == "failed" and tried < failover_limit(view, self._group):
                status = view.group_status(current)
                # A configuration that has never worked anywhere is not tried on one node after the other.
                if (status is not None and status.gives_up is not None) or healthy_instance_nodes(view, self._group.id):
                    self._end(
                        current, Reason(code="copy_failed", node=current.owner, subject=self._group.name), failed=True
                    )
                    return
            if (why := self._check_fixed_by_move(current, spare[0].node)) is not None:
                self._end(current, why)
                return

    def _keep_priority(self, current: Assignment) -> tuple[bool, bool, bool, int]:
        health = instance_health(self._view, current.group)
        is_needed = health in {"works", "starts"} and bool(dependent_group_names(self._view, current.group))
        return is_needed, health == "works", current.owner in self._group.preferred_owners, -current.owner

    def _check_fixed_by_move(self, current: Assignment, other: int) -> Reason | None:
        view, group = self._view, self._group
        found = checks_fixed_by_move(view, group, current.owner, other)
        if (
            not found
            or group.locked_from_moving
            or not all(has_passed_since_failure(view, gain, other) for gain in found)
        ):
            return None
        why = found[0]
        if (obstacle := instance_stop_blocker(view, current, why)) is not None:
            self._waits += (why, obstacle)
            return None
        return why


def instance_stop_blocker(view: ClusterView, current: Assignment, why: Reason) -> Reason | None:
    """Return what blocks stopping a clone instance, or None. `why` is the reason for the requested stop."""
    if instance_health(view, current.group) in {"failed", "absent"}:
        return None
    if needing := dependent_group_names(view, current.group):
        return Reason(code="copy_needed", node=current.owner, subject=", ".join(needing))
    is_last = why.code != "copy_stopped" and healthy_instance_nodes(view, strip_instance_suffix(current.group)) == [
        current.owner
    ]
    return Reason(code="last_copy", node=current.owner) if is_last and why.code not in _FINAL else None


_FINAL = frozenset({"node_stopping", "node_evicted_soon"})
"""Reasons for which even the last working instance stops, because its node is going away."""


def move_to_required_instances(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, time: DecisionTime
) -> DecisionResult | None:
    """Move a group to another node if a clone instance that it needs has failed or is stopping on its owner.

    The target node must have a healthy instance of every clone that the group needs. Without such a node, the group
    stays. An instance that is only restarting causes no move.
    """
    view = placement_state.view
    why = (
        clone_dependency_obstacle(view, group, current.owner) if should_group_be_online(view.intent(group.id)) else None
    )
    if why is None or why.code == "copy_starts":
        return None
    if group.locked_from_moving:
        return DecisionResult(waits=(why, Reason(code="locked_from_moving")))
    best, against = choose_node(placement_state, group, "move", owner=current.owner, without=frozenset({current.owner}))
    if best is None or clone_dependency_obstacle(view, group, best.node) is not None:
        others = (one for one in against if one.node != current.owner)
        return DecisionResult(waits=(why, Reason(code="nowhere_to_go"), *others))
    made = build_stop_assignment(current, best.node, "followed", (why, best.reason), time)
    return result_from_assignment(replace(made, no_failback_to=current.no_failback_to), current.owner, best.node)

"""Predict the effects of a change, by running the real placement logic on a copy of the cluster state (design §5).

Each round makes a batch of placement decisions, and every live owner executes them instantly. The rounds repeat until
nothing changes.

No time passes in a prediction. So a group that waits for a time window, a delay or an operator still waits at the end.
`ForecastStep.anyway` marks the steps that would also happen without the change.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.authority.step_context import power_off_attestation_of
from quorate.core.failover.batch import decide_batch, intent_after_decision
from quorate.core.failover.decide import decide_group
from quorate.core.failover.decision import Decision
from quorate.core.forecast.replicas import failover_delays, predicted_replica_statuses
from quorate.core.forecast.simulate_owner import is_assignment_satisfied, simulate_assignment
from quorate.core.membership.admission_rules import admission_obstacle
from quorate.core.membership.keep_running import nodes_that_keep_running
from quorate.core.membership.quarantine import quarantined_joining_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.quorum.quorum_health import keeps_quorum_without
from quorate.core.view.clones import healthy_instance_nodes, is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import LocalValue, Value, encode, replace
from quorate.model.base import replace as altered
from quorate.model.cluster.membership import MemberRecord, StopProof
from quorate.model.records import StorePosition, WatchEvent
from quorate.model.resources.workload import Assignment, Reason, is_in_desired_state, should_be_online
from quorate.schema.previews import ForecastStepKind

MAX_SIMULATION_ROUNDS: Final = 400
"""The maximum number of batches of decisions. A prediction that needs more would probably never converge."""


class ForecastStep(LocalValue):
    """One predicted event for a group: a decision of the coordinator, or an action of the group's owner.

    - *place*: a group gets its first owner
    - *move*: the group goes from `source` to `target`
    - *hold*: the group is on hold on `target`
    - *stay*: the group stays with its owner, for the given reasons
    - *stop* and *start*: resources stop or start on `target`
    """

    group: str
    what: ForecastStepKind
    source: int = 0
    target: int = 0
    cause: str = ""
    reasons: tuple[Reason, ...] = ()
    resources: tuple[str, ...] = ()
    """Ids of the resources that would stop or start, in this order."""
    anyway: bool = False
    """True if the step would also happen without the predicted change."""
    delays: tuple[Reason, ...] = ()
    """What would delay the clients of a replicated database, in addition to its stop and start."""


class BlockedGroup(LocalValue):
    """A group that should be online but is still offline when the prediction ends, with the reasons."""

    group: str
    node: int
    waits: tuple[Reason, ...]
    before: bool
    """True if the group is not online before the change, either."""


class Prediction(LocalValue):
    """The effects of a change, step by step. `settled` is False if the prediction did not converge."""

    steps: tuple[ForecastStep, ...]
    unserved: tuple[BlockedGroup, ...]
    settled: bool
    waiting: tuple[BlockedGroup, ...] = ()
    """Groups that run as they should, but that would wait for a move because of the change."""


class ForecastBaseline(LocalValue):
    """The forecast for the unchanged cluster. Several predictions from the same cluster state can share it."""

    steps: frozenset[tuple[str, ForecastStepKind, int, int]]
    """The events that would happen without any change, as (group, kind, source node, target node)."""
    incomplete: frozenset[str]
    """Groups that should be online now, but are not."""


def predict_baseline(current_view: ClusterView, decision_time: DecisionTime) -> ForecastBaseline:
    """Predict what the cluster would do without any change, as the baseline for other predictions."""
    steps = _Simulation(current_view.copy_with_writes(()), decision_time).run(leads=True).steps
    return ForecastBaseline(
        frozenset((step.group, step.what, step.source, step.target) for step in steps),
        frozenset(group for group in current_view.groups if _is_not_fully_online(current_view, group)),
    )


def predict(
    current_view: ClusterView,
    changed_copy: ClusterView,
    decision_time: DecisionTime,
    *,
    leads: bool = True,
    leases_expire: bool = False,
    unfenced: frozenset[str] = frozenset(),
    baseline: ForecastBaseline | None = None,
) -> Prediction:
    """Predict the effects of a change. `changed_copy` is a copy of `current_view` that contains the change.

    This function modifies `changed_copy`. `leads` says whether the cluster has a coordinator that can move groups. With
    `leases_expire`, every node loses its lease. The groups in `unfenced` wait for an operator. `baseline` is an
    optional, precomputed result of `predict_baseline`.
    """
    baseline = predict_baseline(current_view, decision_time) if baseline is None else baseline
    found = _Simulation(changed_copy, decision_time).run(leads=leads, leases_expire=leases_expire, unfenced=unfenced)
    placement_state = PlacementState(current_view, decision_time.wall_s)
    return Prediction(
        tuple(
            replace(step, anyway=(step.group, step.what, step.source, step.target) in baseline.steps)
            for step in found.steps
        ),
        tuple(replace(one, before=one.group in baseline.incomplete) for one in found.unserved),
        found.settled,
        tuple(one for one in found.waiting if one.waits != _waits_now(placement_state, one.group, decision_time)),
    )


def _waits_now(placement_state: PlacementState, group: str, decision_time: DecisionTime) -> tuple[Reason, ...]:
    known = placement_state.view.groups.get(group)
    return decide_group(placement_state, known.record, decision_time).waits if known is not None else ()


def _is_not_fully_online(view: ClusterView, group: str) -> bool:
    intent, known = view.intent(group), view.assignments.get(group)
    wanted = [spec for spec in view.resources_of.get(group, {}).values() if should_be_online(spec, intent)]
    if is_clone_instance(group) or view.groups[group].record.is_cloned:  # one working instance is enough
        return bool(wanted) and not is_clone_instance(group) and not healthy_instance_nodes(view, group)
    status = view.group_status(known.record) if known is not None and view.owner_is_up(known.record) else None
    return bool(wanted) and (status is None or not is_in_desired_state(wanted, intent, status))


class _Simulation:
    def __init__(self, view: ClusterView, decision_time: DecisionTime) -> None:
        self.view = view
        # new records need a revision that is later than the revisions of the change
        self.view.apply(StorePosition(view.position.generation, view.position.revision + 1), ())
        self._dirty = set[str]()
        self.decision_time = decision_time
        self.steps: list[ForecastStep] = []
        self.waits: dict[str, tuple[Reason, ...]] = {}
        self.decided = True
        """True if the cluster had a coordinator until the end of the prediction."""

    def run(self, *, leads: bool, leases_expire: bool = False, unfenced: frozenset[str] = frozenset()) -> Prediction:
        """Make the coordinator's decisions, and let the owners execute them, until nothing changes."""
        view = self.view
        due = set(view.groups)
        self._declare_down_confirmed()
        self._execute_assignments(due)
        self._dirty.clear()
        settled = not leads
        self.decided = leads
        for _ in range(MAX_SIMULATION_ROUNDS if leads else 0):
            batch = decide_batch(view, (due & view.groups.keys()) - unfenced, self.decision_time, take=lambda *_: True)
            for group, result in batch.results.items():
                self.waits[group] = result.waits
            if not batch.decisions:
                if not (self._admit_needed_nodes() or self._stop_empty_nodes()):
                    settled = True
                    break
                due = set(view.groups)
                if not self._has_coordinator():
                    settled, self.decided = True, False
                    break
                continue
            for decision in batch.decisions:
                self._add_decision_step(decision)
                self._add_delays(decision)
            self._write(change for decision in batch.decisions for change in self._writes_for(decision))
            self._execute_assignments({decision.assignment.group for decision in batch.decisions})
            due = set(batch.postponed) | self._dirty | {group for group, waits in self.waits.items() if waits}
            due |= view.groups_affected_by(due)
            self._dirty.clear()
        if leases_expire:
            self._stop_nodes(sorted(view.authority.up().keys() - nodes_that_keep_running(view)), "ended")
        unserved = tuple(
            BlockedGroup(group, known.record.owner if known is not None else 0, self._wait_reasons(group), before=False)
            for group in sorted(view.groups, key=lambda group: view.groups[group].record.name.casefold())
            if _is_not_fully_online(view, group)
            for known in [view.assignments.get(group)]
        )
        lacking = {one.group for one in unserved}
        waiting = tuple(
            BlockedGroup(
                group, view.assignments[own[0]].record.owner if own == [group] else waits[0].node, waits, before=False
            )
            for group, waits in sorted(self.waits.items())
            if waits and (own := view.assigned_ids(group)) and group not in lacking
        )
        return Prediction(tuple(self.steps), unserved, settled, waiting)

    def _declare_down_confirmed(self) -> None:
        records: list[tuple[str, Value]] = []
        for node, known in sorted(self.view.authority.up().items()):
            attestation = power_off_attestation_of(known.record)
            if attestation is not None:
                down = altered(
                    known.record, state="down", suspicion=None, proof=attestation.kind, attestation=attestation
                )
                records.append((keys.member_key(node), down))
        self._write(records)

    def _admit_needed_nodes(self) -> bool:
        """Simulate admitting the quarantined nodes that the cluster now needs. Return True if there were any."""
        view, wall_s = self.view, self.decision_time.wall_s
        records: list[tuple[str, Value | None]] = []
        for node in quarantined_joining_nodes(view, wall_s):
            if admission_obstacle(view, node, wall_s) is None:
                admitted = MemberRecord(
                    node=node, state="up", incarnation=view.authority.joins[node].record.incarnation
                )
                records += [(keys.member_key(node), admitted), (keys.join_request_key(node), None)]
        self._write(records)
        return bool(records)

    def _stop_empty_nodes(self) -> bool:
        """Simulate stopping the nodes that are shutting down. Return True if there were any."""
        stopping_nodes = [node for node in sorted(self.view.authority.up()) if self.view.node_intent(node).stopping]
        self._stop_nodes(stopping_nodes, "released")
        return bool(stopping_nodes)

    def _stop_nodes(self, nodes: Iterable[int], proof: StopProof) -> None:
        records: list[tuple[str, Value]] = []
        for node in nodes:
            record = self.view.authority.members[node].record
            self._stop_groups_of(node, record.incarnation)
            records.append((keys.member_key(node), altered(record, state="down", suspicion=None, proof=proof)))
        self._write(records)

    def _stop_groups_of(self, node: int, incarnation: str) -> None:
        for group, known in sorted(self.view.assignments.items()):
            assignment = known.record
            if assignment.owner == node and assignment.incarnation == incarnation and group in self.view.groups:
                self._execute(group, altered(assignment, phase="stop"))

    def _has_coordinator(self) -> bool:
        return bool(self.view.authority.up()) and (
            not self.view.authority.voters or keeps_quorum_without(self.view, frozenset())
        )

    def _wait_reasons(self, group: str) -> tuple[Reason, ...]:
        known = self.view.assignments.get(group)
        held = known.record.reasons if known is not None and known.record.phase == "hold" else ()
        nobody = () if self.decided else (Reason(code="no_majority"),)
        return tuple(dict.fromkeys((*held, *self.waits.get(group, ()), *nobody)))

    # ---------------------------------------------------------------- decisions

    def _writes_for(self, decision: Decision) -> Iterable[tuple[str, Value | None]]:
        made = decision.assignment
        yield keys.ASSIGNMENT + made.group, None if decision.removes else made
        intent = intent_after_decision(self.view, decision)
        if intent is not None:
            yield keys.INTENT_GROUP + made.group, intent
        if decision.new_primary is not None:
            yield keys.REPLICATION + decision.new_primary.resource, decision.new_primary.record
        if made.phase == "choose":
            yield from predicted_replica_statuses(self.view, made)

    def _add_decision_step(self, decision: Decision) -> None:
        made = decision.assignment
        known = self.view.assignments.get(made.group)
        previous = known.record if known is not None else None
        if decision.removes or made.cause == "copy_ended":
            return  # the step of the owner shows the stop
        if previous is None:
            self._add_step(made, "hold" if made.phase == "hold" else "place", 0, made.owner)
        elif previous.number == made.number:
            new = made.reasons[len(previous.reasons) :]
            if new:
                self.steps.append(ForecastStep(made.group, "stay", made.owner, made.owner, made.cause, new))
        elif made.phase == "choose":
            return  # the choice of the primary shows where the group goes
        elif made.phase == "stop":
            self._add_step(made, "move", made.owner, made.to)
        elif made.phase == "hold":
            self._add_step(made, "hold", previous.owner, made.owner)
        elif previous.to == made.owner and (previous.phase == "stop" or self._has_stopped_for(previous)):
            return  # the first assignment of this move was reported already
        else:
            self._add_step(made, "stay" if previous.owner == made.owner else "move", previous.owner, made.owner)

    def _add_delays(self, decision: Decision) -> None:
        if decision.new_primary is not None:
            group = decision.assignment.group
            last = max(at for at, step in enumerate(self.steps) if step.group == group and not step.resources)
            self.steps[last] = replace(self.steps[last], delays=tuple(failover_delays(self.view, decision.new_primary)))

    def _has_stopped_for(self, choice: Assignment) -> bool:
        decided = [step for step in self.steps if step.group == choice.group and step.what not in {"stop", "start"}]
        return choice.phase == "choose" and [(step.what, step.target) for step in decided[-1:]] == [("move", choice.to)]

    def _add_step(self, made: Assignment, what: ForecastStepKind, source: int, target: int) -> None:
        self.steps.append(ForecastStep(made.group, what, source, target, made.cause, made.reasons))

    # ---------------------------------------------------------------- owners

    def _execute_assignments(self, groups: Iterable[str]) -> None:
        statuses: list[tuple[str, Value]] = []
        for group in sorted(groups):
            known = self.view.assignments.get(group)
            if known is None or group not in self.view.groups or not self.view.owner_is_up(known.record):
                continue
            assignment = known.record
            if is_assignment_satisfied(self.view, assignment):
                continue
            statuses.append((keys.group_status_key(assignment.owner, group), self._execute(group, assignment)))
        self._write(statuses)

    def _execute(self, group: str, assignment: Assignment) -> Value:
        status, done = simulate_assignment(self.view, assignment, self.decision_time.wall_s)
        self.steps += [
            ForecastStep(group, one.what, assignment.owner, assignment.owner, resources=one.resources) for one in done
        ]
        return status

    def _write(self, records: Iterable[tuple[str, Value | None]]) -> None:
        revision = self.view.position.revision + 1
        made = [WatchEvent(key, None if value is None else encode(value), revision) for key, value in records]
        if made:
            self._dirty |= self.view.apply(StorePosition(self.view.position.generation, revision), made).ids

"""Predict which resources a group's owner will stop and start, by simulating the owner's logic.

The simulation begins with the status that the owner last reported. Every start and stop succeeds instantly. Restarts of
failed resources are simulated only until the restart threshold is reached.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal

from quorate.core.failover.maintenance import maintenance_reason
from quorate.core.group_run.commands import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.core.group_run.probation import known_good_digests
from quorate.core.group_run.resource_maintenance import resources_in_maintenance
from quorate.core.group_run.run import GroupController
from quorate.core.group_run.withdrawal import plan_traffic_withdrawal
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, replace
from quorate.model.resources.workload import Assignment, GroupStatus, ResourceState, should_be_online

MAX_OWNER_SIMULATION_STEPS: Final = 10_000

STATE_AFTER_START_OR_STOP: Final[Mapping[ResourceState, ResourceState]] = {"starting": "online", "stopping": "offline"}


class OwnerAction(LocalValue):
    """A predicted action of a group's owner: the resources that it stops or starts, in order."""

    what: Literal["stop", "start"]
    resources: tuple[str, ...]


def is_assignment_satisfied(view: ClusterView, assignment: Assignment) -> bool:
    """Return True if a group is already in the state that `assignment` requests.

    The forecast uses this quick check to skip a simulation. False does not prove that anything would start or stop.
    """
    status = view.group_status(assignment)
    members, intent = view.resources_of.get(assignment.group, {}), view.intent(assignment.group)
    if status is None or status.resources.keys() != members.keys() or status.clear_failures != intent.clear_failures:
        return False
    if assignment.phase != "run":
        return status.stopped
    asked = any(
        one.number == assignment.number and _handled_fail_request(status, r) != one.id for r, one in intent.fail.items()
    )
    return not asked and all(
        known.state == ("online" if should_be_online(members[r], intent) else "offline") and not known.flags.embedded
        for r, known in status.resources.items()
        if not known.is_spare
    )


def _handled_fail_request(status: GroupStatus, resource: str) -> str:
    return status.resources[resource].fail_request if resource in status.resources else ""


def simulate_assignment(
    view: ClusterView, assignment: Assignment, wall_s: float
) -> tuple[GroupStatus, tuple[OwnerAction, ...]]:
    """Simulate a group's owner executing `assignment`. Return the group's final status, and the stops and starts."""
    run = GroupController(assignment.group)
    last_status = view.facts.get((assignment.owner, assignment.group))
    if last_status is not None and last_status.record.incarnation == assignment.incarnation:
        run.restore(last_status.record, 0.0, wall_s)
        for resource, known in last_status.record.resources.items():
            resource_run = run.resources[resource]
            resource_run.state = STATE_AFTER_START_OR_STOP.get(known.state, known.state)
            resource_run.detail, resource_run.flags = known.detail, known.flags
    members, intent = view.resources_of.get(assignment.group, {}), view.intent(assignment.group)
    paused = view.node_intent(assignment.owner).paused
    by_hand = maintenance_reason(view, assignment.group, assignment.owner, wall_s) is not None
    ignored_failures = frozenset(resources_in_maintenance(view, assignment.group, wall_s))
    proven_digests = known_good_digests(view, assignment.group)
    reports = last_status.record.resources.values() if last_status is not None else ()
    withdrawal = (
        plan_traffic_withdrawal(view, assignment) if any(one.withdrawn for one in reports) else None
    )  # new starts succeed

    def step(clock: float) -> tuple[tuple[Command, ...], GroupStatus, float | None]:
        return run.step(
            clock,
            assignment,
            members,
            intent,
            may_start=True,
            paused=paused,
            in_maintenance=by_hand,
            maintained=ignored_failures,
            proven_anywhere=proven_digests,
            withdrawal=withdrawal,
            wall_s=wall_s,
        )

    done: list[OwnerAction] = []
    clock = 0.0
    commands, status, _due = step(clock)
    for _ in range(MAX_OWNER_SIMULATION_STEPS):
        actions = [one for command in commands if (one := _simulate_host(run, command)) is not None]
        for one in actions:
            if done and done[-1].what == one.what:
                done[-1] = OwnerAction(one.what, (*done[-1].resources, *one.resources))
            else:
                done.append(one)
        planned = (resource_run.counts.restart_at for resource_run in run.resources.values())
        restarts = [at for at in planned if at is not None and at > clock]
        if not actions and not restarts:
            break
        clock = clock if actions else min(restarts)
        commands, status, _due = step(clock)
    known_intent = view.intents.get(assignment.group)
    return replace(status, intent=known_intent.revision if known_intent is not None else 0), tuple(done)


def _simulate_host(run: GroupController, command: Command) -> OwnerAction | None:
    match command:
        case BringOnline(spec=spec):
            run.record_state(spec.id, "online", "")
            return OwnerAction("start", (spec.id,))
        case TakeOffline(resource=resource) | ForceOffline(resource=resource):
            run.record_state(resource, "offline", "")
            return OwnerAction("stop", (resource,))
        case UpdateSpec():
            return None

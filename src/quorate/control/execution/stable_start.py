"""Wait until a started group or resource is stable, to detect programs that exit right after starting.

If a resource's health check has passed in the past, it must also pass after this start.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator

from quorate.control.execution.context import Context
from quorate.control.execution.group_state import get_group_assignment, resource_status
from quorate.control.execution.resource_types import TypeNotLoaded
from quorate.control.execution.wait import WaitCondition, WaitOutcome, wait_for
from quorate.core.explain.health_check import health_check_result, health_check_warnings
from quorate.core.failover.moves import STABILITY_PERIOD_S
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem
from quorate.model.resources.workload import ResourceSpec, should_be_online

RECENT_START_WINDOW_S = 60.0
"""Programs that started more than this many seconds ago are not monitored.

The clock skew between nodes is much smaller than this."""

FIRST_HEALTH_CHECK_WAIT_S = 6.0
"""How long a command waits for a health check that has never passed. By default, one attempt takes at most 5 s."""

RecentStarts = dict[str, tuple[int, float]]
"""The resources whose program could still exit early, each with its assignment number and the time at which it came
online."""


async def wait_until_stable(
    context: Context, started: set[str], condition: WaitCondition, timeout_s: float, revision: int = 0
) -> WaitOutcome:
    """Wait until `condition` holds and the newly started programs have kept running for `STABILITY_PERIOD_S`.

    `started` has the ids of the groups or resources that were started. If a program exits early, wait for its restart.
    Also wait for the health checks of critical resources to pass, except checks that have never passed before.
    The last report of a suspected or lost owner does not count.
    """

    def is_ready(view: ClusterView) -> WaitOutcome:
        outcome = condition(view)
        awaited = (spec.critical and resource_status(view, spec).awaits_check for spec in _members(view, started))
        return "pending" if outcome == "done" and (any(awaited) or _has_silent_owner(view, started)) else outcome

    def is_final(view: ClusterView) -> WaitOutcome:
        assignments = (get_group_assignment(view, spec.group) for spec in _members(view, started))
        return "pending" if any(one is not None and one.returns_to for one in assignments) else "done"

    clock = asyncio.get_running_loop()
    end_s = clock.time() + timeout_s
    while True:
        outcome = await wait_for(context, is_ready, max(end_s - clock.time(), 0.0), revision)
        starts = _recent_starts(context, context.view, started)
        if outcome != "done" or not starts:
            return outcome

        def check(view: ClusterView, same: RecentStarts = starts) -> WaitOutcome:
            still_runs = condition(view) == "done" and same.items() <= _recent_starts(context, view, started).items()
            return "pending" if still_runs and not _has_silent_owner(view, started) else "failed"

        left_s = end_s - clock.time()
        if await wait_for(context, check, min(STABILITY_PERIOD_S, left_s)) == "pending":
            if left_s < STABILITY_PERIOD_S or context.changes.closed:
                return "pending"
            # The coordinator finishes a move at about the same time. After "done", the group must not return any more.
            await wait_for(context, is_final, min(STABILITY_PERIOD_S, left_s - STABILITY_PERIOD_S))
            return "done"


async def wait_for_new_health_checks(
    context: Context, changed: set[str], timeout_s: float, *, until_passed: bool
) -> list[Problem]:
    """Wait briefly for the health checks of groups or resources, and return warnings about those that have not passed.

    `changed` has their ids. Wait for each check's first result, or first success if `until_passed`.
    """

    def are_tried(view: ClusterView) -> WaitOutcome:
        for spec in _members(view, changed):
            status = resource_status(view, spec)
            result = health_check_result(spec, status)
            is_tried = result is not None and (status.check_is_proven or not until_passed)
            if spec.health_check and status.state == "online" and not is_tried:
                return "pending"
        return "done"

    await wait_for(context, are_tried, min(timeout_s, FIRST_HEALTH_CHECK_WAIT_S))
    view = context.view
    return [
        one
        for spec in _members(view, changed)
        for one in health_check_warnings(view, spec, resource_status(view, spec))
    ]


def _members(view: ClusterView, groups_or_resources: Iterable[str]) -> Iterator[ResourceSpec]:
    for own in groups_or_resources:
        if instances := view.instances.get(own):
            yield from _members(view, instances.values())
        elif own in view.resources:
            yield view.resources[own].record
        else:
            yield from view.resources_of.get(own, {}).values()


def _has_silent_owner(view: ClusterView, started: set[str]) -> bool:
    """Return True if the owner of a resource that should be online is suspected or down. Instances do not count."""
    wanted = {spec.group for spec in _members(view, started) if should_be_online(spec, view.intent(spec.group))}
    assignments = (get_group_assignment(view, group) for group in wanted if not is_clone_instance(group))
    return any(
        not view.owner_is_up(one) or view.authority.members[one.owner].record.suspicion is not None
        for one in assignments
        if one is not None
    )


def _recent_starts(context: Context, view: ClusterView, started: set[str]) -> RecentStarts:
    found: RecentStarts = {}
    for spec in _members(view, started):
        status, assignment = resource_status(view, spec), get_group_assignment(view, spec.group)
        recent = status.state == "online" and context.wall_time_s() - status.changed_at_s < RECENT_START_WINDOW_S
        if recent and assignment is not None and _runs_a_process(context, spec):
            found[spec.id] = assignment.number, status.changed_at_s
    return found


def _runs_a_process(context: Context, spec: ResourceSpec) -> bool:
    try:
        manifest = context.types.find(spec.type)
    except TypeNotLoaded:  # the change is committed, so the request cannot be retried
        return True
    return manifest is None or not {"process", "unit"}.isdisjoint(manifest.handle_kinds)

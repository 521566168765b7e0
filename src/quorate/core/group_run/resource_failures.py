"""Decide when a running resource has failed, and when its group should fail over."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Final

from quorate.core.group_run import restart_policy
from quorate.core.group_run.commands import Command, ForceOffline
from quorate.core.group_run.order import ResourceOrder
from quorate.core.group_run.resource_tracker import ResourceTracker
from quorate.model.resources.workload import STOPPED_STATES, GroupIntent, Reason, ResourceSpec
from quorate.model.text.formatting import pluralize

REQUESTED_FAILURE: Final = "requested this failure"
REPEAT_FAILURE_WINDOW_S: Final = 3600.0
"""If something inside a resource fails twice within this many seconds, the resource gets no restart."""


def terminate_failed_resources(
    now: float,
    number: int,
    members: Mapping[str, ResourceSpec],
    runs: Mapping[str, ResourceTracker],
    wanted: Mapping[str, bool],
    intent: GroupIntent,
    ignored_failures: frozenset[str],
) -> list[Command]:
    """Return commands that kill resources after a failed health check, an internal failure or a user's request.

    The resources in `ignored_failures` are in maintenance, and are killed only on a user's request.
    """
    found: list[Command] = []
    waits_for_network = any(runs[resource].flags.waits_for_network for resource in members)
    for resource, spec in members.items():
        run = runs[resource]
        _suspend_check(spec, run, now, on=waits_for_network or resource in ignored_failures)
        if not wanted[resource] or not run.known or run.requested_state or run.state not in {"online", "starting"}:
            continue  # a resource that should go offline is stopped gracefully instead
        request = intent.fail.get(resource)
        if request is not None and request.number == number and request.id != run.last_fail_request:
            run.last_fail_request = request.id
            run.fail(f"{request.author or 'somebody'} {REQUESTED_FAILURE}")
        elif not run.failing and run.flags.embedded and _recovers(spec) and resource not in ignored_failures:
            again = run.embedded_at is not None and now - run.embedded_at < REPEAT_FAILURE_WINDOW_S
            run.embedded_at = now
            run.fail(f"something inside the resource failed: {run.flags.embedded}", permanently=again)
        elif not run.failing:
            _fail_by_check(spec, run, now)
        if run.failing:  # `failing` is still set if the command was lost with the connection to the host
            run.requested_state = "offline"
            found.append(ForceOffline(resource, number))
    return found


def _suspend_check(spec: ResourceSpec, run: ResourceTracker, now: float, *, on: bool) -> None:
    """Ignore a resource's health check while `on` is True. Afterwards, only new results count."""
    if on and spec.health_check:
        run.check_counts_at = math.inf
    elif run.check_counts_at == math.inf:
        run.check_counts_at = now + (spec.health_check_interval_ms + 2 * spec.health_check_timeout_ms) / 1000


def _fail_by_check(spec: ResourceSpec, run: ResourceTracker, now: float) -> None:
    """Mark a resource failed if its health check fails. A check that has never passed is ignored."""
    check = run.check
    if check is None or check.state != "failed" or not run.check_is_proven:
        return
    if now < max(run.check_counts_at, run.check_is_current_at):
        return
    if check.has_passed or not spec.health_check_start_ms:
        times = f" {spec.health_check_failures} times in a row" if spec.health_check_failures > 1 else ""
        run.fail(f"the health check {spec.health_check} failed{times}: {check.problem}")
        return
    allowed_s = spec.health_check_start_ms / 1000
    run.counts = restart_policy.shift_restart_times(run.counts, allowed_s, now)
    run.fail(
        f"the health check {spec.health_check} did not pass within {allowed_s:g} s after the start "
        f"(health_check_start_ms): {check.problem}"
    )


def _recovers(spec: ResourceSpec) -> bool:
    return spec.embedded_failure_action == "recover" and spec.restart_action != 0


def failover_reason(
    members: Mapping[str, ResourceSpec],
    runs: Mapping[str, ResourceTracker],
    wanted: Mapping[str, bool],
    resource_order: ResourceOrder,
    *,
    is_first_start: bool,
) -> Reason | None:
    """Return why the group must fail over, such as a resource with no restarts left; otherwise None.

    `is_first_start` is True if the group has not worked since a user started it.
    """
    for resource, spec in members.items():
        run = runs[resource]
        if not run.known or run.requested_state or not wanted[resource]:
            continue
        if run.on_probation and not _may_try_other_nodes(members, runs, run, is_first_start=is_first_start):
            continue
        # the states are written in full, so that the type checker narrows the type
        if run.state not in ("failed", "cannot_here", "cannot_anywhere"):
            continue
        if not restart_policy.requires_failover(run.counts, spec, run.state) or not resource_order.affects_group(
            resource
        ):
            continue
        if run.state == "cannot_here":
            return Reason(code="cannot_come_online_here", subject=spec.name, detail=run.detail)
        restarts = len(run.counts.restarts)
        detail = f"{run.detail} (after {pluralize(restarts, 'restart')})" if restarts else run.detail
        return Reason(code="resource_failed_for_good", subject=spec.name, detail=detail)
    return None


def _may_try_other_nodes(
    members: Mapping[str, ResourceSpec],
    runs: Mapping[str, ResourceTracker],
    run: ResourceTracker,
    *,
    is_first_start: bool,
) -> bool:
    """Return True if a resource that was never online with its current settings may cause a failover.

    The settings may be wrong, so the failover normally waits for one retry. A resource that has never been online at
    all must not move a running group. It must not move a replicated group either, because this node may have the only
    copy of the data.
    """
    if run.proven_digests and (run.failed_while_proven or run.counts.retries):
        return True
    if run.flags.found or not (run.state == "cannot_here" or run.counts.retries):
        return False
    if any(spec.is_replicated for spec in members.values()):
        return False
    return is_first_start or all(other.known and other.state in STOPPED_STATES for other in runs.values())

"""Enforce a group's failover limit, which keeps the group from flapping between nodes.

Only failovers after a resource failure count. Lost nodes, drains, moves, failbacks and preemption do not. The period is
a sliding window for each group; with a period of 0, a failover counts for ever.

When a user starts or moves a group, its counts are reset: failures and failovers from before that are ignored.
"""

from __future__ import annotations

import math
from typing import Final

from quorate.core.group_run.restart_policy import FIRST_RETRY_DELAY_S, retry_backoff_s
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.resources.workload import (
    Assignment,
    GroupIntent,
    GroupSpec,
    GroupStatus,
    Reason,
    should_group_be_online,
)

MAX_FAILOVER_BACKOFF_STEPS: Final = 32
"""How many failovers beyond the limit are remembered. More would not lengthen the backoff."""


def requested_failover_reason(status: GroupStatus | None, intent: GroupIntent) -> Reason | None:
    """Return why the owner requests a failover; None if it requests none, or a user cleared the failure."""
    is_valid = status is not None and status.clear_failures == intent.clear_failures and should_group_be_online(intent)
    return status.gives_up if status is not None and is_valid else None


def failover_limit(view: ClusterView, group: GroupSpec) -> int:
    """Return how many failovers the group may have within its failover period."""
    return group.failover_threshold if group.failover_threshold is not None else max(len(view.nodes) - 1, 0)


def failovers_since_reset(view: ClusterView, current: Assignment) -> tuple[float, ...]:
    """Return the wall-clock times of a group's failovers since a user last cleared its failures."""
    return current.failovers if current.clear_failures == view.intent(current.group).clear_failures else ()


def recent_failovers(view: ClusterView, group: GroupSpec, current: Assignment, time: DecisionTime) -> tuple[float, ...]:
    """Return the wall-clock times of the failovers that count toward the group's failover limit."""
    period_s = group.failover_period_h * 3600
    return tuple(
        at
        for at in failovers_since_reset(view, current)
        if not period_s or time.wall_s - time.clamp_to_past(at) < period_s
    )


def next_failover_at_s(view: ClusterView, group: GroupSpec, current: Assignment, time: DecisionTime) -> float:
    """Return the wall-clock time from which the group may fail over again; infinity if its settings forbid it.

    Once the failover limit is reached, each further failover waits for a growing backoff.
    """
    recent, limit = recent_failovers(view, group, current, time), failover_limit(view, group)
    if len(recent) < limit:
        return 0.0
    if not limit:
        return math.inf
    period_ends_s = time.clamp_to_past(recent[-limit]) + (group.failover_period_h * 3600 or math.inf)
    return min(period_ends_s, time.clamp_to_past(recent[-1]) + failover_backoff_s(view, group, len(recent) - limit))


def failover_backoff_s(view: ClusterView, group: GroupSpec, before: int = MAX_FAILOVER_BACKOFF_STEPS) -> float:
    """Return the seconds that a group must wait for its next failover after reaching its failover limit.

    `before` counts the earlier failovers beyond the limit. The result is at least `FIRST_RETRY_DELAY_S`, and is
    infinite if a critical resource has retries disabled.
    """
    critical = [spec for spec in view.resources_of.get(group.id, {}).values() if spec.critical]
    pauses_s = (
        math.inf if one.retry_period_on_failure_ms == UINT32_MAX else retry_backoff_s(one, before) for one in critical
    )
    return max([FIRST_RETRY_DELAY_S, *pauses_s])


def failed_node_retry_at_s(view: ClusterView, group: GroupSpec, current: Assignment, time: DecisionTime) -> float:
    """Return the wall-clock time from which the group may again be moved to a node on which it has failed."""
    return time.clamp_to_past(current.at_s) + failover_backoff_s(view, group)

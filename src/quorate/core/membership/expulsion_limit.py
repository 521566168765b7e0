"""Limit how many nodes the cluster may declare down per period without an operator.

Every node failure in the period counts, unless the node was only unreachable and now asks to rejoin. A power-off test
is no failure.

The period is measured by the wall clock. A wrong clock affects only how long the cluster waits, never which nodes may
run resources.
"""

from __future__ import annotations

from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.membership.quarantine import (
    CLOCK_SKEW_TOLERANCE_S,
    has_uncounted_failure,
    is_rejoining,
    node_failure_history,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue


class NodeDownRateLimit(LocalValue):
    """Rate-limit state: how many more nodes may be declared down before an operator must intervene."""

    limit: int
    used: int
    period_s: float
    until_s: float
    """Wall-clock time at which the oldest node loss leaves the rate-limit window; 0 if there is none."""

    @property
    def remaining_expulsions(self) -> int:
        """How many more nodes the cluster may declare down."""
        return max(self.limit - self.used, 0)


def node_down_rate_limit(view: ClusterView, wall_s: float) -> NodeDownRateLimit | None:
    """Return the state of the rate limit on declaring nodes down; None if the cluster has no such limit."""
    if view.cluster is None or view.cluster.record.expulsion_limit == 0:
        return None
    cluster = view.cluster.record
    period_s = float(cluster.expulsion_period_s)
    counted = [
        at
        for node in view.node_failures
        for at in node_failure_history(view, node).expulsions
        if -CLOCK_SKEW_TOLERANCE_S <= wall_s - at < period_s and at > cluster.failover_resumed_at_s
    ]
    uncounted = (node for node in view.nodes if not is_rejoining(view, node) and has_uncounted_failure(view, node))
    # Only a coordinator records failures. Without one, an operator must still be able to reset the count, or else no
    # node could ever declare the previous coordinator down.
    fresh = sum(not 0 < view.authority.members[node].record.at_s <= cluster.failover_resumed_at_s for node in uncounted)
    until_s = min(counted) + period_s if counted else 0.0
    return NodeDownRateLimit(cluster.expulsion_limit, len(counted) + fresh, period_s, until_s)


def remaining_expulsions(view: ClusterView, wall_s: float) -> int | None:
    """Return how many more nodes may be declared down now; None if there is no limit."""
    if is_keep_running_maintenance(view, wall_s):
        return 0
    found = node_down_rate_limit(view, wall_s)
    return found.remaining_expulsions if found is not None else None

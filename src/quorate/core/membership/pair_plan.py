"""Derive from the cluster database what a node of a fenced pair needs to fence its peer without it."""

from __future__ import annotations

from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.pair_waits import first_to_fence, turn_s
from quorate.core.fencing.targets import active_power_off_test, proven_levels
from quorate.core.membership.expulsion_limit import remaining_expulsions
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.fenced_pair import FencePlan


def build_fence_plan(view: ClusterView, node: int, peer: int, wall_s: float) -> FencePlan:
    """Return how `node` would fence `peer` now. `wall_s` is the Unix time."""
    reasons = {
        "the cluster is in maintenance with --keep-running": is_keep_running_maintenance(view, wall_s),
        "the cluster has reached its expulsion_limit": remaining_expulsions(view, wall_s) == 0,
        "a power-off test is in progress": active_power_off_test(view, peer, wall_s) is not None,
        "the whole cluster was stopped": view.node_intent(node).stopping and view.node_intent(peer).stopping,
    }
    return FencePlan(
        levels=proven_levels(view, peer),
        goes_first=first_to_fence(view) == node,
        turn_s=turn_s(view),
        suspended_by=next((why for why, applies in reasons.items() if applies), ""),
    )

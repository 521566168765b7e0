"""Decide which nodes should keep their groups running without a majority (design §4 rule 18)."""

from __future__ import annotations

from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.available_proof import missing_secrets
from quorate.core.fencing.targets import FenceLevel, active_power_off_test, configured_levels, proven_levels
from quorate.core.view.cluster_view import ClusterView


def should_keep_running(view: ClusterView, node: int, wall_s: float) -> bool:
    """Return True if the node's groups should keep running when its lease expires."""
    if view.quorum_spec.model == "fenced_pair" or is_keep_running_maintenance(view, wall_s):
        return True
    if len(view.nodes) == 2 and any(active_power_off_test(view, other, wall_s) for other in view.nodes.keys() - {node}):
        return True  # the test can cost the majority
    return view.cluster_spec.without_majority == "keep_running" and has_proven_device(view, node)


def relies_on_fencing(view: ClusterView) -> bool:
    """Return True if the configuration makes every failover after the loss of a node wait for fencing."""
    return view.quorum_spec.model == "fenced_pair" or view.cluster_spec.without_majority == "keep_running"


def nodes_that_keep_running(view: ClusterView) -> frozenset[int]:
    """Return the nodes that are up, and would keep their groups running if they lost the majority now."""
    return frozenset(node for node, known in view.authority.up().items() if known.record.keeps_running)


def all_keep_running(view: ClusterView) -> bool:
    """Return True if no node would stop its groups if the cluster lost its majority now."""
    return bool(kept := nodes_that_keep_running(view)) and kept == view.authority.up().keys()


def has_proven_device(view: ClusterView, node: int) -> bool:
    """Return True if a level of the node's fence devices has passed a power-off test, and has its secrets."""
    return any(not any(map(missing_secrets, level)) for level in proven_levels(view, node))


def unproven_levels(view: ClusterView, node: int) -> tuple[FenceLevel, ...]:
    """Return the levels of the node's fence devices that still need a power-off test."""
    proven = proven_levels(view, node)
    return tuple(level for level in configured_levels(view, node) if level not in proven)

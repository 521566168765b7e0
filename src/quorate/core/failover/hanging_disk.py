"""Decide whether to reset a node because I/O to the shared disk of one of its groups hangs.

Writes that are queued in the node's kernel can still reach the disk, so the group cannot fail over without a reset.
"""

from __future__ import annotations

from typing import Final

from quorate.core.failover.maintenance import maintenance_reason
from quorate.core.fencing.available_proof import can_fence_automatically
from quorate.core.fencing.required_proof import required_proof_level
from quorate.core.placement.choose import rank_nodes
from quorate.core.quorum.quorum_health import keeps_quorum_without
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.resources.workload import should_group_be_online

HUNG_DISK_RESET_DELAY_S: Final = 15.0
"""Seconds between a node's report of a hung disk and its reset. If the array hangs, other nodes report meanwhile."""


def may_reset_node(view: ClusterView, node: int, group: str, wall_s: float) -> bool:
    """Return True if the cluster may reset `node` automatically, so that `group` can start on another node."""
    if group not in view.groups:
        return False
    spec = replace(view.groups[group].record, affinity_enforced=False)  # colocated groups are lost with it
    return (
        should_group_be_online(view.intent(group))
        and maintenance_reason(view, group, node, wall_s) is None
        and spec.priority != 0
        and spec.failover_threshold != 0
        and rank_nodes(view, spec, "failover", without=frozenset({node})).best is not None
        and can_fence_automatically(view, node, required_proof_level(view, group))
        and keeps_quorum_without(view, (node,))
        and not _hangs_elsewhere(view, node)
    )


def _hangs_elsewhere(view: ClusterView, node: int) -> bool:
    """Return True if a node other than `node` also reports hung disk I/O, so that resetting `node` would not help."""
    others = (known.record for known in view.assignments.values() if known.record.owner != node)
    statuses = (view.group_status(now) for now in others if view.owner_is_up(now))
    return any(one.flags.disk_hangs for status in statuses if status is not None for one in status.resources.values())

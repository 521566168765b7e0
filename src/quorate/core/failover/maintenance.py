"""Look up whether a group is in maintenance mode, which blocks automatic starts, stops and moves.

Maintenance can be set on the group, its owner node or the cluster. The first unexpired one in that order applies.
"""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import Reason, should_group_be_online


def find_maintenance(view: ClusterView, group: str, owner: int, wall_s: float) -> tuple[str, Maintenance] | None:
    """Return the scope (`group`, `node` or `cluster`) and record of a group's maintenance mode, or None."""
    cluster = view.cluster_intent
    found = (
        ("group", view.intent(group).maintenance),
        ("node", view.node_intent(owner).maintenance),
        ("cluster", cluster.record.maintenance if cluster is not None else None),
    )
    return next(((kind, one) for kind, one in found if one is not None and not one.has_ended(wall_s)), None)


def maintenance_reason(view: ClusterView, group: str, owner: int, wall_s: float) -> Reason | None:
    """Return a `Reason` that describes the maintenance mode of a group; None if it is not in maintenance."""
    covered = find_maintenance(view, group, owner, wall_s)
    if covered is None:
        return None
    kind, maintenance = covered
    return Reason(code="in_maintenance", node=owner if kind == "node" else 0, subject=kind, detail=maintenance.author)


def maintenance_that_blocks_drain(view: ClusterView, group: str, wall_s: float) -> Reason | None:
    """Return the maintenance of the group or the cluster in which no other node would start the group, or None."""
    return maintenance_reason(view, group, 0, wall_s) if should_group_be_online(view.intent(group)) else None


def maintenance_end_s(view: ClusterView, group: str, owner: int, wall_s: float) -> float | None:
    """Return the wall-clock time at which the group's maintenance expires; None if no expiry is set."""
    covered = find_maintenance(view, group, owner, wall_s)
    return covered[1].until_s or None if covered is not None else None


def next_node_maintenance_end_s(view: ClusterView, wall_s: float) -> float | None:
    """Return the earliest wall-clock time at which a node's maintenance mode expires; None if none does."""
    kept = (known.record.maintenance for known in view.node_intents.values())
    return min((one.until_s for one in kept if one is not None and one.until_s > wall_s), default=None)


def is_keep_running_maintenance(view: ClusterView, wall_s: float) -> bool:
    """Return True during a maintenance of the cluster in which groups keep running without a majority."""
    intent = view.cluster_intent.record if view.cluster_intent is not None else None
    return bool(intent and intent.keep_running and intent.maintenance and not intent.maintenance.has_ended(wall_s))

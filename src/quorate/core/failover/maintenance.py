"""Find the maintenance that covers a group.

While a group is in maintenance, the cluster does not start, stop or move it by itself. Maintenance can be set for the
group, for its owner, or for the whole cluster, and is looked up in this order. An expired maintenance does not count,
even if its record still exists.
"""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import Reason


def find_maintenance(view: ClusterView, group: str, owner: int, wall_s: float) -> tuple[str, Maintenance] | None:
    """Return the maintenance that covers the group, and its kind; None if the group is not in maintenance.

    The kind of the maintenance is `group`, `node` or `cluster`.
    """
    cluster = view.cluster_intent
    found = (
        ("group", view.intent(group).maintenance),
        ("node", view.node_intent(owner).maintenance),
        ("cluster", cluster.record.maintenance if cluster is not None else None),
    )
    return next(((kind, one) for kind, one in found if one is not None and not one.has_ended(wall_s)), None)


def maintenance_reason(view: ClusterView, group: str, owner: int, wall_s: float) -> Reason | None:
    """Return which maintenance keeps the cluster from acting on the group; None if the group is not in maintenance."""
    covered = find_maintenance(view, group, owner, wall_s)
    if covered is None:
        return None
    kind, maintenance = covered
    return Reason(code="in_maintenance", node=owner if kind == "node" else 0, subject=kind, detail=maintenance.author)


def maintenance_end_s(view: ClusterView, group: str, owner: int, wall_s: float) -> float | None:
    """Return the wall-clock time at which the group's maintenance expires; None if it does not."""
    covered = find_maintenance(view, group, owner, wall_s)
    return covered[1].until_s or None if covered is not None else None


def next_node_maintenance_end_s(view: ClusterView, wall_s: float) -> float | None:
    """Return the wall-clock time at which the next node maintenance expires; None if none does.

    The node can then take groups again.
    """
    kept = (known.record.maintenance for known in view.node_intents.values())
    return min((one.until_s for one in kept if one is not None and one.until_s > wall_s), default=None)

"""Decide whether a planned move would drop logical slots, whose subscribers would miss changes."""

from __future__ import annotations

from quorate.core.failover.replica_reports import replica_statuses, replicated_resource
from quorate.core.placement.replicas import is_primary_running
from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.workload import Reason


def local_slots_reason(view: ClusterView, group: str) -> Reason | None:
    """Return a reason if the group's running primary has logical slots that no replica copies."""
    spec = replicated_resource(view, group)
    if spec is None or not is_primary_running(view, spec):
        return None
    owner = view.assignments[group].record.owner
    status = replica_statuses(view, spec.id).get(owner)
    if status is None or not status.details.local_slots:
        return None
    return Reason(code="has_local_slots", node=owner, subject=", ".join(status.details.local_slots))

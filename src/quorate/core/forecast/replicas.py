"""Predict the positions that replicas would report in a primary election, and what would delay the failover."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.core.explain.commits import missing_standbys
from quorate.core.failover.decision import PrimaryChange
from quorate.core.failover.replica_reports import replica_statuses, replicated_resource
from quorate.core.placement.replicas import has_replica, is_far_behind, is_stalled, primary_status, replication_lag
from quorate.core.replication.primary_election import missing_position_reports
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.resources.workload import Assignment, Reason


def predicted_replica_statuses(view: ClusterView, assignment: Assignment) -> Iterator[tuple[str, Value]]:
    """Yield the etcd key and status that each intact, live replica would report in a primary election.

    Synchronous standbys are assumed to be up to date. So are asynchronous standbys, if the primary
    stops cleanly. A standby with a large replication lag is instead assumed to rank below those without one.
    """
    spec = replicated_resource(view, assignment.group)
    known = view.replication.get(spec.id) if spec is not None else None
    if spec is None or known is None:
        return
    record, primary = known.record, primary_status(view, spec)
    intact = {
        node: status
        for node, status in replica_statuses(view, spec.id).items()
        if status.is_intact(record.data) and has_replica(view, spec, node)
    }
    followers = primary.followers if primary is not None and view.owner_is_up(assignment) else ()
    current = {node for node in intact if record.relies_on(node) or node in followers}
    newest = max((intact[node].highest for node in current), default=())
    current = {node for node in current if not is_far_behind(view, spec, node)} or current
    for node, reported in sorted(intact.items()):
        position = newest if node in current else reported.highest[:1] if current else reported.highest
        report = replace(reported, number=assignment.number, position=position, highest=position, is_exact=True)
        yield keys.replica_status_key(node, spec.id), report


def groups_losing_required_replicas(before: ClusterView, after: ClusterView) -> tuple[str, ...]:
    """Return the groups whose commits would block in `after`, but not in `before`, for lack of standbys."""
    specs = (after.resources[one].record for one in after.replication.keys() & after.resources.keys())
    return tuple(
        sorted(spec.group for spec in specs if missing_standbys(after, spec) and not missing_standbys(before, spec))
    )


def failover_delays(view: ClusterView, chosen: PrimaryChange) -> Iterator[Reason]:
    """Yield what would delay clients in a failover to the `chosen` primary: lagging replicas, or too few standbys."""
    spec, record = view.resources[chosen.resource].record, view.replication[chosen.resource].record
    statuses = replica_statuses(view, spec.id)
    quick = {
        node: ()
        for node, status in statuses.items()
        if status.has_reliable_position and not is_far_behind(view, spec, node)
    }
    for node in sorted(
        {node for one in missing_position_reports(record, quick) for node in one.nodes} & statuses.keys()
    ):
        lag = replication_lag(view, spec, node)
        if is_far_behind(view, spec, node):
            state = "it is stalled" if statuses[node].details.stall or lag is None else f"it is {lag.text} behind"
            yield Reason(code="failover_waits_for_replica", node=node, subject=spec.name, detail=state)
    setting = chosen.record.durability[-1].setting
    if sum(not is_stalled(view, spec, node) for node in setting.members) < spec.required_standbys:
        yield Reason(code="commits_wait_afterwards", subject=spec.name)

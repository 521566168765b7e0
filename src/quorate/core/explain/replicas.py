"""Describe the replicas of a group: which node has the primary, and which replicas are in sync.

All inputs come from etcd, so every node gives the same result.
"""

from __future__ import annotations

from typing import Final

from quorate.core.explain.commits import blocked_commits, eligible_standbys, missing_standbys
from quorate.core.failover.replica_reports import replica_reports, replica_statuses, replicated_resource
from quorate.core.placement.replicas import (
    durability_policy_of,
    has_replica,
    is_primary_running,
    is_stalled,
    primary_status,
    replica_obstacle,
)
from quorate.core.replication.divergence import is_diverged
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label, node_name
from quorate.model.base import LocalValue
from quorate.model.resources.replication import (
    EMPTY_REPLICA_DETAILS,
    BackupTimes,
    CommitQuorum,
    Lag,
    ReplicaRole,
    ReplicationRecord,
)
from quorate.model.resources.workload import Assignment, ResourceSpec
from quorate.model.text.formatting import join_names

DIVERGED_NOTE: Final = "it may have changes that the primary lacks, and keeps them until you rebuild it"


class ReplicaDescription(LocalValue, kw_only=True):
    """The role, lag and progress of the replica on one node, for display."""

    node: str
    role: ReplicaRole
    lag: Lag | None
    """The replication lag; None for the primary, or if the lag is unknown."""
    detail: str
    """Why the replica is stalled, or the progress of its base backup or resync."""
    pending: tuple[str, ...]
    """The changes that wait for a restart of the replica."""


class ReplicationDescription(LocalValue, kw_only=True):
    """The replication state of one resource and all its replicas, for display."""

    resource: str
    acknowledged: str
    """A sentence that says which nodes must have a write before the client gets its acknowledgement."""
    commits_wait: bool
    backups: BackupTimes | None
    replicas: tuple[ReplicaDescription, ...]
    """One entry for each node that can have a replica."""


def describe_replicas(view: ClusterView, group: str) -> ReplicationDescription | None:
    """Describe the replicas of a group. Return None if nothing is replicated, or if there is no data yet."""
    spec, known = replicated_resource(view, group), view.assignments.get(group)
    record = view.replication.get(spec.id) if spec is not None else None
    if spec is None or known is None or record is None or not record.record.durability:
        return None
    current = known.record
    nodes = [node for node in sorted(view.nodes) if has_replica(view, spec, node)]
    statuses, stalls = replica_statuses(view, spec.id), dict(stalled_replicas(view, spec))
    lags = statuses[current.owner].details.lags if current.owner in statuses and is_primary_running(view, spec) else {}

    def describe(node: int) -> ReplicaDescription:
        name, details = node_name(view, node), statuses[node].details if node in statuses else EMPTY_REPLICA_DETAILS
        role = _role(view, spec, current, record.record, node)
        return ReplicaDescription(
            node=name,
            role="stalled" if node in stalls and role not in {"incomplete", "diverged"} else role,
            lag=lags.get(name) if role not in {"primary", "incomplete", "diverged", "node_down"} else None,
            detail=DIVERGED_NOTE if role == "diverged" else stalls.get(node, details.progress),
            pending=details.pending,
        )

    return ReplicationDescription(
        resource=spec.name,
        acknowledged=_describe_durability(view, spec, current, record.record.durability[-1].setting),
        commits_wait=blocked_commits(view, spec) is not None,
        backups=next(
            filter(None, (statuses[node].details.backups for node in (current.owner, *nodes) if node in statuses)), None
        ),
        replicas=tuple(map(describe, nodes)),
    )


def failing_replicas(view: ClusterView, spec: ResourceSpec) -> tuple[tuple[int, str], ...]:
    """Return (node, reason) for each replica of the resource that has a persistent error or is stalled."""
    statuses, stalls = sorted(replica_statuses(view, spec.id).items()), dict(stalled_replicas(view, spec))
    problems = ((node, status.problem or stalls.get(node, "")) for node, status in statuses)
    return tuple((node, problem) for node, problem in problems if problem and has_replica(view, spec, node))


def replica_noun(view: ClusterView, spec: ResourceSpec, node: int) -> str:
    """Return what messages call the server on `node`: `primary` or `replica`."""
    return (
        "primary" if is_primary_running(view, spec) and view.assignments[spec.group].record.owner == node else "replica"
    )


def diverged_nodes(view: ClusterView, spec: ResourceSpec) -> list[int]:
    """Return the running nodes whose replicas keep their data until an administrator rebuilds them."""
    known = view.replication.get(spec.id)
    return [
        node
        for node, status in sorted(replica_statuses(view, spec.id).items())
        if known is not None and has_replica(view, spec, node) and is_diverged(node, known.record, status)
        if node in known.record.diverged or not status.problem  # a node that cannot look for data says that it has some
    ]


def backup_problems(view: ClusterView, group: str) -> dict[str, list[str]]:
    """Return each problem with the backups of a group, with the names of the nodes that have it."""
    spec, found = replicated_resource(view, group), dict[str, list[str]]()
    if spec is not None:
        for node, status in sorted(replica_statuses(view, spec.id).items()):
            if status.details.backup_problem and has_replica(view, spec, node):
                found.setdefault(status.details.backup_problem, []).append(node_name(view, node))
    return found


def stalled_replicas(view: ClusterView, spec: ResourceSpec) -> tuple[tuple[int, str], ...]:
    """Return (node, reason) for each replica that makes no progress although the primary is running."""
    assignment = view.assignments.get(spec.group)
    if assignment is None or not is_primary_running(view, spec):
        return ()
    return tuple(
        (node, status.problem or status.details.stall)
        for node, status in sorted(replica_statuses(view, spec.id).items())
        if node != assignment.record.owner and has_replica(view, spec, node) and is_stalled(view, spec, node)
    )


def changes_pending_restart(view: ClusterView, spec: ResourceSpec) -> dict[int, tuple[str, ...]]:
    """Return, by node, the configuration changes that only take effect when its replica restarts."""
    statuses = sorted(replica_statuses(view, spec.id).items())
    return {
        node: status.details.pending
        for node, status in statuses
        if status.details.pending and has_replica(view, spec, node)
    }


def lagging_replicas(view: ClusterView, spec: ResourceSpec) -> tuple[tuple[str, Lag], ...]:
    """Return (node name, lag) for each replica that makes progress but is far behind the primary."""
    found = describe_replicas(view, spec.group)
    moving = (one for one in (found.replicas if found else ()) if one.role not in {"stalled", "node_down"})
    return tuple((one.node, one.lag) for one in moving if one.lag is not None and one.lag.is_large)


def catching_up_nodes(view: ClusterView, group: str) -> list[int]:
    """Return the nodes that could take over a running group as soon as their replicas have caught up."""
    spec, known = replicated_resource(view, group), view.assignments.get(group)
    if spec is None or known is None or known.record.phase != "run":
        return []
    stuck = {*dict(failing_replicas(view, spec)), *diverged_nodes(view, spec)}
    obstacles = (replica_obstacle(view, group, node) for node in sorted(view.authority.up().keys() - stuck))
    return [why.node for why in obstacles if why is not None and why.code in {"replica_incomplete", "replica_behind"}]


def _role(
    view: ClusterView, spec: ResourceSpec, current: Assignment, record: ReplicationRecord, node: int
) -> ReplicaRole:
    if node not in view.authority.up():
        return "node_down"
    status = view.replicas.get(spec.id, {}).get(node)
    latest = record.durability[-1]
    if node == latest.primary == current.owner and current.phase != "choose":
        return "primary"
    if node in diverged_nodes(view, spec):
        return "diverged"
    if status is None or not status.record.complete or status.record.data != record.data or node in record.incomplete:
        return "incomplete"
    if current.phase == "choose":
        found = replica_reports(view, current)
        return "answered" if found is not None and node in found.positions else "silent"
    if not durability_policy_of(view, spec).eligible({node}):
        primary = primary_status(view, spec)
        return "asynchronous" if primary is not None and node in primary.followers else "catching_up"
    if missing_standbys(view, spec) and node not in eligible_standbys(view, spec):
        return "catching_up"  # it stays in the synchronous set while commits wait for it
    # While an older durability record applies, an acknowledged write may exist only on the nodes that it names.
    return "complete" if all(node in one.setting.members for one in record.durability) else "catching_up"


def _describe_durability(view: ClusterView, spec: ResourceSpec, current: Assignment, setting: CommitQuorum) -> str:
    if current.phase == "choose":
        return "the cluster is choosing a primary, so no change is accepted"
    owner = node_label(view, current.owner)
    if blocked_commits(view, spec) is not None or len(setting.members) < setting.copies:
        return "no change is acknowledged until enough replicas follow the primary"
    if not setting.copies:
        return f"the primary works alone: only {owner} has every change"
    if not spec.keeps_acknowledged_changes:
        return f"{owner} acknowledges changes before the other nodes have them"
    names = [node_name(view, node) for node in setting.members]
    others = join_names(names) if len(names) == setting.copies else f"{setting.copies} of {', '.join(names)}"
    promise = f"each change is on {owner} and on {others} before it is acknowledged"
    problem = dict(failing_replicas(view, spec)).get(current.owner)
    return f"{promise}, but the primary has a problem: {problem}" if problem else promise

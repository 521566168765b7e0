"""Cluster-wide metrics: quorum, nodes, groups, resources, and the availability of each group.

Normally only the coordinator (the leader node) exports these metrics, so that nothing is counted twice. A node that
cannot reach a coordinator also exports them, so that a loss of quorum is visible.
"""

from __future__ import annotations

from collections.abc import Iterator

from prometheus_client.core import GaugeMetricFamily, Metric

from quorate.control.execution.context import Context
from quorate.control.execution.group_state import get_group_assignment, state_of_group, state_of_resource
from quorate.control.execution.read_context import ReadContext
from quorate.control.queries.objects import node_state
from quorate.control.queries.readiness import possible_owners
from quorate.control.queries.stale_data import CACHE_STALE_AFTER_S
from quorate.core.eligibility.checks import node_check_report
from quorate.core.explain.keep_running import may_still_run
from quorate.core.explain.replicas import backup_problems, describe_replicas
from quorate.core.incidents.downtime_causes import interruption_cause
from quorate.core.membership.versions import functional_level
from quorate.core.placement.readiness import node_readiness
from quorate.core.quorum.quorum_health import quorum_summary
from quorate.core.readiness.drift import group_drift
from quorate.core.view.clones import healthy_instance_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.monitoring.availability import EXCLUDED_DOWNTIME_CAUSES
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.resources.clones import strip_instance_suffix


def should_export_cluster_metrics(context: Context) -> bool:
    """Return True if this node is the coordinator, or receives no heartbeats from one."""
    report = context.report()
    reachable = report.heard if report is not None else ()
    return context.leads() or not any(one.acting and not one.silent for one in reachable)


def cluster_metrics(context: ReadContext, reachable: frozenset[int], *, has_lease: bool) -> Iterator[Metric]:
    """Yield all cluster-wide metrics.

    `reachable` contains this node and the nodes whose heartbeats it receives. If this node has no lease, all groups
    count as unavailable, except on nodes that are known to keep running.
    """
    view = context.view
    if view.cluster is None:
        return
    yield from _quorum_metrics(context, reachable)
    yield GaugeMetricFamily(
        "quorate_cluster_functional_level", "The release whose features the cluster may use.", functional_level(view)
    )
    yield from _backup_metrics(view)
    yield _availability(view, context.wall_time_s(), has_lease=has_lease)
    if has_lease:
        yield from _replica_metrics(view)
        yield _checks(view)
        yield from _readiness_metrics(view, context.wall_time_s())
    if has_lease or view.observed.suspended_nodes:
        yield from _states(context, None if has_lease else view.observed.suspended_nodes)


def _quorum_metrics(context: ReadContext, reachable: frozenset[int]) -> Iterator[Metric]:
    now, is_reachable = quorum_summary(context.view), context.cache_age_s() < CACHE_STALE_AFTER_S
    # If the store is unreachable, its records are stale, and only heartbeats show which nodes are up.
    up = now.up if is_reachable else now.up & (reachable | {QUORUM_RESOURCE_VOTER_ID})
    yield GaugeMetricFamily(
        "quorate_cluster_has_quorum",
        "1 if the cluster has a majority of its voters. Otherwise nobody can change it, and no group fails over.",
        is_reachable and now.further >= 0,
    )
    yield GaugeMetricFamily("quorate_cluster_voters", "The number of voters.", len(now.voters))
    yield GaugeMetricFamily("quorate_cluster_voters_up", "The number of voters that are up.", len(up))
    yield GaugeMetricFamily("quorate_cluster_voters_needed", "The number of voters that are a majority.", now.needed)
    yield GaugeMetricFamily(
        "quorate_cluster_further_losses",
        "The number of voters that can still be lost before the quorum is lost.",
        max(now.further, 0) if is_reachable else 0,
    )


def _backup_metrics(view: ClusterView) -> Iterator[Metric]:
    interval_min = view.cluster_spec.backup_interval_min
    yield GaugeMetricFamily(
        "quorate_cluster_backup_interval_seconds",
        "The time between two scheduled backups. 0 if no backups are scheduled.",
        interval_min * 60,
    )
    status = view.backup.record if view.backup is not None else None
    yield GaugeMetricFamily(
        "quorate_cluster_backup_failures",
        "The number of scheduled backups that have failed since the last successful one.",
        status.failures if status is not None else 0,
    )
    if status is not None and status.at_s:
        yield GaugeMetricFamily(
            "quorate_cluster_last_backup_timestamp_seconds", "When the last scheduled backup was created.", status.at_s
        )


def _availability(view: ClusterView, wall_s: float, *, has_lease: bool) -> Metric:
    found = GaugeMetricFamily(
        "quorate_cluster_group_available",
        "1 if the group works, 0 if it does not work. There is no value while people keep the group offline, or while "
        "it does not work during a maintenance.",
        labels=("group",),
    )
    for group, known in view.stored_groups.items():
        cause = interruption_cause(view, group, wall_s)
        if cause not in EXCLUDED_DOWNTIME_CAUSES:
            assignment = get_group_assignment(view, group)
            owner = assignment.owner if assignment is not None else 0
            is_leased = has_lease and owner not in view.observed.lapsed_nodes and not may_still_run(view, owner)
            found.add_metric(
                (known.record.name,), cause is None and (is_leased or owner in view.observed.kept_running_nodes)
            )
    return found


def _checks(view: ClusterView) -> Metric:
    found = GaugeMetricFamily(
        "quorate_cluster_check_passed",
        "1 if the node passes the check, 0 if it has failed or is recovering. There is no value without a result.",
        labels=("check", "node"),
    )
    for name, check in view.checks.items():
        for node, spec in view.nodes.items():
            if (known := node_check_report(view, name, node)) is not None:
                found.add_metric((check.record.name, spec.record.name), known.record.state == "passed")
    return found


def _readiness_metrics(view: ClusterView, wall_s: float) -> Iterator[Metric]:
    unready = GaugeMetricFamily(
        "quorate_cluster_group_unready_nodes",
        "The number of possible owners on which the group would not start, by their readiness checks.",
        labels=("group",),
    )
    drift = GaugeMetricFamily(
        "quorate_cluster_group_drift",
        "The number of files and packages whose difference between possible owners causes a warning.",
        labels=("group",),
    )
    for group, known in view.stored_groups.items():
        has_failures = not view.failed_readiness.keys().isdisjoint(view.resources_of.get(group, ()))
        nodes = possible_owners(view, group) if has_failures else ()
        unready.add_metric((known.record.name,), sum(node_readiness(view, group, node).is_unready for node in nodes))
        drift.add_metric((known.record.name,), sum(one.warns(wall_s) for one in group_drift(view, group)))
    yield from (unready, drift)


def _replica_metrics(view: ClusterView) -> Iterator[Metric]:
    def family(name: str, help_text: str, *labels: str) -> GaugeMetricFamily:
        return GaugeMetricFamily(name, help_text, labels=("group", *labels))

    states = family("quorate_cluster_replica_state", "1 for the state of the replica of a database.", "node", "state")
    sizes = family(
        "quorate_cluster_replica_lag_bytes", "The size of the changes that a replica has not applied.", "node"
    )
    ages = family("quorate_cluster_replica_lag_seconds", "The age of the oldest change that is not applied.", "node")
    pending = family("quorate_cluster_replica_restart_pending", "1 if changed settings need a restart.", "node")
    waits = family("quorate_cluster_commits_wait", "1 if commits wait, because too few replicas follow the primary.")
    made = family("quorate_cluster_postgresql_backup_timestamp_seconds", "When the newest backup finished, or 0.")
    verified = family("quorate_cluster_postgresql_verified_timestamp_seconds", "When a backup was last verified, or 0.")
    failing = family("quorate_cluster_postgresql_backup_problem", "1 if the status has a problem with the backups.")
    for group, known in view.groups.items():
        if (found := describe_replicas(view, group)) is None:
            continue
        waits.add_metric((known.record.name,), found.commits_wait)
        if found.backups is not None:
            made.add_metric((known.record.name,), found.backups.backup_s)
            verified.add_metric((known.record.name,), found.backups.verified_s)
        if (problems := backup_problems(view, group)) or found.backups is not None:
            failing.add_metric((known.record.name,), bool(problems))
        for one in found.replicas:
            place = (known.record.name, one.node)
            states.add_metric((*place, one.role), 1)
            pending.add_metric(place, bool(one.pending))
            if one.lag is not None:
                sizes.add_metric(place, one.lag.size_bytes)
                ages.add_metric(place, one.lag.age_s)
    yield from (states, sizes, ages, pending, waits, made, verified, failing)


def _states(context: ReadContext, only_nodes: frozenset[int] | None) -> Iterator[Metric]:
    """Yield the state metrics of nodes, groups and resources.

    `only_nodes` limits the result to these nodes and what they own. None means all nodes.
    """
    view, wall_s = context.view, context.wall_time_s()
    names = {node: node_name(view, node) for node in view.nodes if only_nodes is None or node in only_nodes}
    nodes = GaugeMetricFamily("quorate_cluster_node_state", "1 for the state of the node.", labels=("node", "state"))
    for node, name in names.items():
        nodes.add_metric((name, node_state(view, node, wall_s)), 1)
    yield nodes
    groups = GaugeMetricFamily(
        "quorate_cluster_group_state", "1 for the state and the owner of the group.", labels=("group", "owner", "state")
    )
    resources = GaugeMetricFamily(
        "quorate_cluster_resource_state", "1 for the state of the resource.", labels=("group", "resource", "state")
    )
    instances = GaugeMetricFamily(
        "quorate_cluster_group_instances", "The number of instances that work.", labels=("group",)
    )
    for spec in view.cloned_groups.values() if only_nodes is None else ():
        instances.add_metric((spec.name,), len(healthy_instance_nodes(view, spec.id)))
    for group, known in view.groups.items():
        if known.record.is_cloned and view.instances.get(group):
            continue  # each instance has its own series, with the group's name and its node as the owner
        name, assignment = view.group_name(strip_instance_suffix(group)), get_group_assignment(view, group)
        owner = names.get(assignment.owner, "") if assignment is not None else ""
        if only_nodes is not None and not owner:
            continue
        groups.add_metric((name, owner, state_of_group(view, group)), 1)
        for member in view.resources_of.get(group, {}).values():
            resources.add_metric((known.record.name, member.name, state_of_resource(view, member)), 1)
    yield from (groups, resources, instances)

"""Suggest remedies for a replicated group that waits for its replicas, or cannot create its initial data.

A remedy that loses data is suggested only if waiting cannot help.
"""

from __future__ import annotations

from quorate.core.failover.replica_reports import (
    ReplicaReports,
    nodes_that_lost_data,
    replica_reports,
    replica_statuses,
)
from quorate.core.fencing.required_proof import unfenced_primaries
from quorate.core.placement.replicas import durability_policy_of
from quorate.core.replication.crashed_replicas import missing_reports_after_crashes
from quorate.core.replication.primary_election import without_never_primary
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label, node_name
from quorate.model.resources.database_jobs import POSTGRESQL_TYPE
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import Assignment, GroupSpec, Reason


def initial_data_remedies(view: ClusterView, group: GroupSpec, why: Reason) -> list[str]:
    """Return advice for the operator on a new replicated resource that cannot be initialized because of `why`."""
    if why.code == "data_exist":
        return [f"let the group begin there: quorate group move {group.name!r} --to {node_name(view, why.node)}"]
    if why.code == "never_primary":
        return [
            f"wait until another node can take the group; if none will, see why: quorate replica list {group.name!r}"
        ]
    owners = f"quorate resource set {full_name(group.name, why.subject)!r} --possible-owner"
    afterwards = f"when the group is online, let the other nodes copy its data over their own: {owners} any"
    if why.code == "data_unknown":
        return ["start these nodes", f"or, if they have no data, begin without them: {owners} NODES"]
    return [f"find the node with the newest data, and begin there: {owners} NODE", afterwards]


def missing_replica_remedies(view: ClusterView, group: GroupSpec, assignment: Assignment) -> list[str]:
    """Return advice for a group that waits for missing replicas: how to restore them, or continue without them."""
    found = replica_reports(view, assignment)
    if found is None or not found.missing:
        return []
    lost, up = nodes_that_lost_data(view, found.spec), view.authority.up()
    awaited = {node for one in found.missing for node in (one.primary, *one.nodes)}
    steps = []
    if off := sorted((awaited & view.nodes.keys()) - up.keys()):
        steps.append(f"start the nodes for which the group waits: {_names(view, off)}")
    for node in sorted(awaited):
        name = node_label(view, node)
        if node in lost:
            steps.append(f"if the data still exist on {name}, mount their disk or put their directory back")
        elif node in up:
            steps.append(f"wait up to a minute for the replica on {name}, or see /var/log/quorate/service.log there")
    if without_never_primary(found.record, found.positions, durability_policy_of(view, found.spec)):
        return steps + _steps_to_accept_loss(view, group, found)
    if found.positions:
        allow = f"quorate resource set {view.resource_name(found.spec)!r} never_primary_nodes="
        return [*steps, f"or, to continue with older data, first let all replicas become primary: {allow}"]
    reports = view.replicas.get(found.spec.id, {})
    copies = [node for node in sorted(reports.keys() & view.nodes.keys()) if reports[node].record.complete]
    if others := [node for node in copies if node not in up and node not in awaited]:
        steps.append(f"or start a node with a replica that may be older: {_names(view, others)}")
    if not off and all(node in lost for node in copies) and all(node in lost or node not in up for node in awaited):
        begin = (
            "if no node has the data any more, restore a backup into the data directory of one node, and begin again"
        )
        if found.spec.type == POSTGRESQL_TYPE:
            steps.append(f"if no node has the data any more, restore them: quorate postgresql restore {group.name!r}")
            begin = "or begin again with an empty database"
        steps.append(
            f"{begin}: "
            f"quorate group stop {group.name!r} --wait, "
            f"then quorate resource delete {view.resource_name(found.spec)!r} (all files "
            "stay), then create the resource again"
        )
    return steps


def _steps_to_accept_loss(view: ClusterView, group: GroupSpec, found: ReplicaReports) -> list[str]:
    coming = {
        node: status.position
        for node, status in replica_statuses(view, found.spec.id).items()
        if status.is_intact(found.record.data) and not status.problem
    }
    if not missing_reports_after_crashes(found.record, {**coming, **found.positions}, found.crashed):
        return []
    steps = [
        f"if {node_label(view, needed.node)} is certainly off, confirm it: "
        f"quorate node confirm-off {node_name(view, needed.node)}"
        for needed in unfenced_primaries(view, group.id)
    ]
    go_on = f"quorate group start {group.name!r} --accept-loss"
    return [*steps, f"or continue without the missing replicas, and lose the changes that only they have: {go_on}"]


def _names(view: ClusterView, nodes: list[int]) -> str:
    return ", ".join(node_name(view, node) for node in nodes)

"""Commands that restart or rebuild one replica while the primary keeps running.

The commands only write a request to etcd. The replica's node executes the request. A rebuild is also the only way to
discard the data of a diverged replica.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, put
from quorate.control.execution.group_state import get_group_assignment
from quorate.control.execution.lookup import find_group, find_node
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.groups.writes import change_group_intent
from quorate.core.explain.commits import eligible_standbys, healthy_eligible_standbys
from quorate.core.explain.remedies import steps_to_bring_node_up
from quorate.core.explain.replicas import ReplicaDescription, describe_replicas, failing_replicas
from quorate.core.failover.replica_reports import replica_statuses, replicated_resource
from quorate.core.placement.replicas import healthy_replicas, is_primary_running
from quorate.core.replication.divergence import with_data_discarded
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.replication import ReplicaRequest
from quorate.model.resources.workload import GroupSpec
from quorate.model.text.formatting import humanize_identifier
from quorate.schema.groups import ReplicaActionRequest


def restart_replica(
    view: ClusterView, name: str, request: ReplicaActionRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Restart the replica on one node, with the current settings and binaries."""
    return _request(view, name, request, change_context, rebuilds=False)


def rebuild_replica(
    view: ClusterView, name: str, request: ReplicaActionRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Rebuild the replica on one node with a full resync, as soon as the primary no longer relies on its data."""
    return _request(view, name, request, change_context, rebuilds=True)


def _request(
    view: ClusterView, name: str, request: ReplicaActionRequest, change_context: ChangeContext, *, rebuilds: bool
) -> Transaction[ChangeResult]:
    problems = list[Problem]()
    group, node = find_group(view, name, problems), find_node(view, request.node, problems, "node")
    if group is None or node is None:
        raise Refused(problems)
    spec, assignment = replicated_resource(view, group.id), get_group_assignment(view, group.id)
    if spec is None:
        raise Refused([error("nothing_replicated", where="group", group=group.name)])
    if assignment is None or not is_primary_running(view, spec):
        raise Refused([error("primary_not_running", where="group", group=group.name)])
    replica = _replica_description(view, group.id, node.node)
    if replica is None:
        raise Refused([error("node_without_replica", where="node", group=group.name, node=node.name)])
    if replica.role == "primary":
        raise Refused([error("replica_is_primary", where="node", group=group.name, node=node.name)])
    if replica.role in {"node_down", "incomplete"}:
        raise Refused([_unavailable_problem(view, group, node.node, replica, change_context.at_s)])
    if replica.role == "diverged" and not rebuilds:
        resource = view.resource_name(spec)
        raise Refused([error("replica_diverged", where="node", resource=resource, group=group.name, node=node.name)])
    # The transaction guards the intent, which holds the requests, so of two concurrent ones the second sees the first.
    left = len(healthy_eligible_standbys(view, spec) - {node.node})
    if node.node in eligible_standbys(view, spec) and left < spec.required_standbys:
        if rebuilds:
            resource = view.resource_name(spec)
            stops = error(
                "rebuild_stops_commits", where="node", group=group.name, node=node.name, resource=resource, left=left
            )
            raise Refused([stops])
        problems.append(warning("commits_will_wait", where="node", group=group.name))
    if rebuilds and change_context.preview:
        problems.append(warning("rebuild_replaces_data", where="node", group=group.name, node=node.name))
    if rebuilds and replica.role != "diverged" and not healthy_replicas(view, spec) - {node.node, assignment.owner}:
        problems.append(warning("rebuild_of_last_replica", where="node", group=group.name, node=node.name))
    intent = view.intent(group.id)
    stored = ReplicaRequest(id=change_context.audit_id, number=assignment.number, rebuilds=rebuilds)
    wanted = replace(intent, replica_requests={**intent.replica_requests, node.node: stored})
    verb = "rebuild-replica" if rebuilds else "restart-replica"
    detail = f"on {node.name}"
    change = change_group_intent(view, group, wanted, change_context, verb, operation=stored.id, detail=detail)
    if replica.role == "diverged":  # unlike the request, this consent outlasts a failover
        known, key = view.replication[spec.id], keys.REPLICATION + spec.id
        discard = put(key, with_data_discarded(known.record, node.node))
        change = replace(change, guards=(*change.guards, unchanged_guard(key, known)), writes=(*change.writes, discard))
    return replace(change, result=replace(change.result, warnings=tuple(problems)))


def _replica_description(view: ClusterView, group: str, node: int) -> ReplicaDescription | None:
    found = describe_replicas(view, group)
    return next((one for one in found.replicas if one.node == node_name(view, node)), None) if found else None


def _problem_of(view: ClusterView, group: str, node: int) -> str:
    spec = replicated_resource(view, group)
    return dict(failing_replicas(view, spec)).get(node, "") if spec is not None else ""


def _unavailable_problem(
    view: ClusterView, group: GroupSpec, node: int, replica: ReplicaDescription, wall_s: float
) -> Problem:
    if replica.role == "node_down":
        steps = "; ".join(steps_to_bring_node_up(view, node, wall_s))
        return error("replica_node_down", where="node", group=group.name, node=replica.node, steps=steps)
    if why := _problem_of(view, group.id, node):
        return error("replica_resync_fails", where="node", group=group.name, node=replica.node, why=why)
    return error("replica_resyncing", where="node", group=group.name, node=replica.node)


def replica_request_node(view: ClusterView, done: ChangeResult) -> int:
    """Return the node whose replica is restarted or rebuilt by the change `done`, or 0 if there is none."""
    requests = view.intent(done.id).replica_requests
    return next((node for node, request in requests.items() if request.id == done.operation), 0)


def until_replica_recovered(_: ClusterView, done: ChangeResult) -> WaitCondition:
    """Return a wait condition that is met when a restarted or rebuilt replica follows the primary again."""

    def check(view: ClusterView) -> WaitOutcome:
        requests, assignment = view.intent(done.id).replica_requests, get_group_assignment(view, done.id)
        node, spec = replica_request_node(view, done), replicated_resource(view, done.id)
        status = replica_statuses(view, spec.id).get(node) if spec is not None else None
        replica = _replica_description(view, done.id, node)
        if status is None or assignment is None or replica is None:
            return "failed"
        if status.request != done.operation:
            return "pending" if assignment.number == requests[node].number else "failed"
        if status.details.start_fault and not requests[node].rebuilds:
            return "failed"
        if replica.role in {"complete", "asynchronous", "primary"}:
            return "done" if status.is_exact else "pending"
        return "failed" if replica.role == "stalled" or status.problem else "pending"

    return check


def replica_request_problem(view: ClusterView, done: ChangeResult, wall_s: float) -> Problem:
    """Explain an unfinished restart or rebuild of a replica: an error if it failed, else a progress warning."""
    node, group = replica_request_node(view, done), view.groups[done.id].record
    name, replica = node_name(view, node), _replica_description(view, group.id, node)
    if replica is None:
        return error("node_without_replica", where="node", group=group.name, node=name)
    if until_replica_recovered(view, done)(view) != "failed":
        state = f"{humanize_identifier(replica.role)}: {replica.detail}".removesuffix(": ")
        return warning("replica_request_continues", where="node", group=group.name, node=name, state=state)
    why = _problem_of(view, group.id, node)
    if replica.role == "node_down" or (replica.role == "incomplete" and why):
        return _unavailable_problem(view, group, node, replica, wall_s)
    spec = replicated_resource(view, group.id)
    status = replica_statuses(view, spec.id).get(node) if spec is not None else None
    if status is not None and status.details.start_fault:
        return error(
            "replica_keeps_settings", where="node", group=group.name, node=name, why=status.details.start_fault
        )
    if why:
        return error("replica_not_back", where="node", group=group.name, node=name, why=why)
    return error("replica_request_interrupted", where="node", group=group.name, node=name)

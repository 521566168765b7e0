"""Commands that restart one replica, or give it a new copy, while the primary runs on.

They only write a request. For the rules of replication, the replica then just stops, or does not fit any more.
"""

from __future__ import annotations

from quorate.control.execution.change import Change, ChangeContext, ChangeResult
from quorate.control.execution.group_state import assignment_of
from quorate.control.execution.lookup import find_group, find_node
from quorate.control.execution.wait import Condition, Outcome
from quorate.control.groups.writes import change_group_intent
from quorate.core.cluster_view import ClusterView
from quorate.core.explain.commits import counting_replicas, missing_after
from quorate.core.explain.replicas import describe_replicas
from quorate.core.failover.replica_answers import present_facts, replicated_resource
from quorate.core.placement.replicas import primary_runs
from quorate.core.reasons import node_name
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.resources.replication import ReplicaRequest, ReplicaRole
from quorate.schema.groups import ReplicaChoice


def restart_replica(
    view: ClusterView, name: str, request: ReplicaChoice, change_context: ChangeContext
) -> Change[ChangeResult]:
    """Stop the replica on one node and start it again, with the present settings and programs."""
    return _request(view, name, request, change_context, rebuilds=False)


def rebuild_replica(
    view: ClusterView, name: str, request: ReplicaChoice, change_context: ChangeContext
) -> Change[ChangeResult]:
    """Replace the data of the replica on one node by a new copy, as soon as the primary does not rely on them."""
    return _request(view, name, request, change_context, rebuilds=True)


def _request(
    view: ClusterView, name: str, request: ReplicaChoice, change_context: ChangeContext, *, rebuilds: bool
) -> Change[ChangeResult]:
    problems = list[Problem]()
    group, node = find_group(view, name, problems), find_node(view, request.node, problems, "node")
    if group is None or node is None:
        raise Refused(problems)
    spec, assignment, role = (
        replicated_resource(view, group.id),
        assignment_of(view, group.id),
        _role(view, group.id, node.node),
    )
    if spec is None:
        raise Refused([error("nothing_replicated", where="group", group=group.name)])
    if assignment is None or not primary_runs(view, spec):
        raise Refused([error("primary_not_running", where="group", group=group.name)])
    match role:
        case None:
            raise Refused([error("node_without_replica", where="node", group=group.name, node=node.name)])
        case "primary":
            raise Refused([error("replica_is_primary", where="node", group=group.name, node=node.name)])
        case "node_down" | "incomplete":
            raise Refused([error("replica_not_there", where="node", group=group.name, node=node.name)])
        case _:
            pass
    counting = counting_replicas(view, spec)
    if node.node in counting and missing_after(view, spec, node.node):
        if rebuilds:
            resource, left = view.resource_name(spec), len(counting) - 1
            stops = error(
                "rebuild_stops_commits", where="node", group=group.name, node=node.name, resource=resource, left=left
            )
            raise Refused([stops])
        problems.append(warning("commits_will_wait", where="node", group=group.name))
    intent = view.intent(group.id)
    stored = ReplicaRequest(id=change_context.audit_id, number=assignment.number, rebuilds=rebuilds)
    wanted = replace(intent, replica_requests={**intent.replica_requests, node.node: stored})
    verb = "rebuild-replica" if rebuilds else "restart-replica"
    detail = f"on {node.name}"
    change = change_group_intent(view, group, wanted, change_context, verb, operation=stored.id, detail=detail)
    return replace(change, answer=replace(change.answer, warnings=tuple(problems)))


def _role(view: ClusterView, group: str, node: int) -> ReplicaRole | None:
    found = describe_replicas(view, group)
    return next((one.role for one in found.replicas if one.node == node_name(view, node)), None) if found else None


def replica_is_back(_: ClusterView, done: ChangeResult) -> Condition:
    """Return the condition that the replica has carried out the request, and follows the primary again."""

    def check(view: ClusterView) -> Outcome:
        requests, assignment = view.intent(done.id).replica_requests, assignment_of(view, done.id)
        node = next((node for node, request in requests.items() if request.id == done.operation), 0)
        spec = replicated_resource(view, done.id)
        fact = present_facts(view, spec.id).get(node) if spec is not None else None
        if fact is None or assignment is None:
            return "failed"
        if fact.request != done.operation:
            return "pending" if assignment.number == requests[node].number else "failed"
        role = _role(view, done.id, node)
        if role == "stalled" or (role == "incomplete" and fact.problem):
            return "failed"
        return "done" if role in {"complete", "asynchronous", "primary"} and fact.is_exact else "pending"

    return check

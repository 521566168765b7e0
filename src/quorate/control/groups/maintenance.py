"""Start and end maintenance mode for a group, a node or the whole cluster.

Maintenance mode blocks automatic starts, stops and moves (`core.failover.maintenance`, `core.group_run`). For a single
resource, see `control.groups.resource_maintenance`.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.lookup import find_group, find_node
from quorate.control.groups.writes import change_group_intent, change_node_intent
from quorate.control.local_time import format_local_time
from quorate.core.failover.maintenance import (
    find_maintenance,
    is_keep_running_maintenance,
    maintenance_that_blocks_drain,
)
from quorate.core.group_run.resource_maintenance import resources_in_maintenance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterIntent
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import GroupSpec
from quorate.schema.groups import ClusterMaintenanceRequest, MaintenanceRequest

MAX_MAINTENANCE_DURATION_S = 366 * 86_400


def set_group_maintenance(
    view: ClusterView, name: str, request: MaintenanceRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Start, extend or end the maintenance of a group."""
    problems = validate_maintenance_request(request, change_context)
    spec = find_group(view, name, problems)
    if spec is None or problems:
        raise Refused(problems)
    intent, wanted = view.intent(spec.id), _maintenance(request, change_context)
    if wanted == intent.maintenance:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    return change_group_intent(
        view, spec, replace(intent, maintenance=wanted), change_context, maintenance_verb(request)
    )


def set_node_maintenance(
    view: ClusterView, name: str, request: MaintenanceRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Start, extend or end the maintenance of a node."""
    problems = validate_maintenance_request(request, change_context)
    node = find_node(view, name, problems)
    if node is None or problems:
        raise Refused(problems)
    intent, wanted = view.node_intent(node.node), _maintenance(request, change_context)
    if wanted == intent.maintenance:
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False))
    return change_node_intent(
        view, node, replace(intent, maintenance=wanted), change_context, maintenance_verb(request)
    )


def set_cluster_maintenance(
    view: ClusterView, request: ClusterMaintenanceRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Start, extend or end the maintenance of the whole cluster."""
    problems, known = validate_maintenance_request(request, change_context), view.cluster_intent
    # An extension without the option must not let the nodes be fenced in the middle of the work.
    keep_running = request.on and (request.keep_running or is_keep_running_maintenance(view, change_context.at_s))
    if problems or view.cluster is None:
        raise Refused(problems)
    intent, wanted = known.record if known is not None else ClusterIntent(), _maintenance(request, change_context)
    cluster = view.cluster.record
    done = ChangeResult(
        id=cluster.id, name=cluster.name, changed=(wanted, keep_running) != (intent.maintenance, intent.keep_running)
    )
    if not done.changed:
        return no_change(done)
    guards = (unchanged_guard(keys.INTENT_CLUSTER, known),)
    change = Transaction(
        guards, (put(keys.INTENT_CLUSTER, replace(intent, maintenance=wanted, keep_running=keep_running)),), done
    )
    return with_audit(
        change, change_context, maintenance_verb(request), "cluster", "--keep-running" if keep_running else ""
    )


def nodes_not_kept_running(view: ClusterView) -> list[str]:
    """Return the names of the nodes that are up, and would still stop their groups without a majority."""
    return [
        node_name(view, n) for n, one in sorted(view.authority.up().items()) if not one.record.keeps_running_applied
    ]


def restore_cluster_maintenance(
    view: ClusterView, previous: ClusterIntent, revision: int, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Take a maintenance back that not all nodes have applied, unless somebody has changed it after `revision`."""
    known, done = view.cluster_intent, ChangeResult(id=view.cluster_spec.id, name=view.cluster_spec.name)
    if known is None or known.revision > revision:
        return no_change(replace(done, changed=False))
    intent = replace(known.record, maintenance=previous.maintenance, keep_running=previous.keep_running)
    change = Transaction((unchanged_guard(keys.INTENT_CLUSTER, known),), (put(keys.INTENT_CLUSTER, intent),), done)
    return with_audit(change, change_context, "end-maintenance", "cluster", "--keep-running has failed")


def _maintenance(request: MaintenanceRequest, change_context: ChangeContext) -> Maintenance | None:
    if not request.on:
        return None
    return Maintenance(
        author=change_context.author,
        reason=change_context.reason,
        since=change_context.at,
        until_s=maintenance_end_s(request, change_context),
    )


def validate_maintenance_request(request: MaintenanceRequest, change_context: ChangeContext) -> list[Problem]:
    """Validate a maintenance request for any kind of object, and return the problems."""
    problems: list[Problem] = []
    if not 0 <= request.for_s <= MAX_MAINTENANCE_DURATION_S:
        problems.append(
            error("maintenance_duration", where="for_s", seconds=request.for_s, maximum=MAX_MAINTENANCE_DURATION_S)
        )
    if request.on and not change_context.reason:
        problems.append(error("maintenance_without_reason"))
    return problems


def maintenance_verb(request: MaintenanceRequest) -> str:
    """Return the verb that the audit log records for a request: "begin-maintenance" or "end-maintenance"."""
    return "begin-maintenance" if request.on else "end-maintenance"


def maintenance_end_s(request: MaintenanceRequest, change_context: ChangeContext) -> float:
    """Return the Unix time at which the maintenance expires, or 0 if it must be ended manually."""
    return change_context.at_s + request.for_s if request.for_s else 0.0


def format_maintenance_start(view: ClusterView, wall_s: float, maintenance: Maintenance) -> str:
    """Format the time at which the maintenance started."""
    return maintenance.since and format_local_time(view, wall_s, datetime.fromisoformat(maintenance.since).timestamp())


def maintenance_problems(view: ClusterView, spec: GroupSpec, wall_s: float) -> list[Problem]:
    """Return a problem if the group cannot start or move now because of maintenance.

    The group itself, its owner or the cluster can be in maintenance.
    """
    assignment = view.assignments.get(spec.id)
    return _problems_on(view, spec, assignment.record.owner if assignment else 0, wall_s)


def drain_problems(view: ClusterView, groups: Iterable[str], wall_s: float) -> list[Problem]:
    """Return a problem for each maintenance in which a drain cannot move one of these groups."""
    held = (one for one in groups if one in view.stored_groups and maintenance_that_blocks_drain(view, one, wall_s))
    found = [problem for one in held for problem in _problems_on(view, view.groups[one].record, 0, wall_s)]
    return list({problem.what: problem for problem in found}.values())


def _problems_on(view: ClusterView, spec: GroupSpec, owner: int, wall_s: float) -> list[Problem]:
    covered = find_maintenance(view, spec.id, owner, wall_s)
    if covered is None:
        return []
    kind, one = covered
    since, author, reason = format_maintenance_start(view, wall_s, one), one.author, one.reason
    if kind == "cluster":
        return [error("cluster_in_maintenance", where="group", since=since, author=author, reason=reason)]
    name = spec.name if kind == "group" else node_name(view, owner)
    return [error("in_maintenance", where="group", kind=kind, name=name, since=since, author=author, reason=reason)]


def maintenance_warnings(view: ClusterView, wall_s: float) -> list[Problem]:
    """Return a warning for everything in maintenance mode: the cluster, nodes, groups and resources."""
    found: list[tuple[str, str, Maintenance | None]] = [
        ("node", view.nodes[n].record.name, k.record.maintenance)
        for n, k in view.node_intents.items()
        if n in view.nodes
    ]
    found += [
        ("group", view.groups[g].record.name, k.record.maintenance)
        for g, k in view.intents.items()
        if g in view.stored_groups
    ]
    found += [
        ("resource", view.resources[resource].record.name, one)
        for group in view.intents
        for resource, one in resources_in_maintenance(view, group, wall_s).items()
        if resource in view.resources
    ]
    warnings = [
        warning(
            "in_maintenance",
            where=kind,
            kind=kind,
            name=name,
            since=format_maintenance_start(view, wall_s, one),
            author=one.author,
            reason=one.reason,
        )
        for kind, name, one in sorted(found, key=lambda entry: entry[:2])
        if one is not None and not one.has_ended(wall_s)
    ]
    whole = view.cluster_intent.record.maintenance if view.cluster_intent is not None else None
    if whole is None or whole.has_ended(wall_s):
        return warnings
    since, author, reason = format_maintenance_start(view, wall_s, whole), whole.author, whole.reason
    return [warning("cluster_in_maintenance", where="cluster", since=since, author=author, reason=reason), *warnings]

"""Commands that create, change, delete and show node health checks, such as a gateway ping."""

from __future__ import annotations

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
)
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_object
from quorate.control.execution.read_context import cache_freshness, format_rfc3339
from quorate.control.planner import change_object, with_properties
from quorate.core.eligibility.checks import groups_requiring_check, node_check_report
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.cluster.checks import CheckSpec
from quorate.model.common_properties import to_property_values
from quorate.model.kinds import CHECK
from quorate.model.problems import Problem, warning
from quorate.schema.changes import PropertyChange
from quorate.schema.checks import CheckList, CheckView, NewCheck, NodeCheckResult


def create_check(view: ClusterView, request: NewCheck, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Create a node health check. All nodes run it, but it affects only groups that list it in `needs_checks`."""
    problems = list[Problem]()
    spec = with_properties(CheckSpec(name=request.name), request.properties, problems)
    return change_object(view, None, spec, change_context, "create", problems=problems)


def change_check(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change a node health check. Nodes discard its earlier results, but this does not trigger a failover."""
    spec, problems = find_object(view, CHECK, name), list[Problem]()
    changed = with_properties(spec, request.properties, problems)
    return change_object(view, spec, changed, change_context, "set", problems=problems)


def delete_check(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a node health check. Raises Refused if a group still requires it."""
    return change_object(view, find_object(view, CHECK, name), None, change_context, "delete")


def list_checks(context: Context) -> CheckList:
    """Return all node health checks, with their result on each node."""
    return CheckList(
        as_of=cache_freshness(context), checks=tuple(show_check(context, name) for name in sorted(context.view.checks))
    )


def show_check(context: Context, name: str) -> CheckView:
    """Return one node health check, with its result on each node. Raises Refused if the name is unknown."""
    view, spec = context.view, find_object(context.view, CHECK, name)
    nodes = tuple(_result(view, name, node) for node in sorted(view.nodes))
    return CheckView(
        name=spec.name,
        groups=groups_requiring_check(view, name),
        nodes=nodes,
        properties=to_property_values(spec, CHECK.properties),
    )


def _result(view: ClusterView, check: str, node: int) -> NodeCheckResult:
    known, name = node_check_report(view, check, node), node_name(view, node)
    if known is None:
        return NodeCheckResult(node=name, state="unknown")
    return NodeCheckResult(
        node=name, state=known.record.state, since=format_rfc3339(known.record.at_s), problem=known.record.problem
    )


def failed_check_warnings(view: ClusterView) -> list[Problem]:
    """Return a warning for each node health check that has failed on some nodes and not yet recovered."""
    found = []
    for name, known in sorted(view.checks.items()):
        results = (_result(view, name, node) for node in sorted(view.nodes))
        if bad := [one for one in results if one.state in {"failed", "recovering"}]:
            failed, check = [one for one in bad if one.state == "failed"], known.record.name
            nodes = ", ".join(one.node for one in failed or bad)
            why = failed[0].problem if failed else "it succeeds again, but not for long enough"
            found.append(warning("check_fails", where=f"check.{check}", check=check, nodes=nodes, why=why))
    return found

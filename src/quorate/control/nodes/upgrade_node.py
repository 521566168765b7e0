"""Upgrade a running node to the Quorate version installed on it, without stopping its groups.

The command only writes a request. `core.membership.upgrade_order` decides when each node upgrades.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.groups.writes import change_node_intent, guard_node_intent
from quorate.core.membership.etcd_versions import installed_etcd_problems
from quorate.core.membership.upgrade_order import pending_upgrade
from quorate.core.membership.versions import reported_software
from quorate.core.timings.member_timings import has_majority_without
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.cluster.nodes import UpgradeRequest
from quorate.model.problems import Problem, Refused, error, warning


def upgrade_node(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Request an in-place upgrade of a node to the version installed on it. Its groups stay online."""
    node = find_or_refuse(find_node, view, name)
    member = view.authority.up().get(node.node)
    if member is None:
        raise Refused([error("node_must_be_up", where="node", node=node.name)])
    intent = view.node_intent(node.node)
    if intent.stopping:
        raise Refused([error("node_stopping", where="node", node=node.name)])
    if problems := installed_etcd_problems(view, node.node):
        raise Refused(problems)
    request = UpgradeRequest(
        id=change_context.audit_id, incarnation=member.record.incarnation, turn=view.position.revision
    )
    wanted = replace(intent, upgrade=request)
    others = tuple(guard_node_intent(view, other) for other in view.nodes if other != node.node)  # their turns
    return change_node_intent(view, node, wanted, change_context, "upgrade", operation=request.id, guards=others)


def until_node_upgraded(node: int) -> WaitCondition:
    """Return a wait condition that is met when the node's in-place upgrade succeeds, and fails if it does not."""

    def check(view: ClusterView) -> WaitOutcome:
        if node not in view.authority.up():
            return "failed"
        if pending_upgrade(view, node):
            return "pending"
        if reported_software(view, node).etcd.restarts:
            return "failed" if (status := view.store_member_status(node)) is not None and status.fails else "pending"
        return "failed" if reported_software(view, node).upgrade_problem else "done"

    return check


def upgrade_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for each node whose upgrade failed, or that does not run the installed etcd version."""
    found = []
    for node in sorted(view.authority.up() & view.nodes.keys()):
        if why := reported_software(view, node).upgrade_problem:
            name = view.nodes[node].record.name
            found.append(warning("node_not_upgraded", where=f"node.{name}", node=name, why=why))
        found += installed_etcd_problems(view, node) or _previous_etcd_warnings(view, node)
    return found


def _previous_etcd_warnings(view: ClusterView, node: int) -> list[Problem]:
    spec, etcd = view.nodes[node].record, reported_software(view, node).etcd
    if not spec.votes or etcd.restarts or not etcd.running or etcd.installed in {"", etcd.running}:
        return []
    verb = "upgrade" if has_majority_without(view, node) else "restart"
    where, old, new = f"node.{spec.name}", etcd.running, etcd.installed
    return [warning("member_runs_previous_etcd", where=where, node=spec.name, verb=verb, running=old, installed=new)]

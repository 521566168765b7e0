"""Commands that pause, resume, drain, stop, restart and rename nodes.

A pause, drain or stop only records the node's desired state. The cluster then moves the groups asynchronously.
"""

from __future__ import annotations

from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change
from quorate.control.execution.group_state import is_in_desired_state
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.control.execution.wait import groups_owned_by
from quorate.control.groups.maintenance import drain_problems
from quorate.control.groups.readiness import unready_drain_targets, unready_target_errors
from quorate.control.groups.writes import change_node_intent
from quorate.control.planner import rename_object
from quorate.core.membership.etcd_versions import installed_etcd_problems
from quorate.core.membership.keep_running import all_keep_running
from quorate.core.membership.versions import reported_software
from quorate.core.placement.state import node_obstacle
from quorate.core.quorum.quorum_health import can_renew_without_store, keeps_quorum_without, surviving_voters
from quorate.core.quorum.vote_of_stopping_node import stop_requires_vote_removal
from quorate.core.quorum.votes import majority_size
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, build_capped_problems, error, quote_name, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.workload import should_group_be_online
from quorate.schema.changes import ChangeResponse, RenameRequest
from quorate.schema.nodes import DrainRequest, ResumeRequest


def pause_node(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Pause a node. A paused node takes no new groups, but its own groups keep running."""
    node = find_or_refuse(find_node, view, name)
    intent = view.node_intent(node.node)
    if intent.paused:
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False))
    wanted = replace(intent, paused=True, requested_at_s=change_context.at_s)
    return change_node_intent(view, node, wanted, change_context, "pause")


def resume_node(
    view: ClusterView, name: str, request: ResumeRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Let a paused or drained node take groups again.

    The command also cancels a drain of the node, and an eviction that still waits for groups to move away.
    """
    node = find_or_refuse(find_node, view, name)
    if request.failback not in {"policy", "immediate"}:
        value = quote_name(request.failback)
        raise Refused(
            [error("property_choice", where="failback", property="failback", value=value, choices="policy, immediate")]
        )
    intent = view.node_intent(node.node)
    member = view.authority.members.get(node.node)
    leaves = intent.stopping or member is None or member.record.state != "up"
    if intent.eviction is not None and leaves:
        raise Refused([error("node_leaving_for_good", where="node", node=node.name)])
    if intent.stopping:
        raise Refused([error("node_stopping", where="node", node=node.name)])
    back = change_context.audit_id if request.failback == "immediate" else ""
    wanted = intent.resumed(failback=back)
    if replace(intent, failback_after_drain="") == replace(wanted, failback_after_drain="") and not back:
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False))
    # An eviction can be canceled only while the node is up: a down node's vote may already be removed.
    guards = (unchanged_guard(keys.member_key(node.node), member),) if intent.eviction and member else ()
    return change_node_intent(view, node, wanted, change_context, "resume", guards=guards)


def drain_node(
    view: ClusterView, name: str, request: DrainRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Pause a node, and move all its groups away.

    The groups move to the given target node. Without a target, each group moves to its own best node.
    """
    problems: list[Problem] = []
    node = find_node(view, name, problems)
    target = find_node(view, request.target, problems, "target") if request.target else None
    if node is not None and target is not None:
        obstacle = node_obstacle(view, target.node, change_context.at_s)
        if target.node == node.node:
            problems.append(error("target_is_drained", where="target", node=node.name))
        elif obstacle is not None:
            problems.append(error("target_cannot_own", where="target", why=format_reason(view, obstacle)))
    if node is not None:
        problems += build_capped_problems(
            drain_problems(view, groups_owned_by(view, node.node), change_context.at_s), lambda one: one
        )
    if node is None or problems:
        raise Refused(problems)
    intent = view.node_intent(node.node)
    number = target.node if target else 0
    if intent.drain and intent.drain_target == number:
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False, operation=intent.drain))
    if not request.force and (unready := unready_drain_targets(view, node.node, number, change_context.at_s)):
        command = ("node", "drain", node.name, *(("--to", target.name) if target is not None else ()))
        raise Refused(build_capped_problems(list(unready_target_errors(view, unready, *command)), lambda one: one))
    started = (own for own in groups_owned_by(view, node.node) if should_group_be_online(view.intent(own)))
    online = {own for own in started if own in view.stored_groups and is_in_desired_state(view, own)}
    wanted = replace(
        intent,
        paused=True,
        drained_groups=tuple(sorted(online.union(intent.drained_groups))),
        drain=change_context.audit_id,
        drain_target=number,
        requested_at_s=change_context.at_s,
        failback_after_drain="",
    )
    return change_node_intent(view, node, wanted, change_context, "drain", operation=change_context.audit_id)


STOP_ANYWAY_PROBLEM_CODES: Final = {
    *("store_unavailable", "outcome_unknown", "node_down"),
    *("store_full", "store_with_damaged_member", "store_alarm"),
}
"""Codes of problems that prevent writing a node's stop request to the store. The node stops anyway."""


def rename_node(
    view: ClusterView, name: str, request: RenameRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Rename a node, also in the properties that name it. Nodes identify each other by number and address."""
    return rename_object(view, find_node, name, request.name, change_context)


def stop_node(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Stop a node cleanly. The groups of the node first move to other nodes."""
    return _stop(view, _find_running_node(view, name), change_context, restart=False)


def restart_node(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Stop a node cleanly, and restart it with the version that is installed on its machine."""
    node = _find_running_node(view, name)
    if not reported_software(view, node.node).can_restart:
        raise Refused([error("node_cannot_restart", where="node", node=node.name)])
    if view.node_intent(node.node).stopping and not view.node_intent(node.node).restarting:
        raise Refused([error("node_stopping", where="node", node=node.name)])
    if problems := installed_etcd_problems(view, node.node):
        raise Refused(problems)
    return _stop(view, node, change_context, restart=True)


def _find_running_node(view: ClusterView, name: str) -> NodeSpec:
    node = find_or_refuse(find_node, view, name)
    member = view.authority.members.get(node.node)
    if member is None or member.record.state != "up":
        raise Refused([error("node_down", where="node", node=node.name)])
    return node


def _stop(
    view: ClusterView, node: NodeSpec, change_context: ChangeContext, *, restart: bool
) -> Transaction[ChangeResult]:
    intent = view.node_intent(node.node)
    wanted = replace(intent, stopping=True, restarting=restart)
    if intent == wanted:
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False))
    wanted = replace(wanted, requested_at_s=change_context.at_s)
    verb, warnings = "restart" if restart else "stop", _vote_loss_warnings(view, node)
    return change_node_intent(view, node, wanted, change_context, verb, warnings=warnings)


def unrecorded_stop_response(view: ClusterView, node: int, problems: tuple[Problem, ...]) -> ChangeResponse:
    """Build the API response for a node that stops although etcd could not record the stop request.

    `problems` say why the request failed. Raises Refused if any problem is not in `STOP_ANYWAY_PROBLEM_CODES`.
    """
    known = view.nodes.get(node)
    if known is None or {problem.code for problem in problems} - STOP_ANYWAY_PROBLEM_CODES:
        raise Refused(problems)
    name = known.record.name
    why = warning("stop_not_recorded", where="node", node=name, why=problems[0].what)
    return ChangeResponse(id=str(node), name=name, changed=True, outcome="accepted", warnings=(why,))


def _vote_loss_warnings(view: ClusterView, node: NodeSpec) -> tuple[Problem, ...]:
    """Warn if the cluster loses quorum when the node stops. The stop is still allowed."""
    voters = view.authority.voters
    left = voters & surviving_voters(view, {node.node})  # the remaining voters, including the quorum resource
    majority = majority_size(len(voters))
    if node.node not in voters or len(left) >= majority or keeps_quorum_without(view, {node.node}):
        return ()
    if stop_requires_vote_removal(view, node.node):
        return (warning("no_spare_vote_after_stop", where="node", node=node.name),)
    name, others = node.name, view.authority.up().keys() - {node.node}
    if not (can_renew_without_store(view, others) or all_keep_running(view)):
        return (
            warning(
                "stop_stops_all_groups", where="node", node=name, up=len(left), voters=len(voters), majority=majority
            ),
        )
    return (
        warning("store_loses_majority", where="node", node=name, up=len(left), voters=len(voters), majority=majority),
    )

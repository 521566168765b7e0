"""Rebuild a node's etcd member from the data of the other members.

The command only writes a request. The cluster then removes the old member (`core.quorum.votes`). The node archives the
old data directory, and rejoins etcd as a new member (`node.etcd.member`). The other members must have quorum without
the old one.
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change
from quorate.control.execution.lookup import duplicate_node_problems, find_node, find_or_refuse
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.groups.writes import change_node_intent
from quorate.core.membership.etcd_versions import installed_etcd_problems
from quorate.core.quorum.light_witness_view import may_continue_alone
from quorate.core.quorum.quorum_health import voter_name
from quorate.core.quorum.votes import majority_size
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.quorum.store_member import EtcdMemberStatus
from quorate.model.records import unchanged_guard
from quorate.schema.nodes import RebuildMemberRequest


def rebuild_etcd_member(
    view: ClusterView, name: str, request: RebuildMemberRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Request that a node's etcd member be rebuilt from the data of the other members."""
    node = find_or_refuse(find_node, view, name)
    intent = view.node_intent(node.node)
    if intent.rebuild:
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False))
    problems = _problems(view, node, force=request.force)
    if problems:
        raise Refused(problems)
    wanted = replace(intent, rebuild=change_context.audit_id)
    guards = (unchanged_guard(f"{keys.SPEC_NODE}{node.node}", view.nodes[node.node]),)
    return change_node_intent(view, node, wanted, change_context, "rebuild-member", guards=guards)


def _problems(view: ClusterView, node: NodeSpec, *, force: bool) -> list[Problem]:
    if node.node not in view.authority.up():
        return [error("node_must_be_up", where="node", node=node.name)]
    if not node.votes:
        return [error("member_without_vote", where="node", node=node.name)]
    found = [
        problem for problem in duplicate_node_problems(view) if problem.where == f"node.{node.name}"
    ]  # the second machine may get the new member
    found += installed_etcd_problems(view, node.node)  # a new member would not run either
    status = view.store_member_status(node.node)
    if not force and (status is None or not status.fails):
        found.append(error("member_serves", where="node", override="--force", node=node.name))
    others = view.authority.voters - {node.node}
    serving = view.voters_up() - {node.node}
    needed = max(majority_size(len(view.authority.voters)), majority_size(len(others))) if others else 1
    can_leave = not view.quorum_spec.kind and node.node in view.voters_up()
    if len(others) == 1 and (can_leave or may_continue_alone(view, min(others))):
        needed = 1  # the other voter has all data; it removes this vote with this member, or with a light witness
    if len(serving) < needed:
        names = ", ".join(voter_name(view, voter) for voter in sorted(serving)) or "none"
        found.append(error("others_too_few", where="node", node=node.name, needed=needed, working=names))
    return found


def until_member_rebuilt(node: int) -> WaitCondition:
    """Return a condition that is met when the node's new etcd member has a vote and is healthy."""

    def check(view: ClusterView) -> WaitOutcome:
        known = view.nodes.get(node)
        if known is None:
            return "failed"
        waits = view.node_intent(node).rebuild or not known.record.votes or known.record.vote_pending
        return "pending" if waits or node not in view.voters_up() else "done"

    return check


def stale_member_data_error(name: str, what: str) -> Problem:
    """Build the error for an etcd member that must not start, because its data directory was rolled back.

    `name` is the member's node, and `what` describes the evidence of the rollback.
    """
    return error("store_member_older", where="store", node=name, why=what)


def member_failure_error(name: str, status: EtcdMemberStatus) -> Problem:
    """Build the error that describes why a node's etcd member is failing."""
    where, why = f"node.{name}", status.detail or "no response"
    if status.port:
        return error("store_port_taken", where=where, node=name, why=why, port=status.port)
    match status.age:
        case "older":
            return error("store_member_older", where=where, node=name, why=why)
        case "ahead":
            return error("store_member_ahead", where=where, node=name, why=why)
        case "":
            return error("store_member_fails", where=where, node=name, why=why)


def failed_tasks_warning(name: str, failed_tasks: Mapping[str, str]) -> Problem:
    """Build the warning about a node's failed background tasks. `failed_tasks` maps task names to error classes."""
    tasks = ", ".join(f"{task} ({kind})" for task, kind in failed_tasks.items())
    return warning("tasks_failed", where=f"node.{name}", node=name, tasks=tasks)


def etcd_member_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for each etcd member that is failing, is being rebuilt, or has a bad disk."""
    found = []
    for node, known in sorted(view.nodes.items()):
        name, status = known.record.name, view.store_member_status(node)
        where = f"node.{name}"
        if view.node_intent(node).rebuild:
            found.append(warning("member_rebuilt", where=where, node=name))
        elif status is not None and status.fails:
            # The version of etcd explains the failure, and has its own problem.
            found += [] if installed_etcd_problems(view, node) else [member_failure_error(name, status)]
        elif status is not None and status.data_difference:
            found.append(error("store_members_disagree", where=where, node=name, difference=status.data_difference))
        elif status is not None and status.slow_ms:
            found.append(warning("store_disk_slow", where=where, node=name, ms=status.slow_ms))
        if status is not None and status.lost_changes is not None:
            found.append(status.lost_changes)
        if status is not None and status.failed_tasks:
            found.append(failed_tasks_warning(name, status.failed_tasks))
        for disk in status.full_disks if status is not None else ():
            what, option = ("inodes", "-i") if disk.of_inodes else ("space", "-h")
            if disk.resource:
                found.append(
                    warning(
                        "data_disk_nearly_full",
                        where=f"{where}.{disk.directory}",
                        node=name,
                        directory=disk.directory,
                        percent=disk.percent,
                        what=what,
                        option=option,
                        resource=disk.resource,
                    )
                )
            else:
                found.append(
                    warning(
                        "disk_nearly_full",
                        where=f"{where}.{disk.directory}",
                        node=name,
                        directory=disk.directory,
                        percent=disk.percent,
                        what=what,
                        option=option,
                    )
                )
    return found

"""Handle servers and VMs that the cluster should manage, but that were started outside it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.problems import Problem, Severity, error, warning
from quorate.model.resources.unmanaged import VIRTUAL_MACHINE_TYPE, UnmanagedServersStatus
from quorate.model.resources.workload import STOPPED_STATES, Reason, ResourceSpec, should_be_online

UNMANAGED_REPORT_MIN_RELEASE: Final = 4

VmAction = Literal["own", "undecided", "report", "stop"]
LeaseValidity = Literal["valid", "awaited", "missing"]
"""State of this node's lease; `awaited` means that the daemon has just started and expects one soon."""


def unmanaged_servers_status(view: ClusterView, node: int) -> UnmanagedServersStatus:
    """Return a node's current report of servers that run outside the cluster; an empty one if it is stale."""
    known, member = view.servers.get(node), view.authority.members.get(node)
    if known is None or member is None or known.record.incarnation != member.record.incarnation:
        return UnmanagedServersStatus()
    return known.record


def unmanaged_server_obstacle(view: ClusterView, owner: int, members: Iterable[ResourceSpec]) -> Reason | None:
    """Return why a group's resources (`members`) must not start on the node `owner`, or None if they may.

    A resource is blocked while its server runs outside the cluster's control. A VM is also blocked until every other
    node has searched for a running instance of it.
    """
    for spec in members:
        is_machine = spec.type == VIRTUAL_MACHINE_TYPE
        if not (is_machine or view.servers) or not should_be_online(spec, view.intent(spec.group)):
            continue
        # The owner of a virtual machine handles it as `already_running_action` says.
        nodes = view.authority.up().keys() - {owner} if is_machine else _reporting(view, spec.id)
        for node in sorted(nodes):
            report, software = unmanaged_servers_status(view, node), view.software.get(node)
            if (found := report.running.get(spec.id)) is not None and found.is_rival:
                return Reason(code="runs_unmanaged", node=node, subject=spec.name, detail=found.what)
            can_report = software is not None and software.record.release >= UNMANAGED_REPORT_MIN_RELEASE
            if is_machine and can_report and report.guarded.get(spec.id) != spec.properties.get("domain"):
                return Reason(code="machine_not_checked", node=node, subject=spec.name)
    return None


def _reporting(view: ClusterView, resource: str) -> set[int]:
    return {n for n, known in view.servers.items() if resource in known.record.running and n in view.authority.up()}


def decide_vm_action(
    view: ClusterView, resource: str, node: int, *, may_stop: bool, lease: LeaseValidity, is_guarded: bool
) -> VmAction:
    """Decide whether a VM found running on `node` belongs to the cluster, or must be reported or stopped.

    `is_guarded` is True if the cluster was already watching for this VM before it started. An unguarded VM may be the
    only instance. So it is stopped only if `node` has no lease, or if the cluster runs the VM on another node.
    """
    if lease == "missing":
        return "stop" if may_stop else "report"
    spec = view.resources.get(resource)
    now = view.assignments.get(spec.record.group) if spec is not None else None
    if spec is None or now is None:
        return "undecided" if lease == "valid" else "report"
    status = view.group_status(now.record)
    state = status.resources[resource].state if status is not None and resource in status.resources else "offline"
    if now.record.owner != node:
        is_second = state == "online" and now.record.owner in view.authority.up()
        return "stop" if may_stop and (is_guarded or is_second) else "report"
    if state in STOPPED_STATES or lease == "awaited":
        return "report"
    return "own" if state == "online" else "undecided"


def unmanaged_server_errors(view: ClusterView, resource: str) -> list[Problem]:
    """Return an error for each node on which the server of a resource runs outside the cluster."""
    found = list[Problem]()
    for node in sorted(_reporting(view, resource)):
        server = replace(view.servers[node].record.running[resource], is_allowed=False)
        found += unmanaged_report_problems(UnmanagedServersStatus(running={resource: server}), node_name(view, node))
    return found


def unmanaged_report_problems(report: UnmanagedServersStatus, node: str) -> list[Problem]:
    """Convert a node's report of servers running outside the cluster into errors and warnings."""
    running = []
    for one in report.running.values():
        problem = error(
            "unmanaged_server_runs",
            where=f"resource.{one.resource}",
            resource=one.resource,
            node=node,
            server=one.what,
            command=one.command,
        )
        running.append(replace(problem, severity=Severity.WARNING) if one.is_allowed else problem)
    stopped = (
        warning(
            "unmanaged_server_stopped",
            where=f"resource.{one.resource}",
            resource=one.resource,
            node=node,
            server=one.what,
        )
        for resource, one in report.stopped.items()
        if resource not in report.running
    )
    failed = (warning("server_search_failed", node=node, type=kind) for kind in report.unchecked)
    return [*running, *stopped, *failed]

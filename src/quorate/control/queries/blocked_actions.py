"""Report, for `quorate status`, what blocks a failover or a recovery, and how to unblock it.

Examples: a group waits for fencing, a resource does not stop, or failover is suspended.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from quorate.control.execution.group_state import resource_status
from quorate.control.execution.read_context import ReadContext
from quorate.control.local_time import format_local_time
from quorate.core.eligibility.unit_control import kill_unsafe_reason
from quorate.core.failover.orphaned_resources import misplaced_resources
from quorate.core.fencing.available_proof import missing_secrets, nodes_needing_manual_fencing
from quorate.core.fencing.late_writes import network_mounts
from quorate.core.fencing.required_proof import (
    fencing_shortfall,
    proof_level_on,
    required_proof_level,
    unreserved_disks,
)
from quorate.core.fencing.watchdog_proof import watchdog_problem, watchdog_wait_s
from quorate.core.group_run.unmanaged import unmanaged_report_problems, unmanaged_servers_status
from quorate.core.membership.expulsion_limit import node_down_rate_limit
from quorate.core.membership.versions import reported_software
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label, node_name, proof_sentence
from quorate.model.problems import Problem, error, warning
from quorate.model.resources.units import unit_name_of_type
from quorate.model.text.formatting import format_time_span, join_names, pluralize


def suspended_failover_problems(context: ReadContext) -> list[Problem]:
    """Return an error if failover is suspended because too many nodes were declared down in a short time."""
    found = node_down_rate_limit(context.view, context.wall_time_s())
    if found is None or found.remaining_expulsions:
        return []
    return [
        error(
            "failover_suspended",
            where="cluster",
            until=format_local_time(context.view, context.wall_time_s(), found.until_s) or "an operator resumes it",
            failures=pluralize(found.used, "node failure"),
            period=f"{found.period_s:.0f}",
            limit=found.limit,
        )
    ]


def pending_fencing_problems(view: ClusterView) -> list[Problem]:
    """Return an error for each group that cannot fail over until its failed owner is fenced.

    Also warn about each group that would need manual fencing, because a node lacks a watchdog or fence device.
    """
    found: list[Problem] = []
    for group, known in sorted(view.groups.items(), key=lambda entry: entry[1].record.name):
        name, needed_proof = known.record.name, fencing_shortfall(view, group)
        if needed_proof is not None and (wait_s := watchdog_wait_s(view, group)):
            node, wait = node_name(view, needed_proof.node), format_time_span(wait_s)
            found.append(error("group_waits_for_watchdog", where=f"group.{name}", group=name, node=node, wait=wait))
        elif needed_proof is not None:
            found.append(
                error(
                    "required_proof_missing",
                    where=f"group.{name}",
                    group=name,
                    proof=needed_proof.required_proof_level,
                    node=node_name(view, needed_proof.node),
                    known=proof_sentence(needed_proof.proof),
                )
            )
        found += _manual_fencing_warnings(view, group, name)
    return found


def _manual_fencing_warnings(view: ClusterView, group: str, name: str) -> Iterator[Problem]:
    def named(nodes: Iterable[int], conjunction: str = "or") -> str:
        return join_names([node_label(view, node) for node in nodes], conjunction)

    if not (nodes := nodes_needing_manual_fencing(view, group)):
        return
    where, members = f"group.{name}", view.resources_of.get(group, {}).values()
    if required_proof_level(view, group) == "fenced":
        yield warning("fence_device_missing", where=where, group=name, nodes=named(nodes))
        return
    virtual = [node for node in nodes if proof_level_on(view, group, node, in_doubt=False) == "fenced"]
    if virtual:
        disks = join_names(sorted(spec.name for spec in unreserved_disks(view, group, in_doubt=False)))
        yield warning("disk_needs_fencing", where=where, group=name, resources=disks, nodes=named(virtual))
    if others := [node for node in nodes if node not in virtual]:
        causes = {node: why for node in others if (why := watchdog_problem(view, node))}
        said = (
            f". On {named((node for node in causes if causes[node] == why), 'and')}, none can be armed: {why}"
            for why in dict.fromkeys(causes.values())
        )
        yield warning("watchdog_missing", where=where, group=name, nodes=named(others), causes="".join(said))
    for spec in members:
        if others and (why := kill_unsafe_reason(view, spec)):
            yield warning("unit_requires_proof", where=where, unit=unit_name_of_type(spec.type), reason=why)
        if points := network_mounts(view, spec):
            yield warning(
                "mount_requires_proof", where=where, resource=view.resource_name(spec), mounts=join_names(points)
            )


def misplaced_resource_warnings(view: ClusterView) -> list[Problem]:
    """Return a warning for each resource that an OCF agent reports as running on the wrong node."""
    return [
        warning(
            "resource_found_elsewhere",
            where=f"resource.{view.resource_name(spec)}",
            resource=view.resource_name(spec),
            node=node_name(view, node),
            found=detail,
        )
        for spec, node, detail in misplaced_resources(view)
    ]


def unmanaged_server_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for each server process, such as PostgreSQL, that was started outside the cluster."""
    nodes = sorted(view.servers.keys() & view.authority.up())
    return [
        one
        for node in nodes
        for one in unmanaged_report_problems(unmanaged_servers_status(view, node), node_name(view, node))
    ]


def fence_secret_warnings(view: ClusterView) -> list[Problem]:
    """Return a warning for each fence device that cannot work, because the value of a secret parameter is missing."""
    return [
        warning(
            "fence_secret_missing",
            where=f"fence.{device.name}",
            device=device.name,
            parameters=", ".join(missing),
            options=" ".join(f"--secret-file {name}=FILE" for name in missing),
        )
        for device in (known.record for _, known in sorted(view.fence_devices.items()))
        if (missing := missing_secrets(device))
    ]


def stuck_node_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for each node that cannot rejoin, because some of its resources do not stop."""
    names = (node_name(view, node) for node in sorted(view.observed.ending_nodes))
    return [error("node_cannot_stop_resources", where=f"node.{name}", node=name) for name in names]


def stalled_daemon_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for each node that keeps its lease while its daemon is stalled."""
    names = (node_name(view, node) for node in sorted(view.authority.up().keys() & set(view.observed.stalled_daemons)))
    return [error("node_daemon_stalled", where=f"node.{name}", node=name) for name in names]


def missing_host_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for each node that is up, although its shared resource host has not started."""
    names = (node_name(view, n) for n in sorted(view.authority.up()) if reported_software(view, n).lacks_resource_host)
    return [error("resource_host_missing", where=f"node.{name}", node=name) for name in names]


def failed_stop_problems(view: ClusterView) -> list[Problem]:
    """Return a problem for each resource that should have stopped but still runs."""
    return [
        error(
            "resource_does_not_stop",
            where=f"resource.{view.resource_name(known.record)}",
            resource=view.resource_name(known.record),
            group=view.groups[known.record.group].record.name,
            detail=status.detail,
            node=node_name(view, view.assignments[known.record.group].record.owner),
        )
        for known in sorted(view.resources.values(), key=lambda known: known.record.name)
        if not view.instances.get(known.record.group)
        if (status := resource_status(view, known.record)).state == "unable_to_stop"
        and known.record.group in view.groups
    ]

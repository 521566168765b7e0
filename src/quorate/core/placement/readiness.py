"""Decide from the nodes' reports whether a group would start on a node.

Readiness only ranks nodes, and delays failbacks and planned moves. A node without a current result counts as ready, so
no takeover ever waits for a check.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.core.eligibility.checks import missing_label_reason
from quorate.core.placement.filters import allowed_nodes
from quorate.core.placement.replicas import has_replica
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.resources.clones import instance_id, strip_instance_suffix
from quorate.model.resources.dependency import optional_dependencies
from quorate.model.resources.readiness import Finding, ResourceReadiness
from quorate.model.resources.workload import Reason, ResourceSpec, ResourceStatus

ALL_PASSED: Final = ResourceReadiness()


class NodeReadiness(LocalValue):
    """The readiness of one node for one group."""

    failures: tuple[tuple[ResourceSpec, Finding], ...] = ()
    """The failed checks, except those of an alternative that the group does not need on this node."""
    is_unready: bool = False
    """True if the group would not come online. The failure of a resource that is not critical is not enough."""


def could_own(view: ClusterView, group: str, node: int) -> bool:
    """Return True if a group's configuration lets it run on `node`, so that the node must be ready for it."""
    members = view.resources_of.get(group, {})
    allowed = allowed_nodes(members)
    return (
        (allowed is None or node in allowed)
        and missing_label_reason(view, view.groups[group].record.needs_labels, node) is None
        and all(has_replica(view, spec, node) for spec in members.values() if spec.is_replicated)
    )


def status_on_node(view: ClusterView, spec: ResourceSpec, node: int) -> ResourceStatus | None:
    """Return the current status of a resource, or of its instance, on `node`; None if the node does not own it."""
    for group, resource in ((spec.group, spec.id), (instance_id(spec.group, node), instance_id(spec.id, node))):
        known = view.assignments.get(group)
        if known is not None and known.record.owner == node and view.owner_is_up(known.record):
            status = view.group_status(known.record)
            return status.resources.get(resource) if status is not None else None
    return None


def is_online_on(view: ClusterView, spec: ResourceSpec, node: int) -> bool:
    """Return True if a resource, or its instance, is online on `node`."""
    status = status_on_node(view, spec, node)
    return status is not None and status.state == "online"


def current_result(view: ClusterView, resource: str, node: int) -> ResourceReadiness | None:
    """Return a node's result for a resource. Return None if the node is down, or has joined or seen a change since."""
    known, member, spec = view.readiness.get(node), view.authority.members.get(node), view.resources.get(resource)
    if known is None or member is None or spec is None:
        return None
    status = known.record
    if (member.record.state, member.record.incarnation) != ("up", status.incarnation):
        return None
    is_checked = spec.revision <= status.as_of and resource not in status.pending
    return status.resources.get(resource, ALL_PASSED) if is_checked else None


def awaits_results(view: ClusterView, group: str, node: int) -> bool:
    """Return True if a node that checks its readiness has no current result for a resource of the group."""
    members = view.resources_of.get(group, ())
    return node in view.readiness and any(current_result(view, resource, node) is None for resource in members)


def node_readiness(view: ClusterView, group: str, node: int) -> NodeReadiness:
    """Return whether a group, or the cloned group of an instance, would start on `node`."""
    group = strip_instance_suffix(group)
    members, own_states = view.resources_of.get(group, {}), view.intent(group).own_states
    if view.failed_readiness.keys().isdisjoint(members):
        return NodeReadiness()
    wanted = [spec for spec in members.values() if own_states.get(spec.id, True)]
    failures = [(spec, finding) for spec in wanted for finding in _failures(view, spec, node)]
    stuck = {spec.id for spec, _ in failures}
    while more := {
        spec.id for spec in wanted if spec.id not in stuck and any(stuck.issuperset(part) for part in spec.depends_on)
    }:
        stuck |= more
    optional = optional_dependencies({own: spec.depends_on for own, spec in members.items()})
    is_unready = any(members[own].critical for own in stuck - optional)
    needed = [(spec, finding) for spec, finding in failures if spec.id not in optional]
    return NodeReadiness(tuple(needed or (failures if is_unready else ())), is_unready)


def _failures(view: ClusterView, spec: ResourceSpec, node: int) -> Iterator[Finding]:
    name = view.nodes[node].record.name if node in view.nodes else ""
    for reporter in view.failed_readiness.get(spec.id, ()):
        result = current_result(view, spec.id, reporter)
        if result is None or (not result.was_running and is_online_on(view, spec, reporter)):
            continue  # a start has disproved the result
        for finding in result.findings:
            if finding.is_checked and (finding.peer == name if finding.peer else reporter == node):
                yield finding


def may_have_unready_nodes(view: ClusterView) -> bool:
    """Return False if `unready_reason` is None for all groups and nodes. This is quicker than asking for each."""
    return bool(view.failed_readiness) or any(known.record.lacks_resource_host for known in view.software.values())


def unready_reason(view: ClusterView, group: str, node: int) -> Reason | None:
    """Return why a group would not start on `node`, without the output of tests; None if no check has failed."""
    if node in view.software and view.software[node].record.lacks_resource_host:
        return Reason(code="not_ready", node=node, detail="its resource host has not started")
    found = node_readiness(view, group, node)
    return Reason(code="not_ready", node=node, detail=found.failures[0][1].what) if found.is_unready else None

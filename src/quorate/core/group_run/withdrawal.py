"""Decide when an unhealthy instance of a cloned group stops attracting traffic.

The instance takes its *ingress* resources offline: its routed IP addresses and load balancer probe ports. It does so
only if another instance is healthy, so a check that fails on all nodes takes nothing offline.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.core.eligibility.checks import checks_fixed_by_move, has_passed_since_failure
from quorate.core.group_run.resource_tracker import ResourceTracker
from quorate.core.view.clones import healthy_instance_nodes, is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.resources.clones import instance_id, strip_instance_suffix
from quorate.model.resources.workload import Assignment, Reason, ResourceSpec, should_be_online

INGRESS_RESOURCE_TYPES: Final = frozenset({"ip_address", "probe_port"})
"""The resource types that attract traffic. In a clone instance, every address is routed."""


class TrafficWithdrawal(LocalValue):
    """The resources that an unhealthy clone instance takes offline, so that its traffic goes to a healthy one."""

    entries: frozenset[str]
    """Ids of the ingress resources (routed addresses and probe ports)."""
    node_check: Reason | None
    """The check that has failed on this node, and that passes on the node of a working instance."""

    def reasons(
        self, members: Mapping[str, ResourceSpec], runs: Mapping[str, ResourceTracker], wanted: Mapping[str, bool]
    ) -> dict[str, Reason]:
        """If this clone instance is unhealthy, map its routed IPs and probe ports to the reason to stop them."""
        needing = self._ingress_and_dependents(members)
        servers = (spec for own, spec in members.items() if own not in needing and wanted[own] and spec.critical)
        broken = (Reason(code="server_not_ready", subject=spec.name) for spec in servers if not _works(runs[spec.id]))
        why = self.node_check or next(broken, None)
        return {own: why for own in self.entries if why is not None and wanted[own]}

    def _ingress_and_dependents(self, members: Mapping[str, ResourceSpec]) -> set[str]:
        addresses = [str(one) for own in self.entries if (one := members[own].properties.get("address"))]
        found = set(self.entries)
        while more := {
            own
            for own, spec in members.items()
            if own not in found and any(map(found.intersection, (spec.starts_after, *spec.depends_on)))
        }:
            found |= more
        return found | {own for own, spec in members.items() if any(one in spec.health_check for one in addresses)}


def _works(run: ResourceTracker) -> bool:
    check = run.flags.check
    has_passed = not run.check_is_proven or (check is not None and check.has_passed)
    if not run.known and run.state == "offline":
        return True  # a restarted daemon has no report from the host yet
    return run.is_spare or (run.state == "online" and has_passed)


def ingress_resources(view: ClusterView, group: str) -> frozenset[str]:
    """Return the ids of a clone instance's routed addresses and probe ports; empty for other groups."""
    members = view.resources_of.get(group, {}) if is_clone_instance(group) else {}
    return frozenset(own for own, spec in members.items() if spec.type in INGRESS_RESOURCE_TYPES)


def plan_traffic_withdrawal(view: ClusterView, assignment: Assignment) -> TrafficWithdrawal | None:
    """Return the resources that a clone instance must stop to shed traffic; None if no other instance is healthy."""
    if not (entries := ingress_resources(view, assignment.group)):
        return None
    group, status = view.groups[assignment.group].record, view.group_status(assignment)
    others = [
        node
        for node in healthy_instance_nodes(view, strip_instance_suffix(group.id))
        if node != assignment.owner and _ingress_is_online(view, group.id, node)
    ]
    has_withdrawn = status is not None and any(one.awaits_node_check for one in status.resources.values())
    found = (
        gain
        for other in others
        for gain in checks_fixed_by_move(view, group, assignment.owner, other, recovering=has_withdrawn)
        if has_withdrawn or has_passed_since_failure(view, gain, other)
    )
    return TrafficWithdrawal(entries, next(found, None)) if others else None


def _ingress_is_online(view: ClusterView, group: str, node: int) -> bool:
    instance = instance_id(strip_instance_suffix(group), node)
    statuses, members = view.facts[node, instance].record.resources, view.resources_of[instance]
    wanted = (own for own in ingress_resources(view, instance) if should_be_online(members[own], view.intent(instance)))
    return all(own in statuses and statuses[own].state == "online" for own in wanted)

"""Decide which OCF resources a node probes as possible orphans, and which of them it may stop."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quorate.core.eligibility.unit_control import kill_unsafe_reason
from quorate.core.failover.maintenance import find_maintenance
from quorate.core.group_run.resource_maintenance import resources_in_maintenance
from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.agents import is_ocf_agent_type
from quorate.model.resources.clones import instance_id, strip_instance_suffix
from quorate.model.resources.workload import ResourceSpec, should_be_online

DISK_TYPES: Final = frozenset({"file_system", "lvm_volume_group", "replicated_disk"})
DISK_OCF_AGENTS: Final = frozenset(
    f"ocf:heartbeat:{name}"
    for name in ("Filesystem", "LVM", "LVM-activate", "Raid1", "ZFS", "crypt", "iscsi", "mdraid")
)


def disk_resources(view: ClusterView) -> frozenset[str]:
    """Return the ids of the resources that provide storage, which a node may unmount when its lease expires."""
    return frozenset(
        own
        for own, known in view.stored_resources.items()
        if known.record.type in DISK_TYPES
        or known.record.type in DISK_OCF_AGENTS
        or kill_unsafe_reason(view, known.record)
    )


def may_use_disk(view: ClusterView, group: str) -> bool:
    """Return True if the group's OCF agents might depend on a disk that is unmounted before they stop.

    False only if all disk resources in the cluster are OCF resources of this group, which stop in dependency order.
    """
    agents = {own for own, spec in view.resources_of.get(group, {}).items() if is_ocf_agent_type(spec.type)}
    return not disk_resources(view) <= agents


def resources_to_probe(view: ClusterView, node: int, started: Sequence[str], wall_s: float) -> dict[str, bool]:
    """Return the OCF resources that should not run on `node`. Each maps to True if the node may stop it.

    `started` lists the resources that the node itself started, and it may stop only those. Any other running resource
    was started outside the cluster, perhaps on purpose.
    """
    agents = (resource for resource, known in view.stored_resources.items() if is_ocf_agent_type(known.record.type))
    found: dict[str, bool] = {}
    for resource in (*started, *agents):
        known = view.resources.get(resource) or view.resources.get(strip_instance_suffix(resource))
        if known is None:
            found[resource] = find_maintenance(view, "", node, wall_s) is None
        elif not _belongs_on(view, known.record, node):
            found[resource] = resource in started and not is_in_maintenance(view, known.record, node, wall_s)
    return found


def misplaced_resources(view: ClusterView) -> list[tuple[ResourceSpec, int, str]]:
    """Return (resource, node, probe message) for each resource found running on a node where it should not."""
    return [
        (view.resources[resource].record, node, message)
        for node in sorted(view.types.keys() & view.authority.up())
        for resource, message in sorted(view.types[node].record.found.items())
        if resource in view.resources and not _belongs_on(view, view.resources[resource].record, node)
    ]


def _belongs_on(view: ClusterView, spec: ResourceSpec, node: int) -> bool:
    if instance_id(strip_instance_suffix(spec.group), node) in view.assignments:
        return True  # the clone instance starts or stops it
    known = view.assignments.get(spec.group)
    return known is not None and known.record.owner == node and should_be_online(spec, view.intent(spec.group))


def is_in_maintenance(view: ClusterView, spec: ResourceSpec, node: int, wall_s: float) -> bool:
    """Return True if maintenance mode applies to the resource on `node`."""
    covered = find_maintenance(view, spec.group, node, wall_s) is not None
    return covered or spec.id in resources_in_maintenance(view, spec.group, wall_s)

"""Find the resources "on probation", which have never been online with their current configuration.

Each node's status lists the configurations (specs) with which a resource has been online.
"""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.clones import instance_id, instance_node, strip_instance_suffix
from quorate.model.resources.probation import is_known_good_digest, settings_digest
from quorate.model.resources.workload import ResourceSpec


def known_good_digests(view: ClusterView, group: str) -> dict[str, frozenset[str]]:
    """Return the known-good digests of each resource in the group, as reported by any node.

    A digest identifies a resource spec that has come online, or a health check that has passed.
    """
    found: dict[str, frozenset[str]] = {}
    node = instance_node(group)
    instances = (
        view.assigned_ids(strip_instance_suffix(group)) if node else [group]
    )  # proven in one instance means in all
    for _, report in (one for instance in instances for one in view.group_statuses(instance)):
        for own, status in report.resources.items():
            if status.proven_digests:
                resource = instance_id(strip_instance_suffix(own), node) if node else own
                found[resource] = found.get(resource, frozenset()).union(status.proven_digests, status.proven_checks)
    return found


def is_on_probation(view: ClusterView, resource: ResourceSpec) -> bool:
    """Return True if the resource has never been online with its current spec."""
    digest, assignment = settings_digest(resource), view.assignments.get(resource.group)
    owner = view.facts.get((assignment.record.owner, resource.group)) if assignment is not None else None
    own = owner.record.resources.get(resource.id) if owner is not None else None
    if own is not None and is_known_good_digest(digest, own.proven_digests):
        return False  # the usual case, in which the statuses of other nodes are not needed
    return not is_known_good_digest(digest, known_good_digests(view, resource.group).get(resource.id, ()))

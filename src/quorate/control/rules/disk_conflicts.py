"""Refuse a disk that is already in use by a resource or as the quorum disk.

Only device names are compared here. The nodes detect different names for the same disk (`node.tasks.disk_claims`).
"""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.rules.base import Plan
from quorate.core.view.cluster_view import ClusterView
from quorate.files.mounts import is_network_source
from quorate.model.problems import Problem, error
from quorate.model.resources.properties import PropertyForm
from quorate.model.resources.resource_type import ResourceClass
from quorate.model.resources.workload import ResourceSpec


def disk_conflict_problems(plan: Plan, before: ResourceSpec | None, spec: ResourceSpec) -> Iterator[Problem]:
    """Yield a problem for each new disk of this resource that is the quorum disk or belongs to another resource."""
    view, types = plan.wanted, plan.context.types
    for name, disk in _disks(types, spec).items():
        if before is None or before.properties.get(name) != disk:
            yield from disk_in_use_problems(view, types, disk, f"properties.{name}", without=spec.id)
            if (view.quorum_spec.kind, view.quorum_spec.path) == ("block_device", disk):
                yield error("disk_of_quorum", where=f"properties.{name}", disk=disk)


def disk_in_use_problems(
    view: ClusterView, types: TypeCatalogue, disk: str, where: str, without: str = ""
) -> list[Problem]:
    """Return a problem for each resource that uses a disk of this name, except the one with the id `without`."""
    return [
        error("disk_of_resource", where=where, disk=disk, resource=view.full_name(other.record))
        for other in view.stored_resources.values()
        if other.record.id != without
        and disk in other.record.stored_properties.values()
        and disk in _disks(types, other.record).values()
    ]


def _disks(types: TypeCatalogue, spec: ResourceSpec) -> dict[str, str]:
    manifest = types.find(spec.type)
    if manifest is None or manifest.resource_class is not ResourceClass.STORAGE:
        return {}
    return {
        one.name: value
        for one in manifest.properties
        if one.exclusive and isinstance(value := spec.properties.get(one.name), str)
        if not (one.form is PropertyForm.FILE_SYSTEM_SOURCE and is_network_source(value))
    }

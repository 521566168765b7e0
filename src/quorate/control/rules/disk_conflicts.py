"""Refuse a disk that is already in use by a resource or as the quorum disk.

The rule compares only device names. The nodes detect different names for the same disk: before a change, and again
before each start (`node.tasks.resources.disk_claims`).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.rules.base import Plan
from quorate.core.placement.replicas import possible_owner_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.files.mounts import is_network_source
from quorate.model.base import replace
from quorate.model.problems import Problem, error
from quorate.model.resources.node_check import SAME_DISK_CHECK_CODE, PreflightRequest, PreflightResult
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


def same_disk_request(
    view: ClusterView, types: TypeCatalogue, new: PreflightRequest, current: ResourceSpec | None
) -> PreflightRequest | None:
    """Return the request to compare a resource's new disks with those in use. None if there is nothing to compare."""
    kept = set(_disks(types, current).values() if current is not None else ())
    own = {name: disk for name, disk in _disks(types, new).items() if disk not in kept}
    others = _disk_users(view, types).keys() - kept - set(own.values())
    return replace(new, stored_properties=own, other_disks=tuple(sorted(others))) if own and others else None


def same_disk_problems(
    view: ClusterView, types: TypeCatalogue, responses: Mapping[int, PreflightResult | None]
) -> list[Problem]:
    """Return an error for each property that names a disk in use. `responses` are those to `same_disk_request`."""
    users, found = _disk_users(view, types), dict[str, Problem]()
    for node, response in responses.items():
        for check in response.checks if response is not None else ():
            if check.code != SAME_DISK_CHECK_CODE or check.reason not in users:
                continue
            user = users[check.reason]
            if user is None or node in possible_owner_nodes(view, user):  # elsewhere, its name can mean another disk
                problem = error(
                    "disk_has_other_name",
                    where=f"properties.{check.property}",
                    override="--ignore-agent",
                    node=node_name(view, node),
                    other=check.reason,
                    user=f"resource {view.full_name(user)}" if user is not None else "the quorum",
                )
                found.setdefault(check.property, problem)
    return list(found.values())


def _disk_users(view: ClusterView, types: TypeCatalogue) -> dict[str, ResourceSpec | None]:
    """Return the resource that names each disk. None stands for the quorum."""
    specs = (known.record for known in view.stored_resources.values())
    quorum = {view.quorum_spec.path: None} if view.quorum_spec.kind == "block_device" else {}
    return {**{disk: spec for spec in specs for disk in _disks(types, spec).values()}, **quorum}


def _disks(types: TypeCatalogue, spec: ResourceSpec | PreflightRequest) -> dict[str, str]:
    manifest = types.find(spec.type)
    if manifest is None or manifest.resource_class is not ResourceClass.STORAGE:
        return {}
    return {
        one.name: value
        for one in manifest.properties
        if one.exclusive and isinstance(value := spec.properties.get(one.name), str)
        if not (one.form is PropertyForm.FILE_SYSTEM_SOURCE and is_network_source(value))
    }

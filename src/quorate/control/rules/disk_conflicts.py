"""Refuse a disk that is already in use by a resource or as the quorum disk.

The rule compares only device names. The nodes detect different names for the same disk: before a change, and again
before each start (`node.tasks.resources.disk_claims`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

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


class DiskComparison:
    """Compares the new disks of one change with the disks in use, and with each other."""

    def __init__(self, view: ClusterView, types: TypeCatalogue) -> None:
        self._view, self._types = view, types
        self._users: dict[str, tuple[str, Collection[int]]] = {
            disk: (f"resource {view.full_name(known.record)}", possible_owner_nodes(view, known.record))
            for known in view.stored_resources.values()
            for disk in _disks(types, known.record).values()
        }
        """Who names each disk, and on which nodes. Elsewhere, the name can mean another disk."""
        if view.quorum_spec.kind == "block_device":
            self._users[view.quorum_spec.path] = "the quorum", view.nodes

    def add(
        self, name: str, new: PreflightRequest, current: ResourceSpec | None, owners: Collection[int]
    ) -> PreflightRequest | None:
        """Add the new disks of a resource. Return the request to compare them, or None if nothing can conflict."""
        kept = set(_disks(self._types, current).values() if current is not None else ())
        own = {key: disk for key, disk in _disks(self._types, new).items() if disk not in kept}
        others = self._users.keys() - kept - set(own.values())
        self._users = dict.fromkeys(own.values(), (f"resource {name}", owners)) | self._users
        return replace(new, stored_properties=own, other_disks=tuple(sorted(others))) if own and others else None

    def problems(self, responses: Mapping[int, PreflightResult | None]) -> list[Problem]:
        """Return an error for each property that names a disk in use. Pass the responses to the request from `add`."""
        found = dict[str, Problem]()
        for node, response in responses.items():
            for check in response.checks if response is not None else ():
                user, nodes = self._users.get(check.reason, ("", ()))
                if check.code == SAME_DISK_CHECK_CODE and node in nodes:
                    problem = error(
                        "disk_has_other_name",
                        where=f"properties.{check.property}",
                        override="--ignore-agent",
                        node=node_name(self._view, node),
                        other=check.reason,
                        user=user,
                    )
                    found.setdefault(check.property, problem)
        return list(found.values())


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

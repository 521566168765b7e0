"""Validate a new or changed Replicated Disk against the other resources of the cluster."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, error, quote_name, warning
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE, drbd_device_path, drbd_port
from quorate.model.resources.workload import ResourceSpec
from quorate.model.text.formatting import join_names


def disks_by_device(view: ClusterView, without: str = "") -> dict[str, ResourceSpec]:
    """Return all Replicated Disk (DRBD) resources, by the path of the block device that each provides.

    `without` is the id of a resource to leave out.
    """
    specs = (known.record for known in view.stored_resources.values())
    return {_device(spec): spec for spec in specs if spec.type == REPLICATED_DISK_TYPE and spec.id != without}


def replicated_disk_problems(view: ClusterView, before: ResourceSpec | None, spec: ResourceSpec) -> Iterator[Problem]:
    """Validate a Replicated Disk (DRBD) resource, and yield the problems. `before` is None for a new one.

    Resources of other types yield nothing.
    """
    if spec.type != REPLICATED_DISK_TYPE:
        return
    yield from _device_or_port_conflicts(view, spec)
    # After the first start, the name has no effect, and its node may be replaced.
    source = str(spec.properties.get("take_over_from") or "") if spec.id not in view.replication else ""
    owners = [node_name(view, node) for node in spec.possible_owners]
    if source and owners and source.casefold() not in map(str.casefold, owners):
        where = "properties.take_over_from"
        yield error("take_over_from_no_owner", where=where, name=quote_name(source), owners=join_names(owners, "or"))
    if before is not None:
        yield from _dropped_disk_warnings(view, before, spec)
        yield from _stale_reference_warnings(view, before, spec)


def _device(spec: ResourceSpec) -> str:
    return drbd_device_path(spec.properties.get("minor"))


def _device_or_port_conflicts(view: ClusterView, spec: ResourceSpec) -> Iterator[Problem]:
    others = disks_by_device(view, without=spec.id)
    device, port = _device(spec), drbd_port(spec.properties)
    if (user := others.get(device)) is not None:
        free = next(minor for minor in range(len(others) + 1) if drbd_device_path(minor) not in others)
        yield error("minor_in_use", where="properties.minor", resource=view.full_name(user), device=device, free=free)
        return
    for other in others.values():
        if drbd_port(other.properties) == port:
            yield error("database_port_in_use", where="properties.port", resource=view.full_name(other), port=port)


def _dropped_disk_warnings(view: ClusterView, before: ResourceSpec, spec: ResourceSpec) -> Iterator[Problem]:
    statuses, group = view.replicas.get(spec.id, {}), view.groups[spec.group].record.name
    for node in before.possible_owners:
        old, new = (effective_values(one.properties, str(node)).get("device") for one in (before, spec))
        if node in statuses and statuses[node].record.complete and (old != new or node not in spec.possible_owners):
            where = "properties.device" if old != new else "possible_owners"
            yield warning("disk_with_data_given_up", where=where, device=old, node=node_name(view, node), group=group)


def _stale_reference_warnings(view: ClusterView, before: ResourceSpec, spec: ResourceSpec) -> Iterator[Problem]:
    old, new, owners = _device(before), _device(spec), set(spec.possible_owners)
    for other in (one for one in view.resources_of[spec.group].values() if one.id != spec.id):
        name = view.full_name(other)
        for key, value in other.properties.items():
            if value == old != new:
                yield warning("disk_user_must_change", where="properties.minor", resource=name, change=f"{key}={new}")
        if other.possible_owners and owners.difference(before.possible_owners, other.possible_owners):
            change = f"--possible-owner {','.join(node_name(view, node) for node in spec.possible_owners)}"
            yield warning("disk_user_must_change", where="possible_owners", resource=name, change=change)

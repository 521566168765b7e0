"""Keep a group on the node whose own disk has its data. On any other node, it would serve other data."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from quorate.core.eligibility.unit_control import kill_unsafe_reason
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue
from quorate.model.resources.local_state import StatePath, is_within, summarize_paths
from quorate.model.resources.moving_paths import MOUNT_POINT_PROPERTIES, paths_moving_with
from quorate.model.resources.workload import GroupSpec, Reason, ResourceSpec
from quorate.model.text.formatting import join_names

MAX_NAMED_PATHS: Final = 5
_TYPES_THAT_MOVE_THEIR_STATE: Final = frozenset(
    {"file_system", "lvm_volume_group", "replicated_disk", "nfs_share", "samba_share"}
    | {"ip_address", "cloud_address", "network_name", "probe_port"}
)


class StrandedState(LocalValue):
    """The data of one resource that only `node` has."""

    resource: ResourceSpec
    node: int
    paths: tuple[StatePath, ...]


def may_have_local_state(view: ClusterView, spec: ResourceSpec) -> bool:
    """Return True if a resource runs a service of the user. Replicas and instances are meant to have their own data."""
    group = view.groups.get(spec.group)
    is_single = group is not None and not group.record.is_cloned and not is_clone_instance(spec.group)
    return is_single and not spec.is_replicated and spec.type not in _TYPES_THAT_MOVE_THEIR_STATE


def _companions(view: ClusterView, spec: ResourceSpec) -> Iterator[ResourceSpec]:
    """Yield the other resources of the group, and those of the groups that run on the same node as it."""
    group = view.groups[spec.group].record
    groups = [
        group.id,
        *(one.id for name in group.needs_instance_of if (one := view.cloned_groups.get(name.casefold()))),
    ]
    classes = set(map(str.casefold, group.affinity_class_names))
    for own, known in view.stored_groups.items() if classes else ():
        if own != group.id and not classes.isdisjoint(map(str.casefold, known.record.affinity_class_names)):
            groups.append(own)
    return (one for own in groups for one in view.resources_of.get(own, {}).values() if one.id != spec.id)


def moving_paths_of(view: ClusterView, spec: ResourceSpec, node: int) -> tuple[str, ...]:
    """Return the paths on `node` whose content follows a resource to its next node."""
    return tuple(path for one in (spec, *_companions(view, spec)) for path in paths_moving_with(one, node))


def has_disk(view: ClusterView, spec: ResourceSpec) -> bool:
    """Return True if a file system moves with a resource."""
    return any(one.type in MOUNT_POINT_PROPERTIES for one in _companions(view, spec))


def may_get_unknown_disk(view: ClusterView, spec: ResourceSpec) -> bool:
    """Return True if a script, unit, agent or custom type may mount a disk for a resource, at a place that it knows."""

    def may_mount(one: ResourceSpec) -> bool:
        if one.type in {"generic_script", "ocf:heartbeat:ZFS"}:
            return True
        is_known = one.type.startswith("ocf:heartbeat:") or one.type in {
            *_TYPES_THAT_MOVE_THEIR_STATE,
            "virtual_machine",
        }
        return not is_known and (one.required_proof != "lease" or bool(kill_unsafe_reason(view, one)))

    return any(map(may_mount, _companions(view, spec)))


def paths_left_behind(
    view: ClusterView, spec: ResourceSpec, node: int, paths: Iterable[StatePath]
) -> tuple[StatePath, ...]:
    """Return those of a resource's `paths` on `node` that neither move with it nor are disposable."""
    moving = moving_paths_of(view, spec, node)
    return tuple(
        one
        for one in paths
        if not is_within(one.path, spec.disposable_paths) and (one.in_container or not is_within(one.path, moving))
    )


def stranded_state(view: ClusterView, group: GroupSpec) -> list[StrandedState]:
    """Return the data of a group's resources that only one node has."""
    return [
        StrandedState(spec, known.record.node, paths)
        for own, spec in (view.resources_of.get(group.id, {}) if view.local_state else {}).items()
        if (known := view.local_state.get(own)) is not None
        and may_have_local_state(view, spec)
        and (paths := paths_left_behind(view, spec, known.record.node, known.record.paths))
    ]


def describe_paths(paths: Iterable[StatePath]) -> str:
    """Return paths as a short list for a sentence."""
    inside, outside = (summarize_paths(one.path for one in paths if one.in_container is kind) for kind in (True, False))
    named = [*outside, *(f"{path} (in the container)" for path in inside)]
    more = [f"{len(named) - MAX_NAMED_PATHS} more"] if len(named) > MAX_NAMED_PATHS else []
    return join_names([*named[:MAX_NAMED_PATHS], *more])


def state_homes(view: ClusterView, group: GroupSpec) -> tuple[Reason, ...]:
    """Return a reason for each resource that needs the data of one node. `Reason.node` is that node."""
    return tuple(
        Reason(
            code="lacks_local_state",
            node=one.node,
            subject=one.resource.name,
            detail=f"{describe_paths(one.paths)} on {node_name(view, one.node)}",
        )
        for one in stranded_state(view, group)
    )

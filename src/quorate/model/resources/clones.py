"""Derive the instances of a cloned group: one ordinary group for each node.

etcd stores only the cloned group. An instance never moves to another node. Its ID ends with the node number (`ID@2`),
and its name ends with the node name (`proxy@node2`).
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import replace
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec

INSTANCE_SEPARATOR: Final = "@"
"""Separates a group from the node of its instance. No name or stored ID contains it."""


def instance_id(stored: str, node: int) -> str:
    """Return the ID of a clone instance, such as `ID@2`. `stored` is the cloned group's or resource's ID."""
    return f"{stored}{INSTANCE_SEPARATOR}{node}"


def strip_instance_suffix(object_id: str) -> str:
    """Strip the `@NODE` suffix from a clone instance's ID, giving the ID of the stored group or resource."""
    return object_id.partition(INSTANCE_SEPARATOR)[0]


def instance_node(object_id: str) -> int:
    """Return the node number in an instance's ID, or 0 if the ID is not that of an instance."""
    return int(object_id.partition(INSTANCE_SEPARATOR)[2] or 0)


def instance_group_spec(spec: GroupSpec, node: int, node_name: str) -> GroupSpec:
    """Return the spec of a cloned group's instance on one node."""
    return replace(spec, id=instance_id(spec.id, node), name=f"{spec.name}{INSTANCE_SEPARATOR}{node_name}", instances=1)


def can_be_cloned(spec: ResourceSpec) -> bool:
    """Return True if the resource supports cloning, and does not save files in etcd (`checkpoints`)."""
    return spec.can_be_cloned and not spec.checkpoints


def instance_resource_spec(spec: ResourceSpec, node: int) -> ResourceSpec:
    """Return the spec of a cloned resource's instance on one node."""
    return replace(
        spec,
        id=instance_id(spec.id, node),
        group=instance_id(spec.group, node),
        depends_on=tuple(tuple(instance_id(one, node) for one in part) for part in spec.depends_on),
        starts_after=tuple(instance_id(one, node) for one in spec.starts_after),
    )


def instance_intent(intent: GroupIntent, node: int) -> GroupIntent:
    """Derive the desired state of one node's clone instance from the desired state of the cloned group."""

    def of_instance[T](table: dict[str, T]) -> dict[str, T]:
        return {resource: entry for resource, entry in table.items() if instance_node(resource) == node}

    return replace(
        intent,
        own_states={instance_id(resource, node): state for resource, state in intent.own_states.items()},
        resource_maintenance=of_instance(intent.resource_maintenance),
        fail=of_instance(intent.fail),
        move=None,
    )

"""Make an ordinary group of each copy of a group (decision 0259).

The database stores a group with copies once. A copy belongs to one node and never moves. Its id is that of the group
with the number of the node, `ID@2`, and so are the ids of its resources. People call it `proxy@node2`.
"""

from __future__ import annotations

from typing import Final, TypeVar

from quorate.model.base import replace
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec

AT: Final = "@"
"""Stands between a group and the node of its copy. No name and no stored id has this sign."""

T = TypeVar("T")


def copy_id(stored: str, node: int) -> str:
    """Return the id that a group or resource has in the copy on this node."""
    return f"{stored}{AT}{node}"


def stored_id(own: str) -> str:
    """Return the id under which the database stores the specification and the intent of a group or resource."""
    return own.partition(AT)[0]


def copy_node(own: str) -> int:
    """Return the node of the copy to which a group or resource belongs; 0 if it belongs to no copy."""
    return int(own.partition(AT)[2] or 0)


def group_of_copy(spec: GroupSpec, node: int, node_name: str) -> GroupSpec:
    """Return the specification of the copy of a group on one node."""
    return replace(spec, id=copy_id(spec.id, node), name=f"{spec.name}{AT}{node_name}", copies=1)


def may_be_copied(spec: ResourceSpec) -> bool:
    """Return True if the resource may run on several nodes at once. Checkpoints have one writer."""
    return spec.can_have_copies and not spec.checkpoints


def resource_of_copy(spec: ResourceSpec, node: int) -> ResourceSpec:
    """Return the specification that a resource has in the copy on one node."""
    return replace(
        spec,
        id=copy_id(spec.id, node),
        group=copy_id(spec.group, node),
        depends_on=tuple(tuple(copy_id(one, node) for one in part) for part in spec.depends_on),
        starts_after=tuple(copy_id(one, node) for one in spec.starts_after),
    )


def intent_of_copy(intent: GroupIntent, node: int) -> GroupIntent:
    """Return the intent of the copy on one node. Failures, restarts and maintenances of resources are for one copy."""

    def of_copy(table: dict[str, T]) -> dict[str, T]:
        return {resource: entry for resource, entry in table.items() if copy_node(resource) == node}

    return replace(
        intent,
        own_states={copy_id(resource, node): state for resource, state in intent.own_states.items()},
        resource_maintenance=of_copy(intent.resource_maintenance),
        fail=of_copy(intent.fail),
        move=None,
    )

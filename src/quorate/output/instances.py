"""Formats the instances of a cloned group."""

from __future__ import annotations

from quorate.model.text.formatting import humanize_identifier, join_names
from quorate.output.page import Section, Table
from quorate.schema.objects import ClonedGroupView, GroupView

MAX_INSTANCE_ROWS = 8


def location_text(group: GroupView) -> str:
    """Return where a group runs: its owner, `source → target` during a move, or a clone's node count."""
    if group.instances is not None:
        return group.instances.place if group.desired_state == "online" or group.instances.working else ""
    return f"{group.owner} → {group.moving_to}" if group.moving_to else group.owner


def is_group_on_node(group: GroupView, node: str) -> bool:
    """Return True if the node owns the group or has an instance of it."""
    instances = group.instances.nodes if group.instances is not None else ()
    return group.owner == node or any(one.node == node and one.state != "offline" for one in instances)


def instances_section(instances: ClonedGroupView | None) -> tuple[Section, ...]:
    """Return the table of a cloned group's instances, or nothing if the group is not cloned."""
    if instances is None:
        return ()
    alike: dict[tuple[str, str, str], list[str]] = {}
    for one in instances.nodes:
        alike.setdefault((one.state, one.detail, one.node * (len(instances.nodes) <= MAX_INSTANCE_ROWS)), []).append(
            one.node
        )
    rows = tuple(
        (join_names(nodes) if len(nodes) <= 3 else f"{len(nodes)} nodes", humanize_identifier(state), detail or "-")
        for (state, detail, _), nodes in alike.items()
    )
    return (Section("Instances", table=Table(("node", "state", "detail"), rows)),)

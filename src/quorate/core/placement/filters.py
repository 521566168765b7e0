"""Filter out the nodes that cannot own a group because of a hard constraint.

A node must meet these constraints, in this order. The first violation is shown to the user.

- The node accepts groups at all (`state.node_obstacle`).
- The node is a possible owner of every resource of the group.
- No other node has data of the group on its own disk.
- The node has the labels, systemd units, resource types and replicas that the group needs.
- The clone instances that the group depends on are healthy on the node.
- The placement violates no enforced anti-affinity or affinity rule.
- The node has enough free capacity.
"""

from __future__ import annotations

from typing import Final

from quorate.core.eligibility.checks import missing_label_reason
from quorate.core.eligibility.missing_types import missing_type_reason, possibly_missing_types, unreported_type_reason
from quorate.core.eligibility.unit_control import missing_unit_reason, systemd_unit_names
from quorate.core.placement.file_owners import user_id_obstacles
from quorate.core.placement.local_state import state_homes
from quorate.core.placement.readers import needs_local_read_replica, read_replica_obstacle
from quorate.core.placement.replicas import replica_obstacle
from quorate.core.placement.state import EVACUATION_REASON_CODES, PlacementState
from quorate.core.view.clones import clone_dependency_obstacle, nodes_with_required_instances
from quorate.core.view.occupancy import AFFINITY, ANTI_AFFINITY, ENFORCED_ANTI_AFFINITY_KINDS
from quorate.model.base import LocalValue, replace
from quorate.model.resources.clones import instance_node
from quorate.model.resources.workload import GroupSpec, Reason, ResourceSpec, should_group_be_online

CLONE_INSTANCE_REASON_CODES: Final = frozenset({"copy_absent", "copy_failed", "copy_starts", "copy_stopped"})
"""Reason codes that exclude a node because a clone instance that the group needs is not healthy there."""
INTER_GROUP_REASON_CODES: Final = CLONE_INSTANCE_REASON_CODES | {
    "lacks_capacity",
    "anti_affinity",
    "companions_elsewhere",
}
"""Reason codes that exclude a node because of other groups, and so can clear when those move."""
CONSTRAINT_REASON_CODES: Final = INTER_GROUP_REASON_CODES | {
    "not_possible_owner",
    "lacks_local_state",
    "label_missing",
    "type_awaited",
    "type_missing",
    "unit_missing",
    "unit_unusable",
    "user_ids_differ",
    "no_replica",
    "no_replica_to_read",
}
"""Reason codes that exclude a node for one group, although the node can take other groups."""


def allowed_nodes(members: dict[str, ResourceSpec]) -> frozenset[int] | None:
    """Return the nodes that are possible owners of every resource of a group; None if every node is."""
    found: frozenset[int] | None = None
    for resource in members.values():
        if resource.possible_owners:
            owners = frozenset(resource.possible_owners)
            found = owners if found is None else found & owners
    return found


def possible_owner_violation(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason naming the first resource of the group that may not run on `node`; None if all may."""
    for resource in placement_state.view.resources_of.get(group.id, {}).values():
        if resource.possible_owners and node not in resource.possible_owners:
            return Reason(code="not_possible_owner", node=node, subject=resource.name)
    return None


def enforces_anti_affinity(placement_state: PlacementState, group: GroupSpec) -> bool:
    """Return True if the group must stay offline rather than violate its anti-affinity."""
    everywhere = placement_state.view.cluster_spec.cluster_enforced_anti_affinity
    return bool(group.anti_affinity_class_names) and (group.anti_affinity_enforced or everywhere)


def anti_affinity_conflict(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason if `node` or its fault domain has a group with the same anti-affinity class; else None."""
    names, level = group.anti_affinity_class_names, group.separation_level
    if not names or not placement_state.count_at_location(group, node, level, ANTI_AFFINITY, names):
        return None
    shared = next(
        name for name in names if placement_state.count_at_location(group, node, level, ANTI_AFFINITY, (name,))
    )
    return Reason(code="anti_affinity", node=node, subject=shared, detail=level)


def enforced_anti_affinity_conflict(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason if another group's enforced anti-affinity keeps `group` off `node`; else None."""
    names = group.anti_affinity_class_names
    for level, kind in ENFORCED_ANTI_AFFINITY_KINDS.items():
        if placement_state.count_at_location(group, node, level, kind, names):
            shared = next(
                name for name in names if placement_state.count_at_location(group, node, level, kind, (name,))
            )
            return Reason(code="anti_affinity", node=node, subject=shared, detail=level)
    return None


def incompatible_groups(placement_state: PlacementState, group: GroupSpec) -> list[str]:
    """Return the groups that must not share a node with `group`, because either side enforces anti-affinity."""
    own = enforces_anti_affinity(placement_state, group)
    found = {
        other
        for name in group.anti_affinity_class_names
        for other in placement_state.groups_by_class.get(name.casefold(), ())
    }
    groups = placement_state.view.groups
    return sorted(o for o in found if o != group.id and (own or groups[o].record.anti_affinity_enforced))


def affinity_nodes(placement_state: PlacementState, group: GroupSpec) -> frozenset[int]:
    """Return the nodes that host a group with affinity to `group`, except nodes that are being evacuated."""
    names = group.affinity_class_names
    if not names:
        return frozenset()
    entries = [(AFFINITY, name.casefold()) for name in names]
    own = placement_state.occupancy.allocation(group.id)
    home, brings = (own.node, own.classes) if own is not None else (0, ())
    return frozenset(
        node
        for node, load in placement_state.occupancy.nodes()
        if not _is_evacuating(placement_state, node)
        and any(load.classes[entry] > (node == home and entry in brings) for entry in entries)
    )


def _is_evacuating(placement_state: PlacementState, node: int) -> bool:
    """Return True if all groups are leaving `node`, for example because it is being drained."""
    found = placement_state.barred.get(node)
    return found is not None and found.code in EVACUATION_REASON_CODES


def capacity_violation(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason if `node` has too little free capacity for the group; otherwise None."""
    for name, left in insufficient_capacities(placement_state, group, node).items():
        detail = (
            f"{group.demand[name]} needed, {max(left, 0)} of {placement_state.spec(node).capacity.get(name, 0)} free"
        )
        return Reason(code="lacks_capacity", node=node, subject=name, detail=detail)
    return None


def insufficient_capacities(placement_state: PlacementState, group: GroupSpec, node: int) -> dict[str, int]:
    """Return {capacity name: free amount} for each capacity of `node` that is too small for the group."""
    load, capacity = placement_state.occupancy.load(node), placement_state.spec(node).capacity
    own = placement_state.occupancy.allocation(group.id)
    found: dict[str, int] = {}
    for name, amount in group.demand.items():
        taken = load.used.get(name, 0) - (own.demand.get(name, 0) if own is not None and own.is_on(node) else 0)
        left = capacity.get(name, 0) - taken
        if amount > left:
            found[name] = left
    return found


class Requirements(LocalValue):
    """What one group requires of its node, calculated once for all nodes."""

    allowed: frozenset[int] | None
    homes: tuple[Reason, ...]
    """The nodes that have data of the group on their own disks."""
    other_user_ids: frozendict[int, Reason]
    """The nodes on which the files of a share would belong to other users."""
    labels: tuple[str, ...]
    units: tuple[str, ...]
    """The systemd units that the node must have."""
    types: tuple[str, ...]
    """The resource types that the node must have, if any node lacks one of them."""
    apart: bool
    """True if the group's anti-affinity is enforced."""
    keeps_out: bool
    """True if the group has an anti-affinity class, which another group may enforce."""
    replicated: bool
    """True if the node must have a replica."""
    reads: bool
    """True if clients of the group read from the replicas of another group."""
    wanted: frozenset[int]
    """Nodes with the groups with which this group must be colocated; empty if there are none."""
    serving: frozenset[int] | None
    """The nodes with the clone instances that the group needs; None if it needs none."""
    room: bool
    """True if the node must have enough capacity for the group."""

    @property
    def is_unconstrained(self) -> bool:
        """True if every node can own the group."""
        requirements = (
            self.homes,
            self.other_user_ids,
            self.labels,
            self.units,
            self.types,
            self.apart,
            self.keeps_out,
            self.replicated,
            self.reads,
            self.wanted,
            self.room,
        )
        return self.allowed is None and self.serving is None and not any(requirements)


def placement_requirements(
    placement_state: PlacementState, group: GroupSpec, *, runs: bool | None, room: bool
) -> Requirements:
    """Return the group's hard placement constraints.

    `runs` says whether the group will be online; None means that its desired state decides. An offline group has no
    capacity or affinity constraints. Pass `room=False` to ignore capacity for an online group too.
    """
    runs = should_group_be_online(placement_state.view.intent(group.id)) if runs is None else runs
    members = placement_state.view.resources_of.get(group.id, {})
    own = instance_node(group.id)
    return Requirements(
        frozenset({own}) & (allowed_nodes(members) or {own}) if own else allowed_nodes(members),
        state_homes(placement_state.view, group),
        user_id_obstacles(placement_state.view, group.id),
        group.needs_labels,
        systemd_unit_names(members.values()),
        possibly_missing_types(placement_state.view, members.values()),
        runs and enforces_anti_affinity(placement_state, group),
        runs and bool(group.anti_affinity_class_names),
        any(spec.is_replicated for spec in members.values()),
        runs and needs_local_read_replica(placement_state.view, group),
        affinity_nodes(placement_state, group) if runs and group.affinity_enforced else frozenset(),
        nodes_with_required_instances(placement_state.view, group) if runs and group.needs_instance_of else None,
        runs and room and bool(group.demand),
    )


def violated_constraint(
    placement_state: PlacementState, group: GroupSpec, node: int, requirements: Requirements
) -> Reason | None:
    """Return the first hard constraint that keeps the group off `node`, or None if all constraints are met."""
    if requirements.allowed is not None and node not in requirements.allowed:
        return possible_owner_violation(placement_state, group, node) or Reason(code="copy_stays", node=node)
    for home in requirements.homes:
        if home.node != node:
            return replace(home, node=node)
    if node in requirements.other_user_ids:
        return requirements.other_user_ids[node]
    if (
        requirements.labels
        and (found := missing_label_reason(placement_state.view, requirements.labels, node)) is not None
    ):
        return found
    if (
        requirements.units
        and (found := missing_unit_reason(placement_state.view, node, requirements.units)) is not None
    ):
        return found
    if (
        requirements.types
        and (found := missing_type_reason(placement_state.view, node, requirements.types)) is not None
    ):
        return found
    if (
        requirements.types
        and (found := unreported_type_reason(placement_state.view, node, requirements.types)) is not None
    ):
        return found
    if requirements.replicated and (found := replica_obstacle(placement_state.view, group.id, node)) is not None:
        return found
    if requirements.reads and (found := read_replica_obstacle(placement_state.view, group, node)) is not None:
        return found
    if requirements.serving is not None and node not in requirements.serving:
        return clone_dependency_obstacle(placement_state.view, group, node)
    if requirements.apart and (found := anti_affinity_conflict(placement_state, group, node)) is not None:
        return found
    if requirements.keeps_out and (found := enforced_anti_affinity_conflict(placement_state, group, node)) is not None:
        return found
    if requirements.wanted and node not in requirements.wanted:
        return Reason(code="companions_elsewhere", node=node, subject=", ".join(group.affinity_class_names))
    return capacity_violation(placement_state, group, node) if requirements.room else None


def eligible_nodes(
    placement_state: PlacementState, group: GroupSpec, requirements: Requirements, without: frozenset[int] = frozenset()
) -> tuple[list[int], list[Reason]]:
    """Return the nodes that may own the group now, sorted, and the reasons that exclude the other nodes."""
    against = list(placement_state.barred.values())
    if requirements.is_unconstrained and not without:
        return list(placement_state.available), against
    able: list[int] = []
    for node in placement_state.available:
        found = violated_constraint(placement_state, group, node, requirements)
        if found is None and node in without:
            found = Reason(code="excluded_this_round", node=node)
        if found is None:
            able.append(node)
        else:
            against.append(found)
    return able, sorted(against, key=lambda reason: reason.node)

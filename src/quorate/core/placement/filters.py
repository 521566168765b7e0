"""Find the nodes that cannot own a group because of possible owners, classes or capacity (behaviours 03 §8.2).

The rules are checked in this order:

- whether the node takes groups at all (`state.node_obstacle`)
- whether the node is a possible owner of all resources of the group, and has their systemd units and replicas
- whether the node has the labels that the group needs
- whether the node has a replica from which the clients of the group can read
- whether the copies that the group needs work on the node
- the groups from which the group must keep away, and the groups with which it must share a node
- capacity

The first rule that removes a node is shown as the reason against the node.
"""

from __future__ import annotations

from typing import Final

from quorate.core.checks import missing_label
from quorate.core.copies import copy_obstacle, serving_nodes
from quorate.core.missing_types import awaited_type, missing_type, types_to_check
from quorate.core.occupancy import APART, STRICT, TOGETHER
from quorate.core.placement.readers import reader_obstacle, reads_replicas
from quorate.core.placement.replicas import replica_obstacle
from quorate.core.placement.state import EMPTYING_REASONS, PlacementState
from quorate.core.unit_control import missing_unit, units_of
from quorate.model.base import LocalValue
from quorate.model.resources.copies import copy_node
from quorate.model.resources.workload import GroupSpec, Reason, ResourceSpec, wants_online

BY_COPIES: Final = frozenset({"copy_absent", "copy_failed", "copy_starts", "copy_stopped"})
"""Reasons against a node on which a copy that the group needs does not work."""
BY_OTHERS: Final = BY_COPIES | {"lacks_capacity", "anti_affinity", "companions_elsewhere"}
"""Reasons against a node that end when other groups move, although neither the group nor the node has changed."""
BY_RULE: Final = BY_OTHERS | {
    "not_possible_owner",
    "label_missing",
    "type_awaited",
    "type_missing",
    "unit_missing",
    "unit_unusable",
    "no_replica",
    "no_replica_to_read",
}
"""Reasons that forbid a node to own one group, although the node can take other groups."""


def allowed_nodes(members: dict[str, ResourceSpec]) -> frozenset[int] | None:
    """Return the nodes that are possible owners of every resource of a group; None if every node is."""
    found: frozenset[int] | None = None
    for resource in members.values():
        if resource.possible_owners:
            owners = frozenset(resource.possible_owners)
            found = owners if found is None else found & owners
    return found


def not_an_owner(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason with the first resource for which the node is not a possible owner; None if there is none."""
    for resource in placement_state.view.resources_of.get(group.id, {}).values():
        if resource.possible_owners and node not in resource.possible_owners:
            return Reason(code="not_possible_owner", node=node, subject=resource.name)
    return None


def enforced_apart(placement_state: PlacementState, group: GroupSpec) -> bool:
    """Return True if the group stays offline rather than share a place with a group from which it must keep away."""
    everywhere = placement_state.view.cluster_spec.cluster_enforced_anti_affinity
    return bool(group.anti_affinity_class_names) and (group.anti_affinity_enforced or everywhere)


def apart_conflict(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason against the node if its place has a group from which `group` is kept apart; otherwise None."""
    names, level = group.anti_affinity_class_names, group.separation_level
    if not names or not placement_state.hosted(group, node, level, APART, names):
        return None
    shared = next(name for name in names if placement_state.hosted(group, node, level, APART, (name,)))
    return Reason(code="anti_affinity", node=node, subject=shared, detail=level)


def strict_conflict(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason against the node if a group of the same class forbids all others of the class in its place."""
    names = group.anti_affinity_class_names
    for level, kind in STRICT.items():
        if placement_state.hosted(group, node, level, kind, names):
            shared = next(name for name in names if placement_state.hosted(group, node, level, kind, (name,)))
            return Reason(code="anti_affinity", node=node, subject=shared, detail=level)
    return None


def incompatible_groups(placement_state: PlacementState, group: GroupSpec) -> list[str]:
    """Return the groups that must not run in the same place as `group`, because of its settings or of theirs."""
    own = enforced_apart(placement_state, group)
    found = {
        other
        for name in group.anti_affinity_class_names
        for other in placement_state.groups_by_class.get(name.casefold(), ())
    }
    groups = placement_state.view.groups
    return sorted(o for o in found if o != group.id and (own or groups[o].record.anti_affinity_enforced))


def companions(placement_state: PlacementState, group: GroupSpec) -> frozenset[int]:
    """Return the nodes with groups that should run together with `group`.

    Nodes that all groups are leaving are left out.
    """
    names = group.affinity_class_names
    if not names:
        return frozenset()
    entries = [(TOGETHER, name.casefold()) for name in names]
    own = placement_state.occupancy.share(group.id)
    home, brings = (own.node, own.classes) if own is not None else (0, ())
    return frozenset(
        node
        for node, load in placement_state.occupancy.nodes()
        if not _is_emptied(placement_state, node)
        and any(load.classes[entry] > (node == home and entry in brings) for entry in entries)
    )


def _is_emptied(placement_state: PlacementState, node: int) -> bool:
    """Return True if all groups are moving away from `node`.

    Groups that belong together are not attracted by a node that is being emptied, so that one of them can move away
    first.
    """
    found = placement_state.barred.get(node)
    return found is not None and found.code in EMPTYING_REASONS


def capacity_objection(placement_state: PlacementState, group: GroupSpec, node: int) -> Reason | None:
    """Return a reason that names the capacity of which the node has too little for the group; None if it has enough."""
    for name, left in missing_capacity(placement_state, group, node).items():
        words = (
            f"{group.demand[name]} needed, {max(left, 0)} of {placement_state.spec(node).capacity.get(name, 0)} free"
        )
        return Reason(code="lacks_capacity", node=node, subject=name, detail=words)
    return None


def missing_capacity(placement_state: PlacementState, group: GroupSpec, node: int) -> dict[str, int]:
    """Return every kind of capacity of which the node has too little for the group, with the amount that is left."""
    load, capacity = placement_state.occupancy.load(node), placement_state.spec(node).capacity
    own = placement_state.occupancy.share(group.id)
    found: dict[str, int] = {}
    for name, amount in group.demand.items():
        taken = load.used.get(name, 0) - (own.demand.get(name, 0) if own is not None and own.on(node) else 0)
        left = capacity.get(name, 0) - taken
        if amount > left:
            found[name] = left
    return found


class Demands(LocalValue):
    """Holds what one group requires from its node, calculated once for all nodes."""

    allowed: frozenset[int] | None
    labels: tuple[str, ...]
    units: tuple[str, ...]
    """The systemd units that the node must have."""
    types: tuple[str, ...]
    """The resource types that the node must have, if any node lacks one of them."""
    apart: bool
    """True if the group must not run in the same place as groups from which it is kept apart."""
    keeps_out: bool
    """True if the group has a class in which another group may forbid all others in the same place."""
    replicated: bool
    """True if the node must have a replica."""
    reads: bool
    """True if clients of the group read from the replicas of another group."""
    wanted: frozenset[int]
    """Nodes with the groups with which this group must run together; empty if it need not run with others."""
    serving: frozenset[int] | None
    """The nodes with the copies that the group needs; None if it needs none."""
    room: bool
    """True if the node must have enough capacity for the group."""

    @property
    def none(self) -> bool:
        """True if every node can own the group."""
        asked = (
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
        return self.allowed is None and self.serving is None and not any(asked)


def demands(placement_state: PlacementState, group: GroupSpec, *, runs: bool | None, room: bool) -> Demands:
    """Return what the group requires from its node.

    `runs` says whether the group will run on the node; if it is None, the group's intent decides. A group that does not
    run needs an owner, but no capacity and no distance from other groups. If `room` is False, every node counts as
    large enough.
    """
    runs = wants_online(placement_state.view.intent(group.id)) if runs is None else runs
    members = placement_state.view.resources_of.get(group.id, {})
    own = copy_node(group.id)
    return Demands(
        frozenset({own}) & (allowed_nodes(members) or {own}) if own else allowed_nodes(members),
        group.needs_labels,
        units_of(members.values()),
        types_to_check(placement_state.view, members.values()),
        runs and enforced_apart(placement_state, group),
        runs and bool(group.anti_affinity_class_names),
        any(spec.is_replicated for spec in members.values()),
        runs and reads_replicas(placement_state.view, group),
        companions(placement_state, group) if runs and group.affinity_enforced else frozenset(),
        serving_nodes(placement_state.view, group) if runs and group.needs_copy_of else None,
        runs and room and bool(group.demand),
    )


def rule_against(placement_state: PlacementState, group: GroupSpec, node: int, asked: Demands) -> Reason | None:
    """Return the first rule by which a node that takes groups cannot own this group; None if it can own the group."""
    if asked.allowed is not None and node not in asked.allowed:
        return not_an_owner(placement_state, group, node) or Reason(code="copy_stays", node=node)
    if asked.labels and (found := missing_label(placement_state.view, asked.labels, node)) is not None:
        return found
    if asked.units and (found := missing_unit(placement_state.view, node, asked.units)) is not None:
        return found
    if asked.types and (found := missing_type(placement_state.view, node, asked.types)) is not None:
        return found
    if asked.types and (found := awaited_type(placement_state.view, node, asked.types)) is not None:
        return found
    if asked.replicated and (found := replica_obstacle(placement_state.view, group.id, node)) is not None:
        return found
    if asked.reads and (found := reader_obstacle(placement_state.view, group, node)) is not None:
        return found
    if asked.serving is not None and node not in asked.serving:
        return copy_obstacle(placement_state.view, group, node)
    if asked.apart and (found := apart_conflict(placement_state, group, node)) is not None:
        return found
    if asked.keeps_out and (found := strict_conflict(placement_state, group, node)) is not None:
        return found
    if asked.wanted and node not in asked.wanted:
        return Reason(code="companions_elsewhere", node=node, subject=", ".join(group.affinity_class_names))
    return capacity_objection(placement_state, group, node) if asked.room else None


def able_nodes(
    placement_state: PlacementState, group: GroupSpec, asked: Demands, without: frozenset[int] = frozenset()
) -> tuple[list[int], list[Reason]]:
    """Return the nodes that may own the group now, sorted by number, and the reasons against the other nodes."""
    against = list(placement_state.barred.values())
    if asked.none and not without:
        return list(placement_state.able), against
    able: list[int] = []
    for node in placement_state.able:
        found = rule_against(placement_state, group, node, asked)
        if found is None and node in without:
            found = Reason(code="excluded_this_round", node=node)
        if found is None:
            able.append(node)
        else:
            against.append(found)
    return able, sorted(against, key=lambda reason: reason.node)

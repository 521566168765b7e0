"""Choose the groups to stop, so that a group of higher priority has enough capacity.

Nodes are ranked as if capacity were unlimited. On the chosen node, groups of lower priority are stopped, the lowest
first, until the new group fits. The capacity of groups that are already being stopped or moved counts as free.

A group is never preempted if the new group must be colocated with it.
"""

from __future__ import annotations

from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.filters import affinity_nodes
from quorate.core.placement.state import PlacementState
from quorate.model.base import LocalValue
from quorate.model.resources.workload import GroupSpec


class Preemption(LocalValue):
    """The node on which a group will fit, and the groups that must still be preempted there."""

    node: int
    preempted_groups: tuple[str, ...]


def plan_preemption(placement_state: PlacementState, group: GroupSpec) -> Preemption | None:
    """Choose a node and the lower-priority groups to stop there, so that `group` fits; None if impossible.

    If a preemption in progress already frees enough on a node, no further group is stopped.
    """
    if not may_preempt(placement_state, group):
        return None
    found: Preemption | None = None
    for candidate in rank_nodes(placement_state, group, "place", room=False).candidates:
        groups_to_stop = groups_to_preempt(placement_state, group, candidate.node)
        if groups_to_stop is not None and not groups_to_stop:
            return Preemption(candidate.node, ())
        if groups_to_stop is not None and found is None:
            found = Preemption(candidate.node, groups_to_stop)
    return found


def may_preempt(placement_state: PlacementState, group: GroupSpec) -> bool:
    """Return True if the priority of `group` is high enough to preempt other groups."""
    return bool(group.demand) and group.priority >= max(placement_state.view.cluster_spec.minimum_preemptor_priority, 1)


def groups_to_preempt(placement_state: PlacementState, group: GroupSpec, node: int) -> tuple[str, ...] | None:
    """Return the groups on `node` that must be stopped so that `group` fits; None if that would not be enough."""
    view = placement_state.view
    never = view.cluster_spec.minimum_never_preempt_priority
    load, capacity = placement_state.occupancy.load(node), placement_state.spec(node).capacity
    missing = {name: amount - (capacity.get(name, 0) - load.used.get(name, 0)) for name, amount in group.demand.items()}
    needed = frozenset(map(str.casefold, group.affinity_class_names)) if group.affinity_enforced else frozenset()
    mates = 0
    groups_to_stop: list[str] = []
    lower: list[tuple[int, str]] = []
    for other in placement_state.occupancy.groups_on(node):
        spec, known = view.groups[other].record, view.assignments.get(other)
        if known is None or other == group.id:
            continue
        if known.record.phase == "hold":
            missing = {name: amount - spec.demand.get(name, 0) for name, amount in missing.items()}
        elif not needed.isdisjoint(map(str.casefold, spec.affinity_class_names)):
            mates += 1
        elif known.record.phase == "run" and spec.priority < min(group.priority, never):
            lower.append((spec.priority, other))
    if needed and not mates and node in affinity_nodes(placement_state, group):
        return None  # the groups with which this group must be colocated are about to leave the node
    for other in placement_state.occupancy.groups_leaving(node):
        demand = view.groups[other].record.demand if other != group.id else {}
        missing = {name: amount - demand.get(name, 0) for name, amount in missing.items()}
    for _, other in sorted(lower):
        if all(amount <= 0 for amount in missing.values()):
            break
        demand = view.groups[other].record.demand
        if any(missing.get(name, 0) > 0 for name in demand):
            missing = {name: amount - demand.get(name, 0) for name, amount in missing.items()}
            groups_to_stop.append(other)
    return tuple(groups_to_stop) if all(amount <= 0 for amount in missing.values()) else None

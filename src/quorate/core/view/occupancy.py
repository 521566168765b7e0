"""Track each node's load for placement: its groups, their capacity demand, and their affinity classes.

A group that should be online counts toward the load of its owner. A moving group counts on its target node, and also on
its old node until it has stopped there. The totals are updated incrementally.

`NodeLoadTracker(base)` creates a copy-on-write overlay, for trying out placement decisions.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import ItemsView, Mapping
from typing import Final

from quorate.model.base import LocalValue, MutableState, field
from quorate.model.resources.workload import (
    Assignment,
    GroupIntent,
    GroupSpec,
    GroupStatus,
    SeparationLevel,
    should_group_be_online,
)

ANTI_AFFINITY, AFFINITY, SPREAD = "apart", "together", "spread"
"""The kinds of class that are counted: anti-affinity, affinity and spread."""
ENFORCED_ANTI_AFFINITY_KINDS: Final[dict[SeparationLevel, str]] = {
    "node": "strict_node",
    "fault_domain": "strict_fault_domain",
    "site": "strict_site",
}
"""The class kind for strict anti-affinity at each separation level. It also binds non-strict groups."""
_WHILE_IT_RUNS = frozenset({ANTI_AFFINITY, *ENFORCED_ANTI_AFFINITY_KINDS.values()})


class NodeLoad(MutableState):
    """The load of one node: its groups, their used capacity, and their affinity classes."""

    hosts: set[str] = set()
    """The groups that are allocated to this node."""
    leaving: set[str] = set()
    """Groups that are moving away from this node, and that may still run here in part."""
    used: dict[str, int] = {}
    """How much the groups use of each kind of capacity, by its name."""
    classes: Counter[tuple[str, str]] = field(default_factory=Counter)
    """The number of groups on this node in each affinity class, by (kind, class name)."""

    def copy(self) -> NodeLoad:
        """Return a copy of this load that may be changed."""
        return NodeLoad(set(self.hosts), set(self.leaving), dict(self.used), Counter(self.classes))

    @property
    def groups(self) -> int:
        """The number of groups that are allocated to this node."""
        return len(self.hosts)


class Allocation(LocalValue):
    """One group's contribution to the load of its node."""

    node: int
    demand: Mapping[str, int]
    classes: tuple[tuple[str, str], ...]
    leaving: int = 0
    """The node that the group is leaving and on which a part of it may still run; 0 if the group is not moving."""

    def is_on(self, node: int) -> bool:
        """Return True if the group uses capacity on `node`."""
        return node in (self.node, self.leaving)


EMPTY_LOAD = NodeLoad()


class NodeLoadTracker:
    """Tracks the groups, used capacity and affinity classes of every node, for placement."""

    def __init__(self, base: NodeLoadTracker | None = None) -> None:
        """Create an empty tracker, or a copy-on-write overlay of `base`. Do not modify `base` afterwards."""
        self._base = base
        self._loads: dict[int, NodeLoad] = dict(base.nodes()) if base is not None else {}
        self._own: set[int] = set()
        """Nodes whose load was already copied from the base, so that it may be changed."""
        self._shares: dict[str, Allocation | None] = {}

    def clear(self) -> None:
        """Remove the allocations of all groups."""
        self._loads.clear()
        self._own.clear()
        self._shares.clear()

    def load(self, node: int) -> NodeLoad:
        """Return a node's load. The caller must not modify the result."""
        return self._loads.get(node, EMPTY_LOAD)

    def allocation(self, group: str) -> Allocation | None:
        """Return the node and capacity that are allocated to a group; None if it has no allocation."""
        if self._base is None or group in self._shares:
            return self._shares.get(group)
        return self._base.allocation(group)

    def nodes(self) -> ItemsView[int, NodeLoad]:
        """Return the loads of all nodes that host groups or have hosted groups before."""
        return self._loads.items()

    def copy(self) -> NodeLoadTracker:
        """Return a copy that changes independently of this object."""
        made = NodeLoadTracker()
        made._loads = {node: load.copy() for node, load in self._loads.items()}
        made._own = set(made._loads)
        made._shares = dict(self._shares)
        return made

    def groups_on(self, node: int) -> list[str]:
        """Return the ids of the groups that are allocated to a node, sorted."""
        return sorted(self.load(node).hosts)

    def groups_leaving(self, node: int) -> list[str]:
        """Return the groups that are moving away from a node, sorted by id."""
        return sorted(self.load(node).leaving)

    def put(self, group: str, allocation: Allocation | None) -> None:
        """Replace the group's allocation and update the node loads. None removes the allocation."""
        previous = self.allocation(group)
        if previous == allocation:
            return
        if previous is not None:
            self._add(group, previous, -1)
        if allocation is not None:
            self._add(group, allocation, 1)
        if allocation is None and self._base is None:
            self._shares.pop(group, None)
        else:
            self._shares[group] = allocation

    def _add(self, group: str, allocation: Allocation, sign: int) -> None:
        load = self._writable_load(allocation.node)
        _note(load.hosts, group, sign)
        for name, amount in allocation.demand.items():
            load.used[name] = load.used.get(name, 0) + sign * amount
        for entry in allocation.classes:
            load.classes[entry] += sign
        if not allocation.leaving:
            return
        load = self._writable_load(allocation.leaving)
        _note(load.leaving, group, sign)
        for name, amount in allocation.demand.items():
            load.used[name] = load.used.get(name, 0) + sign * amount
        for entry in allocation.classes:
            if entry[0] in _WHILE_IT_RUNS:
                load.classes[entry] += sign

    def _writable_load(self, node: int) -> NodeLoad:
        load = self._loads.get(node)
        if load is None or node not in self._own:
            load = self._loads[node] = load.copy() if load is not None else NodeLoad()
            self._own.add(node)
        return load


def _note(groups: set[str], group: str, sign: int) -> None:
    if sign > 0:
        groups.add(group)
    else:
        groups.discard(group)


def current_allocation(
    spec: GroupSpec, intent: GroupIntent, assignment: Assignment | None, status: GroupStatus | None
) -> Allocation | None:
    """Return the node and capacity that a group occupies; None if the group should be offline or has no node."""
    if assignment is None or not should_group_be_online(intent):
        return None
    if assignment.phase == "hold" and status is not None and status.stopped:
        return None
    on_its_way = assignment.phase == "stop" and assignment.to not in (0, assignment.owner)
    leaving = assignment.owner if on_its_way and not (status is not None and status.stopped) else 0
    return build_allocation(spec, assignment.to or assignment.owner, leaving)


def build_allocation(spec: GroupSpec, node: int, leaving: int = 0) -> Allocation:
    """Build a group's share of the load of `node`. `leaving` is the node that the group moves away from, or 0."""
    if not (spec.anti_affinity_class_names or spec.affinity_class_names or spec.spread_class_names):
        return Allocation(node, spec.demand, (), leaving)
    kinds = (
        (ANTI_AFFINITY, spec.anti_affinity_class_names),
        (AFFINITY, spec.affinity_class_names),
        (SPREAD, spec.spread_class_names),
        (
            ENFORCED_ANTI_AFFINITY_KINDS[spec.separation_level],
            spec.anti_affinity_class_names if spec.anti_affinity_enforced else (),
        ),
    )
    classes = tuple((kind, name.casefold()) for kind, names in kinds for name in names)
    return Allocation(node, spec.demand, classes, leaving)

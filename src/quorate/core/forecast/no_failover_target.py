"""Find the groups that no other node could take if their node were lost, for the cluster status.

In a small cluster, the loss of each node is fully simulated, as for `quorate what-if`. In a large cluster that would
take too long, so each group is checked in isolation. This approximation ignores that groups may compete for the same
capacity, or that other moves may free capacity. Groups of higher priority are checked first.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from quorate.core.forecast.losses import predict_loss
from quorate.core.forecast.simulate import predict_baseline
from quorate.core.membership.quarantine import quarantined_joining_nodes
from quorate.core.placement.filters import Requirements, affinity_nodes, placement_requirements, violated_constraint
from quorate.core.placement.preemption import groups_to_preempt, may_preempt
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import LocalValue, replace
from quorate.model.resources.workload import GroupSpec, should_group_be_online

MAX_SIMULATED_NODE_GROUP_PAIRS: Final = 1000
"""The largest product of nodes and groups that is fully simulated; above it, an approximate search is used. This
size takes 0.1 s, or about 1 s if all nodes are full."""
MAX_PLACEMENT_CHECKS: Final = 20_000
"""The work limit of one search for failover targets, in nodes and groups examined. It takes about 0.3 s at most."""


class GroupsWithoutTarget(LocalValue):
    """For each node that is up: the groups that would be offline after its loss, because no node could run them."""

    without: dict[int, tuple[str, ...]]
    not_checked: int
    """How many groups were not checked, because the search would have taken too long."""


def find_groups_without_target(view: ClusterView, decision_time: DecisionTime) -> GroupsWithoutTarget:
    """Return, for each node, the groups that would stay offline after its loss, for lack of a failover target.

    Omits groups that wait for an operator by design (priority 0, or manual confirmation that the node is off). Ignores
    the loss of quorum, which the status reports separately.
    """
    up = view.authority.up().keys() & view.nodes.keys()
    if len(up) * len(view.groups) > MAX_SIMULATED_NODE_GROUP_PAIRS:
        return search_groups_without_target(view, decision_time.wall_s)
    usual, found = predict_baseline(view, decision_time), dict[int, tuple[str, ...]]()
    for node in sorted(up):
        loss = predict_loss(view, {node}, decision_time, usual, needs_majority=False)
        found[node] = tuple(
            one.group
            for one in loss.prediction.unserved
            if not one.before
            and one.group not in loss.missing_proof
            and all(reason.code != "priority_zero" for reason in one.waits)
        )
    return GroupsWithoutTarget({node: groups for node, groups in found.items() if groups}, 0)


def search_groups_without_target(
    view: ClusterView, wall_s: float, max_checks: int = MAX_PLACEMENT_CHECKS
) -> GroupsWithoutTarget:
    """Find groups without a failover target by an approximate search that stops after `max_checks` placement checks."""
    search = _TargetSearch(PlacementState(view, wall_s), max_checks)
    found: dict[int, list[str]] = {}
    left_out = 0
    for group, known in sorted(view.stored_groups.items(), key=lambda item: (-item[1].record.priority, item[0])):
        assignment = view.assignments.get(group)
        if assignment is None or assignment.record.phase != "run" or not should_group_be_online(view.intent(group)):
            continue
        if not view.owner_is_up(assignment.record):
            continue
        owner = assignment.record.owner
        placed = search.has_other_target(known.record, owner)
        if placed is None:
            left_out += 1
        elif not placed:
            found.setdefault(owner, []).append(group)
    return GroupsWithoutTarget({node: tuple(sorted(groups)) for node, groups in sorted(found.items())}, left_out)


@dataclass(slots=True)
class _TargetSearch:
    placement_state: PlacementState
    checks_left: int
    nodes: list[int] = field(init=False)
    known: dict[tuple[object, ...], bool] = field(default_factory=dict)
    """Cached results, by owner and placement requirements: whether another node could take such a group."""
    lowest: dict[int, int] = field(default_factory=dict)
    """For each node: the lowest priority of its groups; -1 if one of its groups is on hold."""

    def __post_init__(self) -> None:
        load = self.placement_state.occupancy.load
        self.nodes = sorted(self.placement_state.available, key=lambda node: (load(node).groups, node))
        self.nodes += quarantined_joining_nodes(self.placement_state.view, self.placement_state.wall_s)

    def has_other_target(self, group: GroupSpec, owner: int) -> bool | None:
        """Return whether a node other than `owner` could take the group; None if the search budget is used up."""
        placement_state = self.placement_state
        if group.affinity_enforced and affinity_nodes(placement_state, group) == {owner}:
            # the colocated groups would be lost with this one, and move together with it
            group = replace(group, affinity_enforced=False)
        requirements = placement_requirements(placement_state, group, runs=True, room=True)
        if requirements.is_unconstrained:
            return any(node != owner for node in self.nodes)
        classes = (group.anti_affinity_class_names, group.separation_level) if requirements.keeps_out else ()
        mates = group.affinity_class_names if group.affinity_enforced else ()
        shape = (owner, requirements, tuple(sorted(group.demand.items())), group.priority, classes, mates)
        if shape not in self.known:
            if self.checks_left <= 0:
                return None
            preempts = may_preempt(placement_state, group)
            self.known[shape] = any(
                self._can_take(group, requirements, node, preempts) for node in self.nodes if node != owner
            )
        return self.known[shape]

    def _can_take(self, group: GroupSpec, requirements: Requirements, node: int, preempts: bool) -> bool:
        self.checks_left -= 1
        against = violated_constraint(self.placement_state, group, node, requirements)
        if against is None or not preempts or against.code != "lacks_capacity":
            return against is None
        if self._lowest_priority(node) >= group.priority:
            return False
        self.checks_left -= self.placement_state.occupancy.load(node).groups
        return groups_to_preempt(self.placement_state, group, node) is not None

    def _lowest_priority(self, node: int) -> int:
        if node not in self.lowest:
            view, minimum = self.placement_state.view, 1 << 31
            for group in self.placement_state.occupancy.load(node).hosts:
                held = view.assignments[group].record.phase == "hold"
                minimum = min(minimum, -1 if held else view.groups[group].record.priority)
            self.lowest[node] = minimum
        return self.lowest[node]

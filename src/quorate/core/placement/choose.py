"""Choose the node that should own a group, and explain each node's rank.

`filters` removes the nodes that cannot own the group, and `ranking` sorts the rest. The choice is deterministic.
"""

from __future__ import annotations

from quorate.core.placement.filters import eligible_nodes, placement_requirements, violated_constraint
from quorate.core.placement.ranking import PlacementMode, RankingRule, ranking_rules
from quorate.core.placement.state import PlacementState, node_obstacle
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.resources.workload import GroupSpec, Reason


class Candidate(LocalValue):
    """A node that could own the group, and the reason for its rank."""

    node: int
    reason: Reason


class Placement(LocalValue):
    """Result of ranking nodes for a group: the candidates, best first, and why the other nodes are excluded."""

    candidates: tuple[Candidate, ...]
    against: tuple[Reason, ...]

    @property
    def best(self) -> Candidate | None:
        """The best node for the group; None if no node can own the group."""
        return self.candidates[0] if self.candidates else None


def rank_nodes(
    state: ClusterView | PlacementState,
    group: GroupSpec,
    mode: PlacementMode,
    *,
    owner: int = 0,
    without: frozenset[int] = frozenset(),
    room: bool = True,
) -> Placement:
    """Return the nodes that can own the group, best first.

    `owner` is the current owner. The nodes in `without` are excluded. `room` says whether to check free capacity.
    """
    able, against, applied, order = _ordered(state, group, mode, owner, without, runs=None, room=room)
    candidates = tuple(Candidate(able[at], _rank_reason(applied, able, order, rank)) for rank, at in enumerate(order))
    return Placement(candidates, tuple(against))


def choose_node(
    state: ClusterView | PlacementState,
    group: GroupSpec,
    mode: PlacementMode,
    *,
    owner: int = 0,
    without: frozenset[int] = frozenset(),
    runs: bool | None = None,
) -> tuple[Candidate | None, tuple[Reason, ...]]:
    """Return the best node for a group or None, and the reasons that exclude other nodes.

    `runs` says whether the group would be online on the chosen node. By default, its desired state decides.
    """
    able, against, applied, order = _ordered(state, group, mode, owner, without, runs=runs, room=True)
    best = Candidate(able[order[0]], _rank_reason(applied, able, order, 0)) if order else None
    return best, tuple(against)


def _ordered(
    state: ClusterView | PlacementState,
    group: GroupSpec,
    mode: PlacementMode,
    owner: int,
    without: frozenset[int],
    *,
    runs: bool | None,
    room: bool,
) -> tuple[list[int], list[Reason], list[RankingRule], list[int]]:
    """Rank the nodes. Return (eligible nodes, exclusion reasons, ranking rules, node indexes by rank)."""
    placement_state = state if isinstance(state, PlacementState) else PlacementState(state)
    able, against = eligible_nodes(
        placement_state, group, placement_requirements(placement_state, group, runs=runs, room=room), without
    )
    applied = ranking_rules(placement_state, group, able, mode, owner)
    columns = [rule.numbers for rule in applied]
    order = [row[-1] for row in sorted(zip(*columns, range(len(able)), strict=True))]
    return able, against, applied, order


def _rank_reason(applied: list[RankingRule], able: list[int], order: list[int], rank: int) -> Reason:
    """Explain a candidate's rank by comparing it with the best node. The best is compared with the second."""
    at = order[rank]
    node = able[at]
    if len(order) == 1:
        return Reason(code="only_one", node=node)
    other = order[0] if rank else order[1]
    for rule in applied:
        if rule.numbers[at] != rule.numbers[other]:
            reason = rule.make_reason(node, rule.numbers[at])
            is_worse = rank and reason.code in {"fewest_groups", "fewest_owned"}
            return Reason(code="more_groups", node=node, detail=str(able[other])) if is_worse else reason
    return Reason(code="by_number", node=node)


def placement_violation(
    state: ClusterView | PlacementState, group: GroupSpec, node: int, *, runs: bool | None = None
) -> Reason | None:
    """Return why `node` may not own the group now, or None. `runs` says whether the group would be online."""
    view, wall_s = (state.view, state.wall_s) if isinstance(state, PlacementState) else (state, 0.0)
    found = node_obstacle(view, node, wall_s)
    if found is not None:
        return found
    placement_state = state if isinstance(state, PlacementState) else PlacementState(view)
    return violated_constraint(
        placement_state, group, node, placement_requirements(placement_state, group, runs=runs, room=True)
    )

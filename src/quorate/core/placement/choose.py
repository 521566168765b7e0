"""Choose the node that should own a group, with a reason for every node (behaviours 03 §8.2 and §9).

`filters` removes the nodes that cannot own the group, and `ranking` sorts the others. The reason of the best candidate
is the rule by which it is better than the second candidate. The reason of every other candidate is the first rule by
which it is worse than the best candidate. The same state of the cluster always gives the same choice.
"""

from __future__ import annotations

from quorate.core.cluster_view import ClusterView
from quorate.core.placement.filters import able_nodes, demands, rule_against
from quorate.core.placement.ranking import Mode, Rule, rules
from quorate.core.placement.state import PlacementState, node_obstacle
from quorate.model.base import LocalValue
from quorate.model.resources.workload import GroupSpec, Reason


class Candidate(LocalValue):
    """A node that could own the group, and the reason for its rank."""

    node: int
    reason: Reason


class Placement(LocalValue):
    """Holds the candidates, the best first, and why each of the other nodes cannot own the group."""

    candidates: tuple[Candidate, ...]
    against: tuple[Reason, ...]

    @property
    def best(self) -> Candidate | None:
        """The best node for the group; None if no node can own the group."""
        return self.candidates[0] if self.candidates else None


def place(
    world: ClusterView | PlacementState,
    group: GroupSpec,
    mode: Mode,
    *,
    owner: int = 0,
    without: frozenset[int] = frozenset(),
    room: bool = True,
) -> Placement:
    """Return the nodes that can own the group, best first.

    `owner` is the current owner. The nodes in `without` are excluded. If `room` is False, capacity is ignored, which
    shows the best node for a preemption.
    """
    able, against, applied, order = _ordered(world, group, mode, owner, without, runs=None, room=room)
    candidates = tuple(Candidate(able[at], _why(applied, able, order, rank)) for rank, at in enumerate(order))
    return Placement(candidates, tuple(against))


def choose(
    world: ClusterView | PlacementState,
    group: GroupSpec,
    mode: Mode,
    *,
    owner: int = 0,
    without: frozenset[int] = frozenset(),
    runs: bool | None = None,
) -> tuple[Candidate | None, tuple[Reason, ...]]:
    """Return the best node for a group, and why other nodes cannot own it. For `runs` see `filters.demands`."""
    able, against, applied, order = _ordered(world, group, mode, owner, without, runs=runs, room=True)
    best = Candidate(able[order[0]], _why(applied, able, order, 0)) if order else None
    return best, tuple(against)


def _ordered(
    world: ClusterView | PlacementState,
    group: GroupSpec,
    mode: Mode,
    owner: int,
    without: frozenset[int],
    *,
    runs: bool | None,
    room: bool,
) -> tuple[list[int], list[Reason], list[Rule], list[int]]:
    """Return the possible nodes, the reasons against the other nodes, the rules that sort the nodes, and the order.

    The order is a list of indexes of the possible nodes, the best first.
    """
    placement_state = world if isinstance(world, PlacementState) else PlacementState(world)
    able, against = able_nodes(placement_state, group, demands(placement_state, group, runs=runs, room=room), without)
    applied = rules(placement_state, group, able, mode, owner)
    columns = [rule.numbers for rule in applied]
    order = [row[-1] for row in sorted(zip(*columns, range(len(able)), strict=True))]
    return able, against, applied, order


def _why(applied: list[Rule], able: list[int], order: list[int], rank: int) -> Reason:
    """Return the rule that decides the rank of a candidate.

    By the returned rule, the best candidate is better than the second, and every other candidate is worse than the
    best.
    """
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
    world: ClusterView | PlacementState, group: GroupSpec, node: int, *, runs: bool | None = None
) -> Reason | None:
    """Return why `node` cannot own the group now; None if it can. For `runs` see `filters.demands`."""
    view, wall_s = (world.view, world.wall_s) if isinstance(world, PlacementState) else (world, 0.0)
    found = node_obstacle(view, node, wall_s)
    if found is not None:
        return found
    placement_state = world if isinstance(world, PlacementState) else PlacementState(view)
    return rule_against(placement_state, group, node, demands(placement_state, group, runs=runs, room=True))

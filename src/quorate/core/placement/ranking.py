"""Rank the nodes that may own a group, by applying a list of rules in order.

Each rule gives each node a score; lower is better. A later rule only breaks the ties of the earlier ones. The node
number is the final tiebreaker, so the result is deterministic.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Literal

from quorate.core.eligibility.checks import node_check_obstacle, node_check_penalty, node_check_report
from quorate.core.placement.filters import affinity_nodes, anti_affinity_conflict, enforces_anti_affinity
from quorate.core.placement.readers import is_upstream_primary_node, needs_local_read_replica
from quorate.core.placement.readiness import may_have_unready_nodes, unready_reason
from quorate.core.placement.replicas import is_stalled, standby_fault
from quorate.core.placement.state import PlacementState
from quorate.core.view.occupancy import ANTI_AFFINITY, SPREAD
from quorate.model.base import LocalValue
from quorate.model.resources.workload import GroupSpec, Reason

PlacementMode = Literal["place", "failover", "move", "failback"]
_ReasonMaker = Callable[[int, int], Reason]


class RankingRule(LocalValue):
    """One node-ranking rule: a score for each node (lower is better), and a function that explains a score."""

    numbers: list[int]
    make_reason: _ReasonMaker


def ordered_preferred_owners(group: GroupSpec, mode: PlacementMode, owner: int) -> tuple[int, ...]:
    """Return the preferred owners, best first.

    In a failover, the list is rotated to begin after the current owner.
    """
    preferred = group.preferred_owners
    if mode == "failover" and owner in preferred:
        start = preferred.index(owner) + 1
        return (*preferred[start:], *preferred[:start])
    return preferred


def ranking_rules(
    placement_state: PlacementState, group: GroupSpec, nodes: list[int], mode: PlacementMode, owner: int
) -> list[RankingRule]:
    """Return the rules that sort the nodes for `group`, in the order in which they are compared."""
    replicated = [spec for spec in placement_state.view.resources_of.get(group.id, {}).values() if spec.is_replicated]
    found = [
        RankingRule([is_stalled(placement_state.view, spec, node) for node in nodes], partial(_stalled, spec.name))
        for spec in replicated
    ]
    if may_have_unready_nodes(placement_state.view):
        unready = {node: unready_reason(placement_state.view, group.id, node) for node in nodes}
        found.append(RankingRule([unready[node] is not None for node in nodes], partial(_readiness, unready)))
    for spec in replicated:
        faults = {node: standby_fault(placement_state.view, spec, node) for node in nodes}
        found.append(RankingRule([bool(faults[node]) for node in nodes], partial(_standby_fault, faults)))
    if group.needs_checks:
        ranks_by_checks = [node_check_penalty(placement_state.view, group, node) for node in nodes]
        found.append(
            RankingRule(
                ranks_by_checks, partial(_checks_reason, placement_state, group, min(ranks_by_checks, default=0))
            )
        )
    if mode == "failover" and (silent := placement_state.view.observed.silent_nodes):
        found.append(RankingRule([node in silent for node in nodes], _reachable))  # they may have failed, too
    if group.anti_affinity_class_names and not enforces_anti_affinity(placement_state, group):
        found.append(
            RankingRule(
                [anti_affinity_conflict(placement_state, group, node) is not None for node in nodes],
                partial(_apart, placement_state, group),
            )
        )
    if group.affinity_class_names and (wanted := affinity_nodes(placement_state, group)):
        found.append(RankingRule([node not in wanted for node in nodes], partial(_together, group)))
    if needs_local_read_replica(placement_state.view, group):
        found.append(
            RankingRule(
                [is_upstream_primary_node(placement_state.view, group, node) for node in nodes], partial(_reads, group)
            )
        )
    if group.preferred_owners:
        order = ordered_preferred_owners(group, mode, owner)
        ranks = {node: rank for rank, node in enumerate(order)}
        found.append(RankingRule([ranks.get(node, len(order)) for node in nodes], partial(_preferred, group)))
    site = preferred_site(placement_state, group, owner)
    if site is not None:
        found.append(RankingRule([placement_state.sites.get(node, "") != site for node in nodes], partial(_site, site)))
    if group.sticky and owner in nodes:
        found.append(RankingRule([node != owner for node in nodes], _sticky))
    if group.spread_class_names:
        level, names = group.separation_level, group.spread_class_names
        found.append(
            RankingRule(
                [placement_state.count_at_location(group, node, level, SPREAD, names) for node in nodes],
                partial(_spread, group),
            )
        )
    found += _fault_domain_rules(placement_state, group, nodes)
    if group.demand:
        found.append(RankingRule([projected_utilization(placement_state, group, node) for node in nodes], _share))
    found.append(RankingRule(other_group_counts(placement_state, group, nodes), _count))
    if owner == 0:
        known = placement_state.view.assignments.get(group.id)
        here = known.record.owner if known is not None else 0
        found.append(RankingRule([placement_state.owned[node] - (node == here) for node in nodes], _owned))
    return found


def _fault_domain_rules(placement_state: PlacementState, group: GroupSpec, nodes: list[int]) -> Iterator[RankingRule]:
    for kind, names in ((ANTI_AFFINITY, group.anti_affinity_class_names), (SPREAD, group.spread_class_names)):
        for domain, places in placement_state.fault_domains.items() if names else ():
            near = placement_state.count_by_location(group, kind, names, places)
            if near:
                yield RankingRule([near[places.get(node)] for node in nodes], partial(_nearby, domain))


def preferred_site(placement_state: PlacementState, group: GroupSpec, owner: int) -> str | None:
    """Return the group's preferred site, else the cluster's, else that of `owner`. None in a single-site cluster."""
    if not placement_state.several_sites:
        return None
    named = group.preferred_site or placement_state.view.cluster_spec.preferred_site
    return named.casefold() if named else placement_state.sites.get(owner)


def projected_utilization(placement_state: PlacementState, group: GroupSpec, node: int) -> int:
    """Return the highest utilization among the capacities of `node`, in thousandths, if the group ran there."""
    load, capacity = placement_state.occupancy.load(node), placement_state.spec(node).capacity
    own = placement_state.occupancy.allocation(group.id)
    counted = own is not None and own.node == node
    shares = (
        1000 * (load.used.get(name, 0) + (0 if counted else amount)) // max(capacity.get(name, 0), 1)
        for name, amount in group.demand.items()
    )
    return max(shares, default=0)


def other_group_counts(placement_state: PlacementState, group: GroupSpec, nodes: list[int]) -> list[int]:
    """Return, for each node, how many other groups should be online there."""
    own, load = placement_state.occupancy.allocation(group.id), placement_state.occupancy.load
    here = own.node if own is not None else 0
    return [load(node).groups - (node == here) for node in nodes]


def _stalled(resource: str, node: int, number: int) -> Reason:
    return Reason(code="replica_behind" if number else "replica_not_stalled", node=node, subject=resource)


def _readiness(unready: Mapping[int, Reason | None], node: int, number: int) -> Reason:
    del number
    return unready[node] or Reason(code="others_not_ready", node=node)


def _standby_fault(faults: Mapping[int, str], node: int, number: int) -> Reason:
    return Reason(code="not_ready" if number else "others_not_ready", node=node, detail=faults[node])


def _reachable(node: int, number: int) -> Reason:
    return Reason(code="node_unreachable" if number else "others_unreachable", node=node)


def _checks_reason(placement_state: PlacementState, group: GroupSpec, best: int, node: int, number: int) -> Reason:
    view = placement_state.view
    passed = [
        one
        for one in group.needs_checks
        if (known := node_check_report(view, one, node)) and known.record.state == "passed"
    ]
    against = None if passed and number == best else node_check_obstacle(view, group, node)
    return against or Reason(code="checks_passed", node=node, subject=", ".join(passed))


def _owned(node: int, number: int) -> Reason:
    return Reason(code="fewest_owned", node=node, detail=str(number))


def _apart(placement_state: PlacementState, group: GroupSpec, node: int, number: int) -> Reason:
    if number:
        return anti_affinity_conflict(placement_state, group, node) or Reason(code="anti_affinity", node=node)
    return Reason(code="kept_apart", node=node, subject=", ".join(group.anti_affinity_class_names))


def _together(group: GroupSpec, node: int, number: int) -> Reason:
    code = "companions_elsewhere" if number else "companions_here"
    return Reason(code=code, node=node, subject=", ".join(group.affinity_class_names))


def _reads(group: GroupSpec, node: int, number: int) -> Reason:
    return Reason(code="beside_primary" if number else "reads_replica", node=node, subject=group.reads_from)


def _preferred(group: GroupSpec, node: int, number: int) -> Reason:
    del number  # in a failover, this score is not the position in the configured list of preferred owners
    if node not in group.preferred_owners:
        return Reason(code="no_preferred_owner", node=node)
    return Reason(code="preferred_owner", node=node, detail=str(group.preferred_owners.index(node) + 1))


def _site(site: str, node: int, number: int) -> Reason:
    return Reason(code="other_site" if number else "in_site", node=node, subject=site or "no name")


def _sticky(node: int, number: int) -> Reason:
    return Reason(code="was_elsewhere" if number else "was_here", node=node)


def _spread(group: GroupSpec, node: int, number: int) -> Reason:
    return Reason(code="spread", node=node, subject=group.separation_level, detail=str(number))


def _nearby(domain: str, node: int, number: int) -> Reason:
    return Reason(code="nearby", node=node, subject=domain, detail=str(number))


def _share(node: int, number: int) -> Reason:
    return Reason(code="fullness", node=node, detail=f"{number / 10:g} %")


def _count(node: int, number: int) -> Reason:
    return Reason(code="fewest_groups", node=node, detail=str(number))

"""Show, for all groups, the nodes on which they could run now."""

from __future__ import annotations

from quorate.control.execution.read_context import ReadContext, cache_freshness
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.schema.objects import GroupPlacementOptions, PlacementOptionsList


def list_candidate_nodes(context: ReadContext) -> PlacementOptionsList:
    """Return the nodes on which each group could run now, sorted by group name."""
    view, state = context.view, PlacementState(context.view, context.wall_time_s())
    ordered = sorted(view.stored_groups.values(), key=lambda known: known.record.name.casefold())
    groups = tuple(_places_of(view, state, known.record.id) for known in ordered)
    return PlacementOptionsList(as_of=cache_freshness(context), groups=groups)


def _places_of(view: ClusterView, state: PlacementState, group: str) -> GroupPlacementOptions:
    spec, known = view.groups[group].record, view.assignments.get(group)
    owner = known.record.owner if known is not None else 0
    found = rank_nodes(state, spec, "failover", owner=owner, without=frozenset({owner}))
    could = tuple(candidate.node for candidate in found.candidates)
    cannot = view.authority.up().keys() - {owner, *could}
    return GroupPlacementOptions(
        group=spec.name,
        eligible=tuple(node_name(view, node) for node in could),
        ineligible=tuple(node_name(view, node) for node in sorted(cannot)),
    )

"""Refuse planned moves to nodes that are not ready, and accept drift."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping
from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change
from quorate.control.execution.group_state import get_group_assignment, state_of_group
from quorate.control.execution.lookup import find_group, find_or_refuse
from quorate.control.groups.writes import change_group_intent
from quorate.core.failover.local_slots import local_slots_reason
from quorate.core.placement.choose import choose_node, placement_violation, rank_nodes
from quorate.core.placement.readiness import may_have_unready_nodes, unready_reason
from quorate.core.placement.state import PlacementState
from quorate.core.readiness.drift import group_drift
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.problems import Problem, error
from quorate.model.resources.agents import is_ocf_agent_type
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import GroupSpec, Reason

MAX_CHECKED_TARGETS: Final = 3


def checks_before_move(view: ClusterView, group: GroupSpec, to: int, wall_s: float) -> set[int]:
    """Return the nodes that should check a running group again before it moves to `to`, or to the best node if 0.

    Somebody may just have fixed a fault, or edited a configuration file. Groups without such files move at once.
    """
    assignment, members = get_group_assignment(view, group.id), view.resources_of.get(group.id, {}).values()
    if assignment is None or not view.readiness or state_of_group(view, group.id) != "online":
        return set()
    nodes = set[int]()
    if unready_target(view, group, to, wall_s) is not None:
        nodes.update(node for spec in members for node in view.failed_readiness.get(spec.id, ()))
    if any(spec.config_test or unit_name_of_type(spec.type) or is_ocf_agent_type(spec.type) for spec in members):
        found = rank_nodes(PlacementState(view, wall_s), group, "move", without=frozenset({assignment.owner}))
        nodes.update([to] if to else (one.node for one in found.candidates[:MAX_CHECKED_TARGETS]))
    return nodes & view.readiness.keys()


def groups_to_drain(view: ClusterView, node: int) -> list[GroupSpec]:
    """Return the groups that a drain of `node` would move."""
    owned = (own for own, known in view.assignments.items() if known.record.owner == node and own in view.stored_groups)
    return [view.groups[own].record for own in owned if not view.groups[own].record.locked_from_moving]


def unready_target(view: ClusterView, group: GroupSpec, to: int, wall_s: float) -> Reason | None:
    """Return why a running group should not move to the node `to`, or to the best other node if `to` is 0."""
    if (slots := local_slots_reason(view, group.id)) is not None:
        return replace(slots, node=to)
    assignment = get_group_assignment(view, group.id)
    if not may_have_unready_nodes(view) or assignment is None or state_of_group(view, group.id) != "online":
        return None  # a group that does not work has nothing to lose
    state = PlacementState(view, wall_s)
    if not to or placement_violation(state, group, to) is not None:
        best, _ = choose_node(state, group, "move", without=frozenset({assignment.owner}))
        to = best.node if best is not None else 0
    return unready_reason(view, group.id, to) if to and to != assignment.owner else None


def unready_drain_targets(view: ClusterView, node: int, to: int, wall_s: float) -> dict[str, Reason]:
    """Return the groups that a drain of `node` would send to an unready node, by id."""
    specs = groups_to_drain(view, node)
    return {spec.id: why for spec in specs if (why := unready_target(view, spec, to, wall_s)) is not None}


def unready_target_errors(view: ClusterView, targets: Mapping[str, Reason], *command: str) -> Iterator[Problem]:
    """Yield an error for each group whose target is not ready. `command` is the request, without `--force`."""
    for group, why in targets.items():
        name, forced = view.group_name(group), shlex.join(("quorate", *command, "--force"))
        if why.code == "has_local_slots":
            yield error(
                "move_drops_slots", where="group", override="--force", group=name, slots=why.subject, command=forced
            )
        else:
            node = node_name(view, why.node)
            yield error(
                "target_not_ready",
                where="to",
                override="--force",
                group=name,
                node=node,
                why=why.detail,
                command=forced,
            )


def accept_drift(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Accept the current differences between a group's possible owners. A further change of a file warns again."""
    spec = find_or_refuse(find_group, view, name)
    differences, intent = group_drift(view, spec.id), view.intent(spec.id)
    new = [one.name for one in differences if not one.is_accepted]
    if not new:
        return no_change(ChangeResult(id=spec.id, name=spec.name, changed=False))
    wanted = replace(intent, accepted_drift={one.name: one.version for one in differences})
    detail = ", ".join(new[:5]) + (f" and {len(new) - 5} more" if new[5:] else "")
    return change_group_intent(view, spec, wanted, change_context, "accept-drift", detail=detail)

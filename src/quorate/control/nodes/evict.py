"""Remove a node from the cluster permanently.

The command only writes a request to etcd. The node reads the request and leaves. The coordinator (the leader node) then
removes the node's vote, etcd member and records (`core.membership.eviction_steps`).
"""

from __future__ import annotations

from quorate.control.cluster.certificate import custom_key_warnings
from quorate.control.cluster.scrapers import scraper_warnings
from quorate.control.execution.blocked_units import blocked_unit_warnings
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.control.execution.specs import diff_specs
from quorate.control.groups.writes import change_node_intent
from quorate.core.explain.remedies import steps_to_make_nodes_eligible
from quorate.core.fencing.required_proof import groups_needing_fencing
from quorate.core.membership.eviction_steps import pinned_resources, unmovable_groups, vote_removal_obstacle
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason
from quorate.core.view.references import followed_changes
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import EvictionRequest, NodeSpec
from quorate.model.kinds import FENCE_DEVICE, key_of
from quorate.model.problems import Problem, Refused, error, has_errors, warning
from quorate.model.records import unchanged_guard
from quorate.schema.nodes import EvictRequest


def evict_node(
    view: ClusterView, name: str, request: EvictRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Request the eviction of a node: its groups move away, the node leaves, and then its records are deleted."""
    node = find_or_refuse(find_node, view, name)
    intent = view.node_intent(node.node)
    known = intent.eviction
    if known is not None and known.force >= request.force:
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False, operation=known.id))
    problems: list[Problem] = []
    if len(view.nodes) == 1:
        problems.append(error("last_node", where="node", node=node.name))
    else:
        if vote_removal_obstacle(view, node.node):
            problems.append(error("store_would_lose_majority", where="node", node=node.name))
        problems += _proof_problems(view, node)
        problems += _unmovable_group_problems(view, node, force=request.force)
    if has_errors(problems):
        raise Refused(problems)
    problems += custom_key_warnings(view) + blocked_unit_warnings(view, node.name)
    problems += scraper_warnings(view, change_context.at_s, leaving=node.node, rotates=True)
    eviction = EvictionRequest(
        id=known.id if known is not None else change_context.audit_id,
        author=change_context.author,
        reason=change_context.reason,
        force=request.force,
        successor=known.successor if known is not None else 0,
    )
    change = change_node_intent(
        view,
        node,
        replace(intent, eviction=eviction, requested_at_s=change_context.at_s),
        change_context,
        "evict",
        operation=eviction.id,
        detail="forced" if request.force else "",
        warnings=(*problems, *_unused_device_warnings(view, node)),
        guards=(unchanged_guard(f"{keys.SPEC_NODE}{node.node}", view.nodes[node.node]),),
    )
    referrers = diff_specs(
        view, followed_changes(view, {key_of(node): None})
    )  # they change in the eviction's last step
    return replace(change, result=replace(change.result, objects=referrers))


def _unused_device_warnings(view: ClusterView, node: NodeSpec) -> list[Problem]:
    unused = (one for one in view.specs(FENCE_DEVICE).values() if one.plugs.keys() == {str(node.node)})
    return [warning("fence_device_unused", where="node", device=one.name, node=node.name) for one in unused]


def _proof_problems(view: ClusterView, node: NodeSpec) -> list[Problem]:
    """Return an error if groups still wait for the node to be fenced, which eviction would prevent."""
    names = (view.groups[group].record.name for group in groups_needing_fencing(view, node.node))
    return [error("group_waits_for_proof", where="node", group=name, node=node.name) for name in names]


def _unmovable_group_problems(view: ClusterView, node: NodeSpec, *, force: bool) -> list[Problem]:
    found: list[Problem] = []
    if node.node in view.authority.up():
        for group in unmovable_groups(view, node.node):
            spec = view.groups[group].record
            found_against = rank_nodes(view, spec, "move", without=frozenset({node.node})).against
            against = [reason for reason in found_against if reason.node != node.node]
            name, reasons = spec.name, "; ".join(format_reason(view, reason) for reason in against)
            if force:
                found.append(warning("group_stays_behind", where=name, group=name, node=node.name, reasons=reasons))
                continue
            steps = (
                "; or ".join(steps_to_make_nodes_eligible(PlacementState(view), spec, against))
                or "wait up to a minute until another node can take the group"
            )
            found.append(
                error(
                    "group_stays",
                    where=name,
                    override="--force",
                    group=name,
                    node=node.name,
                    reasons=reasons,
                    steps=steps,
                )
            )
    for name in pinned_resources(view, node.node):
        if force:
            found.append(warning("resource_without_owner", where=name, node=node.name, resource=name))
        else:
            found.append(error("resource_without_owner", where=name, override="--force", node=node.name, resource=name))
    return found

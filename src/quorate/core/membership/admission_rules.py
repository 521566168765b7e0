"""Decide which nodes may not join now, because of eviction, version or quarantine.

`core.authority` enforces the decision. A node that may not join can still be running resources.
"""

from __future__ import annotations

from quorate.core.failover.decide import decide_group
from quorate.core.failover.failover_limits import requested_failover_reason
from quorate.core.failover.maintenance import maintenance_reason
from quorate.core.failover.on_hold import NO_AUTOSTART_REASON_CODES
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.membership.quarantine import has_uncounted_failure, quarantine_of
from quorate.core.membership.versions import incompatibility_reason
from quorate.core.placement.state import PlacementState
from quorate.core.quorum.quorum_health import quorum_summary
from quorate.core.quorum.votes import LIGHT_WITNESS_VOTER_COUNT, has_majority
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.quorum.configuration import TIE_BREAKER_MODELS
from quorate.model.resources.workload import GroupSpec, Reason, should_group_be_online


def admission_obstacle(view: ClusterView, node: int, wall_s: float) -> Reason | None:
    """Return the reason that blocks the node from joining the cluster now; None if it may join."""
    if not view.authority.is_listed(node):
        return Reason(code="not_listed", node=node)
    if view.node_intent(node).eviction is not None:
        return Reason(code="node_evicted_soon", node=node)
    join_request = view.authority.joins.get(node)
    why = incompatibility_reason(view, node, join_request.record.software) if join_request is not None else ""
    if why:
        return Reason(code="software_incompatible", node=node, detail=why)
    if has_uncounted_failure(view, node):
        return Reason(code="failure_not_counted", node=node)
    found = quarantine_of(view, node, wall_s)
    if found is not None and not is_quarantine_overridden(view, node, wall_s):
        return Reason(code="node_quarantined", node=node, detail=f"{found.failures}")
    return None


def nodes_barred_from_joining(view: ClusterView, wall_s: float) -> frozenset[int]:
    """Return the nodes that have requested to join the cluster, but may not join now."""
    return frozenset(node for node in view.authority.joins if admission_obstacle(view, node, wall_s) is not None)


def is_quarantine_overridden(view: ClusterView, node: int, wall_s: float) -> bool:
    """Return True if a quarantined node may join, because the cluster needs it for quorum or to run a group."""
    voters = view.authority.voters
    if node in voters and not has_majority(voters, view.voters_up() - {node}):
        return True
    if node not in voters and _lacks_vote_of(view, node):
        return True
    wanted = (known.record for group, known in view.stored_groups.items() if should_group_be_online(view.intent(group)))
    return any(_is_down_without(view, group, node, wall_s) for group in wanted)


def _lacks_vote_of(view: ClusterView, node: int) -> bool:
    """Return True if the cluster needs this node's vote to survive the loss of another voter.

    Such a node must join despite its quarantine, because no node can join once quorum is lost.
    """
    voters, model, known = view.authority.voters, view.quorum_spec.model, view.nodes.get(node)
    has_room = model != "disk_only" and (model not in TIE_BREAKER_MODELS or len(voters) < LIGHT_WITNESS_VOTER_COUNT)
    return bool(has_room and known and known.record.weight) and len(view.voters_up()) <= quorum_summary(view).needed


def _is_down_without(view: ClusterView, group: GroupSpec, node: int, wall_s: float) -> bool:
    members = view.resources_of.get(group.id, {}).values()
    if not members or any(spec.possible_owners and node not in spec.possible_owners for spec in members):
        return False
    for own in view.assigned_ids(group.id):
        now = view.assignments[own].record
        if (lacking := fencing_shortfall(view, own)) is not None:
            return lacking.node == node  # its admission shows that nothing runs there
        is_left = (
            now.phase in {"hold", "choose"}
            or requested_failover_reason(view.group_status(now), view.intent(own)) is not None
        )
        if (view.owner_is_up(now) and not is_left) or maintenance_reason(view, own, now.owner, wall_s) is not None:
            return False
    result = decide_group(PlacementState(view, wall_s), group, DecisionTime(wall_s))
    return not result.decisions and NO_AUTOSTART_REASON_CODES.isdisjoint(why.code for why in result.waits)

"""Decide which groups may be frozen instead of killed when a lease expires, and for how long.

See design §4, rule 15.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from quorate.core.authority.messages import GroupSuspendLimit, SentinelReport, SuspendLimits
from quorate.core.authority.step_context import peer_of
from quorate.core.fencing.required_proof import required_proof_level
from quorate.core.network.blocked_heartbeats import possibly_down_nodes
from quorate.core.placement.replicas import has_replica
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.observations import Observations
from quorate.model.base import replace

SELF_FENCING_OVERDUE_AFTER_S: Final = 2.0


def suspend_obstacle(view: ClusterView, group: str) -> str:
    """Return why a group must be killed when its node's lease expires, or "" if it may be frozen instead."""
    if not view.groups[group].record.suspend_timeout_s:
        return "suspend_timeout_s is 0"
    if (level := required_proof_level(view, group)) != "lease":
        return f"it requires the proof {level}"
    refusing = (spec for spec in view.resources_of.get(group, {}).values() if not spec.can_be_suspended)
    return next((f"the type of resource {spec.name} does not allow it" for spec in refusing), "")


def with_node_liveness(view: ClusterView, node: int, report: SentinelReport) -> Observations:
    """Return the observations with the nodes that `report` shows as frozen, unreachable or without a lease."""
    kept = frozenset((*report.peers_kept_running, *([node] if report.runs_without_lease else [])))
    others = frozenset(one.peer.node for one in report.heard if one.suspended and not one.silent) - kept
    groups = set(report.suspended or ())
    if groups:  # a node also freezes its standby replicas
        groups = {group for group, known in view.assignments.items() if known.record.owner == node} & groups
    if others:
        owned = (group for group, known in view.assignments.items() if known.record.owner in others)
        groups.update(group for group in owned if group in view.groups and not suspend_obstacle(view, group))
    suspended = others if report.suspended is None else others | {node}
    return replace(
        view.observed,
        suspended_nodes=suspended,
        lapsed_nodes=suspended | (_nodes_without_lease(view, node, report) - kept),
        kept_running_nodes=kept,
        silent_nodes=_unreachable_nodes(view, node, report),
        ending_nodes=_stuck_stopping_nodes(view, node, report),
        suspended_groups=frozenset(groups),
    )


class SuspendLimitTracker:
    """Tracks how long each group that this node owns or replicates may stay frozen after lease expiry."""

    def __init__(self, node: int, view: ClusterView) -> None:
        self._node, self._view = node, view
        self._limits: dict[str, GroupSuspendLimit] = {}
        self._incarnation: str | None = None

    @property
    def groups(self) -> Collection[str]:
        """The groups that have a limit. A deleted group keeps it until `update` gets that group."""
        return self._limits.keys()

    def update(self, touched: Collection[str], incarnation: str) -> tuple[SuspendLimits, ...]:
        """Recompute how long the `touched` groups may stay frozen. Return all groups' limits if any changed."""
        has_changed, self._incarnation = incarnation != self._incarnation, incarnation
        for group in {*self._view.groups, *self._limits} if has_changed else touched:
            limit = self._limit_of(group, incarnation)
            if limit != self._limits.pop(group, None):
                has_changed = True
            if limit is not None:
                self._limits[group] = limit
        return (SuspendLimits(tuple(sorted(self._limits.values()))),) if has_changed else ()

    def _limit_of(self, group: str, incarnation: str) -> GroupSuspendLimit | None:
        view = self._view
        known, assigned, members = view.groups.get(group), view.assignments.get(group), view.resources_of.get(group)
        if known is None or assigned is None or not members:
            return None
        is_owner = (assigned.record.owner, assigned.record.incarnation) == (self._node, incarnation)
        if not is_owner and not any(
            one.is_replicated and has_replica(view, one, self._node) for one in members.values()
        ):
            return None
        return GroupSuspendLimit(
            group, 0.0 if suspend_obstacle(view, group) else known.record.suspend_timeout_s, tuple(sorted(members))
        )


# Detect from heartbeats which nodes' member records are stale. Safety does not depend on this module. A member record
# says *up* until a coordinator has declared the node down. After a power loss of all nodes, or at the rate limit for
# declaring nodes down, that takes a while, and the node's last status still shows its groups as online.
def _nodes_without_lease(view: ClusterView, node: int, report: SentinelReport) -> set[int]:
    """Return the nodes that etcd records as up, but that have no lease according to the heartbeats in `report`."""
    up = {number: known.record for number, known in view.authority.up().items()}
    has_restarted = node in up and up[node].incarnation != report.incarnation
    has_lapsed = bool(report.lapsed_at) and report.lease_until <= report.now
    found = {node} if has_restarted or has_lapsed or report.is_ending else set()
    is_led = report.acting or any(one.acting and not one.silent for one in report.heard)
    for other, record in up.items():
        if other == node or (is_led and record.suspicion is None):
            continue  # the coordinator knows more than this node
        known = [one for one in report.heard if one.peer.node == other]
        if heard := [one for one in known if not one.silent]:
            is_gone = not any(one.up and one.peer == peer_of(record) for one in heard)
        elif record.keeps_running:
            continue  # its groups may still serve
        else:
            is_gone = other in possibly_down_nodes(view) or (
                not known and (has_restarted or record.suspicion is not None)
            )
        if is_gone:
            found.add(other)
    return found


def _stuck_stopping_nodes(view: ClusterView, node: int, report: SentinelReport) -> frozenset[int]:
    found = {node} if report.is_ending and report.now - report.lease_until >= SELF_FENCING_OVERDUE_AFTER_S else set()
    for one in report.heard:
        if one.up or one.silent or one.ended == one.peer.incarnation or one.peer.node in view.authority.joins:
            continue
        known = view.authority.members.get(one.peer.node)
        if known and peer_of(known.record) == one.peer and known.record.proof == "lease_over":
            found.add(one.peer.node)
    return frozenset(found)


def _unreachable_nodes(view: ClusterView, node: int, report: SentinelReport) -> frozenset[int]:
    heard = {one.peer for one in report.heard if not one.silent}
    return frozenset(other for other, known in view.authority.up().items() if peer_of(known.record) not in heard) - {
        node
    }

"""Suggest the command that recovers a group which stays down until an operator acts (design §1, promise 6).

This module does not cover pending fencing, failed stops or suspended failover. The status reports those separately.
"""

from __future__ import annotations

import math
import shlex
from typing import Final

from quorate.core.explain.remedies import step_to_end_maintenance, steps_to_make_nodes_eligible
from quorate.core.explain.replica_remedies import initial_data_remedies, missing_replica_remedies
from quorate.core.failover.failover_limits import failover_backoff_s, requested_failover_reason
from quorate.core.failover.initial_data import initial_data_wait_reason
from quorate.core.failover.on_hold import NO_AUTOSTART_REASON_CODES
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.messages.message import with_node_prefix
from quorate.model.resources.workload import Assignment, GroupSpec

OWNER_STATUS_TIMEOUT_S: Final = 20.0
NODE_DISABLED_REASON_CODES: Final = frozenset({"node_paused", "node_draining", "node_in_maintenance"})


def manual_recovery_steps(view: ClusterView, group: GroupSpec, wall_s: float) -> list[str]:
    """Return what an operator must do to bring a group back; empty if the cluster keeps retrying."""
    if (known := view.assignments.get(group.id)) is None:
        return []
    current, name = known.record, shlex.quote(group.name)
    if step := step_to_end_maintenance(view, group, current.owner, wall_s):
        return [step]
    if current.phase == "choose":
        return missing_replica_remedies(view, group, current)
    if current.phase == "hold" and any(reason.code in NO_AUTOSTART_REASON_CODES for reason in current.reasons):
        return [f"start it: quorate group start {name}"]
    if (
        view.owner_is_up(current)
        and view.group_status(current) is None
        and wall_s - current.at_s >= OWNER_STATUS_TIMEOUT_S
    ):
        owner = with_node_prefix(node_name(view, current.owner))
        return [f"{owner} does not react; see quorate status there, or reboot {owner}: systemctl reboot"]
    if (
        current.phase == "hold"
        or not view.owner_is_up(current)
        or requested_failover_reason(view.group_status(current), view.intent(group.id))
    ):
        placement = rank_nodes(view, group, "failover", without=frozenset({current.owner}))
        closed = [why for why in placement.against if why.code in NODE_DISABLED_REASON_CODES]
        if placement.best is None and closed:
            return steps_to_make_nodes_eligible(PlacementState(view, wall_s), group, closed[:1])
    if current.phase != "run" or not view.owner_is_up(current):
        return []
    if (why := initial_data_wait_reason(view, current)) is not None:
        return initial_data_remedies(view, group, why)
    if view.node_intent(current.owner).paused:
        return [f"resume its node: quorate node resume {shlex.quote(node_name(view, current.owner))}"]
    if not _stays_after_failure(view, group, current):
        return []
    others = rank_nodes(view, group, "move", without=frozenset({current.owner})).candidates
    if group.locked_from_moving or not others:
        return [f"fix the error, then start it: quorate group start {name}"]
    # Round robin, so that the same advice does not send the group back and forth between two nodes.
    following = min((one.node for one in others), key=lambda node: (node < current.owner, node))
    return [f"try another node: quorate group move {name} --to {shlex.quote(node_name(view, following))}"]


def _stays_after_failure(view: ClusterView, group: GroupSpec, current: Assignment) -> bool:
    status, members = view.group_status(current), view.resources_of.get(group.id, {})
    if status is None:
        return False
    is_forbidden = group.failover_threshold == 0 or failover_backoff_s(view, group) == math.inf
    return any(
        is_forbidden or members[own].restart_action != 2 or (one.retries and status.gives_up is None)
        for own, one in status.resources.items()
        if one.exhausted and one.state != "starting" and own in members and members[own].critical
    )

"""Describe the placement decision that is due for a group now, and what delays the decision or the group's start.

The descriptions call the same code as the real decisions (`failover.decide` and `StartOrder`), so the two cannot
disagree.
"""

from __future__ import annotations

from quorate.core.explain.placement_cause import explain_placement_cause
from quorate.core.failover.addresses import AddressHolders
from quorate.core.failover.decide import decide_group
from quorate.core.failover.decision import Decision, DecisionResult
from quorate.core.group_run.start_order import StartOrder
from quorate.core.placement.state import PlacementState
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import format_reason, node_name
from quorate.model.base import LocalValue
from quorate.model.resources.clones import instance_node, strip_instance_suffix
from quorate.model.resources.workload import GroupSpec, should_group_be_online
from quorate.model.text.formatting import format_time_span


class PendingDecisions(LocalValue):
    """The coordinator's upcoming decisions about one group, and what delays them, as human-readable sentences."""

    decision_sentences: tuple[str, ...] = ()
    """The decisions about the group that are due now. The coordinator, if there is one, writes them within moments."""
    waits: tuple[str, ...] = ()
    """The reasons why the group does not run on the right node or is not in its desired state."""


def describe_pending_decisions(
    placement_state: PlacementState, group: GroupSpec, decision_time: DecisionTime
) -> PendingDecisions:
    """Describe the decisions that the coordinator would make about `group` at `decision_time`, and any delays."""
    result = decide_group(
        placement_state, placement_state.view.groups[strip_instance_suffix(group.id)].record, decision_time
    )
    if node := instance_node(group.id):
        own = tuple(one for one in result.decisions if one.assignment.group == group.id)
        result = DecisionResult(own, tuple(why for why in result.waits if why.node == node))
    # The explanation of a group names the failover limit among the reasons why the group does not run.
    waits = [format_reason(placement_state.view, reason) for reason in result.waits if reason.code != "failover_limit"]
    start = describe_start_delay(placement_state.view, group, decision_time.wall_s)
    return PendingDecisions(
        tuple(describe_decision(placement_state.view, group, decision, decision_time) for decision in result.decisions),
        tuple(dict.fromkeys([*waits, *([start] if start else [])])),
    )


def describe_start_delay(view: ClusterView, group: GroupSpec, wall_s: float) -> str:
    """Describe why the group's start is waiting for other groups; empty if it is not waiting."""
    known = view.assignments.get(group.id)
    if known is None or known.record.phase != "run" or not should_group_be_online(view.intent(group.id)):
        return ""
    if (held := AddressHolders(view).obstacle(group.id)) is not None:
        return format_reason(view, held)
    status = view.group_status(known.record)
    if status is not None and any(f.state != "offline" for f in status.resources.values()):
        return ""  # nothing else delays a start that has begun
    wait = StartOrder(view, wall_s).wait_of(group)
    if wait is None:
        return ""
    maximum = f" (it waits at most {format_time_span(wait.until_s - wall_s)} more)" if wait.until_s is not None else ""
    return f"{format_reason(view, wait.reason)}{maximum}"


def describe_decision(view: ClusterView, group: GroupSpec, decision: Decision, decision_time: DecisionTime) -> str:
    """Describe a decision that the coordinator has not written to the store yet."""
    made = decision.assignment
    if is_clone_instance(made.group) or decision.removes:
        what = "start" if made.phase == "run" and not decision.removes else "end"
        return f"the instance on {node_name(view, made.owner)} will {what}"
    name = "the group" if made.group == group.id else f"group {view.groups[made.group].record.name}"
    owner = node_name(view, made.owner)
    why = "" if made.cause == "created" else f", {explain_placement_cause(view, made, decision_time.when).clause}"
    match made.phase:
        case "stop":
            return f"{name} will move from {owner} to {node_name(view, made.to)}{why}"
        case "hold":
            return f"{name} will be put on hold{why}"
        case "choose":
            return f"{name} will run where the replica with the most changes is{why}"
        case "run":
            return f"{name} will run on {owner}{why}"

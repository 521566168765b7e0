"""Explain why and when a group was placed on its current node.

The reasons were recorded when the group was placed. They may no longer apply, so they are reported in the past tense.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import MAX_CLOCK_SKEW_S
from quorate.core.view.reasons import describe_assignment_cause, format_past_reason, node_name
from quorate.model.base import LocalValue
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.workload import Assignment, Reason

_LOSSES: Final = {"released": "was stopped", "evicted": "was evicted", "replaced": "restarted or lost its lease"}
"""How to describe the loss of a node, by the kind of evidence that it stopped. The default is "failed"."""
_DEPARTURES: Final = {
    "node_draining": "was drained",
    "node_stopping": "was stopped",
    "node_evicted_soon": "was evicted",
}
_UNINFORMATIVE: Final = frozenset({"by_number", "named_by_request", "owner_returned", "excluded_this_round"})


class PlacementCause(LocalValue):
    """Why a group is on its current node."""

    clause: str
    """A clause that can follow "web runs on n1, ", such as "because n2 failed at 22:07". Empty if nothing is known."""
    error: str
    """The error that drove the group from its previous node; empty if there was none."""
    reasons: tuple[Reason, ...]
    """The other reasons in the group's assignment record, which `clause` does not cover."""


def explain_placement_cause(view: ClusterView, current: Assignment, when: Callable[[float], str]) -> PlacementCause:
    """Return why the group was assigned to its current node. `when` formats a wall-clock time."""
    reasons = tuple(reason for reason in dict.fromkeys(current.reasons) if reason.code not in _UNINFORMATIVE)
    plain = f"because {describe_assignment_cause(current.cause)}" if current.cause else ""
    if current.cause == "created":
        plain = f"where it was created{when(current.at_s)}"
    if current.cause == "copy_begun":
        plain = f"where it was started as an instance{when(current.at_s)}"
    if not reasons:
        return PlacementCause(plain, "", ())
    first = reasons[0]
    if first.code in {"resource_failed_for_good", "cannot_come_online_here"} and current.cause == "resource_failed":
        node = current.owner if current.phase == "stop" else current.previous_owner
        verb = "failed" if first.code == "resource_failed_for_good" else "could not start"
        at = when(_failed_at_s(view, current, node, first.subject))
        clause = f"because resource {first.subject} {verb} on {node_name(view, node)}{at}"
        return PlacementCause(clause, first.detail, reasons[1:])
    if event := _describe_trigger(view, current, first, when):
        return PlacementCause(f"because {event}", "", reasons[1:])
    if current.cause == "created" and first.node == current.owner and current.phase == "run":
        return PlacementCause(f"because {format_past_reason(view, first)} when the group was created", "", reasons[1:])
    return PlacementCause(plain, "", reasons)


def _describe_trigger(view: ClusterView, current: Assignment, first: Reason, when: Callable[[float], str]) -> str:
    name = node_name(view, first.node)
    match current.cause, first.code:
        case "node_lost", "owner_lost":
            return f"{name} {_LOSSES.get(first.detail, 'failed')}{when(_lost_at_s(view, current, first.node))}"
        case "drained", code if code in _DEPARTURES:
            intent = view.node_intent(first.node)
            at_s = intent.requested_at_s if intent.drain or intent.stopping else 0.0
            return f"{name} {_DEPARTURES[code]}{when(_before(at_s, current))}"
        case "moved", "move_requested":
            what = "asked for that" if current.phase == "stop" else f"moved it there{when(current.at_s)}"
            return f"{first.subject or 'somebody'} {what}" + (f" (reason: {first.detail})" if first.detail else "")
        case "failback", "preferred_owner_back" | "drain_over":
            why = "after the drain" if first.code == "drain_over" else "to a preferred owner"
            return f"it returns {why}" if current.phase == "stop" else f"it returned {why}{when(current.at_s)}"
        case ("cannot_run" | "check_failed" | "preempted" | "followed" | "released" | "moved", _):
            return format_past_reason(view, first)
        case _:
            return ""


def describe_down_cause(view: ClusterView, member: MemberRecord, when: Callable[[float], str]) -> str:
    """Return why a node is down, such as "it failed at 22:07". That can be long before it was declared down."""
    failed_s = _incident_began_s(view, member.node, member.at_s) if member.proof != "released" else 0.0
    return f"it {_LOSSES.get(member.proof, 'failed')}{when(failed_s or _down_since_s(member))}"


def _down_since_s(member: MemberRecord) -> float:
    return member.at_s if member.proof == "released" else member.stopped_at_s or member.at_s


def _incident_began_s(view: ClusterView, node: int, at_s: float) -> float:
    """Return the Unix time at which `node` failed, from the incident that includes `at_s`; 0.0 if there is none."""
    for incident in (known.record for known in view.incidents.values()):
        ended_s = incident.began_s + incident.duration_ms / 1000 + MAX_CLOCK_SKEW_S
        if incident.cause == "node_lost" and node in incident.nodes and incident.began_s <= at_s <= ended_s:
            return incident.began_s
    return 0.0


def _lost_at_s(view: ClusterView, current: Assignment, node: int) -> float:
    """Return the Unix time at which `node` failed and so caused the placement `current`; 0.0 if unknown."""
    if began_s := _incident_began_s(view, node, current.at_s):
        return began_s
    member = view.authority.members.get(node)
    return (
        _before(_down_since_s(member.record), current) if member is not None and member.record.state == "down" else 0.0
    )


def _failed_at_s(view: ClusterView, current: Assignment, node: int, resource: str) -> float:
    known, members = view.facts.get((node, current.group)), view.resources_of.get(current.group, {})
    statuses = known.record.resources.items() if known is not None else ()
    return _before(
        next((f.failed_at_s for own, f in statuses if own in members and members[own].name == resource), 0), current
    )


def _before(at_s: float, current: Assignment) -> float:
    return at_s if at_s <= current.at_s else 0.0

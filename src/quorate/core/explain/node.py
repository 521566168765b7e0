"""Explain the state of a node, the groups on it, the groups that it cannot run, and the progress of its drain.

The reasons come from the same functions that the coordinator uses for its decisions. The explanation lists every group
once. For a group that the node owns, the explanation says why, and what will happen next. For any other group, the
explanation names the rule that excludes this node or prefers another node.
"""

from __future__ import annotations

from quorate.core.authority.step_context import attestation_of
from quorate.core.cluster_view import ClusterView
from quorate.core.decision_time import DecisionTime
from quorate.core.explain.pending_decision import next_decisions_of
from quorate.core.explain.remedies import steps_to_bring_node_up
from quorate.core.membership.quarantine import is_needed, quarantine
from quorate.core.membership.versions import incompatibility
from quorate.core.placement.choose import place
from quorate.core.placement.state import PlacementState
from quorate.core.reasons import cause_sentence, in_words, node_name, node_title, proof_sentence
from quorate.model.base import LocalValue
from quorate.model.resources.workload import Assignment, GroupSpec, wants_online
from quorate.model.shown_text import counted


class HostedGroup(LocalValue):
    """Explains why the node owns a group, and what will happen to the group next or what prevents a change."""

    group: str
    why: tuple[str, ...]
    next: tuple[str, ...]


class OtherGroup(LocalValue):
    """Explains why the node does not own a group: the node's rank as an owner (0: it cannot own the group), and why."""

    group: str
    rank: int
    why: str


class NodeExplanation(LocalValue):
    """Explains the state of one node and why groups run or do not run on it."""

    node: str
    why_so: tuple[str, ...]
    what_would_help: tuple[str, ...]
    hosts: tuple[HostedGroup, ...]
    elsewhere: tuple[OtherGroup, ...]
    leaving: tuple[str, ...]
    """Groups that still have to leave the node, each with what delays it; empty if no group has to leave."""


def explain_node(view: ClusterView, node: int, decision_time: DecisionTime) -> NodeExplanation:
    """Explain the state of the node with the number `node`. The node must exist."""
    placement_state = PlacementState(view, decision_time.wall_s)
    hosts: list[HostedGroup] = []
    elsewhere: list[OtherGroup] = []
    leaving: list[str] = []
    node_intent = view.node_intent(node)
    must_be_emptied = bool(node_intent.drain or node_intent.stopping or node_intent.eviction is not None)
    for spec in sorted((known.record for known in view.groups.values()), key=lambda group: group.name.casefold()):
        known = view.assignments.get(spec.id)
        if known is None or known.record.owner != node:
            elsewhere.append(_rank_as_owner(placement_state, spec, node))
            continue
        hosts.append(_hosted(placement_state, spec, known.record, decision_time))
        if must_be_emptied:
            leaving.append(f"group {spec.name}: {_leaving_delay(placement_state, spec, known.record, decision_time)}")
    why, remedies = _state(view, node, decision_time)
    return NodeExplanation(
        node_name(view, node), tuple(why), tuple(remedies), tuple(hosts), tuple(elsewhere), tuple(leaving)
    )


def _hosted(
    placement_state: PlacementState, spec: GroupSpec, now: Assignment, decision_time: DecisionTime
) -> HostedGroup:
    view, next_decisions = placement_state.view, next_decisions_of(placement_state, spec, decision_time)
    why = (cause_sentence(now.cause), *(in_words(view, reason) for reason in now.reasons))
    if now.phase == "hold":
        why = ("the group is on hold here, so none of its resources runs", *why)
    stop_sentence = (f"the group is stopping in order to move to {node_title(view, now.to)}",) if now.is_moving else ()
    return HostedGroup(spec.name, why, (*stop_sentence, *next_decisions.decision_sentences, *next_decisions.waits))


def _rank_as_owner(placement_state: PlacementState, spec: GroupSpec, node: int) -> OtherGroup:
    """Return the rank of the node among the nodes that could own the group."""
    found = place(placement_state, spec, "place")
    for rank, candidate in enumerate(found.candidates, 1):
        if candidate.node == node:
            return OtherGroup(spec.name, rank, in_words(placement_state.view, candidate.reason))
    against = next((reason for reason in found.against if reason.node == node), None)
    return OtherGroup(spec.name, 0, in_words(placement_state.view, against) if against is not None else "")


def _leaving_delay(
    placement_state: PlacementState, spec: GroupSpec, now: Assignment, decision_time: DecisionTime
) -> str:
    """Return what delays a group that has to leave the node."""
    view = placement_state.view
    if now.phase == "stop":
        fact = view.fact(now)
        members = view.resources_of.get(spec.id, {})
        up = [
            members[r].name
            for r, f in (fact.resources.items() if fact is not None else ())
            if r in members and f.state in {"online", "starting", "stopping", "unable_to_stop"}
        ]
        still = f" (not offline yet: {', '.join(sorted(up))})" if up else ""
        return f"is stopping in order to move to {node_title(view, now.to)}{still}"
    next_decisions = next_decisions_of(placement_state, spec, decision_time)
    if next_decisions.waits:
        return "cannot leave yet: " + "; ".join(next_decisions.waits)
    if next_decisions.decision_sentences:
        return next_decisions.decision_sentences[0]
    return (
        "the desired state of the group is offline"
        if not wants_online(view.intent(spec.id))
        else "the coordinator will move it next"
    )


def _state(view: ClusterView, node: int, decision_time: DecisionTime) -> tuple[list[str], list[str]]:
    """Return why the node is in its state, and what would change its state."""
    name, node_intent, member = node_name(view, node), view.node_intent(node), view.authority.members.get(node)
    sentences: list[str] = []
    remedies = (
        []
        if node in view.authority.up() or node_intent.eviction is not None
        else [*steps_to_bring_node_up(view, node, decision_time.wall_s)]
    )
    if member is None:
        sentences.append("the node has never been up")
    elif member.record.state != "up":
        sentences.append(f"the node is down: {proof_sentence(member.record.proof)}")
        attestation = member.record.attestation or attestation_of(member.record)
        if attestation is not None:
            sentences.append(
                f"{attestation.kind} by {attestation.by} at {attestation.at}"
                + (f": {attestation.reason}" if attestation.reason else "")
            )
    elif node in view.suspended_nodes:
        sentences.append("the node is suspended: it has no lease, and runs no resources until it gets one again")
    else:
        sentences.append("the node is up")
    if member is not None and member.record.state == "up" and (suspicion := member.record.suspicion) is not None:
        author = node_title(view, suspicion.author)
        if suspicion.must_leave:
            sentences.append(f"{author} has ordered the node to leave the cluster")
        else:
            sentences.append(f"the node is suspected: {author} does not hear it")
    join = view.authority.joins.get(node)
    if join is not None and (why := incompatibility(view, node, join.record.software)):
        sentences.append(f"the node asks for admission, but the cluster cannot admit it: {why}")
    if (
        node not in view.authority.up()
        and (node_quarantine := quarantine(view, node, decision_time.wall_s)) is not None
    ):
        sentences.append(
            f"the node is in quarantine, because it failed {counted(node_quarantine.failures, 'time')} within an hour"
        )
        if is_needed(view, node):
            sentences.append("the quorum needs the node, so the cluster admits it in spite of the quarantine")
    for holds, what in (
        (
            node_intent.eviction is not None,
            "the node is being evicted: its groups move away first, then the cluster removes the node",
        ),
        (node_intent.stopping, "the node is stopping: its groups move away first"),
        (bool(node_intent.drain), "a drain was requested: the groups leave the node, and it takes no new groups"),
        (
            node_intent.paused and not node_intent.drain,
            "the node is paused: it takes no new groups, but its present groups continue to run",
        ),
    ):
        if holds:
            sentences.append(what)
    if (node_intent.drain or node_intent.paused) and not node_intent.stopping and node_intent.eviction is None:
        remedies.append(f"let the node take groups again: quorate node resume {name}")
    if node_intent.maintenance is not None:
        why = f": {node_intent.maintenance.reason}" if node_intent.maintenance.reason else ""
        sentences.append(f"{node_intent.maintenance.author} has set the node to maintenance{why}")
    coordinator = view.authority.coordinator
    if coordinator is not None and coordinator.record.node == node:
        sentences.append("the node is the coordinator of the cluster")
    return sentences, remedies

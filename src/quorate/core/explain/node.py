"""Explain the state of a node, the progress of its drain, and why each group does or does not run on it.

For a group that the node owns, the explanation says why, and what will happen next. For any other group, it names the
rule that excludes this node or prefers another one. The explanations call the same functions as the real placement
decisions.
"""

from __future__ import annotations

from quorate.core.authority.step_context import power_off_attestation_of
from quorate.core.explain.keep_running import explain_kept_running, may_still_run
from quorate.core.explain.pending_decision import describe_pending_decisions
from quorate.core.explain.placement_cause import describe_down_cause, explain_placement_cause
from quorate.core.explain.remedies import steps_to_bring_node_up, steps_to_enable_move
from quorate.core.membership.admission_rules import is_quarantine_overridden
from quorate.core.membership.quarantine import quarantine_of
from quorate.core.membership.versions import incompatibility_reason
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import format_reason, node_name, proof_sentence
from quorate.model.base import LocalValue, replace
from quorate.model.resources.clones import instance_id
from quorate.model.resources.workload import Assignment, GroupSpec
from quorate.model.text.formatting import format_repeat_count, join_names


class HostedGroup(LocalValue):
    """A group that the explained node owns: why it is there, and what will happen to it next."""

    group: str
    why: tuple[str, ...]
    next: tuple[str, ...]


class NonHostedGroup(LocalValue):
    """A group that the explained node does not own: the node's rank as a candidate (0 if excluded), and why."""

    group: str
    rank: int
    why: str


class NodeExplanation(LocalValue):
    """A human-readable explanation of a node's state, and of why groups run or do not run on it."""

    node: str
    state_sentence: str
    """The state of the node with its cause, such as "n2 is down, because it failed at 22:07"."""
    why_so: tuple[str, ...]
    what_would_help: tuple[str, ...]
    hosts: tuple[HostedGroup, ...]
    elsewhere: tuple[NonHostedGroup, ...]
    leaving: tuple[str, ...]
    """Groups that still have to leave the node, each with what delays it; empty if no group has to leave."""


def explain_node(view: ClusterView, node: int, decision_time: DecisionTime) -> NodeExplanation:
    """Explain the state of the node with the number `node`. The node must exist."""
    placement_state = PlacementState(view, decision_time.wall_s)
    hosts: list[HostedGroup] = []
    elsewhere: list[NonHostedGroup] = []
    leaving: list[str] = []
    steps: list[str] = []
    node_intent = view.node_intent(node)
    must_be_emptied = bool(node_intent.drain or node_intent.stopping or node_intent.eviction is not None)
    for spec in sorted((known.record for known in view.groups.values()), key=lambda group: group.name.casefold()):
        known = view.assignments.get(spec.id)
        if known is None or known.record.owner != node:
            is_told = is_clone_instance(spec.id) or instance_id(spec.id, node) in view.groups
            if node not in placement_state.barred and not is_told:  # the state of a barred node is the only reason
                elsewhere.append(_rank_as_owner(placement_state, spec, node))
            continue
        hosted = _explain_hosted_group(placement_state, spec, known.record, decision_time)
        hosts.append(replace(hosted, next=()) if must_be_emptied else hosted)
        if must_be_emptied:
            leaving.append(f"{spec.name} {_leaving_delay(placement_state, spec, known.record, decision_time)}")
            steps += [] if is_clone_instance(spec.id) else steps_to_enable_move(placement_state, spec, node)
    why, remedies = _explain_node_state(view, node, decision_time)
    kept, kept_steps = explain_kept_running(view, node, decision_time.wall_s)
    sentence, *why = *why, *kept
    return NodeExplanation(
        node_name(view, node),
        sentence,
        tuple(why),
        tuple(dict.fromkeys([*kept_steps, *steps, *remedies])),
        tuple(hosts),
        tuple(elsewhere),
        tuple(leaving),
    )


def _explain_hosted_group(
    placement_state: PlacementState, spec: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> HostedGroup:
    view, next_decisions = placement_state.view, describe_pending_decisions(placement_state, spec, decision_time)
    why = (
        ()
        if current.phase == "stop"
        else (explain_placement_cause(view, current, decision_time.when).clause.partition(" ")[2],)
    )
    stop_sentence = (f"it is moving to {node_name(view, current.to)}",) if current.phase == "stop" else ()
    return HostedGroup(spec.name, why, (*stop_sentence, *next_decisions.decision_sentences, *next_decisions.waits))


def _rank_as_owner(placement_state: PlacementState, spec: GroupSpec, node: int) -> NonHostedGroup:
    found = rank_nodes(placement_state, spec, "place")
    for rank, candidate in enumerate(found.candidates, 1):
        if candidate.node == node:
            return NonHostedGroup(spec.name, rank, format_reason(placement_state.view, candidate.reason))
    against = next((reason for reason in found.against if reason.node == node), None)
    return NonHostedGroup(spec.name, 0, format_reason(placement_state.view, against) if against is not None else "")


def _leaving_delay(
    placement_state: PlacementState, spec: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> str:
    view = placement_state.view
    if current.phase == "stop":
        status = view.group_status(current)
        members = view.resources_of.get(spec.id, {})
        up = [
            members[r].name
            for r, f in (status.resources.items() if status is not None else ())
            if r in members and f.state in {"online", "starting", "stopping", "unable_to_stop"}
        ]
        still = f", but {join_names(sorted(up))} {'has' if len(up) == 1 else 'have'} not stopped yet" if up else ""
        return f"is moving to {node_name(view, current.to)}{still}"
    next_decisions = describe_pending_decisions(placement_state, spec, decision_time)
    own = placement_state.barred.get(current.owner)
    if waits := [wait for wait in next_decisions.waits if own is None or wait != format_reason(view, own)]:
        return "cannot leave yet: " + "; ".join(waits)
    return "; ".join(("leaves next", *next_decisions.decision_sentences[:1]))


def _explain_node_state(view: ClusterView, node: int, decision_time: DecisionTime) -> tuple[list[str], list[str]]:
    name, node_intent, member = node_name(view, node), view.node_intent(node), view.authority.members.get(node)
    sentences: list[str] = []
    remedies = (
        []
        if node in view.authority.up() or node_intent.eviction is not None
        else [*steps_to_bring_node_up(view, node, decision_time.wall_s)]
    )
    sentences.append(f"{name} {_state_text(view, node, decision_time)}")
    if member is not None and member.record.state != "up":
        if node in view.authority.joins:
            sentences.append(f"before that, {describe_down_cause(view, member.record, decision_time.when)}")
        sentences += [proof_sentence(member.record.proof)] if member.record.proof not in {"", "released"} else []
        attestation = member.record.attestation or power_off_attestation_of(member.record)
        if attestation is not None:
            sentences.append(
                f"{attestation.kind} by {attestation.by} at {attestation.at}"
                + (f": {attestation.reason}" if attestation.reason else "")
            )
    if member is not None and member.record.state == "up" and (suspicion := member.record.suspicion) is not None:
        author = node_name(view, suspicion.author)
        if suspicion.must_leave:
            sentences.append(f"{author} has ordered the node to leave the cluster")
        else:
            sentences.append(f"{author} does not hear it, and suspects that it has failed")
    join = view.authority.joins.get(node)
    if join is not None and (why := incompatibility_reason(view, node, join.record.software)):
        sentences.append(f"the node asks for admission, but the cluster cannot admit it: {why}")
    if (
        node not in view.authority.up()
        and (node_quarantine := quarantine_of(view, node, decision_time.wall_s)) is not None
    ):
        sentences.append(
            f"it is in quarantine, because it failed {format_repeat_count(node_quarantine.failures)} within an hour"
        )
        if is_quarantine_overridden(view, node, decision_time.wall_s):
            sentences.append(
                "the quorum or a group needs the node, so the cluster admits it in spite of the quarantine"
            )
    if node not in view.authority.up() or node in view.observed.suspended_nodes:
        sentences += ["it is being evicted"] if node_intent.eviction is not None else []
        sentences += ["it is also paused"] if node_intent.paused else []
    if (node_intent.drain or node_intent.paused) and not node_intent.stopping and node_intent.eviction is None:
        remedies.append(f"to let it take groups again: quorate node resume {name}")
    if node_intent.maintenance is not None and not node_intent.maintenance.has_ended(decision_time.wall_s):
        why = f": {node_intent.maintenance.reason}" if node_intent.maintenance.reason else ""
        sentences.append(f"{node_intent.maintenance.author} has set it to maintenance{why}")
        remedies.append(f"when the work is done: quorate node maintenance {name} --off")
    coordinator = view.authority.coordinator
    without_lease = view.observed.suspended_nodes | view.observed.kept_running_nodes
    if coordinator is not None and coordinator.record.node == node and node not in without_lease:
        sentences.append("it is the coordinator of the cluster")
    return sentences, remedies


def _state_text(view: ClusterView, node: int, decision_time: DecisionTime) -> str:
    intent, member = view.node_intent(node), view.authority.members.get(node)
    if node in view.authority.joins.keys() - view.authority.up().keys():
        is_kept_out = quarantine_of(view, node, decision_time.wall_s) is not None and not is_quarantine_overridden(
            view, node, decision_time.wall_s
        )
        return (
            "has started, but is not admitted" if is_kept_out else "is joining: it has started, but is not admitted yet"
        )
    if member is None:
        return "has never been up"
    if member.record.state != "up":
        return f"is down, because {describe_down_cause(view, member.record, decision_time.when)}"
    has_groups = any(known.record.owner == node for group, known in view.assignments.items() if group in view.groups)
    at = decision_time.when(intent.requested_at_s)
    for holds, text in (
        (
            node in view.observed.suspended_nodes,
            "is suspended: it has no lease, and runs no resources until it gets one again",
        ),
        (intent.eviction is not None, "is being evicted: its groups move away first, then the cluster removes it"),
        (intent.stopping, "is stopping: its groups move away first"),
        (bool(intent.drain) and has_groups, f"is draining, as requested{at}"),
        (bool(intent.drain), f"takes no groups, because it was drained{at}"),
        (intent.paused, f"takes no new groups, because it was paused{at}"),
        (member.record.suspicion is not None or may_still_run(view, node), "may have failed"),
        (
            intent.maintenance is not None and not intent.maintenance.has_ended(decision_time.wall_s),
            "is in maintenance, so the cluster leaves its groups alone",
        ),
    ):
        if holds:
            return text
    return "is up"

"""Explain why a group is on its node, why the group does not run, and what would help (design §1, promise 5).

The reasons come from the same functions that the coordinator uses for its decisions, so an explanation cannot differ
from what the coordinator does.
"""

from __future__ import annotations

from collections.abc import Mapping

from quorate.core.cluster_view import ClusterView
from quorate.core.decision_time import DecisionTime
from quorate.core.explain.health_check import check_words, step_to_correct_check
from quorate.core.explain.pending_decision import next_decisions_of
from quorate.core.explain.remedies import (
    end_of_maintenance,
    steps_to_accept_group,
    steps_to_get_coordinator,
)
from quorate.core.explain.replica_remedies import steps_to_first_data, steps_without_replicas
from quorate.core.explain.replicas import failing_replicas
from quorate.core.explain.resource import missing_providers, planned_restart
from quorate.core.failover.failback import failback_obstacles
from quorate.core.failover.first_data import waits_for_first_data
from quorate.core.failover.limit import failover_limit, reason_to_leave, recent_failovers
from quorate.core.failover.on_hold import BY_SETTING
from quorate.core.fencing.required_proof import missing_proof
from quorate.core.group_run.probation import on_probation
from quorate.core.missing_types import different_versions
from quorate.core.placement.choose import objection, place
from quorate.core.placement.state import PlacementState
from quorate.core.reasons import cause_sentence, in_words, node_name, node_title, proof_sentence, state_words
from quorate.core.suspend_limits import obstacle
from quorate.model.base import LocalValue
from quorate.model.messages.message import with_kind
from quorate.model.resources.workload import (
    Assignment,
    GroupFact,
    GroupSpec,
    Reason,
    ResourceFact,
    ResourceSpec,
    should_be_online,
    wants_online,
)
from quorate.model.shown_text import counted


class NodeRank(LocalValue):
    """Says how well a node can own the group: its rank (1 is the best; 0: it cannot own the group), and why."""

    node: int
    name: str
    owner: bool
    rank: int
    why: str
    reason: Reason | None
    """The rule that decides the rank, or excludes the node; None if no rule excludes it."""


class Explanation(LocalValue):
    """Explains in sentences why one group is on its node, and why it runs or does not run."""

    group: str
    owner: int
    owner_name: str
    running: bool
    """True if all resources of the group that should be online are online."""
    why_here: tuple[str, ...]
    why_not_running: tuple[str, ...]
    due_now: tuple[str, ...]
    """What the coordinator will decide about the group in its next step."""
    waits_for: tuple[str, ...]
    """What prevents the coordinator or the owner from bringing the group into its desired state."""
    what_would_help: tuple[str, ...]
    resource_steps: Mapping[str, tuple[str, ...]]
    """For each sentence in `why_not_running` about one resource: what would help this resource."""
    nodes: tuple[NodeRank, ...]

    def causes(self) -> tuple[str, ...]:
        """Return `why_not_running` without what only follows from the failure of a resource."""
        if not any(self.resource_steps.values()):
            return self.why_not_running
        return tuple(why for why in self.why_not_running if self.steps_against(why) or why not in self.resource_steps)

    def steps_against(self, why: str) -> tuple[str, ...]:
        """Return what would help against one sentence in `why_not_running`."""
        return self.resource_steps.get(why, self.what_would_help)


def explain_group(view: ClusterView, group_id: str, decision_time: DecisionTime) -> Explanation:
    """Explain the state of the group with the id `group_id` at `decision_time`. The group must exist."""
    group = view.groups[group_id].record
    known = view.assignments.get(group_id)
    assignment = known.record if known else None
    placement_state = PlacementState(view, decision_time.wall_s)
    resource_steps: dict[str, tuple[str, ...]] = {}
    obstacles, help_words = _obstacles(placement_state, group, assignment, resource_steps)
    next_decisions = next_decisions_of(placement_state, group, decision_time)
    owner = assignment.owner if assignment else 0
    maintenance_end = end_of_maintenance(view, group, owner, decision_time.wall_s) if obstacles else ""
    return Explanation(
        group=group.name,
        owner=owner,
        owner_name=node_name(view, assignment.owner) if assignment else "",
        running=not obstacles,
        why_here=_why_here(view, group, assignment),
        why_not_running=tuple(obstacles),
        due_now=next_decisions.decision_sentences,
        waits_for=next_decisions.waits,
        what_would_help=_without_repetition(maintenance_end, *help_words),
        resource_steps={why: _without_repetition(maintenance_end, *steps) for why, steps in resource_steps.items()},
        nodes=_nodes(placement_state, group, assignment),
    )


def _without_repetition(*steps: str) -> tuple[str, ...]:
    return tuple(dict.fromkeys(step for step in steps if step))


def _why_here(view: ClusterView, group: GroupSpec, assignment: Assignment | None) -> tuple[str, ...]:
    if assignment is None:
        return ()
    owner = node_title(view, assignment.owner)
    where = "on hold on" if assignment.phase == "hold" else "on"
    sentences = [f"the group is {where} {owner} because {cause_sentence(assignment.cause)}"]
    if assignment.phase == "stop":
        sentences.append(f"the group is moving to {node_title(view, assignment.to)}")
    sentences += [f"reason at that time: {in_words(view, reason)}" for reason in assignment.reasons]
    sentences += [f"no failback: {in_words(view, reason)}" for reason in failback_obstacles(view, group, assignment)]
    return tuple(dict.fromkeys(sentences))


def _suspension_sentence(view: ClusterView, group: GroupSpec) -> str:
    """Return what has become of a group whose owner has no lease."""
    if group.id in view.suspended_groups:
        return (
            "the group is suspended: it goes on when its node has a lease again; it is killed if another node takes it "
            f"over, or after {group.suspend_limit_s} s (suspend_limit_s)"
        )
    why = obstacle(view, group.id) or "it has reached its suspend_limit_s, or a part of it could not be frozen"
    return f"the group was killed, and starts again when its node has a lease: {why}"


def _obstacles(
    placement_state: PlacementState,
    group: GroupSpec,
    assignment: Assignment | None,
    resource_steps: dict[str, tuple[str, ...]],
) -> tuple[list[str], list[str]]:
    """Return what prevents the whole group from being online, and what would help.

    For each sentence about one resource, `resource_steps` gets what would help this resource.
    """
    view, name = placement_state.view, group.name
    intent = view.intent(group.id)
    members = view.resources_of.get(group.id, {})
    if not members:
        return ["the group has no resources"], [f"quorate resource create NAME --group {name!r} --type TYPE"]
    sentences: list[str] = []
    remedies: list[str] = []
    _explain_failed_stops(view, group, assignment, sentences, remedies, resource_steps)
    if not sentences and not wants_online(intent):
        return ["the desired state of the group is offline"], [f"quorate group start {name!r}"]
    for spec in members.values():
        for node, problem in failing_replicas(view, spec):
            sentences.append(
                f"the replica of resource {spec.name} on {node_title(view, node)} has a problem: {problem}"
            )
            remedies.append("correct the problem of the replica; its node checks again every second")
    if view.authority.coordinator is None:
        sentences.append("the cluster has no coordinator, so it cannot start or move groups")
        remedies.append(steps_to_get_coordinator(view, placement_state.wall_s))
    if assignment is None:
        _explain_placement(placement_state, group, sentences, remedies)
        return sentences, remedies
    if assignment.phase == "choose":
        sentences.append("nothing of the group runs until enough of its replicas have reported what they have")
        return sentences, steps_without_replicas(view, group, assignment)
    member = view.authority.members.get(assignment.owner)
    owner = node_name(view, assignment.owner)
    if member is None or member.record.state != "up":
        sentences.append(f"the owner, {with_kind(owner)}, is down")
        waits = missing_proof(view, group.id)
        if waits is None:
            _explain_placement(placement_state, group, sentences, remedies)
        else:
            sentences.append(
                f"the group requires the proof {waits.required_level!r} that it does not run on {with_kind(owner)} "
                f"any more"
            )
            sentences.append(f"the only proof for {with_kind(owner)} is: {proof_sentence(waits.proof)}")
            remedies.append(f"if {with_kind(owner)} is certainly off, confirm it: quorate node confirm-off {owner}")
            remedies.append(f"or start {with_kind(owner)} again: then the groups can run")
        return sentences, remedies
    if assignment.owner in view.lapsed_nodes:
        sentences.append(f"the owner, {with_kind(owner)}, has no lease")
        sentences.append(_suspension_sentence(view, group))
        return sentences, [*remedies, "repair the networks, or start the other nodes"]
    if member.record.suspicion is not None and not member.record.suspicion.must_leave:
        sentences.append(
            f"the owner, {with_kind(owner)}, is silent; other nodes take over its groups when its lease has expired"
        )
        remedies.append(f"if {with_kind(owner)} is certainly off, confirm it: quorate node confirm-off {owner}")
        if view.authority.expulsions_left == 0:
            sentences.append(
                "the cluster has declared too many nodes down, so failover is suspended until an operator resumes it"
            )
            remedies.append("find out why the nodes failed, then resume failover: quorate cluster resume-failover")
    if assignment.incarnation != member.record.incarnation:
        sentences.append(f"{with_kind(owner)} has restarted and has not got the group again yet")
        return sentences, remedies
    if assignment.phase == "stop":
        sentences.append(
            f"the group is stopping on {with_kind(owner)}, then it starts on {node_title(view, assignment.to)}"
        )
        return sentences, remedies
    if assignment.phase == "hold":
        return _explain_hold(view, group, assignment, sentences, remedies)
    if (waits_for_data := waits_for_first_data(view, assignment)) is not None:
        sentences.append(in_words(view, waits_for_data))
        remedies += steps_to_first_data(view, group, waits_for_data)
    fact = view.fact(assignment)
    movable = place(placement_state, group, "move", without=frozenset({assignment.owner})).best is not None
    for resource in members.values():
        state = fact.resources.get(resource.id) if fact is not None else None
        if state is not None and state.awaits_check:
            sentences.append(f"the health check of resource {resource.name} {check_words(resource, state)}")
            otherwise = step_to_correct_check(view, resource, state)
            remedies.append(f"wait until resource {resource.name} has started; {otherwise}")
        if should_be_online(resource, intent) and state is not None and state.state in {"online", "unable_to_stop"}:
            continue
        if state is not None and state.is_spare:
            continue
        sentence, steps = _explain_resource(view, group, resource, state, placement_state.wall_s, movable=movable)
        sentences.append(sentence)
        remedies += steps
        resource_steps[sentence] = steps
    if sentences and view.node_intent(assignment.owner).paused:
        sentences.append(f"{with_kind(owner)} is paused, so no resource starts there")
        remedies.append(f"quorate node resume {owner}" + (f", or quorate group move {name!r}" if movable else ""))
    remedies += _steps_for_unfit_owner(placement_state, group, assignment.owner) if sentences else []
    sentences += _explain_failover_limit(placement_state, group, assignment, fact, remedies, resource_steps)
    return sentences, remedies


def _steps_for_unfit_owner(placement_state: PlacementState, group: GroupSpec, owner: int) -> list[str]:
    """Return what would help if the owner lacks something that the group needs."""
    why = objection(placement_state, group, owner)
    if why is None or why.code not in {"unit_missing", "type_missing", "not_possible_owner"}:
        return []
    placement = place(placement_state, group, "place")
    return steps_to_accept_group(placement_state, group, placement.against if placement.best is None else [why])


def _explain_hold(
    view: ClusterView, group: GroupSpec, assignment: Assignment, sentences: list[str], remedies: list[str]
) -> tuple[list[str], list[str]]:
    """Explain why a group is on hold, and what would end the hold."""
    sentences.append(
        f"the group is on hold on {node_title(view, assignment.owner)}: the cluster does not start it on any node"
    )
    sentences += [in_words(view, reason) for reason in assignment.reasons if reason.code in BY_SETTING]
    if any(reason.code in BY_SETTING for reason in assignment.reasons):
        remedies.append(f"start the group: quorate group start {group.name!r}")
    else:
        remedies.append(
            "correct the reason for one node in the list; the group starts by itself when a node can take it"
        )
    return sentences, remedies


def _explain_failed_stops(
    view: ClusterView,
    group: GroupSpec,
    assignment: Assignment | None,
    sentences: list[str],
    remedies: list[str],
    resource_steps: dict[str, tuple[str, ...]],
) -> None:
    """Explain which resources do not stop, so that the group can neither move nor start again."""
    fact = view.fact(assignment) if assignment is not None else None
    for resource in view.resources_of.get(group.id, {}).values():
        state = fact.resources.get(resource.id) if fact is not None else None
        if state is not None and state.state == "unable_to_stop":
            sentence = (
                f"resource {resource.name} does not stop, so the group cannot move or start again: {state.detail}"
            )
            steps: tuple[str, ...] = (
                f"remove what prevents the stop of resource {resource.name}; the cluster tries again every few seconds",
            )
            if resource.type != "file_system":  # its ordinary stop has already killed every process that it can find
                steps += (
                    (
                        f"or kill its processes: quorate resource set {view.resource_name(resource)!r} "
                        "--stop-failure-action end"
                    ),
                )
            sentences.append(sentence)
            remedies += steps
            resource_steps[sentence] = steps


def _explain_resource(
    view: ClusterView,
    group: GroupSpec,
    resource: ResourceSpec,
    state: ResourceFact | None,
    wall_s: float,
    *,
    movable: bool,
) -> tuple[str, tuple[str, ...]]:
    """Return why a resource is not online, and what would help."""
    if not should_be_online(resource, view.intent(group.id)):
        return f"the desired state of resource {resource.name} is offline", (
            f"quorate resource start {view.resource_name(resource)!r}",
        )
    sentence = _resource_words(view, resource.name, resource.id, group.id, state)
    if state is None:
        return sentence, ()
    start = f"quorate group start {group.name!r}"
    steps: tuple[str, ...] = ()
    if state.flags.found and state.state == "cannot_anywhere":
        steps = (
            f"stop the program that already runs there, then start the group: {start}",
            (
                f"or let Quorate end it: quorate resource set {view.resource_name(resource)!r} "
                "--already-running-action restart"
            ),
        )
    elif state.state == "cannot_here":
        elsewhere = f", or try another node: quorate group move {group.name!r}" if movable else ""
        steps = (f"correct the node or the configuration of resource {resource.name}, then: {start}{elsewhere}",)
    elif state.exhausted and on_probation(view, resource):
        sentence += "; it is on probation (never online with its present configuration), so it causes no failover"
        elsewhere = f", or try another node: quorate group move {group.name!r}" if movable else ""
        steps = (f"correct the configuration of resource {resource.name}, then: {start}{elsewhere}",)
    elif state.restart_at_s:
        sentence += f"; it waits for {planned_restart(resource, state, wall_s)}"
        steps = (f"wait for the restart, or start resource {resource.name} now: {start}",)
    elif state.exhausted or state.state == "failed":
        steps = (f"correct the cause of the failure of resource {resource.name}, then: {start}",)
    if state.retry_at_s:
        sentence += f"; the next try is in {max(state.retry_at_s - wall_s, 0):.0f} s"
    if state.exhausted and not resource.critical:
        sentence += "; it is not critical, so the group runs without it"
    return sentence, steps


def _resource_words(view: ClusterView, name: str, resource: str, group: str, state: ResourceFact | None) -> str:
    if state is None:
        return f"the owner has not reported the state of resource {name} yet"
    words = f"resource {name} {state_words(state.state)}"
    if state.detail:
        words += f": {state.detail}"
    if state.restarts_made:
        words += f" (restarted {counted(state.restarts_made, 'time')})"
    missing = missing_providers(view, view.resources_of[group][resource], view.fact(view.assignments[group].record))
    if missing:
        words += f", waiting for resource {missing}"
    return words


def _explain_failover_limit(
    placement_state: PlacementState,
    group: GroupSpec,
    assignment: Assignment,
    fact: GroupFact | None,
    remedies: list[str],
    resource_steps: dict[str, tuple[str, ...]],
) -> list[str]:
    """If the owner has given up the group, explain why the group stays on the owner all the same."""
    view = placement_state.view
    if reason_to_leave(fact, view.intent(group.id)) is None:
        return []
    sentences: list[str] = []
    limit = failover_limit(view, group)
    recent = recent_failovers(view, group, assignment, DecisionTime(placement_state.wall_s))
    if len(recent) >= limit > 0 and set(recent) <= set(assignment.failed_starts):
        sentences.append(f"the group stays on its owner: it could not start in {counted(len(recent) + 1, 'attempt')}")
        resource_steps[sentences[-1]] = ()
        return sentences
    if len(recent) >= limit:
        sentences.append(
            f"the group stays on its owner: it failed over {counted(len(recent), 'time')} within "
            f"{group.failover_period_h} h, and the limit is {limit}"
        )
        return sentences
    owner = assignment.owner
    placement = place(placement_state, group, "failover", owner=owner, without=frozenset({owner}))
    if placement.best is None:
        sentences.append("no other node can take the group")
        against = [reason for reason in placement.against if reason.node != owner]
        sentences += [in_words(view, reason) for reason in against]
        remedies += steps_to_accept_group(placement_state, group, against)
    return sentences


def _explain_placement(
    placement_state: PlacementState, group: GroupSpec, sentences: list[str], remedies: list[str]
) -> None:
    view, placement = placement_state.view, place(placement_state, group, "place")
    if placement.best is not None:
        sentences.append(f"the group will start on {node_title(view, placement.best.node)}")
        return
    sentences.append("no node can own the group")
    sentences += [in_words(view, reason) for reason in placement.against]
    remedies += steps_to_accept_group(placement_state, group, placement.against)


def _nodes(placement_state: PlacementState, group: GroupSpec, assignment: Assignment | None) -> tuple[NodeRank, ...]:
    """Return, for every node, its rank as an owner of the group, or the reason why the node cannot own the group."""
    view, placement = placement_state.view, place(placement_state, group, "place")
    ranks = {candidate.node: (rank, candidate.reason) for rank, candidate in enumerate(placement.candidates, 1)}
    owner = assignment.owner if assignment else 0
    types = {spec.type for spec in view.resources_of.get(group.id, {}).values()}
    differing = [name for name in different_versions(view) if name in types]
    found: list[NodeRank] = []
    for node in sorted(view.nodes.keys() | view.authority.members.keys()):
        rank, reason = ranks.get(node, (0, objection(placement_state, group, node)))
        words = [in_words(view, reason)] if reason is not None else []
        versions = view.types[node].record.versions if node in view.types else {}
        words += [f"has version {versions[name]} of the resource type {name}" for name in differing if name in versions]
        found.append(NodeRank(node, node_name(view, node), node == owner, rank, "; ".join(words), reason))
    return tuple(found)

"""Explain why a group is on its node or does not run, and suggest remedies (design §1, promise 5).

The explanations call the same functions as the real placement decisions, so the two cannot disagree.
"""

from __future__ import annotations

import math
import shlex
from collections.abc import Mapping

from quorate.core.eligibility.checks import node_check_obstacle
from quorate.core.eligibility.missing_types import type_version_skew
from quorate.core.explain.clones import describe_instances, describe_kept_offline
from quorate.core.explain.commits import blocked_commits
from quorate.core.explain.health_check import describe_check_state, failing_check_remedy
from quorate.core.explain.keep_running import explain_kept_running, may_still_run
from quorate.core.explain.local_state import group_state_problems
from quorate.core.explain.pending_decision import describe_pending_decisions
from quorate.core.explain.placement_cause import PlacementCause, explain_placement_cause
from quorate.core.explain.remedies import (
    step_to_end_maintenance,
    steps_to_bring_node_up,
    steps_to_enable_move,
    steps_to_make_nodes_eligible,
    steps_to_restore_coordinator,
)
from quorate.core.explain.replica_remedies import initial_data_remedies, missing_replica_remedies
from quorate.core.explain.replicas import failing_replicas, replica_noun
from quorate.core.explain.resource import describe_next_restart, describe_offline_dependencies
from quorate.core.failover.decision import incarnation_of
from quorate.core.failover.failback import failback_obstacles
from quorate.core.failover.failover_limits import (
    failover_limit,
    next_failover_at_s,
    recent_failovers,
    requested_failover_reason,
)
from quorate.core.failover.initial_data import CREATING_DATA_MESSAGE, initial_data_wait_reason, is_creating_initial_data
from quorate.core.failover.lost_owner import decide_cold_start_wait
from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.failover.on_hold import NO_AUTOSTART_REASON_CODES
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.fencing.watchdog_proof import watchdog_wait_s
from quorate.core.group_run.probation import is_on_probation
from quorate.core.placement.choose import placement_violation, rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.timings.suspend_limits import suspend_obstacle
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import format_past_reason, format_reason, node_name, proof_sentence, resource_state_text
from quorate.model.base import LocalValue
from quorate.model.messages.message import with_node_prefix
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import (
    Assignment,
    GroupSpec,
    GroupStatus,
    Reason,
    ResourceSpec,
    ResourceStatus,
    should_be_online,
    should_group_be_online,
)
from quorate.model.text.formatting import format_repeat_count, format_time_span, pluralize

MAX_INSTANCES_EXPLAINED = 3


class NodeRank(LocalValue):
    """A node's rank as owner of the group (1 is the best; 0 if it cannot own the group), and the reason."""

    node: int
    name: str
    owner: bool
    rank: int
    why: str
    reason: Reason | None
    """The rule that decides the rank, or excludes the node; None if no rule excludes it."""


class GroupStateExplanation(LocalValue):
    """A human-readable explanation of why a group is on its node, and why it runs or does not run."""

    group: str
    owner: int
    owner_name: str
    running: bool
    """True if all resources of the group that should be online are online."""
    arrival: str
    """Why the group was placed on its node, as a clause that can follow "web runs on n1, ". Empty without a node."""
    equally_good: tuple[str, ...]
    """The other nodes that would be as good as the owner, if no node is better."""
    why_here: tuple[str, ...]
    why_not_running: tuple[str, ...]
    findings: tuple[str, ...]
    """Why the group does not run, the most important sentence first, without resources that merely wait."""
    due_now: tuple[str, ...]
    """What the coordinator will decide about the group in its next step."""
    waits_for: tuple[str, ...]
    """What prevents the coordinator or the owner from bringing the group into its desired state."""
    what_would_help: tuple[str, ...]
    resource_steps: Mapping[str, tuple[str, ...]]
    """The remedies for each sentence in `why_not_running` that is about a single resource."""
    nodes: tuple[NodeRank, ...]
    embedded_failures: tuple[str, ...] = ()
    """Failures that resources report about their components while they keep running."""

    def causes(self) -> tuple[str, ...]:
        """Return the root causes why the group does not run, omitting resources that only wait for a dependency."""
        if not any(self.resource_steps.values()):
            return self.why_not_running
        return tuple(why for why in self.why_not_running if self.remedies_for(why) or why not in self.resource_steps)

    def remedies_for(self, why: str) -> tuple[str, ...]:
        """Return the remedies for one sentence in `why_not_running`."""
        return self.resource_steps.get(why, self.what_would_help)


def explain_group(view: ClusterView, group_id: str, decision_time: DecisionTime) -> GroupStateExplanation:
    """Explain the state of the group with the id `group_id` at `decision_time`. The group must exist."""
    group = view.groups[group_id].record
    if group.is_cloned:
        return _explain_cloned_group(view, group, decision_time)
    known = view.assignments.get(group_id)
    assignment = known.record if known else None
    placement_state = PlacementState(view, decision_time.wall_s)
    resource_steps: dict[str, tuple[str, ...]] = {}
    parts: dict[str, tuple[str, ...]] = {}
    obstacles, remedies = _obstacles(placement_state, group, assignment, resource_steps, parts)
    if should_group_be_online(
        view.intent(group.id)
    ):  # last, because a standby is rarely the reason why a group is down
        _explain_replicas(view, group, assignment, obstacles, remedies, of_owner=False)
    next_decisions = describe_pending_decisions(placement_state, group, decision_time)
    owner = assignment.owner if assignment else 0
    # Ending a maintenance during a network outage could fence a node that still serves.
    is_cut_off = may_still_run(view, owner) or owner in view.observed.kept_running_nodes
    maintenance_end = (
        step_to_end_maintenance(view, group, owner, decision_time.wall_s) if obstacles and not is_cut_off else ""
    )
    arrival = (
        explain_placement_cause(view, assignment, decision_time.when) if assignment else PlacementCause("", "", ())
    )
    nodes = () if is_clone_instance(group.id) else _node_ranks(placement_state, group, assignment)
    best = [one for one in nodes if one.reason is not None and one.reason.code == "by_number"]
    if assignment is not None and not obstacles and next_decisions.waits:
        remedies = _steps_to_leave(placement_state, group, assignment)
    elif (
        assignment is not None
        and next_decisions.waits
        and not remedies
        and owner in view.nodes.keys() - view.authority.up().keys()
    ):
        remedies = [*steps_to_bring_node_up(view, owner, decision_time.wall_s)]
    local_state = list(group_state_problems(view, group))
    findings = (*(part for why in obstacles for part in parts.get(why, (why,))), *next_decisions.waits)
    return GroupStateExplanation(
        group=group.name,
        owner=owner,
        owner_name=node_name(view, assignment.owner) if assignment else "",
        running=not obstacles,
        arrival=arrival.clause,
        equally_good=tuple(sorted(one.name for one in best if not one.owner)) if any(one.owner for one in best) else (),
        why_here=(*_why_here(view, group, assignment, arrival, nodes), *(one.what for one in local_state))
        if assignment and not obstacles
        else (),
        why_not_running=tuple(obstacles),
        findings=_unique(*(findings or obstacles)) if obstacles else (),
        due_now=next_decisions.decision_sentences,
        waits_for=next_decisions.waits,
        what_would_help=_unique(maintenance_end, *remedies, *(one.remedy for one in local_state)),
        resource_steps={why: _unique(maintenance_end, *steps) for why, steps in resource_steps.items()},
        nodes=nodes,
        embedded_failures=_embedded_failures(view, group.id, owner),
    )


def _embedded_failures(view: ClusterView, group: str, owner: int) -> tuple[str, ...]:
    known, members = view.facts.get((owner, group)), view.resources_of.get(group, {})
    states = known.record.resources if known is not None and owner in view.authority.up() else {}
    return tuple(
        f"resource {members[own].name}: {state.flags.embedded}"
        for own, state in states.items()
        if state.flags.embedded and own in members
    )


def _explain_cloned_group(view: ClusterView, group: GroupSpec, decision_time: DecisionTime) -> GroupStateExplanation:
    found, state = describe_instances(view, group, decision_time.wall_s), PlacementState(view, decision_time.wall_s)
    lacking = [one for one in found.nodes if one.is_missing or not found.working]
    causes, steps = (
        [one.why or f"the instance on {node_name(view, one.node)} is starting" for one in lacking],
        list[str](),
    )
    if not view.resources_of.get(group.id) or not should_group_be_online(view.intent(group.id)):
        causes, steps = _obstacles(state, group, None, {}, {})
        lacking = []
    for one in lacking[:MAX_INSTANCES_EXPLAINED]:
        if one.copy:
            steps += explain_group(view, one.copy, decision_time).what_would_help
        else:
            steps += steps_to_make_nodes_eligible(state, group, [Reason(code="copy_absent", node=one.node)])
    if view.intent(group.id).stopped_on:
        steps.append(f"start the instances that are stopped: quorate group start {shlex.quote(group.name)}")
    next_decisions = describe_pending_decisions(state, group, decision_time)
    return GroupStateExplanation(
        group=group.name,
        owner=0,
        owner_name="",
        running=bool(found.working),
        arrival=found.location,
        equally_good=(),
        why_here=(),
        why_not_running=_unique(*causes),
        findings=_unique(*causes),
        due_now=next_decisions.decision_sentences,
        waits_for=next_decisions.waits,
        what_would_help=_unique(*steps),
        resource_steps={},
        nodes=(),
    )


def _unique(*steps: str) -> tuple[str, ...]:
    return tuple(dict.fromkeys(step for step in steps if step))


def _why_here(
    view: ClusterView, group: GroupSpec, assignment: Assignment, arrival: PlacementCause, nodes: tuple[NodeRank, ...]
) -> tuple[str, ...]:
    known = {one.reason for one in nodes if not one.owner} | {Reason(code="node_down", node=assignment.previous_owner)}
    earlier = "; ".join(format_past_reason(view, reason) for reason in arrival.reasons if reason not in known)
    return _unique(
        arrival.error and f"the error was: {arrival.error}",
        earlier and f"at that time, {earlier}",
        *(
            f"it does not go back: {format_reason(view, why)}"
            for why in failback_obstacles(view, group, assignment)[:1]
        ),
    )


def _steps_to_leave(placement_state: PlacementState, group: GroupSpec, assignment: Assignment) -> list[str]:
    intent = placement_state.view.node_intent(assignment.owner)
    must_leave = intent.drain or intent.stopping or intent.eviction is not None
    return steps_to_enable_move(placement_state, group, assignment.owner) if must_leave else []


def _suspension_sentence(view: ClusterView, group: GroupSpec) -> str:
    if group.id in view.observed.suspended_groups:
        return (
            "it resumes when its node has a lease again; it is killed if another node takes it over, or after "
            f"{group.suspend_timeout_s} s (suspend_timeout_s)"
        )
    why = (
        suspend_obstacle(view, group.id) or "it has reached its suspend_timeout_s, or a part of it could not be frozen"
    )
    return f"the group was killed, and starts again when its node has a lease: {why}"


def _obstacles(
    placement_state: PlacementState,
    group: GroupSpec,
    assignment: Assignment | None,
    resource_steps: dict[str, tuple[str, ...]],
    parts: dict[str, tuple[str, ...]],
) -> tuple[list[str], list[str]]:
    """Return the sentences that say why the group is not fully online, and the suggested remedies.

    Also fill two dicts, keyed by each sentence that is about a single resource. `resource_steps` receives the remedies
    for that sentence, and `parts` receives the separate causes that the sentence combines.
    """
    view, name = placement_state.view, group.name
    if not view.resources_of.get(group.id):
        return ["it has no resources"], [f"quorate resource create NAME --group {shlex.quote(name)} --type TYPE"]
    sentences: list[str] = []
    remedies: list[str] = []
    _explain_failed_stops(view, group, assignment, sentences, remedies, resource_steps)
    if not sentences and not should_group_be_online(view.intent(group.id)):
        return ["it was stopped, or has never been started"], [f"quorate group start {shlex.quote(name)}"]
    _explain_replicas(view, group, assignment, sentences, remedies, of_owner=True)
    if view.authority.coordinator is None:
        sentences.append("the cluster has no coordinator, so it cannot start or move groups")
        remedies.append(steps_to_restore_coordinator(view, placement_state.wall_s))
    if assignment is None:
        _explain_placement(placement_state, group, sentences, remedies)
        return sentences, remedies
    if assignment.phase == "choose":
        sentences.append("nothing of the group runs until enough of its replicas have reported what they have")
        return sentences, missing_replica_remedies(view, group, assignment)
    member = view.authority.members.get(assignment.owner)
    owner = node_name(view, assignment.owner)
    if member is None or member.record.state != "up":
        _explain_down_owner(placement_state, group, assignment, sentences, remedies)
        return sentences, remedies
    if assignment.owner in view.observed.lapsed_nodes:
        sentences.append(f"its node {owner} has no lease")
        sentences.append(_suspension_sentence(view, group))
        if assignment.owner in view.observed.ending_nodes:
            remedies += steps_to_bring_node_up(view, assignment.owner, placement_state.wall_s)
        return sentences, [*remedies, "repair the networks, or start the other nodes"]
    _explain_owner_contact(placement_state, assignment.owner, sentences, remedies)
    if assignment.incarnation != member.record.incarnation:
        sentences.append(f"{owner} has restarted and has not got the group again yet")
        return sentences, remedies
    if assignment.phase == "stop":
        sentences.append(f"the group is stopping on {owner}, then it starts on {node_name(view, assignment.to)}")
        return sentences, remedies
    if assignment.phase == "hold":
        return _explain_hold(placement_state, group, assignment, sentences, remedies)
    _explain_resources(placement_state, group, assignment, sentences, remedies, resource_steps, parts)
    return sentences, remedies


def _explain_owner_contact(
    placement_state: PlacementState, node: int, sentences: list[str], remedies: list[str]
) -> None:
    view, wall_s = placement_state.view, placement_state.wall_s
    owner, suspicion = node_name(view, node), view.authority.members[node].record.suspicion
    kept, steps = explain_kept_running(view, node, wall_s)
    sentences += ["its node is unreachable", *kept] if may_still_run(view, node) else kept
    remedies += steps
    if suspicion is None or suspicion.must_leave:
        return
    if not kept:
        sentences.append(f"its node {owner} is unreachable; another node takes over when the lease has expired")
        remedies.append(f"if {owner} is certainly off, confirm it: quorate node confirm-off {owner}")
    if view.authority.expulsions_left == 0 and not is_keep_running_maintenance(view, wall_s):
        sentences.append(
            "the cluster has declared too many nodes down, so failover is suspended until an operator resumes it"
        )
        remedies.append("find out why the nodes failed, then resume failover: quorate cluster resume-failover")


def _explain_down_owner(
    placement_state: PlacementState, group: GroupSpec, assignment: Assignment, sentences: list[str], remedies: list[str]
) -> None:
    view, name = placement_state.view, group.name
    owner = node_name(view, assignment.owner)
    sentences.append(f"its node {owner} is down")
    waits = fencing_shortfall(view, group.id)
    delay = decide_cold_start_wait(placement_state, group, assignment, DecisionTime(placement_state.wall_s))
    if waits is None and delay is not None and delay.next_check_s is not None:
        left = format_time_span(delay.next_check_s - placement_state.wall_s)
        sentences.append(f"it waits up to {left}")
        remedies.append(f"start it now: quorate group start {shlex.quote(name)}")
        remedies += steps_to_bring_node_up(view, delay.waits[0].node, placement_state.wall_s)
    elif waits is None:
        _explain_placement(placement_state, group, sentences, remedies)
    else:
        sentences[-1] += f", and the group requires the proof {waits.required_proof_level!r} that it has stopped there"
        sentences.append(f"all that is known about {owner}: {proof_sentence(waits.proof)}")
        if wait_s := watchdog_wait_s(view, group.id):
            remedies.append(f"wait up to {format_time_span(wait_s)} for the watchdog timeout of {owner}")
            return
        remedies.append(f"if {owner} is certainly off, confirm it: quorate node confirm-off {owner}")
        is_ending = assignment.owner in view.observed.ending_nodes
        remedies.append(f"or reboot {owner}: systemctl reboot" if is_ending else f"or start {owner} again")


def _explain_resources(
    placement_state: PlacementState,
    group: GroupSpec,
    assignment: Assignment,
    sentences: list[str],
    remedies: list[str],
    resource_steps: dict[str, tuple[str, ...]],
    parts: dict[str, tuple[str, ...]],
) -> None:
    view, name = placement_state.view, group.name
    owner = node_name(view, assignment.owner)
    intent = view.intent(group.id)
    if (waits_for_data := initial_data_wait_reason(view, assignment)) is not None:
        sentences.append(format_reason(view, waits_for_data))
        remedies += initial_data_remedies(view, group, waits_for_data)
    status = view.group_status(assignment)
    movable = rank_nodes(placement_state, group, "move", without=frozenset({assignment.owner})).best is not None
    for resource in view.resources_of[group.id].values():
        state = status.resources.get(resource.id) if status is not None else None
        if state is not None and state.awaits_check:
            sentences.append(f"the health check of resource {resource.name} {describe_check_state(resource, state)}")
            otherwise = failing_check_remedy(view, resource, state)
            limit_s = resource.health_check_start_ms // 1000
            remedies.append(f"wait up to {limit_s} s until resource {resource.name} has started; {otherwise}")
        if should_be_online(resource, intent) and state is not None and state.state in {"online", "unable_to_stop"}:
            continue
        if state is not None and state.is_spare:
            continue
        statements, steps = _explain_resource(view, group, resource, state, placement_state.wall_s, movable=movable)
        sentence = "; ".join(statements)
        sentences.append(sentence)
        remedies += steps
        resource_steps[sentence] = steps
        is_idle = not steps and (state is None or (state.state == "offline" and not state.detail))
        parts[sentence] = () if is_idle else statements
    if sentences and view.node_intent(assignment.owner).paused:
        sentences.append(f"{owner} is paused, so no resource starts there")
        remedies.append(
            f"quorate node resume {owner}" + (f", or quorate group move {shlex.quote(name)}" if movable else "")
        )
    remedies += _steps_for_unfit_owner(placement_state, group, assignment.owner) if sentences else []
    sentences += _explain_failover_limit(placement_state, group, assignment, status, remedies, resource_steps)


def _explain_replicas(
    view: ClusterView,
    group: GroupSpec,
    assignment: Assignment | None,
    sentences: list[str],
    remedies: list[str],
    *,
    of_owner: bool,
) -> None:
    for spec in view.resources_of.get(group.id, {}).values():
        if of_owner and (waiting := blocked_commits(view, spec)) is not None:
            sentences.append(f"its commits wait: {waiting.why}")
            remedies += waiting.steps
        for node, problem in failing_replicas(view, spec):
            if of_owner == (assignment is not None and node == assignment.owner):
                name, role = node_name(view, node), replica_noun(view, spec, node)
                sentences.append(f"the {role} of resource {spec.name} on {name} has a problem: {problem}")
                remedies.append(f"correct the problem of the {role}; its node checks again every second")


def _steps_for_unfit_owner(placement_state: PlacementState, group: GroupSpec, owner: int) -> list[str]:
    why = placement_violation(placement_state, group, owner)
    if why is None or why.code not in {"unit_missing", "type_missing", "not_possible_owner", "label_missing"}:
        return []
    placement = rank_nodes(placement_state, group, "place")
    return steps_to_make_nodes_eligible(placement_state, group, placement.against if placement.best is None else [why])


def _explain_hold(
    placement_state: PlacementState, group: GroupSpec, assignment: Assignment, sentences: list[str], remedies: list[str]
) -> tuple[list[str], list[str]]:
    if is_clone_instance(group.id):
        ends = [format_reason(placement_state.view, one) for one in assignment.reasons]
        return [*sentences, *ends], [*remedies, f"quorate group start {shlex.quote(group.name)}"]
    if settings := [
        format_reason(placement_state.view, one) for one in assignment.reasons if one.code in NO_AUTOSTART_REASON_CODES
    ]:
        return [*sentences, *settings], [*remedies, f"quorate group start {shlex.quote(group.name)}"]
    _explain_placement(placement_state, group, sentences, remedies)
    return sentences, remedies or ["nothing is needed: the group starts by itself when a node can take it"]


def _explain_failed_stops(
    view: ClusterView,
    group: GroupSpec,
    assignment: Assignment | None,
    sentences: list[str],
    remedies: list[str],
    resource_steps: dict[str, tuple[str, ...]],
) -> None:
    if assignment is None:
        return
    status, owner = view.group_status(assignment), shlex.quote(node_name(view, assignment.owner))
    for resource in view.resources_of.get(group.id, {}).values():
        state = status.resources.get(resource.id) if status is not None else None
        if state is not None and state.state == "unable_to_stop":
            sentence = (
                f"resource {resource.name} does not stop, so the group cannot move or start again: {state.detail}"
            )
            steps: tuple[str, ...] = (
                f"remove what prevents the stop of resource {resource.name}; the cluster tries again every few seconds",
            )
            own = shlex.quote(view.resource_name(resource))
            if state.flags.disk_hangs:
                steps += (f"or power off {owner}, and then run: quorate node confirm-off {owner}",)
            # The ordinary stop of a file system has already killed every process that it can find.
            elif resource.stop_failure_action == "hold" and resource.type != "file_system":
                steps += (f"or kill its processes: quorate resource set {own} --stop-failure-action end",)
            else:
                steps += (f"or reboot {with_node_prefix(owner)}: systemctl reboot",)
            sentences.append(sentence)
            remedies += steps
            resource_steps[sentence] = steps


def _explain_resource(
    view: ClusterView,
    group: GroupSpec,
    resource: ResourceSpec,
    state: ResourceStatus | None,
    wall_s: float,
    *,
    movable: bool,
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    own = shlex.quote(view.resource_name(view.resources[strip_instance_suffix(resource.id)].record))
    if not should_be_online(resource, view.intent(group.id)):
        return (f"resource {resource.name} is stopped on request",), (f"quorate resource start {own}",)
    if state is not None and (why := state.withdrawn) is not None:
        repair = f"repair what the check reports: quorate node check list {shlex.quote(why.subject)}"
        return (describe_kept_offline(view, resource.name, why),), (repair,) if state.awaits_node_check else ()
    if (state is None or state.state == "offline") and is_creating_initial_data(view, resource):
        return (f"resource {resource.name} is new, and {CREATING_DATA_MESSAGE}",), (
            "wait: it then starts by itself; if that takes over a minute, see the log of the resource",
        )
    statements, it = [_resource_text(view, resource.name, resource.id, group.id, state)], resource.name
    if state is None:
        return tuple(statements), ()
    start = f"quorate group start {shlex.quote(group.name)}"
    if not resource.critical:
        start = f"quorate resource start {own}"
    steps: tuple[str, ...] = ()
    if state.flags.found and state.state == "cannot_anywhere":
        steps = (
            f"stop the program that already runs there, then start the group: {start}",
            f"or let Quorate stop it: quorate resource set {own} --already-running-action restart",
        )
    elif state.state == "cannot_here":
        elsewhere = f", or try another node: quorate group move {shlex.quote(group.name)}" if movable else ""
        steps = (f"fix the node or the settings of resource {resource.name}, then run: {start}{elsewhere}",)
    elif state.exhausted and is_on_probation(view, resource):
        statements.append(f"{it} is on probation: it has never worked with these settings, so they may be wrong")
        elsewhere = f", or try another node: quorate group move {shlex.quote(group.name)}" if movable else ""
        steps = (
            f"fix the error on the node or in the settings of resource {resource.name}, then run: {start}{elsewhere}",
        )
    elif state.restart_at_s:
        statements.append(f"{it} waits for {describe_next_restart(resource, state, wall_s)}")
        steps = (f"wait for the restart, or start resource {resource.name} now: {start}",)
    elif state.exhausted or state.state == "failed":
        steps = (f"fix the error of resource {resource.name}, then run: {start}",)
    if state.retry_at_s:
        statements.append(f"the next try to start {it} is in {format_time_span(state.retry_at_s - wall_s)}")
    if state.exhausted and not resource.critical:
        statements.append(f"{it} is not critical, so the group keeps running without it")
    return tuple(statements), steps


def _resource_text(view: ClusterView, name: str, resource: str, group: str, state: ResourceStatus | None) -> str:
    if state is None:
        return f"the owner has not reported the state of resource {name} yet"
    text = f"resource {name} {resource_state_text(state.state)}"
    if state.completed_restarts:
        text += f" after {pluralize(state.completed_restarts, 'restart')}"
    if detail := state.detail or (state.last_failure if state.restarts else ""):
        text += f": {detail.removesuffix('.')}"
    missing = describe_offline_dependencies(
        view, view.resources_of[group][resource], view.group_status(view.assignments[group].record)
    )
    if missing:
        text += f", waiting for resource {missing}"
    return text


def _explain_failover_limit(
    placement_state: PlacementState,
    group: GroupSpec,
    assignment: Assignment,
    status: GroupStatus | None,
    remedies: list[str],
    resource_steps: dict[str, tuple[str, ...]],
) -> list[str]:
    view = placement_state.view
    if requested_failover_reason(status, view.intent(group.id)) is None or is_clone_instance(group.id):
        return []
    sentences: list[str] = []
    limit = failover_limit(view, group)
    recent = recent_failovers(view, group, assignment, DecisionTime(placement_state.wall_s))
    owner = assignment.owner
    placement = rank_nodes(placement_state, group, "failover", owner=owner, without=frozenset({owner}))
    left_s = next_failover_at_s(view, group, assignment, DecisionTime(placement_state.wall_s)) - placement_state.wall_s
    if not limit:
        sentences.append("it does not move: its failover limit is 0")
    elif left_s > 0 and placement.best is not None:
        when = (
            f"it tries the next node in {format_time_span(left_s)}" if left_s < math.inf else "it does not move again"
        )
        if set(recent) <= set(assignment.failed_starts):
            sentences.append(f"{when}: it could not start in {pluralize(len(recent) + 1, 'attempt')}")
            resource_steps[sentences[-1]] = ()
        else:
            period = f" within {group.failover_period_h} h" if group.failover_period_h else ""
            sentences.append(
                f"{when}: it has failed over {format_repeat_count(len(recent))}{period}, and its limit is {limit}"
            )
    elif placement.best is None:
        sentences.append("no other node can take the group")
        against = [reason for reason in placement.against if reason.node != owner]
        sentences += [format_reason(view, reason) for reason in against]
        remedies += steps_to_make_nodes_eligible(placement_state, group, against)
    return sentences


def _explain_placement(
    placement_state: PlacementState, group: GroupSpec, sentences: list[str], remedies: list[str]
) -> None:
    view, placement = placement_state.view, rank_nodes(placement_state, group, "place")
    if placement.best is not None:
        sentences.append(f"the group will start on {node_name(view, placement.best.node)}")
        return
    sentences.append("no node can take it")
    sentences += [format_reason(view, reason) for reason in placement.against]
    remedies += steps_to_make_nodes_eligible(placement_state, group, placement.against)


def _node_ranks(
    placement_state: PlacementState, group: GroupSpec, assignment: Assignment | None
) -> tuple[NodeRank, ...]:
    view, placement = placement_state.view, rank_nodes(placement_state, group, "place")
    ranks = {candidate.node: (rank, candidate.reason) for rank, candidate in enumerate(placement.candidates, 1)}
    owner = assignment.owner if assignment else 0
    types = {spec.type for spec in view.resources_of.get(group.id, {}).values()}
    differing = [name for name in type_version_skew(view) if name in types]
    failures = {
        one.node: one
        for one in (assignment.no_failback_to if assignment else ())
        if one.code == "failed_there" and one.detail == incarnation_of(view, one.node)
    }
    found: list[NodeRank] = []
    for node in sorted(view.nodes.keys() | view.authority.members.keys()):
        rank, reason = ranks.get(node, (0, placement_violation(placement_state, group, node)))
        if rank and node != owner and reason is not None and reason.code == "by_number":
            reason = failures.get(node, reason)  # an earlier failure there makes the node a worse choice
        text = [format_reason(view, reason)] if reason is not None else []
        if rank and (failing := node_check_obstacle(view, group, node)) is not None and failing != reason:
            text.append(format_reason(view, failing))
        versions = view.types[node].record.versions if node in view.types else {}
        text += [f"has version {versions[name]} of the resource type {name}" for name in differing if name in versions]
        found.append(NodeRank(node, node_name(view, node), node == owner, rank, "; ".join(text), reason))
    return tuple(found)

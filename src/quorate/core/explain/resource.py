"""Explain why a resource is in its state, what it waits for, and what happens if it fails again."""

from __future__ import annotations

from quorate.core.cluster_view import ClusterView
from quorate.core.decision_time import DecisionTime
from quorate.core.explain.health_check import check_warnings, check_words, step_to_correct_check
from quorate.core.explain.pending_decision import start_wait
from quorate.core.failover.limit import failover_limit, recent_failovers
from quorate.core.group_run.probation import on_probation
from quorate.core.group_run.resource_maintenance import maintained
from quorate.core.group_run.restart_policy import retry_pause_s
from quorate.core.missing_types import different_versions
from quorate.core.reasons import node_name, node_title, state_words
from quorate.model.base import LocalValue
from quorate.model.maintenance import ResourceMaintenance
from quorate.model.messages.message import with_kind
from quorate.model.resources.resource_type import NEVER_MS
from quorate.model.resources.workload import (
    CHANGING_STATES,
    Assignment,
    GroupFact,
    ResourceFact,
    ResourceSpec,
    should_be_online,
)
from quorate.model.shown_text import counted


class ResourceExplanation(LocalValue):
    """Explains the state of one resource, in sentences."""

    resource: str
    group: str
    why_so: tuple[str, ...]
    waits_for: tuple[str, ...]
    if_it_fails: tuple[str, ...]
    failures: tuple[str, ...]
    what_would_help: tuple[str, ...]


def missing_providers(view: ClusterView, resource: ResourceSpec, fact: GroupFact | None) -> str:
    """Return the names of the resources that a resource depends on and that are not online, as text."""
    members = view.resources_of.get(resource.group, {})

    def is_online(entry: str) -> bool:
        known = fact.resources.get(entry) if fact is not None else None
        return known is not None and known.state == "online"

    missing = [part for part in resource.depends_on if not any(is_online(entry) for entry in part)]
    return " and ".join(" or ".join(members[e].name if e in members else e for e in part) for part in missing)


def explain_resource(view: ClusterView, resource: ResourceSpec, decision_time: DecisionTime) -> ResourceExplanation:
    """Explain why the resource is in its state, what it waits for, and what happens if it fails again."""
    known = view.assignments.get(resource.group)
    now = known.record if known is not None else None
    fact = view.fact(now) if now is not None else None
    state = fact.resources.get(resource.id) if fact is not None else None
    group = view.groups[resource.group].record.name if resource.group in view.groups else resource.group
    wanted = should_be_online(resource, view.intent(resource.group))
    remedies: list[str] = []
    why = _why(view, resource, group, now, state, remedies, wanted=wanted)
    maintenance = maintained(view, resource.group, decision_time.wall_s).get(resource.id)
    if maintenance is not None:
        why.append(_in_maintenance(maintenance, decision_time))
        remedies.append(f"when the work is done: quorate resource maintenance {view.resource_name(resource)!r} --off")
    if versions := different_versions(view).get(resource.type):
        why.append(f"the nodes have different versions of its type {resource.type}: {versions}")
        remedies.append(f"install the same version of the resource type {resource.type} on every node")
    return ResourceExplanation(
        resource.name,
        group,
        tuple(why),
        tuple(_waits(view, resource, now, fact, decision_time, remedies, wanted=wanted)),
        tuple(_if_it_fails(view, resource, state, decision_time)),
        tuple(_failures(view, resource)),
        tuple(dict.fromkeys(remedies)),
    )


def _why(
    view: ClusterView,
    resource: ResourceSpec,
    group: str,
    now: Assignment | None,
    state: ResourceFact | None,
    remedies: list[str],
    *,
    wanted: bool,
) -> list[str]:
    own = view.intent(resource.group).own_states.get(resource.id)
    asked = "requested for this resource" if own is not None else f"requested for the whole group {group}"
    sentences = [f"the desired state is {'online' if wanted else 'offline'}, {asked}"]
    if now is None:
        return [*sentences, f"group {group} has no owner"]
    owner = node_name(view, now.owner)
    if state is None:
        sentences.append(f"{with_kind(owner)} has not reported the state of the resource yet")
    else:
        detail = f": {state.detail}" if state.detail else ""
        sentences.append(f"on {with_kind(owner)}, the resource {state_words(state.working_state)}{detail}")
    if state is not None and (words := check_words(resource, state)):
        sentences.append(f"the health check {resource.health_check} {words}")
        remedies += (
            [step_to_correct_check(view, resource, state)]
            if state.awaits_check or check_warnings(view, resource, state)
            else []
        )
    if state is not None and state.state == "unable_to_stop":
        remedies.append(
            f"remove what prevents the stop of resource {resource.name}; the cluster tries again every few seconds"
        )
    if state is not None and state.flags.locked:
        sentences.append(f"the resource is locked, so its group cannot move or stop now: {state.flags.locked}")
    if state is not None and state.flags.found:
        sentences.append(f"the resource was already running before its start: {state.flags.found}")
    if state is not None and state.flags.embedded:
        sentences.append(f"something inside the resource failed: {state.flags.embedded}")
    if not wanted:
        remedies.append(f"quorate resource start {view.resource_name(resource)!r}")
    return sentences


def _in_maintenance(maintenance: ResourceMaintenance, decision_time: DecisionTime) -> str:
    ends = f" for {maintenance.until_s - decision_time.wall_s:.0f} s more" if maintenance.until_s else ""
    return (
        f"the resource is in maintenance{ends}, set by {maintenance.author}: {maintenance.reason}; until it ends, "
        f"or until the "
        "group leaves this node, failed health checks have no effect"
    )


def _waits(
    view: ClusterView,
    resource: ResourceSpec,
    now: Assignment | None,
    fact: GroupFact | None,
    decision_time: DecisionTime,
    remedies: list[str],
    *,
    wanted: bool,
) -> list[str]:
    """Return what prevents the resource from reaching its desired state."""
    state = fact.resources.get(resource.id) if fact is not None else None
    if not wanted or (state is not None and (state.state == "online" or state.is_spare)) or now is None:
        return []
    sentences: list[str] = []
    owner = node_name(view, now.owner)
    if now.phase == "hold":
        sentences.append(f"the group is on hold on {with_kind(owner)}")
        remedies.append(f"find the reason: quorate explain group {view.groups[resource.group].record.name!r}")
    elif now.is_moving:
        sentences.append(f"the group moves from {with_kind(owner)} to {node_title(view, now.to)}")
    if state is not None and state.state in CHANGING_STATES:
        sentences.append(f"{with_kind(owner)} is starting or stopping the resource")
    missing = missing_providers(view, resource, fact)
    if missing:
        sentences.append(f"the resource depends on {missing}, which is not online yet")
    if view.node_intent(now.owner).paused:
        sentences.append(f"{with_kind(owner)} is paused, so no resource starts there")
        remedies.append(f"quorate node resume {owner}")
    start = start_wait(view, view.groups[resource.group].record, decision_time.wall_s)
    if start:
        sentences.append(start)
    if state is not None and state.restart_at_s:
        sentences.append(f"the delay before {planned_restart(resource, state, decision_time.wall_s)}")
    if state is not None and state.retry_at_s:
        sentences.append(
            f"the next try to start the resource, in {max(state.retry_at_s - decision_time.wall_s, 0):.0f} s"
        )
    if state is not None and state.exhausted:
        remedies.append(
            "correct the cause, then start it at once and reset its counts: "
            f"quorate resource start {view.resource_name(resource)!r}"
        )
    return sentences


def planned_restart(resource: ResourceSpec, state: ResourceFact, wall_s: float) -> str:
    """Return which restart of a failed resource is next, and when it is due."""
    left_s = max(state.restart_at_s - wall_s, 0)
    return f"restart {state.restarts} of {resource.restart_threshold}, which is due in {left_s:.0f} s"


def _if_it_fails(
    view: ClusterView, resource: ResourceSpec, state: ResourceFact | None, decision_time: DecisionTime
) -> list[str]:
    """Return what the restart policy of the resource does after the next failure."""
    sentences: list[str] = []
    spent = state.restarts if state is not None else 0
    left = max(resource.restart_threshold - spent, 0)
    period = f"within {resource.restart_period_ms / 1000:g} s" if resource.restart_period_ms else "in total"
    if resource.restart_action == 0:
        sentences.append("the cluster does not restart the resource (restart_action 0)")
    elif state is not None and state.exhausted:
        sentences.append("no restarts are left on this node")
    else:
        sentences.append(f"restarts left on this node: {left} of {resource.restart_threshold} {period}")
    if resource.restart_action == 2 and resource.critical:
        stays = _is_at_failover_limit(view, resource.group, decision_time)
        then = "stays, because it has reached its failover limit" if stays else "moves to another node"
        sentences.append(f"after that the group {then}")
    elif not resource.critical:
        sentences.append("the resource is not critical, so the group runs without it")
    elif resource.restart_action == 1:
        sentences.append("after that the resource stays failed on this node (restart_action 1)")
    if resource.restart_action and resource.retry_period_on_failure_ms != NEVER_MS:
        first_s, most_s = retry_pause_s(resource, 0), resource.retry_period_on_failure_ms / 1000
        pauses = f"after {first_s:g} s, doubling to {most_s:g} s" if first_s < most_s else f"every {most_s:g} s"
        sentences.append(f"while the resource stays failed, the cluster keeps trying: {pauses}")
    if on_probation(view, resource):
        sentences.append(
            "the resource is on probation, because it has never been online with its present configuration: "
            "it cannot cause a failover"
        )
    return sentences


def _is_at_failover_limit(view: ClusterView, group: str, decision_time: DecisionTime) -> bool:
    spec, now = view.groups.get(group), view.assignments.get(group)
    if spec is None or now is None:
        return False
    return len(recent_failovers(view, spec.record, now.record, decision_time)) >= failover_limit(view, spec.record)


def _failures(view: ClusterView, resource: ResourceSpec) -> list[str]:
    """Return the failures of the resource that each node has recorded."""
    sentences: list[str] = []
    for node, report in view.reports_about(resource.group):
        state = report.resources.get(resource.id)
        if state is None or not (state.failures or state.last_failure):
            continue
        if not state.failures:
            sentences.append(
                f"{node_title(view, node)}: no failures are counted; the last failure: {state.last_failure}"
            )
            continue
        cleared = report.clear_failures != view.intent(resource.group).clear_failures
        void = " (the counts have been reset since then)" if cleared else ""
        last = f", the last one: {state.last_failure}" if state.last_failure else ""
        sentences.append(f"{node_title(view, node)}: {counted(state.failures, 'failure')}{void}{last}")
    return sentences

"""Explain why a resource is in its state, what it waits for, and what happens if it fails again."""

from __future__ import annotations

import math
import shlex

from quorate.core.eligibility.missing_types import type_version_skew
from quorate.core.explain.clones import describe_kept_offline
from quorate.core.explain.health_check import describe_check_state, failing_check_remedy, health_check_warnings
from quorate.core.explain.keep_running import explain_kept_running
from quorate.core.explain.pending_decision import describe_start_delay
from quorate.core.failover.failover_limits import next_failover_at_s
from quorate.core.group_run.probation import known_good_digests
from quorate.core.group_run.resource_maintenance import resources_in_maintenance
from quorate.core.group_run.restart_policy import retry_backoff_s
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue
from quorate.model.resources.maintenance import ResourceMaintenance
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.resources.workload import Assignment, GroupStatus, ResourceSpec, ResourceStatus, should_be_online
from quorate.model.text.formatting import format_repeat_count, format_time_span, pluralize


class ResourceExplanation(LocalValue):
    """A human-readable explanation of one resource's state."""

    resource: str
    group: str
    detail: str
    """What the owner reports besides the state, such as the error of a failed resource."""
    why_so: tuple[str, ...]
    waits_for: tuple[str, ...]
    if_it_fails: tuple[str, ...]
    failures: tuple[str, ...]
    what_would_help: tuple[str, ...]


def describe_offline_dependencies(view: ClusterView, resource: ResourceSpec, status: GroupStatus | None) -> str:
    """Return the names of the resources that a resource depends on and that are not online, as text."""
    members = view.resources_of.get(resource.group, {})

    def is_online(entry: str) -> bool:
        known = status.resources.get(entry) if status is not None else None
        return known is not None and known.state == "online"

    missing = [part for part in resource.depends_on if not any(is_online(entry) for entry in part)]
    return " and ".join(" or ".join(members[e].name if e in members else e for e in part) for part in missing)


def explain_resource(view: ClusterView, resource: ResourceSpec, decision_time: DecisionTime) -> ResourceExplanation:
    """Explain why the resource is in its state, what it waits for, and what happens if it fails again."""
    known = view.assignments.get(resource.group)
    current = known.record if known is not None else None
    status = _last_report(view, current) if current is not None else None
    state = status.resources.get(resource.id) if status is not None else None
    group = view.groups[resource.group].record.name if resource.group in view.groups else resource.group
    wanted = should_be_online(resource, view.intent(resource.group))
    remedies: list[str] = []
    why = _explain_state(view, resource, group, current, state, remedies, wanted=wanted)
    kept, steps = explain_kept_running(view, current.owner if current else 0, decision_time.wall_s)
    why += kept
    remedies += steps
    maintenance = resources_in_maintenance(view, resource.group, decision_time.wall_s).get(resource.id)
    if maintenance is not None:
        why.append(_in_maintenance(maintenance, decision_time))
        remedies.append(
            f"when the work is done: quorate resource maintenance {shlex.quote(view.resource_name(resource))} --off"
        )
    if versions := type_version_skew(view).get(resource.type):
        why.append(f"the nodes have different versions of its type {resource.type}: {versions}")
        remedies.append(f"install the same version of the resource type {resource.type} on every node")
    return ResourceExplanation(
        resource.name,
        group,
        state.detail if state is not None else "",
        tuple(why),
        tuple(_describe_waits(view, resource, current, status, decision_time, remedies, wanted=wanted)),
        () if kept else tuple(_describe_restart_policy(view, resource, state, decision_time)),
        tuple(_describe_failures(view, resource, state.detail if state is not None else "")),
        tuple(dict.fromkeys(remedies)),
    )


def _last_report(view: ClusterView, current: Assignment) -> GroupStatus | None:
    known = view.facts.get((current.owner, current.group))
    is_valid = known is not None and known.record.incarnation == current.incarnation and view.owner_is_up(current)
    return known.record if known is not None and is_valid else None


def _explain_state(
    view: ClusterView,
    resource: ResourceSpec,
    group: str,
    current: Assignment | None,
    state: ResourceStatus | None,
    remedies: list[str],
    *,
    wanted: bool,
) -> list[str]:
    own = view.intent(resource.group).own_states.get(resource.id)
    sentences = [] if wanted else ["it is stopped on request" if own is not None else "its group is stopped"]
    if current is None:
        return [*sentences, "its group has no node"]
    if not view.owner_is_up(current):
        sentences.append(f"its group has lost its node {node_name(view, current.owner)}")
        remedies.append(f"see what the group waits for: quorate explain group {shlex.quote(group)}")
    elif current.owner in view.observed.lapsed_nodes:
        sentences.append("its node has no lease")
    elif state is None:
        sentences.append(f"{node_name(view, current.owner)} has not reported its state yet")
    elif state.state in {"cannot_here", "cannot_anywhere"}:
        sentences.append("it cannot run on " + ("this node" if state.state == "cannot_here" else "any node"))
    if state is not None and (words := describe_check_state(resource, state)):
        sentences.append(f"the health check {resource.health_check} {words}")
        remedies += (
            [failing_check_remedy(view, resource, state)]
            if state.awaits_check or health_check_warnings(view, resource, state)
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
    if state is not None and state.flags.waiting_properties:
        sentences.append(f"it still runs with the old value of: {', '.join(state.flags.waiting_properties)}")
        remedies.append(f"try the new values: quorate resource restart {shlex.quote(view.resource_name(resource))}")
    if state is not None and state.flags.embedded:
        sentences.append(f"something inside the resource failed: {state.flags.embedded}")
    if not wanted:
        remedies.append(
            f"quorate resource start {shlex.quote(view.resource_name(resource))}"
            if own is not None
            else f"quorate group start {shlex.quote(group)}"
        )
    return sentences


def _in_maintenance(maintenance: ResourceMaintenance, decision_time: DecisionTime) -> str:
    ends = f" for {maintenance.until_s - decision_time.wall_s:.0f} s more" if maintenance.until_s else ""
    return (
        f"the resource is in maintenance{ends}, set by {maintenance.author}: {maintenance.reason}; until it ends, "
        f"or until the "
        "group leaves this node, failed health checks have no effect"
    )


def _describe_waits(
    view: ClusterView,
    resource: ResourceSpec,
    current: Assignment | None,
    status: GroupStatus | None,
    decision_time: DecisionTime,
    remedies: list[str],
    *,
    wanted: bool,
) -> list[str]:
    state = status.resources.get(resource.id) if status is not None else None
    if current is not None and current.is_moving:
        return ["its group is moving" + (f" to {node_name(view, current.to)}" if current.to else "")]
    if not wanted or current is None or not view.owner_is_up(current):
        return []
    if state is not None and (state.state == "online" or state.is_spare):
        return []
    sentences: list[str] = []
    owner = node_name(view, current.owner)
    if current.phase == "hold":
        remedies.append(
            f"find the reason: quorate explain group {shlex.quote(view.groups[resource.group].record.name)}"
        )
        return ["its group is on hold"]
    if state is not None and state.withdrawn is not None:
        sentences.append(describe_kept_offline(view, resource.name, state.withdrawn))
    missing = describe_offline_dependencies(view, resource, status)
    if missing:
        sentences.append(f"it depends on {missing}, which is not online")
    if view.node_intent(current.owner).paused:
        sentences.append(f"{owner} is paused, so no resource starts there")
        remedies.append(f"quorate node resume {owner}")
    start = describe_start_delay(view, view.groups[resource.group].record, decision_time.wall_s)
    if start:
        sentences.append(f"its group cannot start: {start}")
    if state is not None and state.restart_at_s:
        sentences.append(f"it waits for {describe_next_restart(resource, state, decision_time.wall_s)}")
    if state is not None and state.retry_at_s:
        sentences.append(f"the next try is in {format_time_span(state.retry_at_s - decision_time.wall_s)}")
    if state is not None and state.exhausted:
        remedies.append(f"fix the error, then run: quorate resource start {shlex.quote(view.resource_name(resource))}")
    return sentences


def describe_next_restart(resource: ResourceSpec, state: ResourceStatus, wall_s: float) -> str:
    """Describe a failed resource's next restart, such as "restart 2 of 3", and when it is due."""
    left_s = max(state.restart_at_s - wall_s, 0)
    return f"restart {state.restarts} of {resource.restart_threshold}, which is due in {format_time_span(left_s)}"


def _describe_restart_policy(
    view: ClusterView, resource: ResourceSpec, state: ResourceStatus | None, decision_time: DecisionTime
) -> list[str]:
    sentences: list[str] = []
    spent = state.restarts if state is not None else 0
    left = max(resource.restart_threshold - spent, 0)
    period = f" within {format_time_span(resource.restart_period_ms / 1000)}" if resource.restart_period_ms else ""
    if resource.restart_action == 0:
        sentences.append("the cluster does not restart it, because its restart_action forbids that")
    elif (state is not None and state.exhausted) or not left:
        sentences.append("no restarts are left on this node")
    else:
        rest = f"; {left} of these restarts {'is' if left == 1 else 'are'} left" if spent else ""
        sentences.append(
            f"it is restarted on its node, at most {format_repeat_count(resource.restart_threshold)}{period}{rest}"
        )
    if not resource.critical:
        sentences.append("it is not critical, so the group keeps running without it")
    elif is_clone_instance(resource.id):
        sentences.append("after that, this instance has failed, and groups that need it move to another node")
    elif resource.restart_action == 2 and resource.id not in known_good_digests(view, resource.group):
        sentences.append("it is on probation: it has never worked, so it moves no group that serves without it")
    elif resource.restart_action == 2:
        sentences.append(_next_failover(view, resource.group, decision_time))
    elif resource.restart_action == 1:
        sentences.append("the group stays, because the restart_action of the resource allows no failover")
    if resource.restart_action and resource.retry_period_on_failure_ms != UINT32_MAX:
        first_s, max_s = retry_backoff_s(resource, 0), resource.retry_period_on_failure_ms / 1000
        first, maximum = format_time_span(first_s), format_time_span(max_s)
        pauses = f"after {first}, and in the end every {maximum}" if first_s < max_s else f"every {maximum}"
        sentences.append(f"while it is down, the cluster tries again {pauses}")
    return sentences


def _next_failover(view: ClusterView, group: str, time: DecisionTime) -> str:
    spec, current = view.groups.get(group), view.assignments.get(group)
    left_s = next_failover_at_s(view, spec.record, current.record, time) - time.wall_s if spec and current else 0.0
    if left_s == math.inf:
        return "the group stays, because it has reached its failover limit"
    if left_s > 0:
        return f"the group has reached its failover limit, so it moves in {format_time_span(left_s)} at the earliest"
    return "after that, the group moves to another node, if one can take it"


def _describe_failures(view: ClusterView, resource: ResourceSpec, shown_error: str) -> list[str]:
    sentences: list[str] = []
    current = view.assignments.get(resource.group)
    stay = " during its last stay" if current is not None and len(current.record.failovers) >= len(view.nodes) else ""
    for node, report in view.group_statuses(resource.group):
        state = report.resources.get(resource.id)
        if state is None or not (state.failures or state.last_failure):
            continue
        is_counted = state.failures and report.clear_failures == view.intent(resource.group).clear_failures
        count = pluralize(state.failures, "failure") + stay if is_counted else "earlier failures"
        error = ", with the same error" if state.last_failure == shown_error else f", last error: {state.last_failure}"
        sentences.append(f"{count} on {node_name(view, node)}{error if state.last_failure else ''}")
        shown_error = state.last_failure or shown_error
    return sentences

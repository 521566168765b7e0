"""Explains why a committed change failed to take effect, or is still pending."""

from __future__ import annotations

import shlex
from typing import Final

from quorate.control.execution import wait
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.context import Context
from quorate.control.execution.group_state import is_in_desired_state
from quorate.control.execution.lookup import parse_uint
from quorate.control.groups.replicas import replica_request_node, replica_request_problem
from quorate.control.queries.explain import decision_time_now
from quorate.core.drills import describe_drill_outcome
from quorate.core.explain.group import explain_group
from quorate.core.explain.remedies import steps_before_vote_removal, steps_to_make_nodes_eligible
from quorate.core.failover.replica_reports import replicated_resource
from quorate.core.membership.eviction_steps import unmovable_groups, vote_removal_obstacle
from quorate.core.membership.versions import reported_software
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import MAX_CLOCK_SKEW_S
from quorate.core.view.reasons import format_reason, node_name
from quorate.model import keys
from quorate.model.messages.message import with_node_prefix
from quorate.model.problems import Problem, build_capped_problems, error, warning
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import CORE_GROUP_ID, should_be_online, should_group_be_online

MAX_REPORTED_REASONS: Final = 3


def failure_reasons(context: Context, done: ChangeResult, began_s: float) -> tuple[Problem, ...]:
    """Return the reasons why a change did not take effect. `began_s` is the time of the request."""
    view = context.view
    if (drill := view.drills.get(done.id)) is not None:
        return (error("drill_not_done", where=done.name, result=describe_drill_outcome(drill.record)),)
    if changed := [one for one in done.objects if one.key.startswith(keys.INTENT_GROUP)]:  # by a configuration file
        groups = (ChangeResult(id=one.key.removeprefix(keys.INTENT_GROUP), name=one.name) for one in changed)
        failed = (one for one in groups if wait.until_desired_state(view, one.id)(view) == "failed")
        return tuple(problem for one in failed for problem in failure_reasons(context, one, began_s))
    node = parse_uint(done.id)
    if node is not None:
        return _node_failure_reasons(context, done, node)
    group = _group_of(view, done)
    if group not in view.groups:
        return (error("deleted_meanwhile", name=done.name),)
    if replica_request_node(view, done):
        return (replica_request_problem(view, done, context.wall_time_s()),)
    found = explain_group(view, group, decision_time_now(context))
    if found.running and (is_clone_instance(group) or view.groups[group].record.is_cloned):
        reason = "; ".join(found.findings[:MAX_REPORTED_REASONS] or found.waits_for) or "other nodes have the instances"
        return (error("instance_unchanged", where=done.name, name=done.name, reason=reason, group=found.group),)
    if not found.why_not_running or _is_running(view, group) or _has_just_started_elsewhere(view, group):
        return (_wrong_node_problem(view, group, began_s),)
    name, details = found.group, _explain_command(found.group)

    def problem(why: str) -> Problem:
        steps = "; ".join(found.remedies_for(why)) or details
        return error("group_does_not_run", where=name, group=name, reason=why, steps=steps)

    return tuple(build_capped_problems(found.causes(), problem))


def pending_reasons(context: Context, done: ChangeResult) -> tuple[Problem, ...]:
    """Explain why the groups that a change affects are not ready yet. Return at most one warning for each."""
    view = context.view
    if (node := parse_uint(done.id)) is not None:
        groups = wait.interrupted_by_drain(view, node)[:MAX_REPORTED_REASONS]
        return tuple(one for own in groups for one in pending_reasons(context, ChangeResult(id=own, name="")))
    group = _group_of(view, done)
    if group not in view.groups or not should_group_be_online(view.intent(group)):
        return ()
    if replica_request_node(view, done):
        return (replica_request_problem(view, done, context.wall_time_s()),)
    found = explain_group(view, group, decision_time_now(context))
    reason = "; ".join(
        (found.waits_for if found.running or _is_running(view, group) else found.findings)[:MAX_REPORTED_REASONS]
    )
    steps = "; ".join(found.what_would_help) or _explain_command(found.group)
    return (
        (warning("group_not_ready", where=found.group, group=found.group, reason=reason, steps=steps),)
        if reason
        else ()
    )


def _group_of(view: ClusterView, done: ChangeResult) -> str:
    resource = view.resources.get(done.id)
    group = resource.record.group if resource else done.id
    group = (
        group if group in view.groups else strip_instance_suffix(group)
    )  # the cloned group explains a missing instance
    return CORE_GROUP_ID if group == view.cluster_spec.id else group


def _is_running(view: ClusterView, group: str) -> bool:
    """Return True if this is a replicated group whose primary is online, as requested."""
    spec = replicated_resource(view, group)
    is_wanted = spec is not None and should_be_online(spec, view.intent(group))
    return is_wanted and is_in_desired_state(view, group)


def _has_just_started_elsewhere(view: ClusterView, group: str) -> bool:
    """Return True if a group has failed over, and nothing has failed on its new owner yet."""
    known = view.assignments.get(group)
    if known is None or known.record.cause not in {"resource_failed", "returned"}:
        return False
    if (status := view.group_status(known.record)) is None:  # a restart fails as soon as the group has another owner
        return view.owner_is_up(known.record)
    reports = status.resources.values()
    return all(one.state == "online" and not (one.awaits_check and one.flags.check is not None) for one in reports)


def _node_failure_reasons(context: Context, done: ChangeResult, node: int) -> tuple[Problem, ...]:
    view = context.view
    intent = view.node_intent(node)
    if node not in view.nodes:
        return (error("deleted_meanwhile", name=done.name),)
    if why := reported_software(view, node).upgrade_problem:
        return (error("node_not_upgraded", where=done.name, node=done.name, why=why),)
    if intent.eviction is None and not intent.drain:
        return (error("drain_cancelled", where=done.name, node=done.name),)
    found = [_unmovable_group_problem(view, group, node) for group in unmovable_groups(view, node)]
    failed = (own for own in wait.interrupted_by_drain(view, node) if wait.until_group_online(own)(view) == "failed")
    for group in (*filter(is_clone_instance, wait.groups_owned_by(view, node)), *failed):
        found += failure_reasons(context, ChangeResult(id=group, name=view.group_name(group)), 0.0)
    if intent.eviction and (obstacle := vote_removal_obstacle(view, node)):
        steps = steps_before_vote_removal(view, context.wall_time_s(), node)
        found.insert(0, error("node_keeps_vote", where=done.name, node=done.name, reason=obstacle, steps=steps))
    return tuple(found)


def _wrong_node_problem(view: ClusterView, group: str, began_s: float) -> Problem:
    spec, now = view.groups[group].record, view.assignments[group].record
    name, here = spec.name, node_name(view, now.owner)
    failures = dict[int, tuple[float, str]]()
    for (node, known_group), known in view.facts.items() if now.cause in {"resource_failed", "returned"} else ():
        if known_group != group or node == now.owner:
            continue
        for resource, status in known.record.resources.items():
            recent = node == now.previous_owner or status.failed_at_s >= began_s - MAX_CLOCK_SKEW_S
            if status.last_failure and recent and resource in view.resources:
                failure = status.failed_at_s, f"{view.resources[resource].record.name}: {status.last_failure}"
                failures[node] = max(failure, failures.get(node, failure))
    if failures:
        failed_nodes = sorted(failures, key=failures.__getitem__)  # the first one is the target node
        tried = " or on ".join(
            f"{with_node_prefix(node_name(view, node))} ({failures[node][1]})" for node in failed_nodes
        )
        target = node_name(view, failed_nodes[0])
        return error("group_failed_on_target", where=name, group=name, tried=tried, target=target, node=here)
    if now.reasons:
        why = format_reason(view, now.reasons[-1])
        return error("group_move_prevented", where=name, group=name, reason=why, node=here)
    return error("group_not_moved", where=name, group=name, node=here)


def _unmovable_group_problem(view: ClusterView, group: str, node: int) -> Problem:
    spec, placement_state = view.groups[group].record, PlacementState(view)
    found = [reason for reason in rank_nodes(placement_state, spec, "move").against if reason.node != node]
    against = "; ".join(format_reason(view, reason) for reason in found)
    steps = "; or ".join(steps_to_make_nodes_eligible(placement_state, spec, found)) or _explain_command(spec.name)
    return error(
        "group_cannot_leave", where=spec.name, group=spec.name, node=node_name(view, node), reasons=against, steps=steps
    )


def _explain_command(group: str) -> str:
    return f"quorate explain group {shlex.quote(group)}"

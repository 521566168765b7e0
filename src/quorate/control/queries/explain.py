"""Explain why a group, node or resource is in its current state, and suggest remedies.

`core.explain` finds the reasons. This module converts them to API responses, each with a one-sentence headline.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from quorate.control.execution.group_state import (
    get_group_assignment,
    resource_instance_to_show,
    state_of_group,
    state_of_resource,
)
from quorate.control.execution.lookup import (
    find_group,
    find_group_or_instance,
    find_instance_resource,
    find_node,
    find_or_refuse,
    parse_instance_name,
)
from quorate.control.execution.read_context import ReadContext, cache_freshness
from quorate.control.local_time import decision_time_at
from quorate.control.queries.objects import node_state, to_cloned_group_view, to_reason_views, to_replication_view
from quorate.core.explain.group import GroupStateExplanation, explain_group
from quorate.core.explain.keep_running import may_still_run
from quorate.core.explain.node import explain_node
from quorate.core.explain.resource import explain_resource
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import node_name
from quorate.model.resources.workload import GroupState
from quorate.model.text.formatting import join_names, pluralize, state_phrase
from quorate.schema.explanations import (
    CandidateNodeView,
    GroupExplanation,
    HostedGroupView,
    NodeExplanation,
    NonHostedGroupView,
    ResourceExplanation,
)

MAX_NAMES_IN_HEADLINE: Final = 4


def decision_time_now(context: ReadContext) -> DecisionTime:
    """Return the current time data for placement decisions, such as the local hour. Node uptimes are left out."""
    return decision_time_at(context.view, context.wall_time_s(), {})


def explain_group_view(context: ReadContext, name: str) -> GroupExplanation:
    """Explain why a group is on its node and, if it is not running, why not. Raises Refused for an unknown name."""
    instance = parse_instance_name(context.view, name)  # if the instance is not running, its group says why
    spec = find_group_or_instance(context.view, name, []) or (
        instance[0] if instance else find_or_refuse(find_group, context.view, name)
    )
    found = explain_group(context.view, spec.id, decision_time_now(context))
    state = state_of_group(context.view, spec.id)
    headline, earlier = _group_headline(context.view, spec.id, found, state)
    is_moving = (assignment := get_group_assignment(context.view, spec.id)) is not None and assignment.phase == "stop"
    findings = () if is_moving and len(found.why_not_running) == 1 else found.findings  # the headline covers the move
    return GroupExplanation(
        as_of=cache_freshness(context),
        group=found.group,
        headline=headline,
        state=state,
        owner=found.owner_name,
        running=found.running,
        why_here=(*earlier, *found.why_here),
        embedded_failures=found.embedded_failures,
        why_not_running=_not_in_headline(headline, (why for why in findings if why not in found.waits_for)),
        due_now=found.due_now,
        waits_for=_not_in_headline(headline, found.waits_for),
        what_would_help=found.what_would_help,
        nodes=tuple(
            CandidateNodeView(
                node=one.name,
                owner=one.owner,
                rank=one.rank,
                why=f"{one.name} is equally good" if one.name in found.equally_good else one.why,
                reason_data=to_reason_views(context.view, (one.reason,) if one.reason is not None else ()),
            )
            for one in found.nodes
        ),
        replication=to_replication_view(context.view, spec.id),
        instances=to_cloned_group_view(context.view, spec.id),
    )


def _group_headline(
    view: ClusterView, group: str, found: GroupStateExplanation, state: GroupState
) -> tuple[str, tuple[str, ...]]:
    name, owner, assignment = found.group, found.owner_name, get_group_assignment(view, group)
    arrival = f", {found.arrival}" if found.arrival else ""
    if found.running and view.groups[group].record.is_cloned:
        return f"{name} runs on {found.arrival}.", ()
    if found.running:
        verb = "is" if len(found.equally_good) == 1 else "are"
        equal = (
            f" {_names_or_count(found.equally_good, 'other node')} {verb} equally good." if found.equally_good else ""
        )
        return f"{name} runs on {owner}{arrival}.{equal}", ()
    cause = found.findings[0].removesuffix(".")
    if assignment is None or not view.owner_is_up(assignment):
        return f"{name} does not run, because {cause}.", ()
    if assignment.phase == "stop" and not any(found.resource_steps.values()):
        return f"{name} is moving from {owner} to {node_name(view, assignment.to)}{arrival}.", ()
    phrase = {
        "online": f"{_runs(view, assignment.owner)} on {owner}, but",
        "starting": f"is starting on {owner}:",
        "stopping": f"is stopping on {owner}:",
        "failed": f"is down on {owner}, because",
        "on_hold": "is on hold, because",
        "suspended": "is suspended, because",
        "offline": "does not run, because",
    }.get(state, f"{state_phrase(state)} on {owner}, because")
    if any(state_of_resource(view, spec) == "unable_to_stop" for spec in view.resources_of.get(group, {}).values()):
        phrase = f"is stuck on {owner}:"
    came = {"hold": "it was put on hold", "run": f"it came to {owner}"}.get(assignment.phase)
    is_told = (
        came
        and assignment.cause not in {"", "created", "copy_begun"}
        and (state != "offline" or assignment.cause != "moved")
    )
    return f"{name} {phrase} {cause}.", (f"{came} {found.arrival}",) if is_told else ()


def _runs(view: ClusterView, node: int) -> str:
    return "may still run" if may_still_run(view, node) else "runs"


def _names_or_count(names: Sequence[str], noun: str) -> str:
    return join_names(names) if len(names) <= MAX_NAMES_IN_HEADLINE else pluralize(len(names), noun)


def _not_in_headline(headline: str, sentences: Iterable[str]) -> tuple[str, ...]:
    return tuple(one for one in sentences if one.removesuffix(".") not in headline)


def explain_node_view(context: ReadContext, name: str) -> NodeExplanation:
    """Explain why a node is in its state. Raises Refused if there is no such node."""
    spec = find_or_refuse(find_node, context.view, name)
    view = context.view
    found = explain_node(view, spec.node, decision_time_now(context))
    states = {known.record.name: state_of_group(view, group) for group, known in view.groups.items()}
    online = [one.group for one in found.hosts if states[one.group] == "online"]
    is_idle = not found.hosts and spec.node in view.authority.up() and not view.node_intent(spec.node).drain
    runs = (
        f" It {_runs(view, spec.node)} {_names_or_count(online, 'group')}."
        if online
        else " It has no groups."
        if is_idle
        else ""
    )
    return NodeExplanation(
        as_of=cache_freshness(context),
        node=found.node,
        headline=f"{found.state_sentence}.{runs}",
        state=node_state(view, spec.node, context.wall_time_s()),
        why_so=found.why_so,
        what_would_help=found.what_would_help,
        leaving=found.leaving,
        awaits_fencing=may_still_run(view, spec.node),
        hosts=tuple(HostedGroupView(group=h.group, state=states[h.group], why=h.why, next=h.next) for h in found.hosts),
        elsewhere=tuple(NonHostedGroupView(group=e.group, rank=e.rank, why=e.why) for e in found.elsewhere),
    )


def explain_resource_view(context: ReadContext, name: str) -> ResourceExplanation:
    """Explain why a resource is in its state. Raises Refused if there is no such resource."""
    spec = resource_instance_to_show(context.view, find_or_refuse(find_instance_resource, context.view, name))
    found = explain_resource(context.view, spec, decision_time_now(context))
    state, assignment = state_of_resource(context.view, spec), get_group_assignment(context.view, spec.group)
    is_placed = assignment is not None and context.view.owner_is_up(assignment) and state != "offline"
    on = f" on {node_name(context.view, assignment.owner)}" if assignment is not None and is_placed else ""
    runs = _runs(context.view, assignment.owner if assignment else 0)
    headline = f"{found.resource} of group {found.group} {runs if state == 'online' else state_phrase(state)}{on}"
    if found.detail:
        headline += f": {found.detail.removesuffix('.')}"
    elif state != "online" and (causes := (*found.why_so, *found.waits_for)):
        headline += f"{', because' if state in {'offline', 'suspended'} else ':'} {causes[0].removesuffix('.')}"
    return ResourceExplanation(
        as_of=cache_freshness(context),
        resource=found.resource,
        group=found.group,
        headline=f"{headline}.",
        state=state,
        why_so=_not_in_headline(headline, found.why_so),
        waits_for=_not_in_headline(headline, found.waits_for),
        if_it_fails=found.if_it_fails,
        failures=found.failures,
        what_would_help=found.what_would_help,
    )

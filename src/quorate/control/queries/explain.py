"""Explain why a group, node or resource is in its state, and what would help (promise 5).

`core.explain` finds the reasons. `control.queries.explain` turns these reasons into answers of the API.
"""

from __future__ import annotations

from quorate.control.execution.context import Context
from quorate.control.execution.group_state import state_of, state_of_resource
from quorate.control.execution.lookup import find_group, find_node, find_resource, require
from quorate.control.execution.read_context import as_of
from quorate.control.local_time import decision_time_at
from quorate.control.queries.objects import node_state, view_reasons, view_replicas
from quorate.core.decision_time import DecisionTime
from quorate.core.explain.group import explain_group
from quorate.core.explain.node import explain_node
from quorate.core.explain.resource import explain_resource
from quorate.schema.explanations import (
    CandidateView,
    ElsewhereView,
    GroupExplanation,
    HostedView,
    NodeExplanation,
    ResourceExplanation,
)


def now(context: Context) -> DecisionTime:
    """Return the present time for decisions, as far as this node knows it."""
    return decision_time_at(context.view, context.wall_time_s(), {})


def explain_group_view(context: Context, name: str) -> GroupExplanation:
    """Explain why a group is on its node, and why it does not run. Raises Refused if there is no such group."""
    spec = require(find_group, context.view, name)
    found = explain_group(context.view, spec.id, now(context))
    return GroupExplanation(
        as_of=as_of(context),
        group=found.group,
        state=state_of(context.view, spec.id),
        owner=found.owner_name,
        running=found.running,
        why_here=found.why_here,
        why_not_running=found.why_not_running,
        due_now=found.due_now,
        waits_for=found.waits_for,
        what_would_help=found.what_would_help,
        nodes=tuple(
            CandidateView(
                node=one.name,
                owner=one.owner,
                rank=one.rank,
                why=one.why,
                reason_data=view_reasons(context.view, (one.reason,) if one.reason is not None else ()),
            )
            for one in found.nodes
        ),
        replication=view_replicas(context.view, spec.id),
    )


def explain_node_view(context: Context, name: str) -> NodeExplanation:
    """Explain why a node is in its state. Raises Refused if there is no such node."""
    spec = require(find_node, context.view, name)
    view = context.view
    found = explain_node(view, spec.node, now(context))
    states = {known.record.name: state_of(view, group) for group, known in view.groups.items()}
    return NodeExplanation(
        as_of=as_of(context),
        node=found.node,
        state=node_state(view, spec.node, context.wall_time_s()),
        why_so=found.why_so,
        what_would_help=found.what_would_help,
        leaving=found.leaving,
        hosts=tuple(HostedView(group=h.group, state=states[h.group], why=h.why, next=h.next) for h in found.hosts),
        elsewhere=tuple(ElsewhereView(group=e.group, rank=e.rank, why=e.why) for e in found.elsewhere),
    )


def explain_resource_view(context: Context, name: str) -> ResourceExplanation:
    """Explain why a resource is in its state. Raises Refused if there is no such resource."""
    spec = require(find_resource, context.view, name)
    found = explain_resource(context.view, spec, now(context))
    return ResourceExplanation(
        as_of=as_of(context),
        resource=found.resource,
        group=found.group,
        state=state_of_resource(context.view, spec),
        why_so=found.why_so,
        waits_for=found.waits_for,
        if_it_fails=found.if_it_fails,
        failures=found.failures,
        what_would_help=found.what_would_help,
    )

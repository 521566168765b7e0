"""Commands that start, stop and list failover drills, which inject a failure on purpose.

A command only records the request. The coordinator starts the drill after checking again that it is safe.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, put, with_audit
from quorate.control.execution.group_state import get_group_assignment
from quorate.control.execution.lookup import find_node, find_or_refuse, find_resource
from quorate.control.execution.read_context import ReadContext, cache_freshness, format_rfc3339
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.groups.resource import fail_resource
from quorate.control.nodes.pause_drain_stop import drain_node
from quorate.core.drills import active_drill, describe_drill_outcome
from quorate.core.forecast.losses import node_down_writes
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.drills import ACTIVE_DRILL_STATES, Drill
from quorate.model.problems import Problem, Refused, Severity, error, quote_name
from quorate.model.records import Put, Write, unchanged_guard
from quorate.schema.drills import DrillDowntimeView, DrillList, DrillView, NewDrill
from quorate.schema.nodes import DrainRequest


def build_drill(view: ClusterView, request: NewDrill, change_context: ChangeContext) -> Drill:
    """Build the store record for a failover drill request. Raises Refused if its target does not exist."""
    node, resource = 0, ""
    if request.kind == "crash":
        spec = find_or_refuse(find_resource, view, request.target)
        assignment = get_group_assignment(view, spec.group)
        node, resource = assignment.owner if assignment is not None else 0, spec.id
    else:
        node = find_or_refuse(find_node, view, request.target).node
    return Drill(
        id=change_context.audit_id,
        kind=request.kind,
        node=node,
        resource=resource,
        author=change_context.author,
        requested_s=change_context.at_s,
    )


def start_drill(view: ClusterView, request: NewDrill, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Request a failover drill. The coordinator injects the failure within seconds, if that is still safe."""
    drill = build_drill(view, request, change_context)
    if (other := active_drill(view)) is not None:
        raise Refused([error("drill_under_way", where="drill", id=other.id)])
    key = keys.DRILL + drill.id
    done = ChangeResult(id=drill.id, name=request.target)
    change = Transaction((unchanged_guard(key, None),), (put(key, drill),), done)
    return with_audit(change, change_context, f"drill-{drill.kind}", "resource" if drill.resource else "node")


def preview_drill(
    view: ClusterView, request: NewDrill, change_context: ChangeContext, violations: Iterable[Problem]
) -> Transaction[ChangeResult]:
    """Simulate a failover drill for a dry run: return its effects as a transaction that must not be committed.

    `violations` lists the problems that would prevent a real drill now. They are reported as warnings.
    """
    drill = build_drill(view, request, change_context)
    writes: tuple[Write, ...]
    match drill.kind:
        case "drain":
            writes = drain_node(view, request.target, DrainRequest(), change_context).writes
        case "crash":
            writes = fail_resource(view, request.target, change_context).writes
        case "kill" | "isolate":
            writes = tuple(Put(key, value) for key, value in node_down_writes(view, {drill.node}))
    warnings = tuple(replace(one, severity=Severity.WARNING) for one in violations)
    name = f"drill ({request.kind} {request.target})"
    return Transaction((), writes, ChangeResult(id=drill.id, name=name, warnings=warnings))


def stop_drill(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Stop a running failover drill, and undo its effects."""
    known = view.drills.get(name)
    if known is None or known.record.state not in ACTIVE_DRILL_STATES:
        raise Refused([error("drill_not_active", where="drill", id=quote_name(name))])
    key = keys.DRILL + name
    change = Transaction(
        (unchanged_guard(key, known),), (put(key, replace(known.record, stop=True)),), ChangeResult(id=name, name=name)
    )
    return with_audit(change, change_context, "stop", "drill")


def until_drill_ended(drill_id: str) -> WaitCondition:
    """Return a wait condition for the end of a failover drill. The wait fails if the drill did not succeed."""

    def check(view: ClusterView) -> WaitOutcome:
        known = view.drills.get(drill_id)
        if known is None or known.record.state in ACTIVE_DRILL_STATES:
            return "pending"
        return "done" if known.record.state == "succeeded" else "failed"

    return check


def list_drills(context: ReadContext) -> DrillList:
    """Return the recorded failover drills, newest first."""
    view = context.view
    found = [_view(view, known.record) for _, known in sorted(view.drills.items(), reverse=True)]
    return DrillList(as_of=cache_freshness(context), drills=tuple(found))


def _view(view: ClusterView, drill: Drill) -> DrillView:
    known = view.resources.get(drill.resource)
    name = view.resource_name(known.record) if known is not None else drill.resource
    return DrillView(
        id=drill.id,
        kind=drill.kind,
        target=name or node_name(view, drill.node),
        state=drill.state,
        author=drill.author,
        at=format_rfc3339(drill.requested_s),
        duration_s=round(drill.ended_s - drill.began_s, 3) if drill.ended_s and drill.began_s else 0.0,
        summary=describe_drill_outcome(drill),
        groups=tuple(DrillDowntimeView(group=one.name, downtime_ms=one.downtime_ms) for one in drill.groups),
    )

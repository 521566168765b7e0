"""Decide whether a failover drill may begin, when it has finished, and when to abort it.

A drill injects a failure on purpose. It begins only if the cluster is healthy, and if a simulation shows that no group
would stay offline.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.fencing.targets import fence_levels
from quorate.core.forecast.losses import predict_loss
from quorate.core.forecast.simulate import predict
from quorate.core.incidents.downtime_causes import interruption_cause
from quorate.core.incidents.interruptions import EndedInterruption
from quorate.core.membership.quarantine import is_near_quarantine
from quorate.core.membership.versions import reported_software
from quorate.core.placement.state import node_obstacle
from quorate.core.quorum.votes import majority_size
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import MAX_CLOCK_SKEW_S, DecisionTime
from quorate.core.view.reasons import format_reason, node_name
from quorate.model import keys
from quorate.model.base import LocalValue, encode, replace
from quorate.model.cluster.drills import ACTIVE_DRILL_STATES, Drill, DrillDowntime, DrillState
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.monitoring.availability import EXCLUDED_DOWNTIME_CAUSES
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.text.formatting import format_duration_ms, pluralize

DRILL_TIMEOUT_S: Final = 240.0
CRASH_DRILL_TIMEOUT_S: Final = 30.0
SECONDS_PER_DAY: Final = 86_400.0


def active_drill(view: ClusterView) -> Drill | None:
    """Return the drill in progress, or None."""
    return next(
        (known.record for _, known in sorted(view.drills.items()) if known.record.state in ACTIVE_DRILL_STATES), None
    )


def drill_violations(view: ClusterView, drill: Drill, decision_time: DecisionTime) -> list[Problem]:
    """Return every reason why a drill may not begin now. This can take a second in a large cluster."""
    other = active_drill(view)
    found = [] if other is None or other.id == drill.id else [error("drill_under_way", where="drill", id=other.id)]
    for node in sorted(view.nodes):
        if (why := _not_ready_reason(view, node, decision_time.wall_s)) is not None:
            found.append(error("drill_node_not_ready", where=f"node.{node_name(view, node)}", why=why))
    idle = interrupted_groups(view, decision_time.wall_s)
    if idle:
        found.append(error("drill_group_not_online", where="drill", groups=", ".join(idle)))
    if found:
        return found  # a forecast for such a cluster would say nothing about the drill
    loss, name = predict_loss(view, {drill.node}, decision_time), node_name(view, drill.node)
    left = [view.groups[one.group].record.name for one in loss.prediction.unserved if not one.before]
    left += [view.groups[group].record.name for group in loss.missing_proof]
    if not loss.keeps_majority:
        found.append(error("drill_loses_majority", where="drill", node=name))
    elif left:
        found.append(error("drill_leaves_groups", where="drill", node=name, groups=", ".join(sorted({*left}))))
    if drill.kind == "drain" and not found:
        found += _undrainable_group_problems(view, drill, decision_time)
    if drill.kind == "crash" and (known := view.resources.get(drill.resource)) is not None:
        spec, assigned = known.record, view.assignments.get(known.record.group)
        status = view.group_status(assigned.record) if assigned is not None else None
        state = status.resources.get(spec.id) if status is not None else None
        restarts = state.restarts if state is not None and state.restarts_still_count(spec, decision_time.wall_s) else 0
        if not spec.restart_action or restarts >= spec.restart_threshold:
            found.append(error("drill_without_restart", where="drill", resource=view.resource_name(spec)))
    if drill.kind in {"kill", "isolate"}:
        found += _node_failure_violations(view, drill, name, decision_time.wall_s)
        moved = (step.group for step in loss.moved if any(why.code == "commits_wait_afterwards" for why in step.delays))
        if waiting := sorted(view.groups[group].record.name for group in (*loss.commits_wait, *moved)):
            found.append(error("drill_stops_commits", where="drill", node=name, groups=", ".join(waiting)))
    return found


def _undrainable_group_problems(view: ClusterView, drill: Drill, decision_time: DecisionTime) -> list[Problem]:
    intent = with_drill_drain(view.node_intent(drill.node), drill, decision_time.wall_s)
    changed = view.copy_with_writes([(f"{keys.INTENT_NODE}{drill.node}", encode(intent))])
    return [
        error(
            "drill_group_stays",
            where=f"group.{view.groups[one.group].record.name}",
            group=view.groups[one.group].record.name,
            node=node_name(view, drill.node),
            why=format_reason(view, one.waits[-1]),
        )
        for one in predict(view, changed, decision_time).waiting
    ]


def _not_ready_reason(view: ClusterView, node: int, wall_s: float, drilled: int = 0) -> str | None:
    """Return why the health of `node` rules out a drill, or None. Ignore suspicions raised by the node `drilled`."""
    obstacle = node_obstacle(view, node, wall_s)
    if obstacle is not None:
        return format_reason(view, obstacle)
    suspicion = view.authority.members[node].record.suspicion
    is_suspected = suspicion is not None and suspicion.author != drilled
    return f"{node_name(view, node)} is suspected to have failed" if is_suspected else None


def _node_failure_violations(view: ClusterView, drill: Drill, name: str, wall_s: float) -> list[Problem]:
    found = []
    if is_near_quarantine(view, drill.node, wall_s):
        found.append(error("drill_after_failures", where="drill", node=name))
    if fence_levels(view, drill.node):  # the others would suspect the node, and fence it immediately
        found.append(error("drill_fences_node", where="drill", node=name))
    elif view.authority.members[drill.node].record.keeps_running:
        found.append(error("drill_node_keeps_running", where="drill", node=name))
    if drill.kind == "kill" and not reported_software(view, drill.node).can_restart:
        found.append(error("node_cannot_restart", where="drill", node=name))
    watchdog = view.watchdogs.get(drill.node)
    if drill.kind == "kill" and watchdog is not None and watchdog.record.timeout_s:
        found.append(error("drill_watchdog", where="drill", node=name))
    voters = view.authority.voters | view.authority.pending_voters
    others = voters - {drill.node, QUORUM_RESOURCE_VOTER_ID}
    if drill.kind == "isolate" and len(others) < majority_size(len(voters)):
        found.append(error("drill_needs_majority", where="drill", node=name))
    return found


def interrupted_groups(view: ClusterView, wall_s: float) -> list[str]:
    """Return the names of the groups that should be online, but are down now."""
    causes = (
        (known.record.name, interruption_cause(view, group, wall_s)) for group, known in view.stored_groups.items()
    )
    return sorted(name for name, cause in causes if cause is not None and cause not in EXCLUDED_DOWNTIME_CAUSES)


class DrillOutcome(LocalValue):
    """The outcome of a drill."""

    state: DrillState
    why: str = ""


def drill_outcome(
    view: ClusterView, drill: Drill, ended: Iterable[EndedInterruption], wall_s: float
) -> DrillOutcome | None:
    """Return the outcome of a drill, or None while it runs. `ended` lists the finished outages of groups."""
    if drill.stop:
        return DrillOutcome("interrupted", "somebody stopped it")
    for node in sorted(view.nodes.keys() - {drill.node}):
        if (why := _not_ready_reason(view, node, wall_s, drill.node)) is not None:
            return DrillOutcome("interrupted", f"the cluster was not safe any more: {why}")
    idle, has_happened = interrupted_groups(view, wall_s), _has_taken_effect(view, drill, ended)
    if has_happened and not idle:
        return DrillOutcome("succeeded")
    if drill.kind == "crash" and not idle and wall_s - drill.began_s >= CRASH_DRILL_TIMEOUT_S:
        return DrillOutcome("failed", "the resource has not failed; perhaps it has no process of its own")
    if -MAX_CLOCK_SKEW_S <= wall_s - drill.began_s < DRILL_TIMEOUT_S:
        return None
    if idle:
        return DrillOutcome("failed", f"these groups did not work again in time: {', '.join(idle)}")
    return DrillOutcome("failed", "the node did not execute it, or did not return in time")


def _has_taken_effect(view: ClusterView, drill: Drill, ended: Iterable[EndedInterruption]) -> bool:
    match drill.kind:
        case "drain":
            return all(known.record.owner != drill.node for known in view.assignments.values())
        case "crash":
            known = view.resources.get(drill.resource)
            group = known.record.group if known is not None else ""
            return any(one.group == group for one in _drill_interruptions(drill, ended))
        case "kill" | "isolate":
            member = view.authority.members.get(drill.node)
            return member is not None and member.record.state == "up" and member.record.incarnation != drill.incarnation


def _drill_interruptions(drill: Drill, ended: Iterable[EndedInterruption]) -> list[EndedInterruption]:
    return [
        one
        for one in ended
        if one.interruption.since_s >= drill.began_s - MAX_CLOCK_SKEW_S
        and one.until_s > drill.began_s
        and one.interruption.cause not in EXCLUDED_DOWNTIME_CAUSES
    ]


def with_drill_outcome(
    view: ClusterView, drill: Drill, outcome: DrillOutcome, ended: Iterable[EndedInterruption], wall_s: float
) -> Drill:
    """Return the record of a finished drill, with the downtime of each group."""
    away_ms: dict[str, int] = {}
    for one in _drill_interruptions(drill, ended) if drill.began_s else ():
        if (known := view.groups.get(one.group)) is not None:
            lasted_ms = round(1000 * (one.until_s - one.interruption.since_s))
            away_ms[known.record.name] = away_ms.get(known.record.name, 0) + max(0, lasted_ms)
    groups = sorted(away_ms.items(), key=lambda entry: (-entry[1], entry[0]))
    return replace(
        drill,
        state=outcome.state,
        why=outcome.why,
        ended_s=wall_s,
        groups=tuple(DrillDowntime(name=name, downtime_ms=time_ms) for name, time_ms in groups),
    )


def with_drill_drain(intent: NodeIntent, drill: Drill, wall_s: float) -> NodeIntent:
    """Return the node's desired state (`intent`), changed so that the drill pauses and drains the node."""
    return replace(intent, paused=True, drain=drill.id, drain_target=0, requested_at_s=wall_s, failback_after_drain="")


def without_drill_drain(intent: NodeIntent, drill: Drill) -> NodeIntent | None:
    """Return the node's desired state with the drill's drain undone; None if this drill did not drain the node."""
    return replace(intent, paused=False, drain="", drain_target=0) if intent.drain == drill.id else None


def next_scheduled_drill_node(view: ClusterView, hour: int, wall_s: float) -> int:
    """Return the least recently tested node if a scheduled failover drill is due now, otherwise 0."""
    cluster = view.cluster_spec
    done = [known.record for known in view.drills.values() if known.record.state != "refused"]
    if not cluster.drill_interval_days or hour != cluster.drill_hour:
        return 0
    # A drill can begin at any minute of its hour. So the interval is shortened by an hour.
    if any(abs(wall_s - one.requested_s) < cluster.drill_interval_days * SECONDS_PER_DAY - 3600 for one in done):
        return 0
    last_s = {node: max((one.requested_s for one in done if one.node == node), default=0.0) for node in view.nodes}
    return min(last_s, key=lambda node: (last_s[node], node), default=0)


def describe_drill_outcome(drill: Drill) -> str:
    """Describe the outcome of a drill in one sentence."""
    if drill.state in ACTIVE_DRILL_STATES:
        return "the drill is under way" if drill.state == "running" else "the drill begins soon"
    text = (
        f"the drill {drill.state}"
        if drill.state == "succeeded"
        else f"the drill {_STATE_TEXT[drill.state]}: {drill.why}"
    )
    if drill.groups:
        longest = format_duration_ms(drill.groups[0].downtime_ms)
        groups = pluralize(len(drill.groups), "group")
        text += f"; {groups} did not work for {'at most ' * (len(drill.groups) > 1)}{longest}"
    return text


_STATE_TEXT: Final[dict[DrillState, str]] = {
    "failed": "has failed",
    "interrupted": "was interrupted",
    "refused": "did not begin",
}

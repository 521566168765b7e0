"""Tell from the cached cluster state whether a group is down, why, and when its resources last changed."""

from __future__ import annotations

import math
from typing import Final

from quorate.core.failover.maintenance import find_maintenance
from quorate.core.incidents.service_probes import unreachable_targets
from quorate.core.view.cluster_view import ClusterView
from quorate.model.monitoring.availability import InterruptionCause
from quorate.model.resources.workload import (
    FAILED_STATES,
    GroupStatus,
    ResourceSpec,
    should_be_online,
    should_group_be_online,
)

PLANNED_MOVE_CAUSES: Final = frozenset({"moved", "drained", "failback"})


def interruption_cause(view: ClusterView, group: str, wall_s: float) -> InterruptionCause | None:
    """Return why a group is down now; None if its critical resources are online and ready, and clients reach them."""
    if (cause := _cause_on_owner(view, group, wall_s)) is not None:
        return cause
    # A cause of its own would make the records of availability unreadable for nodes of 2.0.
    return "other" if any(one.target.resource.critical for one in unreachable_targets(view, group, wall_s)) else None


def _cause_on_owner(view: ClusterView, group: str, wall_s: float) -> InterruptionCause | None:
    """Return why a group is down according to its owner. A cloned group is down only if all its instances are."""
    if instances := view.instances.get(group):
        causes = [_cause_on_owner(view, instance, wall_s) for instance in instances.values()]
        is_wanted = should_group_be_online(view.intent(group))
        return None if None in causes else "other" if is_wanted and causes[0] == "on_request" else causes[0]
    intent, known = view.intent(group), view.assignments.get(group)
    wanted = [spec for spec in view.resources_of.get(group, {}).values() if should_be_online(spec, intent)]
    if not wanted:
        return "on_request"
    if known is None:
        return "other"
    now = known.record
    is_up = view.owner_is_up(now)
    report = view.facts.get((now.owner, group))
    status = report.record if report is not None and is_up and report.record.incarnation == now.incarnation else None
    spares = {own for own, one in status.resources.items() if one.is_spare} if status is not None else set()
    wanted = [spec for spec in wanted if spec.id not in spares]
    counting = [spec for spec in wanted if spec.critical] or wanted
    if status is not None and all(_works(status, spec) for spec in counting):
        return None
    if find_maintenance(view, group, now.owner, wall_s) is not None:
        return "maintenance"
    if not is_up:
        return "planned_move" if view.node_intent(now.owner).stopping else "node_failure"
    if status is not None and any(_has_failed(status, spec, may_restart=now.phase == "run") for spec in counting):
        return "resource_failure"
    return "planned_move" if now.cause in PLANNED_MOVE_CAUSES else "other"


def is_out_of_service(view: ClusterView, group: str) -> bool:
    """Return True if a group should be online but is down, even if the group is in maintenance."""
    return _cause_on_owner(view, group, 0.0) not in {None, "on_request"}


def is_crash_looping(view: ClusterView, group: str) -> bool:
    """Return True if a resource of the group fails right after its start on some node. It may do so on any."""
    return any(one.is_crash_looping for _, status in view.group_statuses(group) for one in status.resources.values())


def working_instances(view: ClusterView, group: str) -> list[str]:
    """Return the ids of a cloned group's instances that work."""
    return [own for own in view.instances.get(group, {}).values() if _cause_on_owner(view, own, 0.0) is None]


def last_state_change_s(view: ClusterView, group: str) -> float:
    """Return the wall-clock time of the latest state change among a group's resources; 0.0 if unknown.

    For a cloned group, return that of the instance that has worked for the longest time.
    """
    if working := working_instances(view, group):
        return min(last_state_change_s(view, own) for own in working)
    known = view.assignments.get(group)
    report = view.facts.get((known.record.owner, group)) if known is not None else None
    return max((one.changed_at_s for one in report.record.resources.values()), default=0.0) if report else 0.0


def first_stop_s(view: ClusterView, group: str) -> float:
    """Return when the first critical resource of a group left the state online, by its owner's clock; inf if unknown.

    If the owner's daemon has restarted since, the result is when the resource came online.
    """
    report, members = view.facts.get((view.assignments[group].record.owner, group)), view.resources_of.get(group, {})
    statuses = report.record.resources.items() if report is not None else ()
    wanted = {own for own, spec in members.items() if spec.critical and should_be_online(spec, view.intent(group))}
    stopped = (one for own, one in statuses if own in wanted and one.state != "online" and not one.is_spare)
    return min((one.changed_at_s for one in stopped), default=math.inf)


def last_failure_times(view: ClusterView, group: str) -> tuple[float, float]:
    """Return when a critical resource of the group last failed, and when that resource last changed its state."""
    known = view.assignments.get(group)
    report = view.facts.get((known.record.owner, group)) if known is not None else None
    statuses = report.record.resources if report is not None else {}
    members = view.resources_of.get(group, {})
    times = [
        (one.failed_at_s, one.changed_at_s) for own, one in statuses.items() if own in members and members[own].critical
    ]
    return max(times, default=(0.0, 0.0))


def _works(status: GroupStatus, spec: ResourceSpec) -> bool:
    known = status.resources.get(spec.id)
    return known is not None and known.serving_state == "online" and not known.flags.waits_for_network


def _has_failed(status: GroupStatus, spec: ResourceSpec, *, may_restart: bool) -> bool:
    known = status.resources.get(spec.id)
    return known is not None and (
        known.state in FAILED_STATES
        or known.state == "unable_to_stop"
        or known.flags.waits_for_network
        or (may_restart and not _works(status, spec) and known.restarts > 0)
    )

"""Count resource failures across nodes, and find the problems of resources and groups.

The counts come from the last status report of every node that ran the group. When a user clears the counts, earlier
failures on all nodes are ignored. `core.group_run` decides what counts as a failure.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Literal

from quorate.control.execution.group_state import display_status, get_group_assignment, resource_instance_to_show
from quorate.control.groups.resource_maintenance import describe_maintenance
from quorate.control.local_time import decision_time_at, format_time_suffix
from quorate.core.explain.clones import describe_instances
from quorate.core.explain.group import explain_group
from quorate.core.explain.health_check import describe_check_state, health_check_warnings
from quorate.core.explain.manual_recovery import manual_recovery_steps
from quorate.core.failover.initial_data import CREATING_DATA_MESSAGE
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.group_run.probation import is_on_probation
from quorate.core.incidents.downtime_causes import is_out_of_service
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.problems import Problem, error, warning
from quorate.model.resources.workload import (
    FAILED_STATES,
    STOPPED_STATES,
    ResourceSpec,
    ResourceStatus,
    should_be_online,
)
from quorate.model.text.formatting import format_repeat_count, humanize_identifier
from quorate.schema.objects import FailureCounts, GroupView

ResourceFlagName = Literal[
    "locked",
    "in_maintenance",
    "was_running",
    "embedded_failure",
    "network_failure",
    "failed_for_good",
    "failed_not_critical",
    "on_probation",
]
"""A notable condition of a resource, shown beside its state. docs/reference/resources.md describes each flag."""
MAX_GROUPS_TO_DIAGNOSE: Final = 20
"""The maximum number of unavailable groups for which `quorate status` runs the slow root-cause analysis."""


def failure_counts(view: ClusterView, resource: ResourceSpec) -> FailureCounts:
    """Return the failures of a resource on its owner and on all other nodes, since the counts were last cleared."""
    assignment, valid = get_group_assignment(view, resource.group), view.intent(resource.group).clear_failures
    here = elsewhere = 0
    for node, report in view.group_statuses(resource.group):
        status = report.resources.get(resource.id)
        if status is None or report.clear_failures != valid:
            continue
        if assignment is not None and assignment.owner == node:
            here = status.failures
        else:
            elsewhere += status.failures
    return FailureCounts(this_node=here, other_nodes=elsewhere)


def sum_of_failures(counts: Iterable[FailureCounts]) -> FailureCounts:
    """Return the failures of all resources of a group, added together."""
    found = tuple(counts)
    return FailureCounts(this_node=sum(c.this_node for c in found), other_nodes=sum(c.other_nodes for c in found))


def resource_flags(view: ClusterView, resource: ResourceSpec) -> dict[str, str]:
    """Return a resource's status flags, such as `on_probation`, each mapped to an optional explanation."""
    return {flag: detail for flag, detail in _flags(view, resource)}  # noqa: C416 - dict() would not be one of str


def _flags(view: ClusterView, resource: ResourceSpec) -> Iterator[tuple[ResourceFlagName, str]]:
    status = display_status(view, resource)
    wanted = should_be_online(resource, view.intent(resource.group))
    if status.flags.locked:
        yield "locked", status.flags.locked
    if status.flags.maintained:
        maintenance_record = view.intent(resource.group).resource_maintenance.get(resource.id)
        yield "in_maintenance", describe_maintenance(maintenance_record) if maintenance_record is not None else ""
    if status.flags.found:
        yield "was_running", status.flags.found
    if status.flags.embedded:
        yield "embedded_failure", status.flags.embedded
    if status.flags.network_failure:
        yield "network_failure", status.detail
    if wanted and status.exhausted and status.state in STOPPED_STATES:
        yield ("failed_for_good" if resource.critical else "failed_not_critical"), status.detail
    if is_on_probation(view, resource_instance_to_show(view, resource)):
        yield "on_probation", "it has not been online yet with its current configuration"


def resource_failure_warnings(view: ClusterView, wall_s: float, outages: Sequence[Problem]) -> list[Problem]:
    """Return warnings about resource problems that a group's state hides, such as frequent restarts.

    `outages` are the errors already reported for groups. A warning refers to such an error instead of repeating it.
    """
    found: list[Problem] = []
    for known in sorted(view.resources.values(), key=lambda known: known.record.name):
        resource = known.record
        if view.instances.get(resource.group):
            continue  # its instances are listed among the resources
        status = display_status(view, resource)
        found += health_check_warnings(view, resource, status) + _restart_warnings(view, resource, status, wall_s)
        found += _pending_change_warnings(view, resource, status)
        if not (status.exhausted or status.flags.embedded):
            continue  # nothing to report; probation alone is no problem
        flags, name, detail = (
            resource_flags(view, resource),
            view.resource_name(resource),
            status.detail or "no details",
        )
        where = f"resource.{name}"
        if any(f"resource {resource.name}: {detail.removesuffix('.')}" in one.what for one in outages):
            detail = f"see the error of group {view.groups[resource.group].record.name}"
        if "failed_not_critical" in flags:
            found.append(warning("resource_failed_not_critical", where=where, resource=name, detail=detail))
        elif "failed_for_good" in flags and "on_probation" in flags and status.state != "cannot_here":
            found.append(warning("resource_on_probation", where=where, resource=name, detail=detail))
        if "embedded_failure" in flags:
            detail = flags["embedded_failure"]
            found.append(warning("embedded_failure", where=where, resource=name, detail=detail))
    return found


def _pending_change_warnings(view: ClusterView, resource: ResourceSpec, status: ResourceStatus) -> list[Problem]:
    """Return a warning if a running resource needs a restart to apply its changed properties."""
    name, properties = view.resource_name(resource), ", ".join(status.flags.waiting_properties)
    if not properties:
        return []
    return [warning("change_not_in_effect", where=f"resource.{name}", resource=name, properties=properties)]


def _restart_warnings(
    view: ClusterView, resource: ResourceSpec, status: ResourceStatus, wall_s: float
) -> list[Problem]:
    assignment, is_recent = get_group_assignment(view, resource.group), status.restarts_still_count(resource, wall_s)
    if assignment is None or status.state != "online" or status.completed_restarts < 2 or not is_recent:
        return []
    return [
        warning(
            "resource_restarts",
            where=f"resource.{view.resource_name(resource)}",
            resource=view.resource_name(resource),
            times=format_repeat_count(status.completed_restarts),
            node=node_name(view, assignment.owner),
            at=format_time_suffix(view, wall_s, status.failed_at_s),
            detail=status.last_failure or "no details",
        )
    ]


def outage_problems(view: ClusterView, groups: Iterable[GroupView], wall_s: float) -> list[Problem]:
    """Return a problem for each group that should be online and is not, with the cause."""
    found: list[Problem] = []
    for group in groups:
        for problem in _outage(view, group, wall_s, explains=len(found) < MAX_GROUPS_TO_DIAGNOSE):
            is_down = problem.code in {"group_failed", "group_not_online"}
            steps = manual_recovery_steps(view, view.groups[group.id].record, wall_s) if is_down else []
            found.append(replace(problem, remedy="; ".join([*steps, problem.remedy])))
    return found


def _outage(view: ClusterView, group: GroupView, wall_s: float, *, explains: bool) -> list[Problem]:
    if group.desired_state != "online" or not group.resources:
        return []
    where, is_out = f"group.{group.name}", is_out_of_service(view, group.id)
    if group.instances is not None and group.state == "online":
        return (
            _missing_instance_warnings(view, group, wall_s) if group.instances.working < group.instances.wanted else []
        )
    if group.instances is not None:
        cause = _explained_cause(view, replace(group, state="offline"), wall_s) if explains else ""
        why = f": {cause}" if cause else ""
        return [
            error("group_not_online", where=where, group=group.name, state=humanize_identifier(group.state), why=why)
        ]
    if group.state == "suspended":
        return [error("group_suspended", where=where, group=group.name, node=group.owner)]
    if (assigned := view.assignments.get(group.id)) is not None and assigned.record.owner in view.observed.lapsed_nodes:
        return [
            error("group_not_online", where=where, group=group.name, state="offline", why=": its node has no lease")
        ]
    if group.state != "failed" and not is_out:
        missing = ", ".join(one.name for one in group.resources if one.state != "online")
        partly = warning("group_partly_offline", where=where, group=group.name, resources=missing)
        return [partly] if group.state != "online" else []
    if fencing_shortfall(view, group.id) is not None:
        return []  # `pending_fencing_problems` names the group, the cause and the remedy
    cause = _reported_cause(view, group.id) or (_explained_cause(view, group, wall_s) if explains else "")
    why = f": {cause}" if cause else ""
    if group.state != "failed":
        return [
            error("group_not_online", where=where, group=group.name, state=humanize_identifier(group.state), why=why)
        ]
    statuses = [display_status(view, spec) for spec in view.resources_of[group.id].values()]
    failed, on = [one for one in statuses if one.state in FAILED_STATES], f" on {group.owner}"
    if failed and all(one.restart_at_s for one in failed):
        at = format_time_suffix(view, wall_s, max(one.restart_at_s for one in failed))
        return [error("group_waits_for_restart", where=where, group=group.name, on=on, at=at, why=why)]
    retry_at_s = min((one.retry_at_s for one in failed if one.retry_at_s), default=0.0)
    retry = f"the cluster tries again{format_time_suffix(view, wall_s, retry_at_s)}; " if retry_at_s else ""
    return [error("group_failed", where=where, group=group.name, on=on, why=why, retry=retry)]


def _missing_instance_warnings(view: ClusterView, group: GroupView, wall_s: float) -> list[Problem]:
    found = describe_instances(view, view.groups[group.id].record, wall_s)
    if not (missing := [one for one in found.nodes if one.is_missing]):
        return []
    why = "; ".join(one.why for one in missing[:3]) + (f"; and {len(missing) - 3} more" if missing[3:] else "")
    name = view.group_name(missing[0].copy) if len(missing) == 1 and missing[0].copy else group.name
    return [
        warning(
            "instances_missing", where=f"group.{group.name}", group=group.name, place=found.location, why=why, name=name
        )
    ]


def _reported_cause(view: ClusterView, group: str) -> str:
    members = sorted(view.resources_of.get(group, {}).values(), key=lambda spec: (not spec.critical, spec.name))
    for spec, status in ((spec, display_status(view, spec)) for spec in members):
        if status.state in FAILED_STATES and status.detail:
            return f"resource {spec.name}: {status.detail}"
        if status.state == "unable_to_stop":
            return f"resource {spec.name} does not stop"
        if status.awaits_check:
            return f"the health check of resource {spec.name} {describe_check_state(spec, status)}"
        if status.state == "starting" and status.detail == CREATING_DATA_MESSAGE:
            return f"resource {spec.name}: {CREATING_DATA_MESSAGE}"
        if status.state == "starting" and (status.restarts or status.retries) and status.last_failure:
            return f"resource {spec.name} had failed: {status.last_failure}"
    return ""


def _explained_cause(view: ClusterView, group: GroupView, wall_s: float) -> str:
    if group.state not in {"offline", "on_hold"}:
        return f"it is moving to {group.moving_to}" if group.moving_to else ""
    found = explain_group(view, group.id, decision_time_at(view, wall_s, {}))
    first, *more = [why for why in found.findings if found.remedies_for(why) or why not in found.resource_steps] or [""]
    return f"{first} ({'; '.join(more[:3])}{'; …' if more[3:] else ''})" if more else first

"""Show whether groups would start on their possible owners, and what differs between those nodes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.control.execution.lookup import find_group, find_or_refuse
from quorate.control.execution.read_context import ReadContext, cache_freshness
from quorate.control.local_time import format_time_suffix
from quorate.core.incidents.downtime_causes import is_out_of_service
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.readiness import could_own, current_result, node_readiness, status_on_node
from quorate.core.placement.replicas import standby_fault
from quorate.core.readiness.drift import Difference, describe_difference, group_drift
from quorate.core.readiness.past_failures import past_failures
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, warning
from quorate.model.resources.readiness import Finding
from quorate.model.resources.workload import FAILED_STATES, GroupSpec, ResourceSpec, should_group_be_online
from quorate.model.text.formatting import join_names, pluralize
from quorate.schema.readiness import DriftState, DriftView, FindingView, GroupReadiness, NodeReadinessView

MAX_GROUPS_WITH_WARNINGS: Final = 20


def show_readiness(context: ReadContext, name: str, *, with_output: bool = False) -> GroupReadiness:
    """Return the last results of a group's readiness checks, without the output of tests."""
    view, wall_s = context.view, context.wall_time_s()
    group = find_or_refuse(find_group, view, name)
    drift = (
        DriftView(name=one.name, what=describe_difference(view, one, wall_s), state=_drift_state(one, wall_s))
        for one in group_drift(view, group.id)
    )
    nodes = (_node_view(view, group.id, node, with_output=with_output) for node in possible_owners(view, group.id))
    return GroupReadiness(as_of=cache_freshness(context), group=group.name, nodes=tuple(nodes), drift=tuple(drift))


def possible_owners(view: ClusterView, group: str) -> list[int]:
    """Return the nodes that must be ready for a group."""
    return [node for node in sorted(view.nodes) if could_own(view, group, node)]


def _drift_state(difference: Difference, wall_s: float) -> DriftState:
    return "accepted" if difference.is_accepted else "warning" if difference.warns(wall_s) else "new"


def _node_view(view: ClusterView, group: str, node: int, *, with_output: bool) -> NodeReadinessView:
    found, members = node_readiness(view, group, node), view.resources_of.get(group, {}).values()
    results = [(spec, current_result(view, spec.id, node)) for spec in members]
    skipped = [(spec, one) for spec, result in results if result for one in result.findings if not one.is_checked]
    findings = [
        FindingView(
            resource=spec.name,
            code=one.code,
            result="failed" if one.is_checked else "not_checked",
            what=one.what,
            output=one.output if with_output else "",
        )
        for spec, one in (*found.failures, *skipped)
    ]
    is_known = node in view.authority.up() and all(result is not None for _, result in results)
    if (past := past_failures(view, group).get(node)) is not None and not found.failures:
        what = f"it has not run on this node since it failed there: {past.detail}"
        findings.append(FindingView(resource=past.resource.name, code="past_failure", result="not_checked", what=what))
        is_known = False
    if (down := _not_working(view, group, node)) is not None and not found.failures:
        what = "the group does not work on this node now; `quorate explain` says why"
        findings.append(FindingView(resource=down.name, code="not_working", result="not_checked", what=what))
        is_known = False
    faults = [
        FindingView(resource=spec.name, code="standby_fault", result="failed", what=f"{what}; see `quorate status`")
        for spec in members
        if (what := standby_fault(view, spec, node))
    ]
    return NodeReadinessView(
        node=node_name(view, node),
        state="not_ready" if found.is_unready or faults else "ready" if is_known else "unknown",
        findings=(*faults, *findings),
    )


def _not_working(view: ClusterView, group: str, node: int) -> ResourceSpec | None:
    """Return a critical resource that `node` should run, but that has failed there or fails its health check."""
    for spec in view.resources_of.get(group, {}).values():
        status = status_on_node(view, spec, node) if spec.critical else None
        check = status.flags.check if status is not None and status.awaits_check else None
        if status is not None and not status.is_spare and (status.state in FAILED_STATES or (check and check.problem)):
            return spec
    return None


def readiness_warnings(view: ClusterView, wall_s: float, *, with_output: bool) -> list[Problem]:
    """Return the warnings about unready nodes and drift, for the groups that should be online."""
    reported = {resource for known in view.readiness.values() for resource in known.record.resources}
    groups = {view.resources[resource].record.group for resource in reported & view.resources.keys()}
    groups |= {
        group for (_, group), known in view.facts.items() if known.record.gave_up and group in view.stored_groups
    }
    specs = (view.groups[own].record for own in groups & view.groups.keys() if should_group_be_online(view.intent(own)))
    found = [
        warnings
        for spec in sorted(specs, key=lambda spec: (-spec.priority, spec.name))
        if (
            warnings := [
                *_unready_warnings(view, spec, with_output=with_output),
                *_past_failure_warning(view, spec, wall_s),
                *_drift_warning(view, spec, wall_s),
            ]
        )
    ]
    more = len(found) - MAX_GROUPS_WITH_WARNINGS
    rest = [warning("more_not_ready", where="cluster", count=pluralize(more, "more group"))] if more > 0 else []
    return [*(one for warnings in found[:MAX_GROUPS_WITH_WARNINGS] for one in warnings), *rest]


def _unready_warnings(view: ClusterView, group: GroupSpec, *, with_output: bool) -> Iterator[Problem]:
    nodes_by_fault = dict[tuple[str, str], list[str]]()
    for node in possible_owners(view, group.id):
        found = node_readiness(view, group.id, node)
        if not found.failures or node not in view.authority.up() or _is_kept_apart(view, group, node):
            continue
        failures = [(spec, one) for spec, one in found.failures if not _has_failed_on(view, spec, node)]
        if local := [(spec, one) for spec, one in failures if not one.peer]:
            subject = group.name if found.is_unready else view.full_name(local[0][0])
            why = "; ".join(dict.fromkeys(_text(one, with_output=with_output) for _, one in local))
            nodes_by_fault.setdefault((subject, why), []).append(node_name(view, node))
        if remote := [one.what for _, one in failures if one.peer]:
            nodes_by_fault.setdefault(("", remote[0]), []).append(node_name(view, node))
    for (subject, why), nodes in nodes_by_fault.items():
        where, named = f"group.{group.name}", join_names(nodes)
        if subject:
            yield warning("node_not_ready", where=where, subject=subject, group=group.name, nodes=named, why=why)
        else:
            yield warning("replicas_cannot_connect", where=where, group=group.name, nodes=named, why=why)


def _text(finding: Finding, *, with_output: bool) -> str:
    return f"{finding.what}: {finding.output}" if with_output and finding.output else finding.what


def _is_kept_apart(view: ClusterView, group: GroupSpec, node: int) -> bool:
    """Return True if another group keeps this one off the node. Often that is done because both need the same port."""
    found = placement_violation(view, group, node) if group.anti_affinity_class_names else None
    return found is not None and found.code == "anti_affinity"


def _has_failed_on(view: ClusterView, spec: ResourceSpec, node: int) -> bool:
    """Return True if the status already reports that the resource has really failed on the node."""
    status = status_on_node(view, spec, node)
    return status is not None and status.state in {"failed", "cannot_anywhere"}


def _past_failure_warning(view: ClusterView, group: GroupSpec, wall_s: float) -> Iterator[Problem]:
    failures = past_failures(view, group.id)
    nodes = [node for node in failures if not node_readiness(view, group.id, node).failures]
    if nodes and not is_out_of_service(view, group.id):  # the error about an outage says enough
        last = failures[node := max(nodes, key=lambda one: failures[one].at_s)]
        yield warning(
            "failed_on_standby",
            where=f"group.{group.name}",
            group=group.name,
            nodes=join_names([node_name(view, one) for one in nodes]),
            resource=view.resource_name(last.resource),
            at=format_time_suffix(view, wall_s, last.at_s),
            detail=last.detail,
            node=node_name(view, node),
        )


def _drift_warning(view: ClusterView, group: GroupSpec, wall_s: float) -> Iterator[Problem]:
    if due := [one for one in group_drift(view, group.id) if one.warns(wall_s)]:
        more = f"; {group.name} has {pluralize(len(due) - 1, 'more difference')}" if due[1:] else ""
        difference = describe_difference(view, due[0], wall_s)
        yield warning("config_drift", where=f"group.{group.name}", group=group.name, difference=difference, more=more)

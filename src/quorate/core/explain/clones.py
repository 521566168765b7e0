"""Describe the instances of a cloned group: how many work, and what is wrong on each node."""

from __future__ import annotations

from quorate.core.failover.clones import decide_instances
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.filters import placement_requirements, violated_constraint
from quorate.core.placement.state import PlacementState
from quorate.core.view.clones import clone_dependency_obstacle, healthy_instance_nodes, instance_health
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import format_reason, node_name
from quorate.model.base import LocalValue
from quorate.model.resources.clones import instance_id
from quorate.model.resources.workload import GroupSpec, Reason, ResourceStatus, should_be_online, should_group_be_online
from quorate.model.text.formatting import pluralize


class NodeInstance(LocalValue):
    """The state of a cloned group on one node."""

    node: int
    copy: str
    """The id of the instance; empty if the node has none."""
    why: str
    """Why the node has no working instance, or why its instance should stop; empty if the instance is healthy."""
    is_missing: bool
    """True if an instance should work there and does not, although neither it nor its node was stopped."""


class CloneSummary(LocalValue):
    """The state of a cloned group's instances on all nodes."""

    working: tuple[int, ...]
    wanted: int
    """How many instances would run if all nodes were up."""
    nodes: tuple[NodeInstance, ...]

    @property
    def location(self) -> str:
        """The number of nodes with a working instance, as text such as "2 of 3 nodes"."""
        count = len(self.working)
        return pluralize(count, "node") if count >= self.wanted else f"{count} of {pluralize(self.wanted, 'node')}"


def describe_instances(view: ClusterView, group: GroupSpec, wall_s: float = 0.0) -> CloneSummary:
    """Return the state of the instances of a cloned group."""
    state, intent, lapsed = PlacementState(view, wall_s), view.intent(group.id), view.observed.lapsed_nodes
    working = [node for node in healthy_instance_nodes(view, group.id) if node not in lapsed]
    waits = decide_instances(state, group, DecisionTime(wall_s)).waits
    asked = placement_requirements(state, group, runs=False, room=False)
    is_short = len(view.instances.get(group.id, ())) < group.instances
    nodes, possible = [], 0
    for node in sorted(view.nodes):
        instance, rule = instance_id(group.id, node), violated_constraint(state, group, node, asked)
        is_meant = rule is None or rule.code not in {"not_possible_owner", "label_missing"}
        possible += is_meant
        if instance in view.groups and view.owner_is_up(view.assignments[instance].record):
            is_missing = (node in lapsed or _is_broken(view, instance)) and len(working) < group.instances
            why = _describe_instance_problem(view, group, instance, [one for one in waits if one.node == node])
            if is_missing and not why:
                why = f"the instance on {node_name(view, node)} has failed"
            nodes.append(NodeInstance(node, instance, why, is_missing))
        elif not should_group_be_online(intent) or node in intent.stopped_on:
            nodes.append(NodeInstance(node, "", f"it is stopped on {node_name(view, node)}", is_missing=False))
        elif (found := placement_violation(state, group, node, runs=True)) is not None:
            is_missing = is_short and is_meant and node not in state.barred and found.code != "copy_starts"
            nodes.append(NodeInstance(node, "", format_reason(view, found), is_missing))
        else:
            general = next((format_reason(view, one) for one in waits if not one.node), "an instance is about to start")
            why = general if is_short else f"{pluralize(group.instances, 'other node')} have the instances"
            nodes.append(NodeInstance(node, "", why, is_missing=False))
    return CloneSummary(tuple(working), min(group.instances, possible), tuple(nodes))


def _is_broken(view: ClusterView, instance: str) -> bool:
    health, status = instance_health(view, instance), view.group_status(view.assignments[instance].record)
    reports = status.resources.values() if status is not None and health != "works" else ()
    return health == "failed" or any(one.awaits_node_check or (one.awaits_check and one.failures) for one in reports)


def describe_kept_offline(view: ClusterView, name: str, why: Reason) -> str:
    """Return a message that a clone instance keeps its resource `name` offline, for the reason `why`."""
    return f"resource {name} is withdrawn: {format_reason(view, why)}"


def _error_of(report: ResourceStatus) -> str:
    if report.awaits_check:
        problem = (report.flags.check.problem if report.flags.check is not None else "") or report.last_failure
        return f"its health check does not pass: {problem}" if problem else "its health check has not passed yet"
    if report.state == "online" or report.withdrawn is not None:
        return ""
    return report.detail or report.last_failure


def _describe_instance_problem(view: ClusterView, group: GroupSpec, instance: str, waits: list[Reason]) -> str:
    now = view.assignments[instance].record
    if now.owner in view.observed.lapsed_nodes:
        return f"{node_name(view, now.owner)} has no lease"
    status, members = view.group_status(now), view.resources_of[instance]
    if stopped := [
        spec.name for spec in members.values() if spec.critical and not should_be_online(spec, view.intent(instance))
    ]:
        return f"resource {stopped[0]} is stopped on request"
    for resource, report in status.resources.items() if status is not None else ():
        if resource in members and report.withdrawn is not None and report.awaits_node_check:
            return describe_kept_offline(view, members[resource].name, report.withdrawn)
        if resource in members and (detail := _error_of(report)):
            return f"resource {members[resource].name} on {node_name(view, now.owner)}: {detail.removesuffix('.')}"
    lacking = clone_dependency_obstacle(view, group, now.owner)
    reasons = now.reasons if now.phase == "hold" else waits or ([lacking] if lacking is not None else [])
    return "; ".join(format_reason(view, reason) for reason in reasons)

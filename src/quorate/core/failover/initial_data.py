"""Choose the node from which a new replicated resource gets its initial data.

The chosen node's data overwrites all other copies. So every possible owner must first report whether it has data.
"""

from __future__ import annotations

from typing import Final

from quorate.core.eligibility.missing_types import missing_type_reason
from quorate.core.failover.decision import DecisionResult, build_stop_assignment, result_from_assignment
from quorate.core.failover.replica_reports import replica_statuses, replicated_resource
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.replicas import durability_policy_of, possible_owner_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import node_name
from quorate.model.resources.workload import Assignment, GroupSpec, Reason, ResourceSpec, should_be_online

CREATING_DATA_MESSAGE: Final = "its data are being prepared"
"""Status text of a replicated resource while its owner creates the initial data."""


def initial_data_obstacle(view: ClusterView, spec: ResourceSpec, node: int) -> Reason | None:
    """Return why `node` must not provide a replicated resource's initial data, or None if it may."""
    statuses, nodes = replica_statuses(view, spec.id), possible_owner_nodes(view, spec)
    found = [one for one in nodes if one in statuses and statuses[one].has_data]
    # A node that cannot use the type never reports, and never replaces its data.
    silent = [one for one in nodes if one not in statuses and missing_type_reason(view, one, (spec.type,)) is None]
    if silent or len(found) > 1:
        names = ", ".join(node_name(view, one) for one in silent or found)
        return Reason(code="data_unknown" if silent else "data_on_several_nodes", subject=spec.name, detail=names)
    if not found and node in durability_policy_of(view, spec).never_primary:
        return Reason(code="never_primary", node=node, subject=spec.name)
    return Reason(code="data_exist", node=found[0], subject=spec.name) if found and found != [node] else None


def initial_data_wait_reason(view: ClusterView, current: Assignment) -> Reason | None:
    """Return the reason why a group's replicated resource still waits for its initial data, or None."""
    spec = replicated_resource(view, current.group)
    if spec is None or spec.id in view.replication or not should_be_online(spec, view.intent(current.group)):
        return None
    return initial_data_obstacle(view, spec, current.owner)


def is_creating_initial_data(view: ClusterView, spec: ResourceSpec) -> bool:
    """Return True if the owner is creating a replicated resource's initial data, or will do so automatically."""
    known = view.assignments.get(spec.group)
    if not spec.is_replicated or spec.id in view.replication or known is None or known.record.phase != "run":
        return False
    current, statuses = known.record, replica_statuses(view, spec.id)
    if not should_be_online(spec, view.intent(spec.group)) or not view.owner_is_up(current):
        return False
    if missing_type_reason(view, current.owner, (spec.type,)) is not None or any(
        status.problem for status in statuses.values()
    ):
        return False
    why = initial_data_obstacle(view, spec, current.owner)
    return why is None or (
        why.code == "data_unknown" and view.authority.up().keys() >= {*possible_owner_nodes(view, spec)}
    )


def has_initial_data_failed(view: ClusterView, current: Assignment) -> bool:
    """Return True if the owner failed to create the initial data, and no user has intervened since."""
    spec = replicated_resource(view, current.group)
    if spec is None or spec.id in view.replication or not should_be_online(spec, view.intent(current.group)):
        return False
    status, intent = replica_statuses(view, spec.id).get(current.owner), view.intents.get(current.group)
    if status is None or not status.problem or initial_data_obstacle(view, spec, current.owner) is not None:
        return False
    changed = max(view.resources[spec.id].revision, intent.revision if intent is not None else 0)
    return view.replicas[spec.id][current.owner].revision > changed


def move_to_initial_data(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group to the only node that has data for its new replicated resource."""
    why = initial_data_wait_reason(placement_state.view, current)
    if why is None or why.code != "data_exist" or group.locked_from_moving:
        return None
    if (against := placement_violation(placement_state, group, why.node)) is not None:
        return DecisionResult(waits=(against,))
    return result_from_assignment(
        build_stop_assignment(current, why.node, "data_found", (why,), decision_time), current.owner, why.node
    )

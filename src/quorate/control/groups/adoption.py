"""The command that selects one node's data as authoritative for a replicated resource."""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, put, with_audit
from quorate.control.execution.group_state import get_group_assignment, is_group_offline
from quorate.control.execution.lookup import find_group, find_node, find_or_refuse, guard_desired_state
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.core.failover.replica_reports import replica_statuses, replicated_resource
from quorate.core.fencing.required_proof import unfenced_primaries
from quorate.core.placement.filters import placement_requirements, violated_constraint
from quorate.core.placement.replicas import durability_policy_of
from quorate.core.placement.state import PlacementState, node_obstacle
from quorate.core.replication.adoption import authoritative_data_number, format_data_set_id, with_authoritative_data
from quorate.core.replication.divergence import is_diverged
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_reason, node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.records import unchanged_guard
from quorate.model.resources.database_jobs import POSTGRESQL_TYPE
from quorate.model.resources.replication import AuthoritativeDataChoice, ReplicationRecord
from quorate.model.resources.workload import Reason, ResourceSpec, should_group_be_online
from quorate.schema.groups import AdoptionRequest


def database_resource_of(view: ClusterView, name: str) -> ResourceSpec:
    """Return the database resource of a group. May raise Refused."""
    group = find_or_refuse(find_group, view, name)
    spec = replicated_resource(view, group.id)
    if spec is None or spec.type != POSTGRESQL_TYPE:
        raise Refused([error("group_without_database", where="group", group=group.name)])
    return spec


def data_id_and_generation(view: ClusterView, spec: ResourceSpec) -> tuple[str, int]:
    """Return the id of a replicated resource's data set, and the highest generation that a replica has.

    Return ("", 0) if the resource has no replication record.
    """
    if (known := view.replication.get(spec.id)) is None:
        return "", 0
    record, statuses = known.record, (one.record for one in view.replicas.get(spec.id, {}).values())
    reached = (status.highest[0] for status in statuses if status.highest and status.data == record.data)
    data = record.data.removesuffix(format_data_set_id("", authoritative_data_number(record.data))) or next(
        iter(record.given_up), ""
    )
    return data, max(reached, default=record.generation)


def adopt_data(
    view: ClusterView, name: str, request: AdoptionRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Declare one node's database authoritative. The other replicas are rebuilt from it, unless they have diverged."""
    spec, problems = database_resource_of(view, name), list[Problem]()
    group, node = view.groups[spec.group].record, find_node(view, request.node, problems)
    if node is not None and node.node not in view.authority.up():
        problems.append(error("node_down", where="node", node=node.name))
    elif node is not None and (against := _placement_obstacle(view, spec, node.node, change_context.at_s)) is not None:
        why = format_reason(view, against)
        problems.append(error("adoption_on_other_node", where="node", node=node.name, group=group.name, why=why))
    if not _is_stopped(view, group.id):
        problems.append(error("adoption_while_running", where="group", group=group.name))
    for needed in unfenced_primaries(view, group.id):
        previous = node_name(view, needed.node)
        problems.append(error("previous_primary_may_run", where="group", group=group.name, node=previous))
    if node is None or problems:
        raise Refused(problems)
    known, place = view.replication.get(spec.id), keys.REPLICATION + spec.id
    statuses = {number: one.record for number, one in view.replicas.get(spec.id, {}).items()}
    before = known.record if known is not None else ReplicationRecord()
    diverged = [one for one in view.nodes if known is not None and is_diverged(one, before, statuses.get(one))]
    wanted = AuthoritativeDataChoice(node=node.node, directory=request.directory)
    record = with_authoritative_data(
        replace(before, diverged=dict.fromkeys(diverged, ())), wanted, view.nodes, statuses.values()
    )
    guards = (
        unchanged_guard(keys.SPEC_RESOURCE + spec.id, view.resources[spec.id]),
        unchanged_guard(keys.ASSIGNMENT + group.id, view.assignments.get(group.id)),
        guard_desired_state(view, group.id),
        unchanged_guard(place, known),
    )
    change = Transaction(guards, (put(place, record),), ChangeResult(id=group.id, name=group.name))
    source = f" in {request.directory}" if request.directory else ""
    return with_audit(change, change_context, "adopt", "group", f"the data{source} on {node.name} replace all others")


def _placement_obstacle(view: ClusterView, spec: ResourceSpec, node: int, wall_s: float) -> Reason | None:
    group, now = view.groups[spec.group].record, get_group_assignment(view, spec.group)
    if now is not None and now.owner == node:
        return None
    if group.locked_from_moving:
        return Reason(code="locked_from_moving")
    if node in durability_policy_of(view, spec).never_primary:
        return Reason(code="never_primary", node=node, subject=spec.name)
    state = PlacementState(view, wall_s)
    required = replace(placement_requirements(state, group, runs=True, room=False), replicated=False)
    return node_obstacle(view, node, wall_s) or violated_constraint(state, group, node, required)


def _is_stopped(view: ClusterView, group: str) -> bool:
    """Return True if the group is offline, or was told to stop and has lost its owner, fenced or not."""
    now = get_group_assignment(view, group)
    is_lost = now is not None and not view.owner_is_up(now)
    return is_group_offline(view, group) or (is_lost and not should_group_be_online(view.intent(group)))


def until_data_adopted(first: ClusterView, done: ChangeResult) -> WaitCondition:
    """Return a wait condition that is met when the chosen node has the authoritative database and owns the group.

    The condition fails if the replica on that node reports a new error.
    """
    earlier = _adoption_error(first, done.id)

    def check(view: ClusterView) -> WaitOutcome:
        spec, now = replicated_resource(view, done.id), get_group_assignment(view, done.id)
        known = view.replication.get(spec.id) if spec is not None else None
        if known is None or now is None or _adoption_error(view, done.id) not in {"", earlier}:
            return "failed"
        is_there = now.phase == "run" and now.owner not in known.record.incomplete
        return "done" if known.record.adoption is None and is_there else "pending"

    return check


def _adoption_error(view: ClusterView, group: str) -> str:
    spec = replicated_resource(view, group)
    known = view.replication.get(spec.id) if spec is not None else None
    if spec is None or known is None or known.record.adoption is None:
        return ""
    status = replica_statuses(view, spec.id).get(known.record.adoption.node)
    return status.problem if status is not None else ""

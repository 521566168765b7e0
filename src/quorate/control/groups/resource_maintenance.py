"""Start and end maintenance mode for one resource.

During maintenance, the resource's failed health checks are ignored (`resource_host.lifecycle.state_machine`). If the
resource stops for another reason, it is restarted as usual. A move, a failover or a node restart ends the maintenance.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change
from quorate.control.execution.group_state import get_group_assignment, resource_status
from quorate.control.execution.lookup import find_instance_resource
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.groups.clone_instances import require_single_instance
from quorate.control.groups.maintenance import maintenance_end_s, maintenance_verb, validate_maintenance_request
from quorate.control.groups.writes import change_group_intent
from quorate.core.group_run.resource_maintenance import resources_in_maintenance
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.maintenance import Maintenance, ResourceMaintenance
from quorate.model.resources.workload import GroupIntent, ResourceSpec, ResourceState, display_state
from quorate.model.text.formatting import humanize_identifier
from quorate.schema.groups import MaintenanceRequest


def set_resource_maintenance(
    view: ClusterView, name: str, request: MaintenanceRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Start, extend or end the maintenance of a resource. Raises Refused with every problem."""
    problems = validate_maintenance_request(request, change_context)
    spec = find_instance_resource(view, name, problems)
    if spec is None:
        raise Refused(problems)
    require_single_instance(view, spec)
    if request.on:
        problems += _maintenance_precondition_problems(view, spec, change_context.types)
    if problems:
        raise Refused(problems)
    intent, assignment = view.intent(spec.group), get_group_assignment(view, spec.group)
    maintenance_records = dict(resources_in_maintenance(view, spec.group, change_context.at_s))
    if request.on and assignment is not None:
        maintenance_records[spec.id] = ResourceMaintenance(
            author=change_context.author,
            reason=change_context.reason,
            since=change_context.at,
            until_s=maintenance_end_s(request, change_context),
            number=assignment.number,
        )
    elif maintenance_records.pop(spec.id, None) is None:
        return no_change(ChangeResult(id=spec.id, name=view.resource_name(spec), changed=False))
    wanted = replace(intent, resource_maintenance=maintenance_records)
    return change_group_intent(view, spec, wanted, change_context, maintenance_verb(request))


def _maintenance_precondition_problems(view: ClusterView, spec: ResourceSpec, types: TypeCatalogue) -> list[Problem]:
    found = resource_state_problems(view, spec, frozenset({"online"}))
    manifest = types.find(spec.type)
    if manifest is not None and not manifest.can_be_maintained:
        group = view.groups[spec.group].record.name
        found.append(error("maintenance_not_supported", where="resource", type=manifest.name, group=group))
    return found


def resource_state_problems(view: ClusterView, spec: ResourceSpec, states: frozenset[ResourceState]) -> list[Problem]:
    """Return a problem if the resource is not in one of `states`, or if its group is moving to another node."""
    assignment, state = get_group_assignment(view, spec.group), resource_status(view, spec).state
    if assignment is not None and assignment.is_moving:
        return [error("resource_leaves_node", where="resource", resource=view.resource_name(spec))]
    if assignment is not None and state in states:
        return []
    return [
        error(
            "resource_not_online",
            where="resource",
            resource=view.resource_name(spec),
            state=humanize_identifier(display_state(state)),
        )
    ]


def describe_maintenance(maintenance: Maintenance) -> str:
    """Format who started the maintenance and why, as "by AUTHOR: REASON"."""
    return f"by {maintenance.author}: {maintenance.reason}"


def maintenance_without_resources(intent: GroupIntent, *resources: str) -> dict[str, ResourceMaintenance]:
    """Return a group's per-resource maintenance records, leaving out those of the given resources."""
    return {resource: one for resource, one in intent.resource_maintenance.items() if resource not in resources}

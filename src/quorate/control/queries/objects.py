"""Show nodes, groups and resources with their states (design §7).

The responses are built from this node's cache of etcd, so they can be stale. Each response therefore contains the
cache's revision and age.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import assert_never

from quorate.control.execution.group_state import (
    can_cancel_move,
    display_status,
    get_group_assignment,
    state_of_group,
    state_of_resource,
)
from quorate.control.execution.lookup import (
    find_group_or_instance,
    find_instance_resource,
    find_node,
    find_or_refuse,
    find_resource,
)
from quorate.control.execution.pagination import UNPAGINATED_REQUEST, PageRequest, paginate_by_name
from quorate.control.execution.per_node_properties import with_node_names
from quorate.control.execution.read_context import ReadContext, TypedReadContext, cache_freshness, format_rfc3339
from quorate.control.groups.resource_definition import type_defaults
from quorate.control.queries.failures import failure_counts, resource_flags, sum_of_failures
from quorate.control.rules.groups import group_or_set_name
from quorate.core.authority.step_context import power_off_attestation_of
from quorate.core.explain.clones import describe_instances
from quorate.core.explain.health_check import describe_check_state
from quorate.core.explain.keep_running import may_still_run
from quorate.core.explain.replicas import describe_replicas
from quorate.core.failover.failover_limits import failovers_since_reset
from quorate.core.fencing.required_proof import groups_needing_fencing, required_proof_level
from quorate.core.fencing.targets import fence_levels
from quorate.core.membership.admission_rules import is_quarantine_overridden
from quorate.core.membership.quarantine import node_failure_history, quarantine_of
from quorate.core.membership.versions import reported_software
from quorate.core.network.blocked_heartbeats import possibly_down_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import describe_assignment_cause, format_reason, node_name
from quorate.model.base import field_values, replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.common_properties import GROUP_PROPERTIES, NODE_PROPERTIES, RESOURCE_PROPERTIES, to_property_values
from quorate.model.problems import Problem, Refused
from quorate.model.resources.dependency import format_dependency
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.node_overrides import override_property_name
from quorate.model.resources.properties import PropertyDefinition, PropertyValue, format_property_value
from quorate.model.resources.workload import Reason, ResourceSpec, display_state, should_be_online
from quorate.schema.objects import (
    ClonedGroupView,
    CloneInstanceView,
    GroupList,
    GroupView,
    NodeList,
    NodeState,
    NodeView,
    ReasonView,
    ReplicationView,
    ReplicaView,
    ResourceList,
    ResourceView,
    SettingView,
)


def node_state(view: ClusterView, node: int, wall_s: float) -> NodeState:
    """Return the state of a node for display, at the Unix time `wall_s`."""
    if view.node_intent(node).eviction is not None:
        return "being_evicted"
    member = view.authority.members.get(node)
    if member is None or member.record.state != "up":
        if quarantine_of(view, node, wall_s) is not None and not is_quarantine_overridden(view, node, wall_s):
            return "in_quarantine"
        return "joining" if node in view.authority.joins else "down"
    if node in view.observed.suspended_nodes:
        return "suspended"
    intent = view.node_intent(node)
    if intent.stopping:
        return "stopping"
    if node in view.observed.lapsed_nodes and node not in possibly_down_nodes(
        view
    ):  # there, *down* would promise a takeover
        return "joining" if node in view.authority.joins else "down"
    if intent.drain and _owns_groups(view, node):
        return "draining"
    return "paused" if intent.paused else "up"


def _state_since(view: ClusterView, node: int, state: NodeState) -> str:
    """Return the RFC 3339 time at which the node entered this state, or "" if it is not recorded."""
    member, join = view.authority.members.get(node), view.authority.joins.get(node)
    match state:
        case "up" | "down" | "in_quarantine":
            at_s = member.record.at_s if member is not None else 0.0
        case "paused" | "draining" | "stopping" | "being_evicted":
            at_s = view.node_intent(node).requested_at_s
        case "joining":
            at_s = join.record.at_s if join is not None else 0.0
        case "suspended":
            at_s = 0.0
        case _:
            assert_never(state)
    return format_rfc3339(at_s) if at_s else ""


def _owns_groups(view: ClusterView, node: int) -> bool:
    return any(known.record.owner == node for group, known in view.assignments.items() if group in view.groups)


def _attestation(record: MemberRecord) -> str:
    attestation = record.attestation or power_off_attestation_of(record)
    if attestation is None:
        return ""
    return f"{attestation.kind} by {attestation.by} at {attestation.at}" + (
        f": {attestation.reason}" if attestation.reason else ""
    )


def to_node_view(context: ReadContext, node: int, *, with_defaults: bool = False) -> NodeView:
    """Return the state and the settings of one node."""
    view = context.view
    spec = view.nodes[node].record
    member = view.authority.members.get(node)
    coordinator = view.authority.coordinator
    owned = [
        view.groups[g].record.name for g, k in view.assignments.items() if k.record.owner == node and g in view.groups
    ]
    used = view.occupancy.load(node).used
    down = member is not None and member.record.state == "down"
    state = node_state(view, node, context.wall_time_s())
    kept_out = (
        quarantine_of(view, node, context.wall_time_s()) if state in {"down", "joining", "in_quarantine"} else None
    )
    return NodeView(
        number=node,
        name=spec.name,
        state=state,
        since=_state_since(view, node, state),
        coordinator=coordinator is not None and coordinator.record.node == node,
        voter=bool(spec.votes),
        weight=spec.weight,
        site=spec.site,
        fault_domain=spec.fault_domain,
        addresses=spec.addresses,
        fabric_address=spec.fabric_address,
        api_port=spec.api_port,
        groups=tuple(sorted(owned)),
        incarnation=member.record.incarnation if member else "",
        boot_id=member.record.boot_id if member else "",
        proof=member.record.proof if member and down else "",
        attestation=_attestation(member.record) if member else "",
        suspected=member is not None and not down and member.record.suspicion is not None,
        version=reported_software(view, node).version,
        release=reported_software(view, node).release,
        lowest_release=reported_software(view, node).lowest_release,
        etcd=reported_software(view, node).etcd.running,
        installed_etcd=reported_software(view, node).etcd.installed,
        quarantined_until=format_rfc3339(kept_out.until_s) if kept_out is not None else "",
        failures=len(node_failure_history(view, node).failures),
        maintenance_until_s=_until_s(view.node_intent(node).maintenance),
        blocks_failover=down and bool(groups_needing_fencing(view, node)),
        awaits_fencing=may_still_run(view, node),
        has_fence_device=bool(fence_levels(view, node)),
        capacity=spec.capacity,
        free_capacity={name: amount - used.get(name, 0) for name, amount in spec.capacity.items()},
        processes=dict(context.processes()) if node == context.node else {},
        settings=_view_settings(
            NODE_PROPERTIES, to_property_values(spec, NODE_PROPERTIES), with_defaults=with_defaults
        ),
    )


def _until_s(maintenance: Maintenance | None) -> float | None:
    return maintenance.until_s if maintenance is not None else None


def to_resource_view(view: ClusterView, spec: ResourceSpec) -> ResourceView:
    """Return the state and the settings of one resource."""
    status = display_status(view, spec)
    assignment = get_group_assignment(view, spec.group)
    members = view.resources_of.get(spec.group, {})
    group = view.groups.get(spec.group)
    named = {
        "id",
        "name",
        "type",
        "group",
        "properties",
        "secrets",
        "depends_on",
        "starts_after",
        "possible_owners",
        "checkpoints",
    }
    return ResourceView(
        id=spec.id,
        name=spec.name,
        type=spec.type,
        group=group.record.name if group else spec.group,
        state=state_of_resource(view, spec),
        reported=status.state if status.state != display_state(status.state) else "",
        desired_state="online" if should_be_online(spec, view.intent(spec.group)) else "offline",
        owner=node_name(view, assignment.owner) if assignment else "",
        detail=status.detail,
        health_check=describe_check_state(spec, status),
        restarts=status.completed_restarts,
        failures=failure_counts(view, spec),
        changed_at=format_rfc3339(status.changed_at_s) if status.changed_at_s else "",
        last_failure=status.last_failure,
        failed_at=format_rfc3339(status.failed_at_s) if status.failed_at_s else "",
        restart_at=format_rfc3339(status.restart_at_s) if status.restart_at_s else "",
        retry_at=format_rfc3339(status.retry_at_s) if status.retry_at_s else "",
        start_ms=status.start_ms,
        stop_ms=status.stop_ms,
        flags=resource_flags(view, spec),
        maintenance_until_s=_until_s(view.intent(spec.group).resource_maintenance.get(spec.id)),
        starts_after=tuple(sorted(members[entry].name for entry in spec.starts_after if entry in members)),
        depends_on=format_dependency(spec.depends_on, lambda entry: members[entry].name if entry in members else entry),
        possible_owners=tuple(node_name(view, node) for node in spec.possible_owners),
        properties=with_node_names(view, spec.properties),
        secrets=tuple(sorted(spec.secrets)),
        secrets_missing=tuple(sorted(name for name, secret in spec.secrets.items() if secret.missing)),
        common={field: value for field, value in field_values(spec).items() if field not in named},
    )


def to_reason_views(view: ClusterView, reasons: Iterable[Reason]) -> tuple[ReasonView, ...]:
    """Convert the reasons for a placement decision into API views, each with its code and message."""
    return tuple(
        ReasonView(
            code=reason.code,
            node=node_name(view, reason.node) if reason.node else "",
            subject=reason.subject,
            detail=reason.detail,
            text=format_reason(view, reason),
        )
        for reason in reasons
    )


def to_group_view(view: ClusterView, group: str, *, with_defaults: bool = False) -> GroupView:
    """Return the state and the settings of one group, with its resources."""
    spec = view.groups[group].record
    assignment = get_group_assignment(view, group)
    members = sorted(view.resources_of.get(group, {}).values(), key=lambda resource: resource.name)
    leaving = assignment is not None and assignment.is_moving
    preferred = tuple(node_name(view, node) for node in spec.preferred_owners)
    reasons = to_reason_views(view, assignment.reasons) if assignment else ()
    resources = tuple(to_resource_view(view, resource) for resource in members)
    values = to_property_values(spec, GROUP_PROPERTIES)
    return GroupView(
        id=spec.id,
        name=spec.name,
        state=state_of_group(view, group),
        desired_state="online" if view.intent(group).persistent_state else "offline",
        owner=node_name(view, assignment.owner) if assignment else "",
        since=format_rfc3339(assignment.at_s) if assignment and assignment.at_s else "",
        moving_to=node_name(view, assignment.to) if assignment and leaving else "",
        can_cancel_move=can_cancel_move(view, group),
        maintenance_until_s=_until_s(view.intent(group).maintenance),
        assignment=assignment.number if assignment else 0,
        cause=describe_assignment_cause(assignment.cause) if assignment else "",
        reasons=tuple(reason.text for reason in reasons),
        reason_data=reasons,
        preferred_owners=preferred,
        failback="immediate" if spec.auto_failback_type else "prevent",
        failures=sum_of_failures(resource.failures for resource in resources),
        failovers=len(failovers_since_reset(view, assignment)) if assignment else 0,
        flags=tuple(dict.fromkeys(flag for resource in resources for flag in resource.flags)),
        resources=resources,
        replication=to_replication_view(view, group),
        instances=to_cloned_group_view(view, group),
        properties={**values, "required_proof": required_proof_level(view, group), "preferred_owners": list(preferred)},
        depends_on=format_dependency(spec.depends_on, lambda entry: group_or_set_name(view, entry)),
        settings=_view_settings(GROUP_PROPERTIES, values, with_defaults=with_defaults),
    )


def to_cloned_group_view(view: ClusterView, group: str) -> ClonedGroupView | None:
    """Return the instances of a cloned group, or None if the group is not cloned."""
    if not (spec := view.groups[group].record).is_cloned:
        return None
    found = describe_instances(view, spec)
    nodes = tuple(
        CloneInstanceView(
            node=node_name(view, one.node),
            state=state_of_group(view, one.copy) if one.copy else "offline",
            detail=one.why,
        )
        for one in found.nodes
    )
    return ClonedGroupView(place=found.location, working=len(found.working), wanted=found.wanted, nodes=nodes)


def to_replication_view(view: ClusterView, group: str) -> ReplicationView | None:
    """Return the replicas of a group; None if nothing of the group is replicated."""
    found = describe_replicas(view, group)
    if found is None:
        return None
    replicas = tuple(
        ReplicaView(node=one.node, role=one.role, lag=one.lag, detail=one.detail, pending=one.pending)
        for one in found.replicas
    )
    return ReplicationView(
        resource=found.resource,
        acknowledged=found.acknowledged,
        replicas=replicas,
        commits_wait=found.commits_wait,
        backups=found.backups,
    )


def list_nodes(context: ReadContext) -> NodeList:
    """Return all nodes, sorted by number."""
    return NodeList(
        as_of=cache_freshness(context), nodes=tuple(to_node_view(context, n) for n in sorted(context.view.nodes))
    )


def list_groups(context: ReadContext, page: PageRequest = UNPAGINATED_REQUEST) -> GroupList:
    """Return all groups or one page of them, sorted by name."""
    view = context.view
    chosen, total = paginate_by_name({group: known.record.name for group, known in view.stored_groups.items()}, page)
    return GroupList(
        as_of=cache_freshness(context), groups=tuple(to_group_view(view, group) for group in chosen), total=total
    )


def list_resources(context: ReadContext, page: PageRequest = UNPAGINATED_REQUEST) -> ResourceList:
    """Return all resources or one page of them, sorted by name."""
    view = context.view
    problems = list[Problem]()
    if page.after and (last := find_resource(view, page.after, problems, "after")):
        page = replace(page, after=last.id)
    elif problems and problems[0].code == "name_ambiguous":  # an unknown resource may have been deleted meanwhile
        raise Refused(problems)
    chosen, total = paginate_by_name(
        {resource: view.resource_name(known.record) for resource, known in view.stored_resources.items()}, page
    )
    found = tuple(to_resource_view(view, view.resources[resource].record) for resource in chosen)
    return ResourceList(as_of=cache_freshness(context), resources=found, total=total)


def show_node(context: ReadContext, name: str, *, with_defaults: bool = False) -> NodeView:
    """Return one node. Raises Refused if there is no such node."""
    spec = find_or_refuse(find_node, context.view, name)
    return to_node_view(context, spec.node, with_defaults=with_defaults)


def show_group(context: ReadContext, name: str, *, with_defaults: bool = False) -> GroupView:
    """Return one group. Raises Refused if there is no such group."""
    spec = find_or_refuse(find_group_or_instance, context.view, name)
    return to_group_view(context.view, spec.id, with_defaults=with_defaults)


def show_resource(context: TypedReadContext, name: str, *, with_defaults: bool = False) -> ResourceView:
    """Return one resource. Raises Refused if there is no such resource."""
    spec = find_or_refuse(find_instance_resource, context.view, name)
    manifest = context.types.find(spec.type)
    of_type = manifest.properties if manifest is not None else ()
    own = _view_settings(
        (one for one in of_type if one.name not in spec.secrets), spec.properties, with_defaults=with_defaults
    )
    known = {one.name for one in of_type}
    named = with_node_names(context.view, spec.properties)
    for key in sorted(named.keys() - known):
        definition = manifest.find(override_property_name(key)) if manifest is not None else None
        own += (
            SettingView(name=key, value=format_property_value(definition, named[key]) if definition else named[key]),
        )
    values, defaults = (
        to_property_values(spec, RESOURCE_PROPERTIES),
        type_defaults(context.view, manifest) if manifest is not None else {},
    )
    common = _view_settings(RESOURCE_PROPERTIES, values, defaults, with_defaults=with_defaults)
    return replace(to_resource_view(context.view, spec), settings=own + common)


def _view_settings(
    definitions: Iterable[PropertyDefinition],
    values: Mapping[str, PropertyValue],
    defaults: Mapping[str, PropertyValue] | None = None,
    *,
    with_defaults: bool,
) -> tuple[SettingView, ...]:
    """Format an object's non-default properties for display, or all of them if `with_defaults` is set.

    `defaults` overrides the default values in `definitions`.
    """
    return tuple(
        SettingView(name=one.name, value=format_property_value(one, value))
        for one in definitions
        if (value := values.get(one.name, one.default)) != (defaults or {}).get(one.name, one.default) or with_defaults
    )

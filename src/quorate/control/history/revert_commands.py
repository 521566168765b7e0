"""Find the create, change and delete commands that restore an earlier configuration (decision 0072).

The commands first delete newer objects, then recreate deleted objects, and finally restore changed fields. An object is
deleted before the objects that it depends on, and is recreated after them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import TypeVar, TypeVarTuple, cast

from quorate.control.cluster import alert_receivers as alerts
from quorate.control.cluster import checks, fault_domains, networks, quorum, registered_types
from quorate.control.cluster import fence_devices as fencing
from quorate.control.cluster import properties as cluster
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.lookup import interface_name
from quorate.control.execution.secret_values import add_secret_placeholders
from quorate.control.execution.specs import cached_spec, spec_from_dict
from quorate.control.groups import checkpoints, group_sets
from quorate.control.groups import group as groups
from quorate.control.groups import move_resource as resource_moves
from quorate.control.groups import resource as resources
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.nodes import properties as node_properties
from quorate.core.network.network_state import network_statuses
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.backup.checkpoint import Checkpoint
from quorate.model.base import LocalValue, Value, replace
from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import (
    CLUSTER_PROPERTIES,
    GROUP_PROPERTIES,
    GROUP_SET_SCHEMA,
    NETWORK_PROPERTIES,
    NODE_PROPERTIES,
    RESOURCE_PROPERTIES,
    to_property_values,
)
from quorate.model.history.changes import JsonObject
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Refused, error
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.dependency import DependencyExpression, format_dependency, referenced_resources
from quorate.model.resources.properties import PropertyDefinition, PropertyValue
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.resources.workload import GroupSetSpec, GroupSpec, ResourceSpec
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.checks import CheckChange, NewCheck
from quorate.schema.fencing import FenceDeviceChange, NewFenceDevice
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetRequest
from quorate.schema.groups import NewGroup
from quorate.schema.quorum import QuorumRequest
from quorate.schema.resource_types import RegisterTypeRequest
from quorate.schema.resources import MoveResourceRequest, NewCheckpoint, NewResource, ResourceChange

V = TypeVar("V")
Request = TypeVarTuple("Request")
RevertCommand = Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]]


class RevertTarget(LocalValue):
    """The configuration that a revert should produce (`wanted`), and the current cluster state (`view`).

    `wanted` maps each store key to its spec, or to None if the object should not exist.
    """

    view: ClusterView
    wanted: dict[str, JsonObject | None]


def revert_commands(target: RevertTarget) -> Iterator[RevertCommand]:
    """Yield the commands that restore the objects to their target state, in execution order."""
    view = target.view
    to_delete = [key for key, value in target.wanted.items() if value is None and cached_spec(view, key) is not None]
    back = [key for key, value in target.wanted.items() if value is not None and cached_spec(view, key) is None]
    current = [key for key, value in target.wanted.items() if value is not None and key not in back]
    unused_checks = [key for key in to_delete if key.startswith(keys.SPEC_CHECK)]  # groups may still need them
    to_delete = [key for key in to_delete if key not in unused_checks]
    for key in reversed(_in_dependency_order(to_delete, lambda key: cached_spec(view, key).record)):  # type: ignore[union-attr]
        yield from _delete_object(view, key)
    for key in _in_dependency_order(back, lambda key: spec_from_dict(key, target.wanted[key] or {})):
        yield from _recreate_object(target, spec_from_dict(key, target.wanted[key] or {}))
    for key in sorted(current, key=lambda key: key != keys.SPEC_FAULT_DOMAINS):  # nodes refer to fault domains
        known = cached_spec(view, key)
        assert known is not None
        yield from _change_object(target, known.record, spec_from_dict(key, target.wanted[key] or {}))
    for key in unused_checks:
        yield _bind_command(checks.delete_check, key.removeprefix(keys.SPEC_CHECK))


def _bind_command(
    command: Callable[[ClusterView, *Request, ChangeContext], Transaction[ChangeResult]],
    *request: *Request,
    new_id: str = "",
) -> RevertCommand:

    def step(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return command(view, *request, replace(change_context, id=new_id) if new_id else change_context)

    return step


def _in_dependency_order(found: list[str], record: Callable[[str], Value]) -> list[str]:
    ranked: list[str] = sorted(key for key in found if not key.startswith(keys.SPEC_RESOURCE))
    left = {key.removeprefix(keys.SPEC_RESOURCE): key for key in found if key.startswith(keys.SPEC_RESOURCE)}
    while left:
        free = [
            own
            for own, key in sorted(left.items())
            if not left.keys() & _needed(cast("ResourceSpec", record(key))) - {own}
        ]
        ranked += [left.pop(own) for own in free or sorted(left)]
    return ranked


def _needed(spec: ResourceSpec) -> set[str]:
    return {*referenced_resources(spec.depends_on), *spec.starts_after}


def _delete_object(view: ClusterView, key: str) -> Iterator[RevertCommand]:
    known = cached_spec(view, key)
    match known.record if known is not None else None:
        case ResourceSpec(id=own):
            yield _bind_command(resources.delete_resource, own)
        case GroupSpec(id=own):
            yield _bind_command(groups.delete_group, own)
        case GroupSetSpec(id=own):
            yield _bind_command(group_sets.delete_group_set, own)
        case FenceDevice(name=name):
            yield _bind_command(fencing.delete_device, name)
        case AlertReceiver(name=name):
            yield _bind_command(alerts.delete_receiver, name)
        case RegisteredType(name=name):
            yield _bind_command(registered_types.unregister_type, name)
        case _:
            return


def _recreate_object(target: RevertTarget, record: Value) -> Iterator[RevertCommand]:
    match record:
        case GroupSpec():
            new = NewGroup(
                name=record.name,
                preferred_owners=_nodes(target.view, record.preferred_owners),
                properties=to_property_values(record, GROUP_PROPERTIES),
            )
            yield _bind_command(groups.create_group, new, new_id=record.id)
            if record.depends_on:
                yield _group_dependency(record)
        case GroupSetSpec():
            yield lambda view, change_context: group_sets.create_group_set(
                view, _set_request(view, record), replace(change_context, id=record.id)
            )
        case ResourceSpec():
            yield lambda view, change_context: resource_writing.create_resource(
                view,
                _resource(target, view, record),
                replace(change_context, id=record.id),
                later_secrets=record.secrets,
            )
            if record.secrets:
                key = keys.SPEC_RESOURCE + record.id
                yield lambda view, _: add_secret_placeholders(view, view.resources.get(record.id), key, record.secrets)
            yield from _restore_checkpoints(record.id, (), record.checkpoints)
        case FenceDevice():
            yield _bind_command(_device, record)
        case AlertReceiver():
            yield _bind_command(_receiver, record)
        case CheckSpec():
            yield _bind_command(checks.create_check, NewCheck(name=record.name, **checks.node_check_settings(record)))
        case RegisteredType():
            yield _bind_command(registered_types.register_type, record.name, RegisterTypeRequest(code=record.code))
        case _:
            return


def _resource(target: RevertTarget, view: ClusterView, record: ResourceSpec) -> NewResource:
    return NewResource(
        name=record.name,
        group=record.group,
        type=record.type,
        properties=dict(record.properties),
        common=to_property_values(record, RESOURCE_PROPERTIES),
        depends_on=_expression(target, view, record.depends_on),
        possible_owners=_nodes(view, record.possible_owners),
        starts_after=record.starts_after,
    )


def _device(view: ClusterView, record: FenceDevice, change_context: ChangeContext) -> Transaction[ChangeResult]:
    if record.secrets:
        names = ", ".join(sorted(record.secrets))
        raise Refused([error("secret_not_kept", where=record.name, device=record.name, secrets=names)])
    fields = {name: getattr(record, name) for name in record.__struct_fields__ if name not in {"plugs", "secrets"}}
    plugs = {node_name(view, int(node)): plug for node, plug in record.plugs.items()}
    return fencing.create_device(
        view, NewFenceDevice(**fields, plugs=plugs), installed=True, change_context=change_context
    )


def _receiver(view: ClusterView, record: AlertReceiver, change_context: ChangeContext) -> Transaction[ChangeResult]:
    if record.secrets:
        names = ", ".join(sorted(record.secrets))
        raise Refused([error("secret_not_kept", where=record.name, device=record.name, secrets=names)])
    fields = {name: getattr(record, name) for name in NewAlertReceiver.__struct_fields__ if name != "secrets"}
    return alerts.create_receiver(view, NewAlertReceiver(**fields), change_context)


def _change_object(target: RevertTarget, now: Value, wanted: Value) -> Iterator[RevertCommand]:
    if now == wanted:
        return
    match now, wanted:
        case ClusterSpec(), ClusterSpec():
            yield from _change_cluster(now, wanted)
        case NodeSpec(), NodeSpec():
            yield from _change_node(now, wanted)
        case GroupSpec(), GroupSpec():
            yield from _change_group(target, now, wanted)
        case GroupSetSpec(), GroupSetSpec():
            yield lambda view, change_context: group_sets.change_group_set(
                view, now.id, _set_request(view, wanted), change_context
            )
        case QuorumSpec(), QuorumSpec():
            settings = QuorumRequest(
                model=wanted.model,
                dynamic_votes=wanted.dynamic_votes,
                lower_priority_node=str(wanted.lower_priority_node or ""),
            )
            yield _bind_command(quorum.set_quorum, settings, ())
        case FenceDevice(), FenceDevice():
            parameters = _differing_entries(now.parameters, wanted.parameters)
            parameters |= dict.fromkeys(now.secrets.keys() - wanted.secrets.keys())
            others = {name: getattr(wanted, name) for name in fencing.DEVICE_SETTING_NAMES}
            plugs = {node_name(target.view, int(node)): plug for node, plug in wanted.plugs.items()}
            yield _bind_command(
                fencing.change_device, now.name, FenceDeviceChange(parameters=parameters, plugs=plugs, **others)
            )
        case AlertReceiver(), AlertReceiver():
            yield _bind_command(
                alerts.change_receiver,
                now.name,
                AlertReceiverChange(
                    secrets=dict.fromkeys(now.secrets.keys() - wanted.secrets.keys()),
                    **{name: getattr(wanted, name) for name in alerts.RECEIVER_SETTING_NAMES},
                ),
            )
        case CheckSpec(), CheckSpec():
            yield _bind_command(checks.change_check, now.name, CheckChange(**checks.node_check_settings(wanted)))
        case RegisteredType(), RegisteredType():
            yield _bind_command(registered_types.register_type, now.name, RegisterTypeRequest(code=wanted.code))
        case FaultDomainTree(), FaultDomainTree():
            yield _bind_command(fault_domains.restore_fault_domains, wanted)
        case NetworkSpec(), NetworkSpec():
            yield from _network(target.view, now, wanted)
        case ResourceSpec(), ResourceSpec():
            yield from _change_resource(target, now, wanted)
        case _:
            return


def _change_cluster(now: ClusterSpec, wanted: ClusterSpec) -> Iterator[RevertCommand]:
    values = _differing(now, wanted, CLUSTER_PROPERTIES)
    if values:
        yield _bind_command(cluster.change_cluster, PropertyChange(properties=values))
    if now.name != wanted.name:
        yield _bind_command(cluster.rename_cluster, RenameRequest(name=wanted.name))


def _change_node(now: NodeSpec, wanted: NodeSpec) -> Iterator[RevertCommand]:
    if now.name != wanted.name:
        yield _bind_command(nodes.rename_node, str(now.node), RenameRequest(name=wanted.name))
    values = _differing(now, wanted, NODE_PROPERTIES)
    if values:
        yield _bind_command(node_properties.change_node, str(now.node), PropertyChange(properties=values))


def _change_group(target: RevertTarget, now: GroupSpec, wanted: GroupSpec) -> Iterator[RevertCommand]:
    if now.name != wanted.name:
        yield _bind_command(groups.rename_group, now.id, RenameRequest(name=wanted.name))
    values = _differing(now, wanted, GROUP_PROPERTIES)
    if now.preferred_owners != wanted.preferred_owners:
        values["preferred_owners"] = list(_nodes(target.view, wanted.preferred_owners))
    if values:
        yield _bind_command(groups.change_group, now.id, PropertyChange(properties=values))
    if now.depends_on != wanted.depends_on:
        yield _group_dependency(wanted)


def _change_resource(target: RevertTarget, now: ResourceSpec, wanted: ResourceSpec) -> Iterator[RevertCommand]:
    if now.name != wanted.name:
        yield _bind_command(resources.rename_resource, now.id, RenameRequest(name=wanted.name))
    if now.group != wanted.group:
        yield _bind_command(resource_moves.move_to_group, now.id, MoveResourceRequest(group=wanted.group))
    yield lambda view, change_context: resource_writing.change_resource(
        view, now.id, _resource_change(target, view, now, wanted), change_context
    )
    yield from _restore_checkpoints(now.id, now.checkpoints, wanted.checkpoints)


def _group_dependency(wanted: GroupSpec) -> RevertCommand:
    return lambda view, change_context: group_sets.set_group_dependency(
        view, wanted.id, GroupDependencyRequest(depends_on=_group_expression(view, wanted.depends_on)), change_context
    )


def _set_request(view: ClusterView, wanted: GroupSetSpec) -> GroupSetRequest:
    return GroupSetRequest(
        name=wanted.name,
        groups=wanted.groups,
        depends_on=_group_expression(view, wanted.depends_on),
        **to_property_values(wanted, GROUP_SET_SCHEMA.settable),  # type: ignore[arg-type]
    )


def _group_expression(view: ClusterView, expression: DependencyExpression) -> str:
    return format_dependency(expression, lambda own: group_sets.group_or_set_name(view, own))


def _network(view: ClusterView, now: NetworkSpec, wanted: NetworkSpec) -> Iterator[RevertCommand]:
    values = _differing(now, wanted, NETWORK_PROPERTIES)
    parts = [values]
    if wanted.auto_metric and "metric" in values:  # writing a metric turns auto_metric off
        parts = [{name: value for name, value in values.items() if name != "auto_metric"}, {"auto_metric": True}]
    for part in parts:
        if part:
            yield _bind_command(networks.change_network, now.id, PropertyChange(properties=part))
    if now.name != wanted.name:
        yield _bind_command(networks.rename_network, now.id, RenameRequest(name=wanted.name))
    before, after = now.interface_descriptions, wanted.interface_descriptions
    for network_status in network_statuses(view):
        for interface in network_status.interfaces if network_status.network.id == now.id else ():
            text = after.get(interface.node, "")
            if before.get(interface.node, "") != text:
                described = PropertyChange(properties={"description": text})
                yield _bind_command(networks.change_interface, interface_name(view, now, interface), described)


def _restore_checkpoints(
    own: str, now: tuple[Checkpoint, ...], wanted: tuple[Checkpoint, ...]
) -> Iterator[RevertCommand]:
    for point in now:
        if point not in wanted:
            yield _bind_command(checkpoints.remove_checkpoint, own, point.id)
    for point in wanted:
        if point not in now:
            new = NewCheckpoint(path=point.path, secret=point.secret)
            yield _bind_command(checkpoints.add_checkpoint, own, new, new_id=point.id)


def _resource_change(
    target: RevertTarget, view: ClusterView, now: ResourceSpec, wanted: ResourceSpec
) -> ResourceChange:
    changed = _differing_entries(now.properties, wanted.properties)
    changed |= dict.fromkeys(now.secrets.keys() - wanted.secrets.keys())
    return ResourceChange(
        properties=changed,
        common=_differing(now, wanted, RESOURCE_PROPERTIES),
        depends_on=_expression(target, view, wanted.depends_on) if now.depends_on != wanted.depends_on else None,
        possible_owners=_nodes(view, wanted.possible_owners) if now.possible_owners != wanted.possible_owners else None,
        starts_after=wanted.starts_after if now.starts_after != wanted.starts_after else None,
    )


def _differing(now: Value, wanted: Value, definitions: tuple[PropertyDefinition, ...]) -> dict[str, PropertyValue]:
    current = to_property_values(now, definitions)
    return {name: value for name, value in to_property_values(wanted, definitions).items() if current[name] != value}


def _differing_entries(now: Mapping[str, V], wanted: Mapping[str, V]) -> dict[str, V | None]:
    """Return the changes that turn the mapping `now` into `wanted`. A key to be removed maps to None."""
    return {name: wanted.get(name) for name in (*now, *wanted) if now.get(name) != wanted.get(name)}


def _nodes(view: ClusterView, numbers: tuple[int, ...]) -> tuple[str, ...]:
    """Return the names of these nodes. For a removed node, return its number, which later fails validation."""
    return tuple(node_name(view, node) if node in view.nodes else str(node) for node in numbers)


def _expression(target: RevertTarget, view: ClusterView, expression: DependencyExpression) -> str:

    def name(own: str) -> str:
        known = view.resources.get(own)
        value = target.wanted.get(keys.SPEC_RESOURCE + own)
        return known.record.name if known is not None else str((value or {}).get("name", own))

    return format_dependency(expression, name)

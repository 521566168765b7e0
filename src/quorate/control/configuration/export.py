"""Export the current configuration as a configuration file, without default values and secret values.

Applying a freshly exported file to the same cluster changes nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Protocol, TypeVar

from quorate.control.cluster import alert_receivers
from quorate.control.cluster.checks import node_check_settings
from quorate.control.execution.per_node_properties import with_node_names
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import SecretHolder, command_to_set_secret
from quorate.control.groups.group_sets import group_or_set_name
from quorate.control.groups.resource_definition import type_defaults
from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.core_group import cluster_address
from quorate.core.view.reasons import node_name
from quorate.model.base import Value, replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.common_properties import (
    CLUSTER_PROPERTIES,
    GROUP_PROPERTIES,
    GROUP_SET_SCHEMA,
    NETWORK_PROPERTIES,
    NODE_PROPERTIES,
    RESOURCE_PROPERTIES,
    to_property_values,
)
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.resources.dependency import format_dependency
from quorate.model.resources.names import full_name
from quorate.model.resources.properties import PropertyDefinition, PropertyValue
from quorate.model.resources.workload import INSTANCES_ON_ALL_NODES, GroupSetSpec, GroupSpec, ResourceSpec
from quorate.schema.checks import CheckSettings
from quorate.schema.configuration import (
    AlertReceiverEntry,
    Configuration,
    FenceDeviceEntry,
    GroupEntry,
    GroupSetEntry,
    ResourceEntry,
    Settings,
)
from quorate.schema.objects import DesiredState


class _Named(Protocol):
    @property
    def name(self) -> str: ...


N = TypeVar("N", bound=_Named)
E = TypeVar("E", GroupEntry, ResourceEntry, GroupSetEntry)


def export_configuration(
    view: ClusterView, types: TypeCatalogue, label: str | None = None, *, states: bool = False
) -> Configuration:
    """Return the configuration of the cluster, in the form of a configuration file.

    If `label` is given, include only the objects whose `managed_by` property equals it. If `states` is True, also
    include whether each group should be online or offline.
    """
    groups = {
        spec.name: replace(
            _group_with_resources(view, types, spec, label), state=desired_state(view, spec.id) if states else None
        )
        for spec in _sorted(view.stored_groups.values())
        if label is None or spec.managed_by == label
    }
    sets = {
        spec.name: export_group_set(view, spec)
        for spec in _sorted(view.sets.values())
        if label is None or spec.managed_by == label
    }
    devices = {
        spec.name: export_fence_device(view, spec)
        for spec in _sorted(view.fence_devices.values())
        if label is None or spec.managed_by == label
    }
    receivers = {
        spec.name: export_alert_receiver(spec)
        for spec in _sorted(view.alert_receivers.values())
        if label is None or spec.managed_by == label
    }
    checks = {
        spec.name: CheckSettings(**node_check_settings(spec))
        for spec in _sorted(view.checks.values())
        if label is None or spec.managed_by == label
    }
    made = Configuration(
        checks=checks, groups=groups, group_sets=sets, fence_devices=devices, alert_receivers=receivers
    )
    return _with_common_label(made, label) if label is not None else _with_common_label(_with_settings(view, made))


def _with_settings(view: ClusterView, made: Configuration) -> Configuration:
    address, settings = cluster_address(view), non_default_settings(view.cluster_spec, CLUSTER_PROPERTIES)
    nodes = {spec.name: non_default_settings(spec, NODE_PROPERTIES) for spec in _sorted(view.nodes.values())}
    networks = {}
    for spec in _sorted(view.networks.values()):
        left_out = {"metric"} if spec.auto_metric else {"auto_metric"}  # a metric that is set turns auto_metric off
        networks[spec.name] = {
            n: v for n, v in non_default_settings(spec, NETWORK_PROPERTIES).items() if n not in left_out
        }
    return replace(
        made,
        cluster=settings | ({"address": address} if address else {}),
        nodes={name: values for name, values in nodes.items() if values},
        networks={name: values for name, values in networks.items() if values},
    )


def commands_to_set_secrets(view: ClusterView, configuration: Configuration) -> list[str]:
    """Return, for each secret that the configuration lists, the CLI command that sets its value."""
    resources = {full_name(group, name) for group, one in configuration.groups.items() for name in one.resources}
    holders = [spec for spec in _sorted(view.stored_resources.values()) if view.full_name(spec) in resources]
    devices = [spec for spec in _sorted(view.fence_devices.values()) if spec.name in configuration.fence_devices]
    receivers = [one for one in _sorted(view.alert_receivers.values()) if one.name in configuration.alert_receivers]
    all_holders: list[SecretHolder] = [*holders, *devices, *receivers]
    return [command_to_set_secret(view, one, name) for one in all_holders for name in sorted(one.secrets)]


def desired_state(view: ClusterView, group: str) -> DesiredState:
    """Return the desired state of a group: online or offline."""
    return "online" if view.intent(group).persistent_state else "offline"


def export_group(view: ClusterView, spec: GroupSpec) -> GroupEntry:
    """Return a group's entry for a configuration file, without its resources."""
    settings = non_default_settings(spec, GROUP_PROPERTIES)
    if spec.preferred_owners:
        settings["preferred_owners"] = [node_name(view, node) for node in spec.preferred_owners]
    return GroupEntry(settings=settings, depends_on=_waits_for(view, spec))


def export_resource(view: ClusterView, types: TypeCatalogue, spec: ResourceSpec) -> ResourceEntry:
    """Return a resource's entry for a configuration file. Omit default values if the resource type is known."""
    manifest = types.find(spec.type)
    names = {own: known.name for own, known in view.resources_of.get(spec.group, {}).items()}
    return ResourceEntry(
        type=spec.type,
        settings=non_default_settings(
            spec, RESOURCE_PROPERTIES, type_defaults(manifest) if manifest is not None else {}
        ),
        properties=dict(sorted(with_node_names(view, spec.properties).items())),
        secrets=tuple(sorted(spec.secrets)),
        depends_on=format_dependency(spec.depends_on, lambda own: names.get(own, own)),
        starts_after=tuple(names.get(own, own) for own in spec.starts_after),
        possible_owners=tuple(node_name(view, node) for node in spec.possible_owners),
        checkpoints=tuple(point.path for point in spec.checkpoints if not point.secret),
        secret_checkpoints=tuple(point.path for point in spec.checkpoints if point.secret),
    )


def export_group_set(view: ClusterView, spec: GroupSetSpec) -> GroupSetEntry:
    """Return a group set's entry for a configuration file."""
    groups = tuple(view.groups[own].record.name for own in spec.groups if own in view.groups)
    return GroupSetEntry(
        settings=non_default_settings(spec, GROUP_SET_SCHEMA.settable), groups=groups, depends_on=_waits_for(view, spec)
    )


def export_fence_device(view: ClusterView, spec: FenceDevice) -> FenceDeviceEntry:
    """Return a fence device's entry for a configuration file."""
    return FenceDeviceEntry(
        agent=spec.agent,
        plugs={node_name(view, int(node)): plug for node, plug in sorted(spec.plugs.items())},
        parameters=dict(sorted(spec.parameters.items())),
        secrets=tuple(sorted(spec.secrets)),
        action=spec.action,
        level=spec.level,
        delay_ms=spec.delay_ms,
        retries=spec.retries,
        timeout_s=spec.timeout_s,
        managed_by=spec.managed_by,
    )


def export_alert_receiver(spec: AlertReceiver) -> AlertReceiverEntry:
    """Return an alert receiver's entry for a configuration file."""
    settings = {name: getattr(spec, name) for name in alert_receivers.RECEIVER_SETTING_NAMES}
    return AlertReceiverEntry(secrets=tuple(sorted(spec.secrets)), **settings)


def non_default_settings(
    record: Value, definitions: tuple[PropertyDefinition, ...], defaults: Mapping[str, PropertyValue] | None = None
) -> Settings:
    """Return the settings of a record that differ from their defaults. `defaults` overrides the built-in ones."""
    special = defaults or {}
    values = to_property_values(record, definitions)
    values |= {"instances": "all"} if values.get("instances") == INSTANCES_ON_ALL_NODES else {}
    return {d.name: values[d.name] for d in definitions if values[d.name] != special.get(d.name, d.default)}


def _group_with_resources(view: ClusterView, types: TypeCatalogue, spec: GroupSpec, label: str | None) -> GroupEntry:
    members = sorted(view.resources_of.get(spec.id, {}).values(), key=lambda one: one.name.casefold())
    resources = {
        one.name: export_resource(view, types, one) for one in members if label is None or one.managed_by == label
    }
    return replace(export_group(view, spec), resources=resources)


def _waits_for(view: ClusterView, spec: GroupSpec | GroupSetSpec) -> str:
    return format_dependency(spec.depends_on, lambda own: group_or_set_name(view, own))


def _with_common_label(made: Configuration, label: str = "") -> Configuration:
    settings = [entry.settings for entry in made.groups.values()]
    settings += [entry.settings for entry in made.group_sets.values()]
    settings += [one.settings for group in made.groups.values() for one in group.resources.values()]
    labels = {str(values.get("managed_by", "")) for values in settings}
    labels |= {device.managed_by for device in made.fence_devices.values()}
    labels |= {receiver.managed_by for receiver in made.alert_receivers.values()}
    labels |= {check.managed_by for check in made.checks.values()}
    labels |= {label} if label else set()
    if len(labels) != 1 or "" in labels:
        return made
    return replace(
        made,
        managed_by=labels.pop(),
        checks={name: replace(one, managed_by="") for name, one in made.checks.items()},
        groups={
            name: replace(
                _without_label(group), resources={n: _without_label(one) for n, one in group.resources.items()}
            )
            for name, group in made.groups.items()
        },
        group_sets={name: _without_label(one) for name, one in made.group_sets.items()},
        fence_devices={name: replace(one, managed_by="") for name, one in made.fence_devices.items()},
        alert_receivers={name: replace(one, managed_by="") for name, one in made.alert_receivers.items()},
    )


def _without_label(entry: E) -> E:
    return replace(entry, settings={n: v for n, v in entry.settings.items() if n != "managed_by"})


def _sorted(known: Iterable[Versioned[N]]) -> list[N]:
    return sorted((one.record for one in known), key=lambda record: record.name.casefold())

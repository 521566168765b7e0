"""Export the current configuration as a configuration file, without default values and secret values.

Applying a freshly exported file to the same cluster changes nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Final

from quorate.control.execution.per_node_properties import with_node_names
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import SecretHolder, command_to_set_secret
from quorate.control.groups.resource_definition import type_defaults
from quorate.control.rules.groups import group_or_set_name
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.core_group import cluster_address
from quorate.core.view.fault_domains import configured_domains
from quorate.core.view.reasons import node_name
from quorate.model.base import Value, replace, with_fields
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.common_properties import (
    CLUSTER_PROPERTIES,
    NETWORK_PROPERTIES,
    NODE_PROPERTIES,
    RESOURCE_PROPERTIES,
    to_property_values,
)
from quorate.model.kinds import ALERT_RECEIVER, FENCE_DEVICE, KINDS, NETWORK, NODE, RESOURCE, kind_of, name_of
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.resources.dependency import format_dependency
from quorate.model.resources.names import full_name
from quorate.model.resources.properties import PropertyDefinition, PropertyValue
from quorate.model.resources.workload import INSTANCES_ON_ALL_NODES, GroupSetSpec, GroupSpec, ResourceSpec
from quorate.schema.configuration import (
    AlertReceiverEntry,
    Configuration,
    Entry,
    FaultDomainEntry,
    FenceDeviceEntry,
    GroupEntry,
    GroupSetEntry,
    ResourceEntry,
    Settings,
)
from quorate.schema.objects import DesiredState

MANAGED_BY: Final = "managed_by"
"""The property that says which configuration file manages an object."""
FILE_KINDS: Final = tuple(kind for kind in KINDS if kind.section or kind is RESOURCE)
"""The kinds whose objects a configuration file creates and deletes. Resources stand inside their groups."""


def export_configuration(
    view: ClusterView, types: TypeCatalogue, label: str | None = None, *, states: bool = False
) -> Configuration:
    """Return the configuration of the cluster, in the form of a configuration file.

    If `label` is given, include only the objects whose `managed_by` property equals it. If `states` is True, also
    include whether each group should be online or offline.
    """

    def chosen[S: Value](specs: Iterable[S]) -> list[S]:
        return [spec for spec in _sorted(specs) if label is None or managed_by(spec) == label]

    labels = {managed_by(spec) for kind in FILE_KINDS for spec in chosen(view.specs(kind).values())} | {label or ""} - {
        ""
    }
    common = labels.pop() if len(labels) == 1 else ""

    def entry(spec: Value) -> Entry:
        made = export_entry(view, types, spec)
        if isinstance(spec, GroupSpec) and isinstance(made, GroupEntry):
            members = {one.name: entry(one) for one in chosen(view.resources_of.get(spec.id, {}).values())}
            made = with_fields(made, {"resources": members, "state": desired_state(view, spec.id) if states else None})
        return replace(made, settings={n: v for n, v in made.settings.items() if not (common and n == MANAGED_BY)})

    sections = {
        kind.section: {name_of(spec): entry(spec) for spec in chosen(view.specs(kind).values())}
        for kind in KINDS
        if kind.section
    }
    made = with_fields(Configuration(managed_by=common), sections)
    return made if label is not None else _with_settings(view, made)


def managed_by(spec: Value) -> str:
    """Return the label of the configuration file that manages an object, or "" if none does."""
    return getattr(spec, MANAGED_BY, "")


def export_entry(view: ClusterView, types: TypeCatalogue, spec: Value) -> Entry:
    """Return an object's entry for a configuration file. That of a group lacks its resources and its state."""
    if isinstance(spec, ResourceSpec):
        return _export_resource(view, types, spec)
    settings, name = non_default_settings(spec, kind_of(spec).properties), partial(group_or_set_name, view)
    match spec:
        case GroupSpec():
            if spec.preferred_owners:
                settings["preferred_owners"] = [node_name(view, node) for node in spec.preferred_owners]
            return GroupEntry(settings=settings, depends_on=format_dependency(spec.depends_on, name))
        case GroupSetSpec():
            groups = tuple(name(own) for own in spec.groups if own in view.groups)
            return GroupSetEntry(settings=settings, groups=groups, depends_on=format_dependency(spec.depends_on, name))
        case FenceDevice():
            return FenceDeviceEntry(
                settings=settings,
                plugs=dict(sorted((node_name(view, int(node)), plug) for node, plug in spec.plugs.items())),
                parameters=dict(sorted(spec.parameters.items())),
                secrets=tuple(sorted(spec.secrets)),
            )
        case AlertReceiver():
            return AlertReceiverEntry(settings=settings, secrets=tuple(sorted(spec.secrets)))
        case _:
            return Entry(settings=settings)


def _with_settings(view: ClusterView, made: Configuration) -> Configuration:
    address, settings = cluster_address(view), non_default_settings(view.cluster_spec, CLUSTER_PROPERTIES)
    nodes = {spec.name: non_default_settings(spec, NODE_PROPERTIES) for spec in _sorted(view.specs(NODE).values())}
    networks = {}
    for spec in _sorted(view.specs(NETWORK).values()):
        left_out = {"metric"} if spec.auto_metric else {"auto_metric"}  # a metric that is set turns auto_metric off
        networks[spec.name] = {
            n: v for n, v in non_default_settings(spec, NETWORK_PROPERTIES).items() if n not in left_out
        }
    return replace(
        made,
        cluster=settings | ({"address": address} if address else {}),
        fault_domains={
            one.name: FaultDomainEntry(
                kind=one.kind, parent=one.parent, description=one.description, location=one.location
            )
            for one in configured_domains(view).domains.values()
        },
        nodes={name: values for name, values in nodes.items() if values},
        networks={name: values for name, values in networks.items() if values},
    )


def commands_to_set_secrets(view: ClusterView, configuration: Configuration) -> list[str]:
    """Return, for each secret that the configuration lists, the CLI command that sets its value."""
    resources = {full_name(group, name) for group, one in configuration.groups.items() for name in one.resources}
    holders = [spec for spec in _sorted(view.specs(RESOURCE).values()) if view.full_name(spec) in resources]
    devices = [spec for spec in _sorted(view.specs(FENCE_DEVICE).values()) if spec.name in configuration.fence_devices]
    receivers = [
        one for one in _sorted(view.specs(ALERT_RECEIVER).values()) if one.name in configuration.alert_receivers
    ]
    all_holders: list[SecretHolder] = [*holders, *devices, *receivers]
    return [command_to_set_secret(view, one, name) for one in all_holders for name in sorted(one.secrets)]


def desired_state(view: ClusterView, group: str) -> DesiredState:
    """Return the desired state of a group: online or offline."""
    return "online" if view.intent(group).persistent_state else "offline"


def _export_resource(view: ClusterView, types: TypeCatalogue, spec: ResourceSpec) -> ResourceEntry:
    """Return a resource's entry for a configuration file. Omit default values if the resource type is known."""
    manifest = types.find(spec.type)
    names = {own: known.name for own, known in view.resources_of.get(spec.group, {}).items()}
    return ResourceEntry(
        type=spec.type,
        settings=non_default_settings(
            spec, RESOURCE_PROPERTIES, type_defaults(view, manifest) if manifest is not None else {}
        ),
        properties=dict(sorted(with_node_names(view, spec.properties).items())),
        secrets=tuple(sorted(spec.secrets)),
        depends_on=format_dependency(spec.depends_on, lambda own: names.get(own, own)),
        starts_after=tuple(names.get(own, own) for own in spec.starts_after),
        possible_owners=tuple(node_name(view, node) for node in spec.possible_owners),
        checkpoints=tuple(point.path for point in spec.checkpoints if not point.secret),
        secret_checkpoints=tuple(point.path for point in spec.checkpoints if point.secret),
    )


def non_default_settings(
    record: Value, definitions: tuple[PropertyDefinition, ...], defaults: Mapping[str, PropertyValue] | None = None
) -> Settings:
    """Return the settings of a record that differ from their defaults. `defaults` overrides the built-in ones."""
    special = defaults or {}
    values = to_property_values(record, definitions)
    values |= {"instances": "all"} if values.get("instances") == INSTANCES_ON_ALL_NODES else {}
    return {d.name: values[d.name] for d in definitions if values[d.name] != special.get(d.name, d.default)}


def _sorted[S: Value](specs: Iterable[S]) -> list[S]:
    return sorted(specs, key=lambda spec: name_of(spec).casefold())

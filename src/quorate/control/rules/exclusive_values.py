"""Prevent two online groups from having the same value of an exclusive property, such as a virtual IP.

A second group would fail, but keep trying. It could then take the value while the first group fails over. For virtual
IPs, `core.failover.addresses` rules that out; this refusal only spares the user a group that waits.
"""

from __future__ import annotations

from collections.abc import Iterator

from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, error
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyValue
from quorate.model.resources.resource_type import Manifest, ResourceClass
from quorate.model.resources.virtual_ips import VIRTUAL_IP_PROPERTIES, normal_address, virtual_ips
from quorate.model.resources.workload import ResourceSpec, should_be_online


def canonical_value(definition: PropertyDefinition, spec: ResourceSpec) -> PropertyValue:
    """Return the value of a resource's property, or its default. An IP address is normalized."""
    value = spec.properties.get(definition.name, definition.default)
    return (normal_address(str(value)) or value) if definition.form is PropertyForm.IP_ADDRESS else value


def exclusive_properties(manifest: Manifest, spec: ResourceSpec) -> list[PropertyDefinition]:
    """Return the exclusive properties that a resource sets. Disks are left to `disk_conflict_problems`."""
    if manifest.resource_class is ResourceClass.STORAGE:
        return []
    given = (one for one in manifest.properties if spec.properties.get(one.name) is not None)
    return [one for one in given if one.exclusive or one.name == VIRTUAL_IP_PROPERTIES.get(spec.type)]


def taken_value_problems(
    view: ClusterView, spec: ResourceSpec, definition: PropertyDefinition, where: str
) -> Iterator[Problem]:
    """Yield an error if a resource in another group has the same value for this property, and should be online."""
    value = canonical_value(definition, spec)
    addresses = set(virtual_ips(spec) if definition.name == VIRTUAL_IP_PROPERTIES.get(spec.type) else ())
    others = (known.record for known in view.stored_resources.values() if known.record.group != spec.group)
    for other in (one for one in others if should_be_online(one, view.intent(one.group))):
        is_same = other.type == spec.type and canonical_value(definition, other) == value
        if is_same or (addresses and not addresses.isdisjoint(virtual_ips(other))):
            name = view.full_name(other)
            yield error("value_taken", where=where, resource=name, property=definition.name, value=value)
            return

"""Prevent two online groups from having the same value of an exclusive property, such as a virtual IP.

A second group would fail, but keep trying. It could then take the value while the first group fails over.
"""

from __future__ import annotations

from collections.abc import Iterator

from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, error
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyValue
from quorate.model.resources.resource_type import Manifest, ResourceClass
from quorate.model.resources.virtual_ips import normal_address
from quorate.model.resources.workload import ResourceSpec, should_be_online


def canonical_value(definition: PropertyDefinition, spec: ResourceSpec) -> PropertyValue:
    """Return the value of a resource's property, or its default. An IP address is normalized."""
    value = spec.properties.get(definition.name, definition.default)
    return (normal_address(str(value)) or value) if definition.form is PropertyForm.IP_ADDRESS else value


def exclusive_properties(manifest: Manifest, spec: ResourceSpec) -> list[PropertyDefinition]:
    """Return the exclusive properties that a resource sets. Disks are left to `disk_conflict_problems`."""
    if manifest.resource_class is ResourceClass.STORAGE:
        return []
    return [one for one in manifest.properties if one.exclusive and spec.properties.get(one.name) is not None]


def taken_value_problems(
    view: ClusterView, spec: ResourceSpec, definition: PropertyDefinition, where: str
) -> Iterator[Problem]:
    """Yield an error if a resource in another group has the same value for this property, and should be online."""
    value = canonical_value(definition, spec)
    others = (known.record for known in view.stored_resources.values())
    for other in (one for one in others if one.type == spec.type and one.group != spec.group):
        if should_be_online(other, view.intent(other.group)) and canonical_value(definition, other) == value:
            name = view.full_name(other)
            yield error("value_taken", where=where, resource=name, property=definition.name, value=value)
            return

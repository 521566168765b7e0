"""Show the properties of resources and resource types, with their effective values."""

from __future__ import annotations

from quorate.control.execution.read_context import TypedReadContext
from quorate.control.groups.resource_definition import type_defaults
from quorate.control.queries import objects as queries
from quorate.control.queries.object_properties import EffectiveValues, object_properties
from quorate.control.rules.requirements import required_dependency_names
from quorate.core.fencing.required_proof import resource_proof_level
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import field_values
from quorate.model.common_properties.type_defaults import timeouts_set_for
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest, TypeCharacteristic
from quorate.model.resources.workload import CORE_GROUP_ID, ResourceSpec
from quorate.schema.properties import ObjectProperties


def resource_properties(context: TypedReadContext, wanted: str) -> list[ObjectProperties]:
    """Return the properties of all resources, or only of the one with the casefolded name `wanted`."""
    view, made = context.view, []
    for own, known in sorted(view.stored_resources.items(), key=lambda entry: entry[1].record.name.casefold()):
        spec: ResourceSpec = known.record
        if wanted and view.resource_name(spec).casefold() != wanted:
            continue
        seen = queries.to_resource_view(view, spec)
        manifest = context.types.find(spec.type)
        shown: dict[str, PropertyValue] = {
            "id": own,
            "name": spec.name,
            "type": spec.type,
            "state": seen.state,
            "owner_group": seen.group,
            "owner": seen.owner,
            "persistent_state": seen.desired_state == "online",
            "depends_on": seen.depends_on,
            "possible_owners": list(seen.possible_owners),
            "core_resource": spec.group == CORE_GROUP_ID,
            "resource_specific_status": seen.detail,
            "status_information": sorted(seen.flags),
            "required_proof": resource_proof_level(view, spec),
            **(_declared(manifest) if manifest is not None else {}),
        }
        made.append(
            object_properties("resource", view.resource_name(spec), spec, _of_type(view, spec, manifest), shown)
        )
    return made


def _of_type(view: ClusterView, spec: ResourceSpec, manifest: Manifest | None) -> EffectiveValues:
    defaults = type_defaults(view, manifest) if manifest is not None else {}
    if manifest is not None and manifest.restarts_after_embedded_failure:
        del defaults["embedded_failure_action"]  # the type keeps the general default
    return {name: (value, "type") for name, value in defaults.items() if getattr(spec, name) == value}


def _declared(manifest: Manifest) -> dict[str, PropertyValue]:
    types, classes = required_dependency_names(manifest)
    return {
        "resource_class": manifest.resource_class.name.casefold(),
        "characteristics": [one.name or "" for one in TypeCharacteristic(manifest.characteristics)],
        "required_dependency_types": list(types),
        "required_dependency_classes": list(classes),
    }


def type_properties(context: TypedReadContext) -> list[ObjectProperties]:
    """Return the properties of every resource type that is built in or that a resource uses."""
    found = {name: context.types.find(name) for name in context.types.names()}
    for known in context.view.stored_resources.values():
        found.setdefault(known.record.type, context.types.find(known.record.type))
    made = []
    for name, manifest in sorted(found.items()):
        if manifest is None:
            continue
        own = timeouts_set_for(context.view.cluster_spec.type_defaults, manifest.name)
        times = field_values(manifest.timeouts)
        shown: dict[str, PropertyValue] = {
            "registered_name": name,
            "display_name": manifest.display_name,
            "description": manifest.description,
            "required_proof": manifest.required_proof,
            **own,
            **_declared(manifest),
        }
        inherited: EffectiveValues = {key: (value, "type") for key, value in times.items() if key not in own}
        made.append(object_properties("type", name, None, inherited, shown))
    return made

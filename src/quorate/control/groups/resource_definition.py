"""Commands that create and change resources."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.lookup import find_group, find_nodes, find_or_refuse, find_resource
from quorate.control.execution.names import name_problems, unusable_type_error
from quorate.control.execution.per_node_properties import with_canonical_node_names, with_node_names, with_node_numbers
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import with_secrets
from quorate.control.groups.already_running import RunningProbeResult, already_running_problems
from quorate.control.planner import change_object
from quorate.control.rules.dependencies import (
    resolve_dependency,
    resolve_starts_after,
)
from quorate.control.rules.resources import with_manifest_fields
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import field_values, replace, with_fields
from quorate.model.common_properties import (
    RESOURCE_PROPERTIES,
    RESOURCE_SCHEMA,
    find_common_property,
    parse_common_properties,
    to_record_fields,
)
from quorate.model.common_properties.type_defaults import timeouts_set_for
from quorate.model.problems import Problem, Refused, error, has_errors, warning
from quorate.model.resources.node_overrides import (
    OVERRIDE_SEPARATOR,
    override_property_name,
    without_overrides,
)
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import (
    UINT32_MAX,
    Manifest,
    check_properties,
    parse_type_properties,
    secret_values,
)
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import ResourceSpec
from quorate.model.security.secret_mask import SecretMask
from quorate.model.security.secret_rule import substrings_to_mask
from quorate.schema.resources import NewResource, ResourceChange

_COMMON_NAMES: Final = tuple(d.name for d in RESOURCE_PROPERTIES)


def validate_type_properties(
    types: TypeCatalogue,
    name: str,
    type_name: str,
    given: Mapping[str, PropertyValue],
    current: ResourceSpec | None,
    secrets: Iterable[str] = (),
) -> list[Problem]:
    """Run the resource type's validation code on a resource's properties, and return the problems.

    `current` is None for a new resource. `secrets` names additional properties to treat as secret. Properties that
    violate the manifest are left to other checks. Validation can take seconds, so call this in a thread.
    """
    manifest = types.find(type_name)
    if manifest is None:
        return []
    manifest = manifest.with_secrets((*secrets, *(current.secrets if current is not None else ())))
    values = merged_properties(
        manifest, current.properties if current is not None else {}, parse_type_properties(manifest, given)
    )
    secrets_left = current is not None and not current.secrets.keys() <= secret_values(manifest, given).keys()
    if secrets_left or has_errors([*name_problems(name, "name"), *check_properties(manifest, values)]):
        return []  # the type must not see invalid values, and cannot validate values without their secrets
    differs = values != without_overrides(values)
    values = {one.name: values.get(one.name, one.default) for one in manifest.properties}
    found, place = types.violation(manifest.name, name, values), "properties" if values else "type"
    if found is None:
        return []
    mask = SecretMask(part for value in secret_values(manifest, given).values() for part in substrings_to_mask(value))
    found = replace(found, reason=mask.mask(found.reason))
    if found.only_needs_proof:
        return [
            warning("unit_requires_proof", where="type", unit=unit_name_of_type(manifest.name), reason=found.reason)
        ]
    if not found.everywhere or (differs and manifest.name.startswith("ocf")):  # values may differ per node
        return [warning("type_misses_something", where=place, type=manifest.name, reason=found.reason)]
    if unit := unit_name_of_type(manifest.name):
        return [error("unit_refused", where="type", unit=unit, reason=found.reason)]
    if not manifest.name.startswith("ocf"):  # only an OCF agent can reject valid properties by mistake
        return [error("type_values_wrong", where=place, type=manifest.name, reason=found.reason)]
    override = "--ignore-agent"
    return [error("type_refuses_values", where=place, override=override, type=manifest.name, reason=found.reason)]


def create_resource(
    view: ClusterView,
    request: NewResource,
    change_context: ChangeContext,
    *,
    violations: Iterable[Problem] = (),
    running_on: RunningProbeResult | None = None,
    stays_offline: bool = False,
) -> Transaction[ChangeResult]:
    """Create a resource. If its group should be online, the resource starts immediately.

    `running_on` says where a probe found the resource already running. If the resource `stays_offline`, a duplicate
    address or similar conflict is only a warning.
    """
    problems = list(violations)
    group = find_group(view, request.group, problems)
    blank = blank_resource(
        view, change_context.types, change_context.id, request.name, request.type, group.id if group else ""
    )
    given = ResourceChange(
        properties={name: value for name, value in request.properties.items() if value is not None},
        secrets=request.secrets,
        common=request.common,
        possible_owners=request.possible_owners,
        depends_on=request.depends_on if group is not None else None,
        starts_after=request.starts_after if group is not None else None,
    )
    spec = requested_resource(view, blank, given, change_context, problems)
    if group is None:
        raise Refused((*name_problems(request.name, "name"), *problems))
    problems += already_running_problems(view, group, spec.possible_owners, running_on) if running_on else []
    return change_object(view, None, spec, change_context, "create", problems=problems, restores=stays_offline)


def change_resource(
    view: ClusterView,
    name: str,
    request: ResourceChange,
    change_context: ChangeContext,
    *,
    violations: Iterable[Problem] = (),
) -> Transaction[ChangeResult]:
    """Change properties, dependencies or possible owners of a resource."""
    spec, problems = find_or_refuse(find_resource, view, name), list(violations)
    changed = requested_resource(view, spec, request, change_context, problems)
    return change_object(view, spec, changed, change_context, "set", problems=problems)


def blank_resource(
    view: ClusterView, types: TypeCatalogue, own: str, name: str, type_name: str, group: str
) -> ResourceSpec:
    """Return the record of a new resource that has only the defaults of its type. `own` and `group` are ids."""
    spec, manifest = ResourceSpec(id=own, name=name, type=type_name, group=group), types.find(type_name)
    if manifest is None:
        return spec
    # A type that is not built in can only be found by the location of its code.
    spec = replace(spec, type=manifest.name if types.find(manifest.name) == manifest else type_name)
    return with_manifest_fields(with_fields(spec, type_defaults(view, manifest)), manifest)


def requested_resource(
    view: ClusterView,
    spec: ResourceSpec,
    request: ResourceChange,
    change_context: ChangeContext,
    problems: list[Problem],
) -> ResourceSpec:
    """Return the record that a request asks for, and add the faults of the request to `problems`."""
    if (manifest := change_context.types.find(spec.type)) is None:
        problems.append(unusable_type_error(change_context.types, spec.type, "type"))
    else:
        manifest = manifest.with_secrets((*spec.secrets, *request.secrets))
        spec = _with_type_properties(view, manifest, spec, request, change_context, problems)
    values, faults = _read_common(view, request.common, manifest)
    problems += faults
    spec = with_fields(spec, to_record_fields(RESOURCE_SCHEMA, {n: v for n, v in values.items() if v is not None}))
    if request.possible_owners is not None:
        spec = replace(spec, possible_owners=find_nodes(view, request.possible_owners, problems, "possible_owners"))
    if request.depends_on is not None:
        spec = replace(
            spec, depends_on=resolve_dependency(view, request.depends_on, spec.group, spec.id, spec.name, problems)
        )
    if request.starts_after is not None:
        spec = replace(
            spec, starts_after=resolve_starts_after(view, request.starts_after, spec.group, spec.id, problems)
        )
    return spec


def _with_type_properties(
    view: ClusterView,
    manifest: Manifest,
    spec: ResourceSpec,
    request: ResourceChange,
    change_context: ChangeContext,
    problems: list[Problem],
) -> ResourceSpec:
    given = parse_type_properties(manifest, with_canonical_node_names(view, request.properties, problems))
    if refusals := _non_secret_property_problems(manifest, request.secrets):
        problems += refusals
        return spec
    # A secret can be removed even if a newer version of the type no longer has this property.
    removed = {name: None for name, value in given.items() if value is None and name in spec.secrets}
    secrets = {n: v if v not in ("", []) else None for n, v in {**removed, **secret_values(manifest, given)}.items()}
    given = {name: value for name, value in given.items() if name not in removed}
    times = Counter(manifest.key_of(name) for name, value in given.items() if value is not None)
    problems += [
        error("property_given_twice", where=f"properties.{key}", property=key) for key in times if times[key] > 1
    ]
    merged = merged_properties(manifest, with_node_names(view, spec.properties), given)
    kept = {name for name in spec.secrets if secrets.get(name, "") is not None}
    problems += check_properties(manifest, merged, encrypted=kept, common=_COMMON_NAMES)
    stored = with_node_numbers(view, {name: value for name, value in merged.items() if name not in secrets})
    return replace(
        with_secrets(spec, secrets, change_context),
        stored_properties=stored,
        required_proof=manifest.required_proof,
        can_be_suspended=manifest.can_be_suspended,
        tries_values=manifest.tries_values,
        can_be_cloned=manifest.allows_copies(stored),
    )


def merged_properties(
    manifest: Manifest, current: Mapping[str, PropertyValue], given: Mapping[str, PropertyValue]
) -> dict[str, PropertyValue]:
    """Merge the given properties into the current ones. None resets a property to its default."""
    merged = dict(current)
    for name, value in given.items():
        key = manifest.key_of(name)  # an unknown name is kept and reported later
        if value is None and (
            manifest.find(override_property_name(name)) is not None or (OVERRIDE_SEPARATOR in key and key in current)
        ):
            merged.pop(key, None)
        else:
            merged[key] = value
    return merged


def type_defaults(view: ClusterView, manifest: Manifest) -> dict[str, PropertyValue]:
    """Return a resource type's defaults for the settings that all resources have, such as timeouts."""
    return {
        **field_values(manifest.timeouts),
        **timeouts_set_for(view.cluster_spec.type_defaults, manifest.name),
        "stop_failure_action": "hold" if manifest.stop_failure_endangers_data else "end",
        "separate_monitor": manifest.separate_monitor,
        "embedded_failure_action": "recover" if manifest.restarts_after_embedded_failure else "log",
    }


def _read_common(
    view: ClusterView, given: Mapping[str, PropertyValue], manifest: Manifest | None
) -> tuple[dict[str, PropertyValue], list[Problem]]:
    """Parse the properties that all resource types share, such as timeouts. Return the values and the problems.

    A property whose value is None gets the resource type's default. So does a poll interval of `UINT32_MAX`.
    """
    values, problems = parse_common_properties(RESOURCE_SCHEMA, given, "common")
    defaults = type_defaults(view, manifest) if manifest else {}
    reset = {
        d.name
        for name, value in given.items()
        if value is None and (d := find_common_property(RESOURCE_PROPERTIES, name))
    }
    for name, value in defaults.items():
        if name in reset or (name.endswith("_poll_interval_ms") and values.get(name) == UINT32_MAX):
            values[name] = value
    return values, problems


def _non_secret_property_problems(manifest: Manifest, given_as_secret: Iterable[str]) -> list[Problem]:
    """Return a problem for each property that the user gave as a secret, but the type stores as plaintext.

    Call this before any other validation, because other error messages could reveal the value.
    """
    secrets = ", ".join(one.name for one in manifest.properties if one.secret) or "none"
    clear = dict.fromkeys(found.name for found in map(manifest.find, given_as_secret) if found and not found.secret)
    kind = manifest.name
    return [
        error("property_not_secret", where=f"properties.{name}", property=name, type=kind, secrets=secrets)
        for name in clear
    ]

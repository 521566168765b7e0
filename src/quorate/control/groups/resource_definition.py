"""Commands that create and change resources (behaviours 03 §3 and §4, behaviours 05 §4).

The commands validate each request against the resource type's manifest. Changes within one group are serialized, so a
concurrent change cannot invalidate a check before the commit.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from ipaddress import ip_address
from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.disk_conflicts import disk_conflict_problems
from quorate.control.execution.group_state import get_group_assignment, resource_instance_to_show, resource_status
from quorate.control.execution.lookup import find_group, find_nodes, find_or_refuse, find_resource, guard_group
from quorate.control.execution.names import name_in_use_error, name_problems, unusable_type_error
from quorate.control.execution.per_node_properties import with_canonical_node_names, with_node_names, with_node_numbers
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import with_secrets
from quorate.control.groups.already_running import RunningProbeResult, already_running_problems
from quorate.control.groups.dependencies import (
    online_dependency_problems,
    resolve_dependency,
    resolve_starts_after,
    resource_cycle_problems,
)
from quorate.control.groups.durability import durability_problems, durability_setting_conflicts
from quorate.control.groups.replicated_disks import replicated_disk_problems
from quorate.control.groups.requirements import plaintext_secret_problems, singleton_problems
from quorate.control.groups.writes import change_resource_spec
from quorate.core.explain.health_check import stale_check_warnings
from quorate.core.membership.versions import functional_level_problems
from quorate.core.timings.timing_advice import unset_lease_warnings
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.common_properties import (
    RESOURCE_PROPERTIES,
    RESOURCE_SCHEMA,
    find_common_property,
    parse_common_properties,
    to_record_fields,
    validate_record_properties,
)
from quorate.model.problems import Problem, Refused, deprecation_warnings, error, has_errors, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.clones import instance_id
from quorate.model.resources.dependency import DependencyExpression
from quorate.model.resources.node_overrides import (
    OVERRIDE_SEPARATOR,
    effective_values,
    override_property_name,
    without_overrides,
)
from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyForm, PropertyValue
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.model.resources.resource_type import (
    UINT32_MAX,
    Manifest,
    ResourceClass,
    TypeCharacteristic,
    check_properties,
    parse_type_properties,
    secret_values,
)
from quorate.model.resources.subnets import describe_reserved_address
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import STOPPED_STATES, ResourceSpec
from quorate.model.security.secret_mask import SecretMask
from quorate.model.security.secret_rule import substrings_to_mask
from quorate.schema.resources import NewResource, ResourceChange

_COMMON_NAMES: Final = tuple(d.name for d in RESOURCE_PROPERTIES)
_REPLICA_DEFAULTS: Final[dict[str, PropertyValue]] = {
    d.name: d.default for d in RESOURCE_PROPERTIES if d.name.endswith(("standbys", "acceptable_loss", "_nodes"))
}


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
    later_secrets: Collection[str] = (),
    running_on: RunningProbeResult | None = None,
    stays_offline: bool = False,
) -> Transaction[ChangeResult]:
    """Create a resource. If its group should be online, the resource starts immediately.

    `later_secrets` names secret properties that will be set later. `running_on` says where a probe found the resource
    already running. If the resource `stays_offline`, a duplicate address or similar conflict is only a warning.
    """
    types, problems = change_context.types, [*name_problems(request.name, "name"), *violations]
    group = find_group(view, request.group, problems)
    if group is not None and (holder := view.find_resource(group.id, request.name)):
        problems.append(name_in_use_error("resource", view.full_name(holder), "name"))
    manifest = of_type = types.find(request.type)
    if manifest is None:
        problems.append(unusable_type_error(types, request.type, "type"))
    else:
        manifest = manifest.with_secrets(request.secrets)
        named = with_canonical_node_names(view, request.properties, problems)
        request = replace(request, properties=parse_type_properties(manifest, named))
        if refusals := _non_secret_property_problems(manifest, request.secrets):
            raise Refused([*problems, *refusals])
        problems += functional_level_problems(view, manifest.name, request.properties)
        problems += deprecation_warnings(f"type {manifest.name}", request.properties)
        problems += check_properties(manifest, request.properties, encrypted=later_secrets, common=_COMMON_NAMES)
        problems += singleton_problems(view, group.id, manifest) if group else []
        problems += _unit_warnings(view, manifest.name) + _outdated_type_problems(view, request.type, manifest)
    values, faults = _read_common(request.common, manifest)
    problems += faults
    problems += _unsupported_action_problems(manifest, values) if manifest is not None else []
    problems += _loss_problems(manifest, values.get("acceptable_loss", "none")) if manifest is not None else []
    problems += _unused_replica_setting_warnings(manifest, values) if manifest is not None and not faults else []
    owners = find_nodes(view, request.possible_owners, problems, "possible_owners")
    expression: DependencyExpression = ()
    after: tuple[str, ...] = ()
    if group is not None:
        expression = resolve_dependency(view, request.depends_on, group.id, change_context.id, request.name, problems)
        after = resolve_starts_after(view, request.starts_after, group.id, change_context.id, problems)
        problems += resource_cycle_problems(view, group.id, change_context.id, request.name, expression, after)
        problems += already_running_problems(view, group, owners, running_on) if running_on is not None else []
    if group is None or manifest is None or has_errors(problems):
        raise Refused(problems)
    plain = ResourceSpec(
        id=change_context.id,
        name=request.name,
        # A type that is not built in can only be found by the location of its code.
        type=manifest.name if types.find(manifest.name) == of_type else request.type,
        group=group.id,
        stored_properties=with_node_numbers(view, _canonical(manifest, request.properties)),
        depends_on=expression,
        possible_owners=owners,
        starts_after=after,
    )
    defaults = {name: value for name, value in type_defaults(manifest).items() if name not in values}
    spec = with_manifest_fields(replace(plain, **{**defaults, **to_record_fields(RESOURCE_SCHEMA, values)}), manifest)
    spec = with_secrets(spec, _non_empty(secret_values(manifest, request.properties)), change_context)
    problems += replicated_disk_problems(view, None, spec)
    if in_use := _in_use_problems(view, manifest, spec) + disk_conflict_problems(view, types, spec):
        raise Refused([*problems, *in_use])
    problems += _shared_value_problems(view, manifest, spec, spec.properties if stays_offline else {})
    problems += durability_problems(view, manifest, None, spec) + unset_lease_warnings(view, spec)
    if has_errors(problems):
        raise Refused(problems)
    change = Transaction(
        guards=(guard_group(view, group.id), unchanged_guard(keys.SPEC_RESOURCE + spec.id, None)),
        writes=(put(keys.SPEC_RESOURCE + spec.id, spec), put(keys.SPEC_GROUP + group.id, group)),
        result=ChangeResult(id=spec.id, name=view.resource_name(spec), warnings=tuple(problems)),
    )
    if registered := view.registered_types.get(spec.type):  # prevents a concurrent removal or replacement of the type
        key = keys.SPEC_RESOURCE_TYPE + spec.type
        guards, writes = (
            (*change.guards, unchanged_guard(key, registered)),
            (*change.writes, put(key, registered.record)),
        )
        change = replace(change, guards=guards, writes=writes)
    return with_audit(change, change_context, "create", "resource")


def _outdated_type_problems(view: ClusterView, type_name: str, manifest: Manifest) -> list[Problem]:
    known = view.registered_types.get(type_name) if manifest.code_version else None
    is_outdated = manifest.is_registered if known is None else known.record.version != manifest.code_version
    return [error("type_outdated_here", where="type", type=manifest.name)] if is_outdated else []


def change_resource(
    view: ClusterView,
    name: str,
    request: ResourceChange,
    change_context: ChangeContext,
    *,
    violations: Iterable[Problem] = (),
) -> Transaction[ChangeResult]:
    """Change properties, dependencies or possible owners of a resource."""
    problems = list(violations)
    spec, types = find_or_refuse(find_resource, view, name), change_context.types
    manifest = types.find(spec.type)
    properties, secrets = dict(spec.properties), dict[str, PropertyValue]()
    if manifest is None:
        problems.append(unusable_type_error(types, spec.type, "type"))
    else:
        manifest = manifest.with_secrets((*spec.secrets, *request.secrets))
        named = with_canonical_node_names(view, request.properties, problems)
        request = replace(request, properties=parse_type_properties(manifest, named))
        if refusals := _non_secret_property_problems(manifest, request.secrets):
            raise Refused([*problems, *refusals])
        problems += functional_level_problems(view, manifest.name, request.properties)
        problems += deprecation_warnings(f"type {manifest.name}", request.properties)
        # A secret can be removed even if a newer version of the type no longer has this property.
        removed = {name: None for name, value in request.properties.items() if value is None and name in spec.secrets}
        secrets = {**removed, **secret_values(manifest, request.properties)}
        given = {name: value for name, value in request.properties.items() if name not in removed}
        given_keys = Counter(manifest.key_of(name) for name, value in given.items() if value is not None)
        twice = (key for key, count in given_keys.items() if count > 1)
        problems += [error("property_given_twice", where=f"properties.{key}", property=key) for key in twice]
        properties = merged_properties(manifest, with_node_names(view, spec.properties), given)
        kept = {name for name in spec.secrets if secrets.get(name, "") is not None}
        problems += check_properties(manifest, properties, encrypted=kept, common=_COMMON_NAMES)
        properties = with_node_numbers(view, {name: value for name, value in properties.items() if name not in secrets})
    values, faults = _read_common(request.common, manifest)
    problems += faults
    problems += _unsupported_action_problems(manifest, values) if manifest is not None else []
    loss = values.get("acceptable_loss", spec.acceptable_loss)
    problems += _loss_problems(manifest, loss) if manifest is not None else []
    problems += _unused_replica_setting_warnings(manifest, values) if manifest is not None and not faults else []
    expression = spec.depends_on
    if request.depends_on is not None:
        expression = resolve_dependency(view, request.depends_on, spec.group, spec.id, spec.name, problems)
        problems += online_dependency_problems(view, spec, expression)
    after = spec.starts_after
    if request.starts_after is not None:
        after = resolve_starts_after(view, request.starts_after, spec.group, spec.id, problems)
    problems += resource_cycle_problems(view, spec.group, spec.id, spec.name, expression, after)
    owners = spec.possible_owners
    if request.possible_owners is not None:
        owners = find_nodes(view, request.possible_owners, problems, "possible_owners")
        problems += _owner_removed_problems(view, spec, owners)
    if has_errors(problems):
        raise Refused(problems)
    fields = to_record_fields(RESOURCE_SCHEMA, values)
    if manifest is not None:
        fields["required_proof"], fields["can_be_suspended"] = manifest.required_proof, manifest.can_be_suspended
        fields["tries_values"], fields["can_be_cloned"] = manifest.tries_values, manifest.allows_copies(properties)
    changed = replace(
        spec, stored_properties=properties, depends_on=expression, possible_owners=owners, starts_after=after, **fields
    )
    changed = with_secrets(changed, secrets, change_context)
    if changed == spec:
        deprecated = deprecation_warnings(f"type {spec.type}", request.properties)
        return no_change(ChangeResult(id=spec.id, name=view.resource_name(spec), changed=False, warnings=deprecated))
    if manifest is not None:
        problems += replicated_disk_problems(view, spec, changed)
        in_use = _in_use_problems(view, manifest, changed) + disk_conflict_problems(view, types, changed)
        if properties != spec.properties and in_use:
            raise Refused([*problems, *in_use])
        problems += _shared_value_problems(view, manifest, changed, spec.properties)
        problems += durability_problems(view, manifest, spec, changed)
        if has_errors(problems):
            raise Refused(problems)
    if manifest is not None and resource_status(view, spec).state == "online":
        problems += _delayed_change_warnings(view, manifest, spec, changed)
    problems += stale_check_warnings(view, spec, changed)
    change = change_resource_spec(view, changed, warnings=tuple(problems))
    return with_audit(change, change_context, "set", "resource")


def _in_use_problems(view: ClusterView, manifest: Manifest, spec: ResourceSpec) -> list[Problem]:
    checks = (_address_problems, _data_directory_conflicts, _port_conflicts)
    return [problem for check in checks for problem in check(view, manifest, spec)]


def _port_conflicts(view: ClusterView, manifest: Manifest, spec: ResourceSpec) -> list[Problem]:

    def place(one: ResourceSpec) -> list[object]:
        found = (manifest.find(name) for name in ("port", "listen_addresses"))
        return [one.properties.get(known.name, known.default) for known in found if known is not None]

    if not manifest.is_replicated or manifest.find("port") is None or manifest.name == REPLICATED_DISK_TYPE:
        return []
    return [
        error("database_port_in_use", where="properties.port", resource=view.full_name(other), port=place(spec)[0])
        for other in (known.record for known in view.stored_resources.values())
        if other.type == spec.type and other.id != spec.id and place(other) == place(spec)
    ]


def _data_directory_conflicts(view: ClusterView, manifest: Manifest, spec: ResourceSpec) -> list[Problem]:
    return [
        error(
            "data_directory_in_use",
            where=f"properties.{one.name}",
            resource=view.full_name(other),
            directory=directory,
            property=one.name,
        )
        for one in manifest.properties
        if one.holds_data and manifest.is_replicated and (directory := spec.properties.get(one.name, one.default))
        for other in (known.record for known in view.stored_resources.values())
        if other.type == spec.type and other.id != spec.id and other.properties.get(one.name, one.default) == directory
    ]


def _address_problems(view: ClusterView, manifest: Manifest, spec: ResourceSpec) -> list[Problem]:
    """Refuse a virtual IP that is reserved in its subnet or that belongs to a node."""
    if manifest.resource_class is not ResourceClass.NETWORK:
        return []  # the type only refers to addresses, and does not configure them
    owners = {ip_address(own): known.record for known in view.nodes.values() for own in known.record.addresses.values()}
    subnets = [prefix for known in view.networks.values() for prefix in known.record.prefixes]
    length = spec.properties.get("prefix_length") or spec.properties.get("subnet_mask")
    found = []
    for one in manifest.properties:
        value, where = str(spec.properties.get(one.name) or ""), f"properties.{one.name}"
        if one.form is not PropertyForm.IP_ADDRESS or not value:
            continue
        uses = (
            describe_reserved_address(value, subnet)
            for subnet in (*([f"{value}/{length}"] if length else ()), *subnets)
        )
        if (node := owners.get(ip_address(value))) is not None:
            found.append(error("address_of_node", where=where, address=value, node=node.name))
        elif use := next(filter(None, uses), ""):
            found.append(error("address_of_subnet", where=where, address=value, use=use))
    return found


def _shared_value_problems(
    view: ClusterView, manifest: Manifest, spec: ResourceSpec, accepted: Mapping[str, PropertyValue]
) -> list[Problem]:
    """Report each property that must be unique, but has the same value in another resource of this type.

    Duplicates within a group are errors, and those across groups are warnings. Values in `accepted` only warn.
    """
    if manifest.resource_class is ResourceClass.STORAGE:
        return []  # `disk_conflict_problems` refuses a shared disk

    def normal(one: PropertyDefinition, value: PropertyValue) -> object:
        return ip_address(str(value)) if value and one.form is PropertyForm.IP_ADDRESS else value

    found = list[Problem]()
    for one in manifest.properties:
        if not one.exclusive or (value := spec.properties.get(one.name)) is None:
            continue
        for other in (known.record for known in view.stored_resources.values()):
            if other.type != spec.type or other.id == spec.id:
                continue
            if normal(one, other.properties.get(one.name)) == normal(one, value):
                where, name = f"properties.{one.name}", view.full_name(other)
                found.append(
                    error("value_twice_in_group", where=where, resource=name, property=one.name, value=value)
                    if other.group == spec.group and accepted.get(one.name) != value
                    else warning("value_in_use", where=where, resource=name, property=one.name, value=value)
                )
    return found


def _unit_warnings(view: ClusterView, type_name: str) -> list[Problem]:
    """If the type is a systemd unit, warn that nodes that are down now could start the unit when they boot."""
    unit, up = unit_name_of_type(type_name), view.authority.up()
    absent = ", ".join(sorted(known.record.name for node, known in view.nodes.items() if node not in up))
    return [warning("unit_on_absent_nodes", where="type", unit=unit, nodes=absent)] if unit and absent else []


def _canonical(manifest: Manifest, given: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    named = ((key, manifest.find(override_property_name(key))) for key, value in given.items() if value is not None)
    return {manifest.key_of(key): given[key] for key, found in named if found is not None and not found.secret}


def _non_empty(secrets: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    return {name: value for name, value in secrets.items() if value not in (None, "", [])}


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


def type_defaults(manifest: Manifest) -> dict[str, PropertyValue]:
    """Return a resource type's defaults for the settings that all resources have, such as timeouts."""
    times = manifest.timeouts
    return {
        "looks_alive_poll_interval_ms": times.looks_alive_poll_interval_ms,
        "is_alive_poll_interval_ms": times.is_alive_poll_interval_ms,
        "pending_timeout_ms": times.pending_timeout_ms,
        "deadlock_timeout_ms": times.deadlock_timeout_ms,
        "stop_failure_action": "hold" if manifest.stop_failure_endangers_data else "end",
        "separate_monitor": manifest.separate_monitor,
        "embedded_failure_action": "recover" if manifest.restarts_after_embedded_failure else "log",
    }


def _read_common(
    given: Mapping[str, PropertyValue], manifest: Manifest | None
) -> tuple[dict[str, PropertyValue], list[Problem]]:
    """Parse the properties that all resource types share, such as timeouts. Return the values and the problems.

    A property whose value is None gets the resource type's default. So does a poll interval of `UINT32_MAX`.
    """
    values, problems = parse_common_properties(RESOURCE_SCHEMA, given, "common")
    defaults = type_defaults(manifest) if manifest else {}
    reset = {
        d.name
        for name, value in given.items()
        if value is None and (d := find_common_property(RESOURCE_PROPERTIES, name))
    }
    for name, value in defaults.items():
        if name in reset or (name.endswith("_poll_interval_ms") and values.get(name) == UINT32_MAX):
            values[name] = value
    return values, problems


def validate_resource_spec(spec: ResourceSpec, manifest: Manifest | None) -> list[Problem]:
    """Validate a resource's spec as `create_resource` and `change_resource` would, and return the problems.

    Without a manifest, only the rules that hold for all resource types are checked.
    """
    problems = name_problems(spec.name, "name") + validate_record_properties(RESOURCE_SCHEMA, spec, RESOURCE_PROPERTIES)
    if manifest is not None:
        problems += check_properties(manifest, spec.properties, encrypted=spec.secrets)
        problems += plaintext_secret_problems(manifest, spec, spec.name)
        actions = ("already_running_action", "embedded_failure_action")
        problems += _unsupported_action_problems(manifest, {name: getattr(spec, name) for name in actions})
        problems += _loss_problems(manifest, spec.acceptable_loss) + durability_setting_conflicts(manifest, spec)
    return problems


def with_manifest_fields(spec: ResourceSpec, manifest: Manifest) -> ResourceSpec:
    """Return the resource spec with its read-only fields copied from the resource type's manifest."""
    every = manifest.has(TypeCharacteristic.DELETE_REQUIRES_ALL_NODES)
    return replace(
        spec,
        required_proof=manifest.required_proof,
        can_be_suspended=manifest.can_be_suspended,
        can_be_cloned=manifest.allows_copies(spec.properties),
        tries_values=manifest.tries_values,
        delete_requires_all_nodes=every,
        is_replicated=manifest.is_replicated,
        keeps_acknowledged_changes=manifest.keeps_acknowledged_changes,
    )


def _unsupported_action_problems(manifest: Manifest, values: Mapping[str, PropertyValue]) -> list[Problem]:
    problems, kind = list[Problem](), manifest.name
    if values.get("already_running_action") == "adopt" and not manifest.can_adopt:
        problems.append(error("cannot_adopt", where="common.already_running_action", type=kind))
    if values.get("embedded_failure_action") == "recover" and not manifest.restarts_after_embedded_failure:
        problems.append(error("cannot_recover", where="common.embedded_failure_action", type=kind))
    return problems


def _loss_problems(manifest: Manifest, acceptable_loss: PropertyValue) -> list[Problem]:
    if manifest.keeps_acknowledged_changes or acceptable_loss == "any":
        return []
    return [error("loss_not_allowed", where="common.acceptable_loss", type=manifest.name)]


def _unused_replica_setting_warnings(manifest: Manifest, values: Mapping[str, PropertyValue]) -> list[Problem]:
    return [
        warning("type_without_replicas", where=f"common.{name}", property=name, type=manifest.name)
        for name, default in _REPLICA_DEFAULTS.items()
        if not manifest.is_replicated and values.get(name, default) != default
    ]


def _owner_removed_problems(view: ClusterView, spec: ResourceSpec, owners: tuple[int, ...]) -> list[Problem]:
    if instances := view.instances.get(spec.group):
        named = (view.resources.get(instance_id(spec.id, node)) for node in sorted(instances))
        return [one for known in named if known for one in _owner_removed_problems(view, known.record, owners)]
    assignment = get_group_assignment(view, spec.group)
    if assignment is None or not owners or assignment.owner in owners:
        return []
    if resource_status(view, spec).state in STOPPED_STATES:
        return []
    node, group = node_name(view, assignment.owner), view.groups[spec.group].record.name
    return [
        error(
            "possible_owner_in_use", where="possible_owners", resource=view.resource_name(spec), node=node, group=group
        )
    ]


def _delayed_change_warnings(
    view: ClusterView, manifest: Manifest, before: ResourceSpec, after: ResourceSpec
) -> list[Problem]:
    assignment = get_group_assignment(view, after.group)
    owner = str(assignment.owner) if assignment is not None else ""
    old, new = effective_values(before.properties, owner), effective_values(after.properties, owner)
    waiting = [
        definition.name
        for definition in manifest.properties
        if definition.takes_effect is PropertyApplyMode.NEXT_ONLINE
        and (old.get(definition.name), before.secrets.get(definition.name))
        != (new.get(definition.name), after.secrets.get(definition.name))
    ]
    if not waiting:
        return []
    names, after = ", ".join(waiting), resource_instance_to_show(view, before)  # the remedy restarts one instance
    return [
        warning("takes_effect_at_next_online", where="properties", resource=view.resource_name(after), properties=names)
    ]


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

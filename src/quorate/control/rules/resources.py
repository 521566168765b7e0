"""The rules of resources."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from ipaddress import ip_address
from typing import Final

from quorate.control.execution.change import ChangeContext
from quorate.control.execution.group_state import get_group_assignment, resource_instance_to_show, resource_status
from quorate.control.rules.base import Effect, Plan, Rules, changed_properties
from quorate.control.rules.checkpoints import (
    MAX_CHECKPOINTS_PER_RESOURCE,
    checkpoint_deletions,
    checkpoint_path_problems,
    shared_path_problems,
)
from quorate.control.rules.dependencies import online_dependency_problems, resource_cycle_problems
from quorate.control.rules.disk_conflicts import disk_conflict_problems
from quorate.control.rules.durability import durability_problems, durability_setting_conflicts
from quorate.control.rules.exclusive_values import canonical_value, exclusive_properties, taken_value_problems
from quorate.control.rules.placement_warnings import preferred_owner_warnings
from quorate.control.rules.replicated_disks import replicated_disk_problems
from quorate.control.rules.requirements import plaintext_secret_problems, singleton_problems
from quorate.control.rules.resource_moves import deletion_effects, move_effects
from quorate.control.rules.unsafe_values import unsafe_value_problems
from quorate.core.explain.health_check import stale_check_warnings
from quorate.core.membership.versions import functional_level_problems
from quorate.core.timings.timing_advice import unset_lease_warnings
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.common_properties import RESOURCE_PROPERTIES
from quorate.model.kinds import RESOURCE
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, error, quote_name, warning
from quorate.model.resources.clones import instance_id
from quorate.model.resources.database_jobs import POSTGRESQL_TYPE
from quorate.model.resources.dependency import referenced_resources
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.properties import PropertyApplyMode, PropertyForm, PropertyValue
from quorate.model.resources.redis_servers import REDIS_PORT
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.model.resources.resource_type import Manifest, ResourceClass, TypeCharacteristic, check_properties
from quorate.model.resources.subnets import describe_reserved_address
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import STOPPED_STATES, ResourceSpec, should_be_online
from quorate.model.text.formatting import join_names

_REPLICA_DEFAULTS: Final[dict[str, PropertyValue]] = {
    d.name: d.default
    for d in RESOURCE_PROPERTIES
    if d.name.endswith(("standbys", "acceptable_loss", "_data", "_nodes"))
}


_TYPE: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_.:@+\\-]{0,255}")


def _validate(plan: Plan, spec: ResourceSpec) -> Iterator[Problem]:
    types = plan.context.types
    if (manifest := types.find(spec.type)) is not None:
        yield from validate_resource_spec(spec, manifest.with_secrets(spec.secrets))
    elif plan.restores and not _TYPE.fullmatch(spec.type):
        yield error("resource_type_form", where="type", type=quote_name(spec.type), known=", ".join(types.names()))
    paths = [point.path for point in spec.checkpoints[: MAX_CHECKPOINTS_PER_RESOURCE + 1]]
    for count, path in enumerate(paths):
        yield from (
            replace(one, where="checkpoints") for one in checkpoint_path_problems(spec.name, paths[:count], path)
        )


def _check_dependencies(plan: Plan, _before: ResourceSpec | None, after: ResourceSpec) -> Iterator[Problem]:
    view = plan.wanted
    for own in referenced_resources((*after.depends_on, after.starts_after)):
        if (other := view.resources.get(own)) is not None and other.record.group != after.group:
            yield error("dependency_in_other_group", where="depends_on", resource=view.full_name(other.record))
    yield from resource_cycle_problems(plan, after)


def _check(plan: Plan, before: ResourceSpec | None, after: ResourceSpec) -> Iterator[Problem]:
    view, manifest = plan.wanted, plan.context.types.find(after.type)
    for point in (one for one in after.checkpoints if before is None or one not in before.checkpoints):
        yield from shared_path_problems(view, after, point.path, restores=plan.restores)
    if manifest is None:
        yield from (
            [warning("type_not_here", where="type", type=after.type, resource=view.full_name(after))]
            if plan.restores
            else []
        )
        return
    if before is None:
        yield from (*_unit_warnings(view, manifest.name), *_outdated_type_problems(view, after.type, manifest))
        yield from unset_lease_warnings(plan.view, after)
    if before is None or before.group != after.group:
        yield from singleton_problems(view, after.group, manifest, without=after.id)
    if before is None or before.possible_owners != after.possible_owners:
        group = view.groups[after.group].record
        known = preferred_owner_warnings(view, group, plan.view.resources_of.get(group.id, {}).values())
        yield from (one for one in preferred_owner_warnings(view, group, (after,)) if one not in known)
    old = before.properties if before is not None else {}
    secrets = [name for name in after.secrets if before is None or name not in before.secrets]
    if new := [*(name for name, value in after.properties.items() if old.get(name) != value), *secrets]:
        yield from functional_level_problems(view, manifest.name, new)
    if before is None or old != after.properties:
        yield from (*_address_problems(view, manifest, after), *disk_conflict_problems(plan, before, after))
        yield from (*_database_conflicts(plan, manifest, after), *_shared_value_problems(plan, manifest, after, old))
        yield from unsafe_value_problems(view, manifest, before, after) if not plan.restores else ()
        yield from _loopback_warnings(view, after) if after.is_replicated else ()
        yield from stale_check_warnings(view, before, after) if before is not None else ()
    yield from _unused_replica_setting_warnings(manifest, changed_properties(before, after))
    yield from replicated_disk_problems(view, before, after)
    yield from durability_problems(view, manifest, before, after, after if plan.restores else before)


def _change(plan: Plan, before: ResourceSpec | None, after: ResourceSpec) -> Iterator[Effect]:
    view = plan.view
    yield from plan.touch(keys.SPEC_GROUP + after.group)  # see `guard_group`
    if before is None:
        yield from plan.touch(keys.SPEC_RESOURCE_TYPE + after.type)
        return
    yield from checkpoint_deletions(view, after.id, [one for one in before.checkpoints if one not in after.checkpoints])
    if before.group != after.group:
        yield from move_effects(plan, before, after)
        return
    if before.depends_on != after.depends_on:
        yield from online_dependency_problems(plan.wanted, after, after.depends_on)
    if before.possible_owners != after.possible_owners:
        yield from _owner_removed_problems(view, before, after.possible_owners)
    if resource_status(view, before).state == "online" and (manifest := plan.context.types.find(after.type)):
        yield from _delayed_change_warnings(view, manifest, before, after)
        had_backups, has_backups = (one.properties.get("backup_options") for one in (before, after))
        if after.type == POSTGRESQL_TYPE and has_backups and not had_backups:
            group = view.groups[after.group].record.name
            yield warning("backups_need_restart", where="properties.backup_options", group=group)


def _derive(change_context: ChangeContext, _before: ResourceSpec | None, after: ResourceSpec) -> ResourceSpec:
    manifest = change_context.types.find(after.type)
    return after if manifest is None else with_manifest_fields(after, manifest)


def _with_same(
    plan: Plan, spec: ResourceSpec, name: str, value_of: Callable[[ResourceSpec], object]
) -> list[ResourceSpec]:
    """Return the other resources of this type that have the same value. `name` identifies `value_of`."""

    def index() -> dict[str, list[ResourceSpec]]:
        found = dict[str, list[ResourceSpec]]()
        for known in plan.wanted.stored_resources.values():
            if known.record.type == spec.type:
                found.setdefault(str(value_of(known.record)), []).append(known.record)
        return found

    same = plan.once((spec.type, name), index).get(str(value_of(spec)), [])
    return [other for other in same[: MAX_REPORTED_PROBLEMS + 1] if other.id != spec.id]


def _database_conflicts(plan: Plan, manifest: Manifest, spec: ResourceSpec) -> Iterator[Problem]:
    """Refuse the data directory or the port of another database, because replicas of both run on the same nodes."""
    if not manifest.is_replicated:
        return
    for one in (one for one in manifest.properties if one.holds_data and canonical_value(one, spec)):
        for other in map(plan.wanted.full_name, _with_same(plan, spec, one.name, partial(canonical_value, one))):
            where, directory = f"properties.{one.name}", canonical_value(one, spec)
            yield error("data_directory_in_use", where=where, resource=other, directory=directory, property=one.name)
    if (port := manifest.find("port")) is not None and manifest.name != REPLICATED_DISK_TYPE:
        addresses = manifest.find("listen_addresses")

        def socket(one: ResourceSpec) -> tuple[str, object]:
            number = canonical_value(port, one) or REDIS_PORT  # only the agent `redis` has a port without a default
            return str(number), addresses and canonical_value(addresses, one)

        for other in map(plan.wanted.full_name, _with_same(plan, spec, "socket", socket)):
            yield error("database_port_in_use", where="properties.port", resource=other, port=socket(spec)[0])


def _loopback_warnings(view: ClusterView, spec: ResourceSpec) -> Iterator[Problem]:
    """Warn if a replicated database would accept no connection from another machine."""
    nodes = list[str]()
    for node, known in sorted(view.nodes.items()):
        given = effective_values(spec.properties, str(node)).get("listen_addresses")
        hosts = re.findall(r"[\w.:*]+", " ".join(map(str, given))) if isinstance(given, list) else []
        is_lab = any(map(_is_loopback, known.record.addresses.values()))
        nodes += [known.record.name] if hosts and all(map(_is_loopback, hosts)) and not is_lab else []
    if nodes and len(view.nodes) > 1:
        where, name = "properties.listen_addresses", view.full_name(spec)
        yield warning("listens_only_on_loopback", where=where, resource=name, nodes=join_names(nodes))


def _is_loopback(host: str) -> bool:
    return host in {"localhost", "::1"} or host.startswith("127.")


def _shared_value_problems(
    plan: Plan, manifest: Manifest, spec: ResourceSpec, old: Mapping[str, PropertyValue]
) -> Iterator[Problem]:
    """Report each property that must be unique, but has the same value in another resource of this type.

    A new duplicate is an error within a group, or if both resources should be online. All others are warnings.
    """
    is_wanted = should_be_online(spec, plan.wanted.intent(spec.group))
    for one in exclusive_properties(manifest, spec):
        where, value = f"properties.{one.name}", spec.properties[one.name]
        is_new = old.get(one.name) != value and not plan.restores
        others = _with_same(plan, spec, one.name, partial(canonical_value, one))
        if is_new and is_wanted and (taken := [*taken_value_problems(plan.wanted, spec, one, where)]):
            yield from taken
            continue
        for other in others:
            name = plan.wanted.full_name(other)
            if other.group == spec.group and is_new:
                yield error("value_twice_in_group", where=where, resource=name, property=one.name, value=value)
            else:
                yield warning("value_in_use", where=where, resource=name, property=one.name, value=value)


def validate_resource_spec(spec: ResourceSpec, manifest: Manifest) -> list[Problem]:
    """Validate a resource against the manifest of its type, and return the problems."""
    actions = {name: getattr(spec, name) for name in ("already_running_action", "embedded_failure_action")}
    return [
        *check_properties(manifest, spec.properties, encrypted=spec.secrets),
        *plaintext_secret_problems(manifest, spec, spec.name),
        *_unsupported_action_problems(manifest, actions),
        *durability_setting_conflicts(manifest, spec),
    ]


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


def _outdated_type_problems(view: ClusterView, type_name: str, manifest: Manifest) -> list[Problem]:
    known = view.registered_types.get(type_name) if manifest.code_version else None
    is_outdated = manifest.is_registered if known is None else known.record.version != manifest.code_version
    return [error("type_outdated_here", where="type", type=manifest.name)] if is_outdated else []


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


def _unit_warnings(view: ClusterView, type_name: str) -> list[Problem]:
    """If the type is a systemd unit, warn that nodes that are down now could start the unit when they boot."""
    unit, up = unit_name_of_type(type_name), view.authority.up()
    absent = ", ".join(sorted(known.record.name for node, known in view.nodes.items() if node not in up))
    return [warning("unit_on_absent_nodes", where="type", unit=unit, nodes=absent)] if unit and absent else []


def _unsupported_action_problems(manifest: Manifest, values: Mapping[str, PropertyValue]) -> list[Problem]:
    problems, kind = list[Problem](), manifest.name
    if values.get("already_running_action") == "adopt" and not manifest.can_adopt:
        problems.append(error("cannot_adopt", where="common.already_running_action", type=kind))
    if values.get("embedded_failure_action") == "recover" and not manifest.restarts_after_embedded_failure:
        problems.append(error("cannot_recover", where="common.embedded_failure_action", type=kind))
    return problems


def _unused_replica_setting_warnings(manifest: Manifest, values: Mapping[str, PropertyValue]) -> list[Problem]:
    if not manifest.keeps_acknowledged_changes and values.get("acceptable_loss") == "any":
        return [warning("acceptable_loss_unused", where="common.acceptable_loss", type=manifest.name)]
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


RESOURCE_RULES: Final = Rules(RESOURCE, _validate, _check, _change, deletion_effects, _derive, _check_dependencies)

"""Apply a configuration file to the cluster, or compare the two (decision 0191).

All changes are made atomically, in one transaction. Objects that already match the file are not touched.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Final

from quorate.control.cluster import networks
from quorate.control.cluster import properties as cluster
from quorate.control.configuration.commands import ApplyCommandRunner, ApplyConfigInput
from quorate.control.configuration.deletions import prune_unlisted_objects
from quorate.control.configuration.export import desired_state
from quorate.control.configuration.groups import (
    apply_alert_receivers,
    apply_checks,
    apply_fence_devices,
    apply_group_dependencies,
    apply_group_sets,
    apply_group_states,
    apply_groups,
)
from quorate.control.configuration.resources import apply_resources
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit_record
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.names import ambiguous_name_error, name_in_use_error
from quorate.control.execution.per_node_properties import with_node_names
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.specs import cached_spec, cached_spec_dict, diff_object, spec_class_of
from quorate.control.groups.resource_definition import validate_type_properties
from quorate.control.nodes import properties as node_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.history.changes import FieldChange, JsonObject, ObjectChange
from quorate.model.old_names import current_property_name
from quorate.model.problems import Problem, Refused, error
from quorate.model.records import unchanged_guard
from quorate.model.resources.names import full_name
from quorate.model.text.formatting import humanize_identifier
from quorate.schema.changes import PropertyChange
from quorate.schema.configuration import Configuration

MAX_OBJECTS_IN_AUDIT_DETAIL: Final = 50


def apply_configuration(
    view: ClusterView, given: ApplyConfigInput, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Build the transaction that makes the cluster match the file.

    Raises Refused with the problems of all objects. Each problem's `where` is the path of the value in the file.
    """
    commands = _run_commands(view, given, change_context)
    if commands.problems:
        raise Refused(dict.fromkeys(commands.problems))
    spec, combined = cluster.cluster_record(view).record, commands.combined
    found, warnings = _changed_objects(view, combined), tuple(dict.fromkeys(commands.warnings))
    done = ChangeResult(id=spec.id, name=spec.name, changed=bool(combined.writes), warnings=warnings, objects=found)
    if not combined.writes:
        return Transaction((), (), done)
    return with_audit_record(
        _guarded(view, combined.build(done)),
        change_context,
        verb="apply",
        kind="configuration",
        object_id=spec.id,
        object_name=given.wanted.managed_by or spec.name,
        detail=", ".join(f"{one.action} {one.kind} {one.name}" for one in found[:MAX_OBJECTS_IN_AUDIT_DETAIL]),
        objects=tuple(one.name for one in found),
    )


def _guarded(view: ClusterView, change: Transaction[ChangeResult]) -> Transaction[ChangeResult]:
    """Make the transaction fail if a record that it writes has changed since `view` was read."""
    known = {each.key for each in change.guards}
    found = {write.key for write in change.writes if spec_class_of(write.key) is not None} - known
    return replace(
        change, guards=(*change.guards, *(unchanged_guard(key, cached_spec(view, key)) for key in sorted(found)))
    )


def compare_configuration(
    view: ClusterView, wanted: Configuration, change_context: ChangeContext
) -> tuple[tuple[ObjectChange, ...], tuple[Problem, ...]]:
    """Dry-run a configuration file: return the changes it would make, and the problems that would prevent them."""
    commands = _run_commands(view, ApplyConfigInput(wanted), replace(change_context, preview=True))
    found = {one.key: one for one in _changed_objects(view, commands.combined)}
    for key in commands.undeletable:
        removed = diff_object(view, key, cached_spec_dict(view, key), None)
        if removed is not None:
            found[key] = _shorten_diff(removed, {})
    return tuple(found.values()), tuple(dict.fromkeys(commands.problems))


def validate_resource_properties(
    view: ClusterView, wanted: Configuration, types: TypeCatalogue
) -> dict[str, Sequence[Problem]]:
    """Have the resource types validate the properties of new and changed resources.

    Return the problems by `GROUP/NAME`. This can take seconds, so run it in a thread.
    """
    found = dict[str, Sequence[Problem]]()
    for group_name, group in wanted.groups.items():
        spec = view.find(view.groups, group_name)
        for name, entry in group.resources.items():
            current = view.find_resource(spec.id, name) if spec is not None else None
            if current is None or entry.properties != with_node_names(view, current.properties):
                found[full_name(group_name, name)] = validate_type_properties(
                    types, name, entry.type, entry.properties, current
                )
    return found


def _run_commands(view: ClusterView, given: ApplyConfigInput, change_context: ChangeContext) -> ApplyCommandRunner:
    """Build the changes that apply a configuration file. Creations precede deletions, to keep references valid."""
    commands = ApplyCommandRunner(view, given, change_context)
    _check_duplicate_names(commands)
    _change_settings(commands)
    apply_checks(commands)
    apply_groups(commands)
    apply_resources(commands)
    apply_group_sets(commands)
    apply_group_dependencies(commands)
    apply_fence_devices(commands)
    apply_alert_receivers(commands)
    prune_unlisted_objects(commands)
    apply_group_states(commands)
    _check_unlisted_secrets(commands)
    return commands


def _check_duplicate_names(commands: ApplyCommandRunner) -> None:
    wanted = commands.given.wanted
    sections: list[tuple[str, str, Iterable[str]]] = [
        ("group", "groups", wanted.groups),
        *(("resource", f"groups.{group}.resources", one.resources) for group, one in wanted.groups.items()),
        ("check", "checks", wanted.checks),
        ("group set", "group_sets", wanted.group_sets),
        ("fence device", "fence_devices", wanted.fence_devices),
        ("alert receiver", "alert_receivers", wanted.alert_receivers),
    ]
    for kind, section, names in sections:
        seen = set[str]()
        for name in names:
            if name.casefold() in seen:
                commands.problems.append(name_in_use_error(kind, name, f"{section}.{name}"))
            seen.add(name.casefold())


def _check_unlisted_secrets(commands: ApplyCommandRunner) -> None:
    wanted = commands.given.wanted
    for holder, secrets in commands.given.secrets.items():
        named = {
            full_name(group, name): entry.secrets
            for group, one in wanted.groups.items()
            for name, entry in one.resources.items()
            if holder in {name, full_name(group, name)}
        }
        if len(named) > 1:
            commands.problems.append(ambiguous_name_error(holder, named, ""))
        others = (wanted.fence_devices.get(holder), wanted.alert_receivers.get(holder))
        known = {*chain(*named.values()), *(name for one in others if one is not None for name in one.secrets)}
        commands.problems += [
            error("secret_not_in_file", secret=name, name=holder) for name in secrets if name not in known
        ]


def _change_settings(commands: ApplyCommandRunner) -> None:
    wanted = commands.given.wanted
    if wanted.cluster:
        commands.run("cluster", cluster.change_cluster, PropertyChange(properties=wanted.cluster))
    for name, settings in wanted.nodes.items():
        if settings:
            commands.run(f"nodes.{name}", node_properties.change_node, name, PropertyChange(properties=settings))
    for name, settings in wanted.networks.items():
        commands.run(f"networks.{name}", networks.change_network, name, PropertyChange(properties=settings))


def _changed_objects(view: ClusterView, combined: TransactionBuilder) -> tuple[ObjectChange, ...]:
    found = list[ObjectChange]()
    for key in combined.writes:
        before, after = cached_spec_dict(view, key), cached_spec_dict(combined.view, key)
        change = diff_object(combined.view, key, before, after) if spec_class_of(key) is not None else None
        if change is not None:
            found.append(_shorten_diff(change, after or {}))
    for key in combined.writes:
        group = combined.view.groups.get(key.removeprefix(keys.INTENT_GROUP))
        old, new = (desired_state(one, key.removeprefix(keys.INTENT_GROUP)) for one in (view, combined.view))
        if group is not None and old != new:
            state = FieldChange(field="state", before=old, after=new)
            found.append(ObjectChange(action="changed", kind="group", name=group.record.name, key=key, fields=(state,)))
    return tuple(found)


def _shorten_diff(change: ObjectChange, after: JsonObject) -> ObjectChange:
    if change.action == "changed":
        return change
    shown = after.keys() - {"id", "name", "since_s"}
    shown |= {current_property_name(humanize_identifier(change.kind), name) for name in shown}
    return replace(change, fields=tuple(one for one in change.fields if one.field.partition(".")[0] in shown))

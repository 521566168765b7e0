"""Compute what a restore must change, and build the transactions for it (behaviours 02 §9.1).

The differences between the cluster and the backup are split into atomic change sets, typically one per group. They are
recomputed before each transaction, so an interrupted restore can be run again. A group must be offline while the
restore changes it.

A restore never rolls back the store's revision, and never changes cluster membership or leadership (decision 0071).
"""

from __future__ import annotations

from collections.abc import Container, Mapping
from typing import Final, Literal, TypeVar

from quorate.control.backup.restore_contents import BackupContents
from quorate.control.backup.restore_nodes import changed_node_specs
from quorate.control.cluster.heartbeat_settings import timing_problems, with_previous_timing_profile
from quorate.control.cluster.properties import cluster_record
from quorate.control.execution.change import ChangeContext, Transaction, delete, put, with_audit_record
from quorate.control.execution.group_state import is_group_offline
from quorate.control.execution.lookup import guard_desired_state, guard_group
from quorate.control.execution.per_node_properties import with_node_names
from quorate.control.groups.checkpoints import checkpoint_deletions, resource_data_deletions
from quorate.control.groups.requirements import deletion_guards, deletion_problems
from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import configured_domains
from quorate.model import keys
from quorate.model.backup.restore import RestoreItem
from quorate.model.base import MutableState, Value, field_values, replace
from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import CLUSTER_PROPERTIES
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Problem, warning
from quorate.model.records import Guard, KeyAbsent, KeyUnchanged, Put, StoreSnapshot, Write, unchanged_guard
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec
from quorate.model.security.secret import Secret

MAX_BATCH_WRITES: Final = 1000
"""The maximum number of writes in one transaction. The store accepts up to 2048 guards and 2048 writes."""
MAX_BATCH_BYTES: Final = 1_000_000
MAX_PREVIEW_VALUE_LENGTH: Final = 300


class RestoreBatchResult(Value, frozen=True, kw_only=True):
    """The changes made by one transaction of a restore. Empty if cluster and backup no longer differ."""

    items: tuple[RestoreItem, ...] = ()


class RestoreChangeSet(MutableState):
    """The writes that restore one group or other object from a backup. They are committed atomically."""

    items: list[RestoreItem] = []
    guards: list[Guard] = []
    writes: list[Write] = []
    names: dict[str, str] = {}
    """The name index keys that must exist after the restore, each mapped to the id of its object."""
    deleted: list[ResourceSpec] = []
    """The resources that this change set deletes."""

    @property
    def size_bytes(self) -> int:
        """Return the estimated number of bytes that this change set adds to a transaction."""
        values = sum(len(write.value) for write in self.writes if isinstance(write, Put))
        return values + 200 * (len(self.writes) + len(self.guards) + 2 * len(self.names))


def find_differences(
    view: ClusterView, wanted: BackupContents, *, same_cluster: bool, restore_group_states: bool
) -> list[RestoreChangeSet]:
    """Return a change set for each object that differs between the cluster and the backup.

    Group deletions come first in the list, so that other groups can reuse the names.
    """
    kept_names = {keys.name_index_key("group", spec.name) for spec in wanted.groups.values()}
    removed_groups = sorted(group for group in view.stored_groups if group not in wanted.groups)
    found = [_removed(view, group, kept_names, wanted) for group in removed_groups] + _changed_types(view, wanted)
    found += _nodes(view, wanted)  # before the groups that need their labels
    members = wanted.resources_by_group()
    for group in sorted(wanted.groups):
        unit = _group(
            view, wanted, group, members.get(group, {}), kept_names, restore_group_states=restore_group_states
        )
        if unit.writes:
            found.append(unit)
    found += _sets(view, wanted)
    found += _named_objects("fence_device", keys.SPEC_FENCE_DEVICE, view.fence_devices, wanted.fences, view.corrupt)
    found += _named_objects(
        "alert_receiver", keys.SPEC_ALERT_RECEIVER, view.alert_receivers, wanted.receivers, view.corrupt
    )
    found += _named_objects("check", keys.SPEC_CHECK, view.checks, wanted.checks, view.corrupt)
    found += _removed_types(view, wanted)
    own = _cluster(view, wanted, same_cluster=same_cluster)
    return [*found, own] if own.writes else found


def groups_to_stop(view: ClusterView, found: list[RestoreChangeSet]) -> list[GroupSpec]:
    """Return the groups that the restore must change, but that are not offline."""
    touched = {write.key.removeprefix(keys.SPEC_GROUP) for unit in found for write in unit.writes}
    return [
        view.groups[group].record for group in sorted(touched & set(view.groups)) if not is_group_offline(view, group)
    ]


def groups_left_offline(view: ClusterView, found: list[RestoreChangeSet]) -> list[GroupSpec]:
    """Return the groups that the restore changed and left offline."""
    touched = {write.key.removeprefix(keys.SPEC_GROUP) for unit in found for write in unit.writes}
    return sorted(
        (view.groups[group].record for group in touched & set(view.groups) if not view.intent(group).persistent_state),
        key=lambda spec: spec.name.casefold(),
    )


def resource_deletion_problems(view: ClusterView, found: list[RestoreChangeSet]) -> list[Problem]:
    """Return the problems that prevent the restore from deleting resources that are not in the backup.

    The conditions are the same as for `quorate resource delete`.
    """
    return deletion_problems(view, [resource for unit in found for resource in unit.deleted])


def cluster_setting_problems(view: ClusterView, wanted: BackupContents) -> list[Problem]:
    """Validate the cluster settings and networks in the backup, and return the problems.

    Warn about each network that is missing in this cluster or has a different role, because roles are not restored.
    """
    problems: list[Problem] = []
    if wanted.cluster is not None:
        problems += timing_problems(_wanted_cluster(cluster_record(view).record, wanted.cluster, same_cluster=False))
    for spec, there in _networks(view, wanted):
        if spec is None:
            problems.append(warning("network_left_out", where=there.name, network=there.name))
        elif spec.role != there.role:
            role, previous = spec.role, there.role
            kept = warning("network_role_kept", where=spec.name, network=spec.name, role=role, previous=previous)
            problems.append(kept)
    return problems


def build_restore_batch(
    found: list[RestoreChangeSet],
    snapshot: StoreSnapshot,
    change_context: ChangeContext,
    cluster: ClusterSpec,
    detail: str,
) -> Transaction[RestoreBatchResult]:
    """Build the next transaction of a restore: as many change sets as fit, plus an audit record."""
    taken = select_restore_batch(found)
    guards = [guard for unit in taken for guard in unit.guards]
    writes = [write for unit in taken for write in unit.writes]
    for key, owner in ((key, owner) for unit in taken for key, owner in unit.names.items()):
        known = snapshot.get(key)
        guards.append(KeyUnchanged(key, known.mod_revision) if known is not None else KeyAbsent(key))
        if known is None or known.value != owner.encode():
            writes.append(Put(key, owner.encode()))
    named = {write.key for write in writes if isinstance(write, Put)}
    writes = [write for write in writes if isinstance(write, Put) or write.key not in named]
    items = tuple(item for unit in taken for item in unit.items)
    change = Transaction(tuple(dict.fromkeys(guards)), tuple(dict.fromkeys(writes)), RestoreBatchResult(items=items))
    return with_audit_record(
        change,
        change_context,
        verb="restore",
        kind="cluster",
        object_id=cluster.id,
        object_name=cluster.name,
        detail=f"{detail}: " + ", ".join(f"{item.action} {item.kind} {item.name}" for item in items[:50]),
    )


def select_restore_batch(found: list[RestoreChangeSet]) -> list[RestoreChangeSet]:
    """Return the leading change sets that fit into one transaction: at least one, unless `found` is empty."""
    taken, writes, size = list[RestoreChangeSet](), 0, 0
    for unit in found:
        writes, size = writes + len(unit.writes) + len(unit.names), size + unit.size_bytes
        if taken and (writes > MAX_BATCH_WRITES or size > MAX_BATCH_BYTES):
            break
        taken.append(unit)
    return taken


def _group(
    view: ClusterView,
    wanted: BackupContents,
    group: str,
    members: dict[str, ResourceSpec],
    kept_names: set[str],
    *,
    restore_group_states: bool,
) -> RestoreChangeSet:
    spec = wanted.groups[group]
    known, there = view.groups.get(group), view.resources_of.get(group, {})
    unit = RestoreChangeSet()
    if known is None:
        unit.items.append(RestoreItem(action="added", kind="group", name=spec.name))
        if group in wanted.data:  # the keys of a group that still exists are newer than those of the backup
            unit.writes.append(put(keys.GROUP_DATA + group, wanted.data[group]))
    elif known.record != spec or keys.SPEC_GROUP + group in view.corrupt:
        unit.items.append(
            RestoreItem(
                action="changed", kind="group", name=spec.name, detail=_describe_changed_fields(known.record, spec)
            )
        )
    for resource in (members[key] for key in sorted(members)):
        _resource(view, resource, full_name(spec.name, resource.name), unit)
        if resource.id in wanted.values and resource.id not in view.resources:  # otherwise it has newer values
            unit.writes.append(put(keys.RESOURCE_DATA + resource.id, wanted.values[resource.id]))
    for resource in (there[key] for key in sorted(there) if key not in wanted.resources):
        unit.guards.append(unchanged_guard(keys.SPEC_RESOURCE + resource.id, view.resources[resource.id]))
        _delete_resource(view, resource, unit)
    intent, before = view.intent(group), wanted.intents.get(group, GroupIntent())
    states = (before.persistent_state, before.own_states) if restore_group_states else (False, {})
    if not unit.items and (not restore_group_states or states == (intent.persistent_state, intent.own_states)):
        return RestoreChangeSet()
    if not unit.items:
        state = "online" if before.persistent_state else "offline"
        unit.items.append(RestoreItem(action="changed", kind="group", name=spec.name, detail=f"should be {state}"))
    else:
        if known is not None and known.record.name != spec.name:
            _free_name(unit, keys.name_index_key("group", known.record.name), kept_names)
        unit.writes.append(put(keys.SPEC_GROUP + group, spec))
        unit.names[keys.name_index_key("group", spec.name)] = group
    renewed = GroupIntent(persistent_state=states[0], own_states=states[1], clear_failures=intent.clear_failures + 1)
    unit.guards += [guard_group(view, group), guard_desired_state(view, group)]
    unit.writes.append(put(keys.INTENT_GROUP + group, renewed))
    return unit


def _resource(view: ClusterView, spec: ResourceSpec, name: str, unit: RestoreChangeSet) -> None:
    known = view.resources.get(spec.id)
    if known is not None and known.record == spec:
        return
    shown = replace(spec, stored_properties=with_node_names(view, spec.properties))
    action = RestoreItem(action="added", kind="resource", name=name, detail=_describe_new_resource(shown))
    if known is not None:
        previous = replace(known.record, stored_properties=with_node_names(view, known.record.properties))
        action = RestoreItem(
            action="changed", kind="resource", name=name, detail=_describe_changed_fields(previous, shown)
        )
        kept = {point.id for point in spec.checkpoints}
        unit.writes += checkpoint_deletions(view, spec.id, [p for p in known.record.checkpoints if p.id not in kept])
    unit.items.append(action)
    unit.guards.append(unchanged_guard(keys.SPEC_RESOURCE + spec.id, known))
    unit.writes.append(put(keys.SPEC_RESOURCE + spec.id, spec))


def _delete_resource(view: ClusterView, spec: ResourceSpec, unit: RestoreChangeSet) -> None:
    unit.items.append(RestoreItem(action="removed", kind="resource", name=view.full_name(spec)))
    unit.deleted.append(spec)
    unit.guards += deletion_guards(view, [spec])
    unit.writes.append(delete(keys.SPEC_RESOURCE + spec.id))
    unit.writes += resource_data_deletions(view, spec)


def _removed(view: ClusterView, group: str, kept_names: set[str], wanted: BackupContents) -> RestoreChangeSet:
    spec = view.groups[group].record
    unit = RestoreChangeSet([RestoreItem(action="removed", kind="group", name=spec.name)])
    unit.guards += [guard_group(view, group), guard_desired_state(view, group)]
    unit.writes += [delete(keys.SPEC_GROUP + group), delete(keys.INTENT_GROUP + group)]
    unit.writes.append(delete(keys.GROUP_DATA + group))
    _free_name(unit, keys.name_index_key("group", spec.name), kept_names)
    for resource in view.resources_of.get(group, {}).values():
        if resource.id in wanted.resources:
            continue
        _delete_resource(view, resource, unit)
    assignment = view.assignments.get(group)
    if assignment is not None:
        unit.guards.append(unchanged_guard(keys.ASSIGNMENT + group, assignment))
        unit.writes.append(delete(keys.ASSIGNMENT + group))
    for (node, of), status in view.facts.items():
        if strip_instance_suffix(of) == group:
            # No resource of the group may have started meanwhile.
            unit.guards.append(unchanged_guard(keys.group_status_key(node, of), status))
            unit.writes.append(delete(keys.group_status_key(node, of)))
    return unit


def _sets(view: ClusterView, wanted: BackupContents) -> list[RestoreChangeSet]:
    """Return the changes that restore each group set that differs from the backup."""
    found = []
    kept_names = {keys.name_index_key("set", spec.name) for spec in wanted.sets.values()}
    for own in sorted({*wanted.sets, *view.sets}):
        known, spec = view.sets.get(own), wanted.sets.get(own)
        unit, key = RestoreChangeSet(), keys.SPEC_GROUP_SET + own
        if known is not None and known.record == spec and key not in view.corrupt:
            continue
        unit.guards.append(unchanged_guard(key, known))
        if spec is None:
            assert known is not None
            unit.items.append(RestoreItem(action="removed", kind="set", name=known.record.name))
            unit.writes.append(delete(key))
        else:
            action: Literal["added", "changed"] = "added" if known is None else "changed"
            detail = _describe_changed_fields(known.record, spec) if known is not None else ""
            unit.items.append(RestoreItem(action=action, kind="set", name=spec.name, detail=detail))
            unit.writes.append(put(key, spec))
            unit.names[keys.name_index_key("set", spec.name)] = own
        if known is not None and (spec is None or known.record.name != spec.name):
            _free_name(unit, keys.name_index_key("set", known.record.name), kept_names)
        found.append(unit)
    return found


def _changed_types(view: ClusterView, wanted: BackupContents) -> list[RestoreChangeSet]:
    found = []
    for name, record in sorted(wanted.types.items()):
        known, key = view.registered_types.get(name), keys.SPEC_RESOURCE_TYPE + name
        if known is None or known.record != record or key in view.corrupt:
            previous = f"{known.record.version} -> " if known is not None else ""
            detail = f"code that runs as root, version {previous}{record.version}"
            item = RestoreItem(action="changed" if known else "added", kind="resource_type", name=name, detail=detail)
            found.append(RestoreChangeSet([item], [unchanged_guard(key, known)], [put(key, record)]))
    return found


def _removed_types(view: ClusterView, wanted: BackupContents) -> list[RestoreChangeSet]:
    """Return change sets that unregister custom resource types that are absent from the backup."""
    kept = wanted.types.keys() | {spec.type for spec in wanted.resources.values()}
    return [
        RestoreChangeSet(
            [RestoreItem(action="removed", kind="resource_type", name=name)],
            [unchanged_guard(keys.SPEC_RESOURCE_TYPE + name, view.registered_types[name])],
            [delete(keys.SPEC_RESOURCE_TYPE + name)],
        )
        for name in sorted(view.registered_types.keys() - kept)
    ]


N = TypeVar("N", FenceDevice, AlertReceiver, CheckSpec)


def _named_objects(
    kind: Literal["fence_device", "alert_receiver", "check"],
    prefix: str,
    current: Mapping[str, Versioned[N]],
    wanted: Mapping[str, N],
    damaged: Container[str],
) -> list[RestoreChangeSet]:
    """Return a change set for each fence device, alert receiver or node check that differs from the backup."""
    found = []
    for key in sorted({*wanted, *(prefix + name for name in current)}):
        known, one = current.get(key.removeprefix(prefix)), wanted.get(key)
        if known is not None and known.record == one and key not in damaged:
            continue
        before = known.record if known is not None else None
        name = one.name if one is not None else before.name if before is not None else ""
        action: Literal["added", "changed", "removed"] = "added" if known is None else "changed" if one else "removed"
        detail = _describe_changed_fields(before, one) if before is not None and one is not None else ""
        unit = RestoreChangeSet([RestoreItem(action=action, kind=kind, name=name, detail=detail)])
        unit.guards.append(unchanged_guard(key, known))
        unit.writes.append(put(key, one) if one is not None else delete(key))
        found.append(unit)
    return found


def _nodes(view: ClusterView, wanted: BackupContents) -> list[RestoreChangeSet]:
    """Return a single change set for all nodes and fault domains that differ from the backup."""
    unit = RestoreChangeSet()
    for current, restored in changed_node_specs(view, wanted):
        key = f"{keys.SPEC_NODE}{current.node}"
        unit.items.append(
            RestoreItem(
                action="changed", kind="node", name=current.name, detail=_describe_changed_fields(current, restored)
            )
        )
        unit.guards.append(unchanged_guard(key, view.nodes[current.node]))
        unit.writes.append(put(key, restored))
    tree = wanted.fault_domains or configured_domains(view)
    before, after = configured_domains(view).domains, tree.domains
    for name, one in sorted((before | after).items()):
        if name not in before or name not in after:
            unit.items.append(
                RestoreItem(action="added" if name in after else "removed", kind="fault_domain", name=one.name)
            )
        elif detail := _describe_changed_fields(before[name], one):
            unit.items.append(RestoreItem(action="changed", kind="fault_domain", name=one.name, detail=detail))
    if before != after:
        unit.guards.append(unchanged_guard(keys.SPEC_FAULT_DOMAINS, view.fault_domains))
        unit.writes.append(put(keys.SPEC_FAULT_DOMAINS, tree))
    return [unit] if unit.writes else []


def _cluster(view: ClusterView, wanted: BackupContents, *, same_cluster: bool) -> RestoreChangeSet:
    unit, known = RestoreChangeSet(), cluster_record(view)
    if wanted.cluster is not None:
        spec = _wanted_cluster(known.record, wanted.cluster, same_cluster=same_cluster)
        if spec != known.record or keys.SPEC_CLUSTER in view.corrupt:
            fields = _describe_changed_fields(known.record, spec)
            unit.items.append(RestoreItem(action="changed", kind="cluster", name=spec.name, detail=fields))
            unit.guards.append(unchanged_guard(keys.SPEC_CLUSTER, known))
            unit.writes.append(put(keys.SPEC_CLUSTER, spec))
    for current, there in _networks(view, wanted):
        if current is None:
            continue
        restored = {spec.node for spec in wanted.nodes}
        texts = {node: text for node, text in current.interface_descriptions.items() if node not in restored}
        renewed = replace(current, description=there.description, metric=there.metric, auto_metric=there.auto_metric)
        renewed = replace(renewed, interface_descriptions=texts | there.interface_descriptions)
        if renewed != current:
            fields = _describe_changed_fields(current, renewed)
            unit.items.append(RestoreItem(action="changed", kind="network", name=current.name, detail=fields))
            unit.guards.append(unchanged_guard(keys.SPEC_NETWORK + current.id, view.networks[current.id]))
            unit.writes.append(put(keys.SPEC_NETWORK + current.id, renewed))
    return unit


def _wanted_cluster(current: ClusterSpec, there: ClusterSpec, *, same_cluster: bool) -> ClusterSpec:
    """Return the `current` cluster spec with its settable properties replaced by those in the backup.

    `there` is the backup's spec. The cluster name is restored only if the backup came from this cluster.
    """
    values = {definition.name: getattr(there, definition.name) for definition in CLUSTER_PROPERTIES}
    return with_previous_timing_profile(
        current, replace(current, **values, name=there.name if same_cluster else current.name)
    )


def _networks(view: ClusterView, wanted: BackupContents) -> list[tuple[NetworkSpec | None, NetworkSpec]]:
    return [(view.find(view.networks, spec.name), spec) for spec in wanted.networks]


def _free_name(unit: RestoreChangeSet, key: str, kept_names: set[str]) -> None:
    if key not in kept_names:
        unit.writes.append(delete(key))


def _describe_changed_fields(before: Value, after: Value) -> str:
    """Format old and new values of changed fields, so that the administrator can review an untrusted backup."""
    values = dict[str, tuple[object, object]]()
    for name, old in field_values(before).items():
        new = getattr(after, name)
        if isinstance(old, Mapping) and isinstance(new, Mapping):
            values |= {key: (old.get(key), new.get(key)) for key in sorted({*old, *new})}
        else:
            values[name] = (old, new)
    return ", ".join(f"{name}: {_shown(old)} -> {_shown(new)}" for name, (old, new) in values.items() if old != new)


def _describe_new_resource(spec: ResourceSpec) -> str:
    return ", ".join([spec.type, *(f"{name}: {_shown(value)}" for name, value in sorted(spec.properties.items()))])


def _shown(value: object) -> str:
    if isinstance(value, Secret):
        return "(secret)"
    text = "none" if value is None else repr(value) if isinstance(value, str) else str(value)
    return (
        text
        if len(text) <= MAX_PREVIEW_VALUE_LENGTH
        else f"{text[:MAX_PREVIEW_VALUE_LENGTH]}... ({len(text)} characters)"
    )

"""Compute what a restore must change, and build the transactions for it.

The differences between the cluster and the backup are split into atomic parts, typically one per group. They are
recomputed before each transaction, so an interrupted restore can be run again. A group must be offline while the
restore changes it.

A restore never rolls back the store's revision, and never changes cluster membership or leadership.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Final, Literal

from quorate.control.backup.restore_checks import step_problems
from quorate.control.backup.restore_contents import BackupContents
from quorate.control.execution.change import ChangeContext, Transaction, put
from quorate.control.execution.group_state import is_group_offline
from quorate.control.execution.lookup import guard_desired_state, guard_group
from quorate.control.execution.per_node_properties import with_node_names
from quorate.control.execution.specs import field_change
from quorate.control.planner import Step, plan, restored_record, to_transaction, with_specs
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.backup.restore import RestoreItem
from quorate.model.base import LocalValue, Value, decode, encode, field_values, replace
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.keys import KindName
from quorate.model.kinds import GROUP, KINDS, KINDS_BY_NAME, RESOURCE, Specs, kind_of, kind_of_key, name_of
from quorate.model.problems import Refused, has_errors
from quorate.model.records import Delete, Put
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.resources.workload import GroupIntent, GroupSpec, ResourceSpec
from quorate.model.security.secret import Secret

MAX_BATCH_WRITES: Final = 1000
"""The maximum number of writes in one transaction. The store accepts up to 2048 guards and 2048 writes."""
MAX_BATCH_BYTES: Final = 1_000_000
MAX_BATCH_PARTS: Final = 250
"""The event loop plans each transaction, and must not stall."""
MAX_PREVIEW_VALUE_LENGTH: Final = 300


class RestoreBatchResult(Value, frozen=True, kw_only=True):
    """The changes made by one transaction of a restore. Empty if cluster and backup no longer differ."""

    items: tuple[RestoreItem, ...] = ()


def differing_specs(
    view: ClusterView, wanted: BackupContents, change_context: ChangeContext
) -> dict[str, Value | None]:
    """Return the record of each object that differs from the backup, or None if the backup lacks the object."""
    used = {keys.SPEC_RESOURCE_TYPE + spec.type for spec in wanted.of(RESOURCE)}  # a node's own file can have had it
    present = (key for kind in KINDS if kind.editable is None for key in view.specs(kind))
    found: dict[str, Value | None] = {key: None for key in present if key not in wanted.skipped and key not in used}
    for key, saved in wanted.specs.items():
        if (spec := restored_record(view, saved, change_context)) is not None:
            found[key] = spec
    return {key: spec for key, spec in found.items() if spec != view.spec(key) or key in view.corrupt}


def changed_groups(view: ClusterView, specs: Specs) -> set[str]:
    """Return the ids of the groups that change, or that get, change or lose a resource."""
    records = (spec for key, wanted in specs.items() for spec in (view.spec(key), wanted))
    return {
        one.id if isinstance(one, GroupSpec) else one.group
        for one in records
        if isinstance(one, GroupSpec | ResourceSpec)
    }


def groups_to_stop(view: ClusterView, specs: Specs) -> list[GroupSpec]:
    """Return the groups that the restore must change, but that are not offline."""
    changed = sorted(changed_groups(view, specs) & view.stored_groups.keys())
    return [view.groups[group].record for group in changed if not is_group_offline(view, group)]


def as_if_stopped(view: ClusterView, groups: Iterable[GroupSpec]) -> ClusterView:
    """Return a copy of the view in which these groups have never run."""
    ids = {own for group in groups for own in (group.id, *view.assigned_ids(group.id))}
    gone = [keys.group_status_key(node, own) for node, own in view.facts if own in ids]
    gone += [prefix + own for own in ids for prefix in (keys.ASSIGNMENT, keys.INTENT_GROUP)]
    return view.copy_with_writes((key, None) for key in gone)


def _parts(view: ClusterView, specs: Specs, others: Iterable[str]) -> dict[str, list[str]]:
    """Return the keys that are written together, in their order: a group with its resources, all nodes, or one object.

    A part has the key of its group or object as its name. `others` are groups that need a part even without a key.
    """
    parts = {keys.SPEC_GROUP + group: list[str]() for group in others}
    for key, wanted in specs.items():
        spec = wanted or view.spec(key)
        part = keys.SPEC_GROUP + spec.group if isinstance(spec, ResourceSpec) else key
        parts.setdefault(keys.SPEC_FAULT_DOMAINS if isinstance(spec, NodeSpec) else part, []).append(key)

    def order(part: str) -> tuple[int, int, bool, str]:
        kind, spec = kind_of_key(part), specs.get(part, view.spec(part))
        # Deleted groups free their names and addresses. Other objects are deleted when nothing needs them any more.
        phase = 1 if spec is not None else 0 if kind is GROUP else 2
        return phase, KINDS.index(kind), not (isinstance(spec, GroupSpec) and spec.is_cloned), part

    return {part: sorted(parts[part]) for part in sorted(parts, key=order)}


class Restorer(LocalValue):
    """Computes what is left to do in a restore."""

    wanted: BackupContents
    restores_states: bool
    """If true, groups go online or offline as in the backup. If false, groups that change stay offline."""

    def items(self, view: ClusterView, specs: Specs) -> tuple[RestoreItem, ...]:
        """Describe all changes."""
        parts, names = _parts(view, specs, self._groups_to_reset(view, specs)), _with_new_objects(view, specs)
        return tuple(one for part, members in parts.items() for one in self._items(view, names, specs, part, members))

    def next_batch(
        self, view: ClusterView, specs: Specs, change_context: ChangeContext
    ) -> Transaction[RestoreBatchResult]:
        """Return the next transaction, with as many parts as fit, and no audit record. Raises Refused."""
        reset = self._groups_to_reset(view, specs)
        parts = dict(islice(_parts(view, specs, reset).items(), MAX_BATCH_PARTS))
        chosen = {key: specs[key] for members in parts.values() for key in members}
        steps = {one.key: one for one in plan(view, chosen, change_context, restores=True, validates=False)}
        if has_errors(problems := step_problems(self.wanted, steps.values())):
            raise Refused(problems)
        names = _with_new_objects(view, chosen)
        taken, items, count, size = list[Step](), list[RestoreItem](), 0, 0
        for part, members in parts.items():
            own = [steps[key] for key in members]
            for step in own:  # `_state_step` replaces all desired states
                step.writes = [
                    one for one in step.writes if isinstance(one, Delete) or not one.key.startswith(keys.INTENT_GROUP)
                ]
            if (group := part.removeprefix(keys.SPEC_GROUP)) in reset:
                own.append(self._state_step(view, group, members))
            writes = {one.key: len(one.value) if isinstance(one, Put) else 0 for step in own for one in step.writes}
            operations = max(len(writes), len({one for step in own for one in step.guards}))
            count, size = count + operations, size + sum(writes.values()) + 400 * operations
            if taken and (count > MAX_BATCH_WRITES or size > MAX_BATCH_BYTES):
                break
            taken += own
            items += self._items(view, names, specs, part, members)
        return to_transaction(taken, RestoreBatchResult(items=tuple(items)))

    def _states(self, group: str) -> GroupIntent:
        saved = self.wanted.intents.get(group, GroupIntent()) if self.restores_states else GroupIntent()
        return GroupIntent(persistent_state=saved.persistent_state, own_states=saved.own_states)

    def _groups_to_reset(self, view: ClusterView, specs: Specs) -> set[str]:
        """Return the groups whose desired states the restore writes."""
        found = {own for own in changed_groups(view, specs) if specs.get(key := keys.SPEC_GROUP + own, view.spec(key))}
        for group in self.wanted.of(GROUP) if self.restores_states else ():
            now, saved = view.intent(group.id), self._states(group.id)
            if (now.persistent_state, now.own_states) != (saved.persistent_state, saved.own_states):
                found.add(group.id)
        return found

    def _state_step(self, view: ClusterView, group: str, members: Iterable[str]) -> Step:
        """Return the writes of a group's desired state, and of the data of its new objects. Present data are newer."""
        intent = replace(self._states(group), clear_failures=view.intent(group).clear_failures + 1)
        step = Step(
            keys.INTENT_GROUP + group, None, intent, guards=[guard_group(view, group), guard_desired_state(view, group)]
        )
        step.writes.append(put(step.key, intent))
        for own in (key.rpartition("/")[2] for key in members if view.spec(key) is None):
            prefix, data = (
                (keys.GROUP_DATA, self.wanted.data) if own == group else (keys.RESOURCE_DATA, self.wanted.values)
            )
            step.writes += [put(prefix + own, data[own])] if own in data else []
        return step

    def _items(
        self, view: ClusterView, names: ClusterView, specs: Specs, part: str, members: list[str]
    ) -> Iterator[RestoreItem]:
        if not members and (spec := view.spec(part)) is not None:
            state = "online" if self._states(part.removeprefix(keys.SPEC_GROUP)).persistent_state else "offline"
            yield RestoreItem(action="changed", kind="group", name=name_of(spec), detail=f"should be {state}")
        for key in members:
            before, after = view.spec(key), specs[key]
            if isinstance(before, FaultDomainTree) and isinstance(after, FaultDomainTree):
                for name, one in sorted((before.domains | after.domains).items()):
                    if (old := before.domains.get(name)) != (new := after.domains.get(name)):
                        yield _item(names, "fault_domain", one.name, old, new)
            elif (spec := after or before) is not None:
                name = (
                    view.full_name(spec) if isinstance(spec, ResourceSpec) and after is None else self.wanted.name(spec)
                )
                yield _item(
                    names, kind_of(spec).name, name, _with_node_names(view, before), _with_node_names(view, after)
                )


def _with_new_objects(view: ClusterView, specs: Specs) -> ClusterView:
    return with_specs(view, {key: spec for key, spec in specs.items() if view.spec(key) is None})


def _with_node_names(view: ClusterView, spec: Value | None) -> Value | None:
    return (
        replace(spec, stored_properties=with_node_names(view, spec.properties))
        if isinstance(spec, ResourceSpec)
        else spec
    )


def _item(
    view: ClusterView, kind: KindName | Literal["fault_domain"], name: str, before: Value | None, after: Value | None
) -> RestoreItem:
    """Describe a change so that the administrator can review an untrusted backup."""
    if after is None:
        return RestoreItem(action="removed", kind=kind, name=name)
    if isinstance(after, RegisteredType):
        previous = f"{before.version} -> " if isinstance(before, RegisteredType) else ""
        detail = f"code that runs as root, version {previous}{after.version}"
    elif before is None and isinstance(after, ResourceSpec):
        detail = ", ".join([after.type, *(f"{n}: {_shown(value)}" for n, value in sorted(after.properties.items()))])
    else:
        detail = _describe_changed_fields(view, kind, before, after) if before is not None else ""
    return RestoreItem(action="added" if before is None else "changed", kind=kind, name=name, detail=detail)


def _describe_changed_fields(view: ClusterView, kind_name: str, before: Value, after: Value) -> str:
    values, kind = dict[str, tuple[object, object]](), KINDS_BY_NAME.get(kind_name)
    ids = {one.field for one in kind.references if not one.by_name} if kind is not None else set()
    for name, old in field_values(before).items():
        new = getattr(after, name)
        entries = isinstance(old, Mapping) and isinstance(new, Mapping)
        pairs = {key: (old.get(key), new.get(key)) for key in sorted({*old, *new})} if entries else {name: (old, new)}
        for key, pair in pairs.items():
            if kind is not None and name in ids:
                named = field_change(view, kind, f"{name}.{key}" if entries else name, *decode(encode(pair), list))
                values[named.field] = (named.before, named.after)
            else:
                values[key] = pair
    return ", ".join(f"{name}: {_shown(old)} -> {_shown(new)}" for name, (old, new) in values.items() if old != new)


def _shown(value: object) -> str:
    if isinstance(value, Secret):
        return "(secret)"
    text = "none" if value is None else repr(value) if isinstance(value, str) else str(value)
    return (
        text
        if len(text) <= MAX_PREVIEW_VALUE_LENGTH
        else f"{text[:MAX_PREVIEW_VALUE_LENGTH]}... ({len(text)} characters)"
    )

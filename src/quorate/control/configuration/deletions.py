"""Delete objects that were removed from the configuration file that manages them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from quorate.control.cluster import alert_receivers as alerts
from quorate.control.cluster import checks
from quorate.control.cluster import fence_devices as fencing
from quorate.control.configuration.commands import ApplyCommandRunner, ManagedSpec
from quorate.control.execution.change import ChangeResult, Transaction
from quorate.control.groups import group as groups
from quorate.control.groups import group_sets, resource
from quorate.model import keys
from quorate.model.resources.dependency import referenced_resources
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import ResourceSpec


def prune_unlisted_objects(commands: ApplyCommandRunner) -> None:
    """Delete the objects that carry the configuration file's `managed_by` label, but are not in the file."""
    wanted, view = commands.given.wanted, commands.view
    if not wanted.managed_by or not commands.given.is_complete:
        return
    members = _folded(full_name(group, name) for group, one in wanted.groups.items() for name in one.resources)
    listed_groups, listed_sets = _folded(wanted.groups), _folded(wanted.group_sets)

    def is_unlisted(spec: ManagedSpec, listed: set[str]) -> bool:
        name = view.full_name(spec) if isinstance(spec, ResourceSpec) else spec.name
        return spec.managed_by == wanted.managed_by and name.casefold() not in listed

    for group_set in [known.record for known in view.sets.values() if is_unlisted(known.record, listed_sets)]:
        _delete(
            commands,
            f"group_sets.{group_set.name}",
            keys.SPEC_GROUP_SET + group_set.id,
            group_sets.delete_group_set,
            group_set.id,
        )
    left = [known.record for known in view.stored_groups.values() if is_unlisted(known.record, listed_groups)]
    unlisted = [known.record for known in view.stored_resources.values() if is_unlisted(known.record, members)]
    left_ids = {group.id for group in left}
    for spec in _sort_dependents_first(unlisted):
        if spec.group not in left_ids:
            path = f"groups.{view.groups[spec.group].record.name}.resources.{spec.name}"
            _delete(commands, path, keys.SPEC_RESOURCE + spec.id, resource.delete_resource, spec.id)
    for group in left:
        inside = commands.view.resources_of.get(group.id, {}).values()
        with_resources = all(is_unlisted(one, members) for one in inside)
        key, path = keys.SPEC_GROUP + group.id, f"groups.{group.name}"
        _delete(commands, path, key, partial(groups.delete_group, with_resources=with_resources), group.id)
    for check in [known.record for known in view.checks.values() if is_unlisted(known.record, _folded(wanted.checks))]:
        key = keys.SPEC_CHECK + check.name.casefold()
        _delete(commands, f"checks.{check.name}", key, checks.delete_check, check.name)
    for device in [known.record for known in view.fence_devices.values()]:
        if is_unlisted(device, _folded(wanted.fence_devices)):
            key = keys.SPEC_FENCE_DEVICE + device.name.casefold()
            _delete(commands, f"fence_devices.{device.name}", key, fencing.delete_device, device.name)
    for receiver in [known.record for known in view.alert_receivers.values()]:
        if is_unlisted(receiver, _folded(wanted.alert_receivers)):
            key = keys.SPEC_ALERT_RECEIVER + receiver.name.casefold()
            _delete(commands, f"alert_receivers.{receiver.name}", key, alerts.delete_receiver, receiver.name)


def _folded(names: Iterable[str]) -> set[str]:
    return {name.casefold() for name in names}


def _delete(
    commands: ApplyCommandRunner, path: str, key: str, command: Callable[..., Transaction[ChangeResult]], own: str
) -> None:
    if not commands.run(path, command, own):
        commands.undeletable.append(key)


def _sort_dependents_first(found: list[ResourceSpec]) -> list[ResourceSpec]:
    ordered, left = list[ResourceSpec](), {spec.id: spec for spec in found}
    while left:
        needed = {own for spec in left.values() for own in referenced_resources(spec.depends_on)}
        free = [spec for own, spec in left.items() if own not in needed] or list(left.values())
        ordered += free
        for spec in free:
            del left[spec.id]
    return ordered

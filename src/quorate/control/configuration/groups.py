"""Apply the node checks, groups, group sets, fence devices and alert receivers in a configuration file."""

from __future__ import annotations

from functools import partial

from quorate.control.cluster import alert_receivers as alerts
from quorate.control.cluster import checks
from quorate.control.cluster import fence_devices as fencing
from quorate.control.configuration.commands import MANAGED_BY_LABEL, ApplyCommandRunner, reset_omitted_settings
from quorate.control.configuration.export import (
    desired_state,
    export_alert_receiver,
    export_fence_device,
    export_group,
    export_group_set,
)
from quorate.control.groups import group as groups
from quorate.control.groups import group_sets
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.common_properties import GROUP_SCHEMA, GROUP_SET_SCHEMA
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver
from quorate.schema.changes import PropertyChange
from quorate.schema.checks import CheckChange, NewCheck
from quorate.schema.configuration import AlertReceiverEntry, FenceDeviceEntry, GroupEntry, GroupSetEntry
from quorate.schema.fencing import FenceDeviceChange, NewFenceDevice
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetRequest
from quorate.schema.groups import NewGroup


def apply_checks(commands: ApplyCommandRunner) -> None:
    """Create or update the node health checks listed in the configuration file."""
    for name, entry in commands.given.wanted.checks.items():
        known, path = commands.view.checks.get(name.casefold()), f"checks.{name}"
        label = commands.with_managed_by(
            path, "check", {MANAGED_BY_LABEL: entry.managed_by}, known.record if known is not None else None
        )
        settings = checks.node_check_settings(entry) | {MANAGED_BY_LABEL: label.get(MANAGED_BY_LABEL, "")}
        if known is None:
            commands.create(name, path, checks.create_check, NewCheck(name=name, **settings))
        else:
            commands.run(path, checks.change_check, name, CheckChange(**settings))


def apply_groups(commands: ApplyCommandRunner) -> None:
    """Create or update the groups listed in the configuration file, without their resources and dependencies."""
    for name, entry in commands.given.wanted.groups.items():
        view, path = commands.view, f"groups.{name}"
        spec = view.find(view.groups, name)
        settings = commands.with_managed_by(path, "group", entry.settings, spec)
        if spec is None:
            commands.create(name, path, groups.create_group, NewGroup(name=name, properties=settings))
        elif export_group(view, spec).settings != settings:
            commands.run(
                path,
                groups.change_group,
                spec.id,
                PropertyChange(properties=reset_omitted_settings(GROUP_SCHEMA, settings)),
            )


def apply_group_dependencies(commands: ApplyCommandRunner) -> None:
    """Set the dependencies of each group listed in the configuration file."""
    wanted = commands.given.wanted.groups.items()
    commands.run_avoiding_cycles(partial(_change_dependency, commands, name, entry) for name, entry in wanted)


def _change_dependency(commands: ApplyCommandRunner, name: str, entry: GroupEntry) -> None:
    view = commands.view
    spec = view.find(view.groups, name)
    if spec is not None and export_group(view, spec).depends_on != entry.depends_on:
        request = GroupDependencyRequest(depends_on=entry.depends_on)
        commands.run(f"groups.{name}", group_sets.set_group_dependency, spec.id, request)


def apply_group_states(commands: ApplyCommandRunner) -> None:
    """Start or stop each group whose desired state differs from the one in the configuration file."""
    for name, entry in commands.given.wanted.groups.items():
        spec = commands.view.find(commands.view.groups, name)
        if spec is not None and entry.state not in {None, desired_state(commands.view, spec.id)}:
            command = groups.start_group if entry.state == "online" else groups.stop_group
            commands.run(f"groups.{name}.state", command, spec.id)


def apply_group_sets(commands: ApplyCommandRunner) -> None:
    """Create or update the group sets listed in the configuration file.

    A group can be in only one set, so groups leave their previous sets before any set gets new groups.
    """
    wanted = commands.given.wanted.group_sets
    for name in wanted:
        if commands.view.find(commands.view.sets, name) is None:
            commands.create(name, f"group_sets.{name}", group_sets.create_group_set, GroupSetRequest(name=name))
    _release_groups(commands, {name.casefold(): entry for name, entry in wanted.items()})
    for name, entry in wanted.items():
        view, path = commands.view, f"group_sets.{name}"
        spec = view.find(view.sets, name)
        settings = commands.with_managed_by(path, "group set", entry.settings, spec)
        if spec is None or export_group_set(view, spec) == replace(entry, settings=settings):
            continue
        change = PropertyChange(properties=reset_omitted_settings(GROUP_SET_SCHEMA, settings))
        commands.run(path, group_sets.change_group_set_properties, spec.id, change)
        request = GroupSetRequest(groups=entry.groups, depends_on=entry.depends_on)
        commands.run(path, group_sets.change_group_set, spec.id, request)


def _release_groups(commands: ApplyCommandRunner, wanted: dict[str, GroupSetEntry]) -> None:
    label = commands.given.wanted.managed_by
    for spec in [known.record for known in commands.view.sets.values()]:
        entry = wanted.get(spec.name.casefold())
        if entry is None and (not label or spec.managed_by != label):
            continue  # this file does not manage the set
        current = export_group_set(commands.view, spec).groups
        listed = set(map(str.casefold, entry.groups)) if entry is not None else set()
        left = tuple(name for name in current if name.casefold() in listed)
        if left != current:
            commands.run(f"group_sets.{spec.name}", group_sets.change_group_set, spec.id, GroupSetRequest(groups=left))


def apply_fence_devices(commands: ApplyCommandRunner) -> None:
    """Create or update the fence devices listed in the configuration file."""
    for name, entry in commands.given.wanted.fence_devices.items():
        _fence_device(commands, name, entry)


def _fence_device(commands: ApplyCommandRunner, name: str, entry: FenceDeviceEntry) -> None:
    known, path = commands.view.fence_devices.get(name.casefold()), f"fence_devices.{name}"
    current = known.record if known is not None else None
    label = commands.with_managed_by(path, "fence device", {MANAGED_BY_LABEL: entry.managed_by}, current)
    secrets = commands.supplied_secrets(name, entry.secrets)
    settings = {own: getattr(entry, own) for own in fencing.DEVICE_SETTING_NAMES} | {
        MANAGED_BY_LABEL: label.get(MANAGED_BY_LABEL, "")
    }
    if current is None:
        new = NewFenceDevice(name=name, plugs=entry.plugs, parameters=entry.parameters, secrets=secrets, **settings)
        installed = entry.agent not in commands.given.absent_agents
        if not commands.create(name, path, fencing.create_device, new, installed):
            return
    else:
        wanted = replace(entry, secrets=tuple(sorted(entry.secrets)), managed_by=settings[MANAGED_BY_LABEL])
        if secrets or export_fence_device(commands.view, current) != wanted:
            unlisted = dict.fromkeys(current.secrets.keys() - set(entry.secrets))
            parameters = dict.fromkeys(current.parameters) | unlisted | entry.parameters
            change = FenceDeviceChange(parameters=parameters, secrets={**secrets}, plugs=entry.plugs, **settings)
            commands.run(path, fencing.change_device, name, change)
    commands.add_secret_placeholders(path, keys.SPEC_FENCE_DEVICE + name.casefold(), entry.secrets)


def apply_alert_receivers(commands: ApplyCommandRunner) -> None:
    """Create or update the alert receivers listed in the configuration file."""
    for name, entry in commands.given.wanted.alert_receivers.items():
        _alert_receiver(commands, name, entry)


def _alert_receiver(commands: ApplyCommandRunner, name: str, entry: AlertReceiverEntry) -> None:
    known, path = commands.view.alert_receivers.get(name.casefold()), f"alert_receivers.{name}"
    current = known.record if known is not None else None
    label = commands.with_managed_by(path, "alert receiver", {MANAGED_BY_LABEL: entry.managed_by}, current)
    secrets = commands.supplied_secrets(name, entry.secrets)
    settings = {own: getattr(entry, own) for own in alerts.RECEIVER_SETTING_NAMES} | {
        MANAGED_BY_LABEL: label.get(MANAGED_BY_LABEL, "")
    }
    if current is None:
        new = NewAlertReceiver(name=name, secrets=secrets, **settings)
        if not commands.create(name, path, alerts.create_receiver, new):
            return
    else:
        wanted = replace(entry, secrets=tuple(sorted(entry.secrets)), managed_by=settings[MANAGED_BY_LABEL])
        if secrets or export_alert_receiver(current) != wanted:
            unlisted = dict.fromkeys(current.secrets.keys() - set(entry.secrets))
            change = AlertReceiverChange(secrets={**unlisted, **secrets}, **settings)
            commands.run(path, alerts.change_receiver, name, change)
    commands.add_secret_placeholders(path, keys.SPEC_ALERT_RECEIVER + name.casefold(), entry.secrets)

"""Create or update the resources that a configuration file lists."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from quorate.control.configuration.commands import ApplyCommandRunner, reset_omitted_settings
from quorate.control.configuration.export import export_resource
from quorate.control.execution.per_node_properties import with_canonical_node_names, with_node_names
from quorate.control.groups import checkpoints, resource_definition
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import LocalValue, replace
from quorate.model.common_properties import RESOURCE_SCHEMA
from quorate.model.problems import error
from quorate.model.resources.names import full_name
from quorate.model.resources.properties import PropertyKind
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.configuration import Configuration, ResourceEntry, Settings
from quorate.schema.resources import NewCheckpoint, NewResource, ResourceChange


class _FileResource(LocalValue):
    group: str
    name: str
    entry: ResourceEntry

    @property
    def path(self) -> str:
        return f"groups.{self.group}.resources.{self.name}"

    @property
    def full_name(self) -> str:
        return full_name(self.group, self.name)

    def find(self, view: ClusterView) -> ResourceSpec | None:
        group = view.find(view.groups, self.group)
        return view.find_resource(group.id, self.name) if group is not None else None


def apply_resources(commands: ApplyCommandRunner) -> None:
    """Create or update the resources in the configuration file, and then set their dependencies."""
    ready = [
        (member, settings)
        for member in _members(commands.given.wanted)
        if (settings := _ensure_exists(commands, member))
    ]
    commands.run_avoiding_cycles(partial(_change, commands, member, settings[0]) for member, settings in ready)


def _members(wanted: Configuration) -> Iterator[_FileResource]:
    for group, entry in wanted.groups.items():
        for name, resource in entry.resources.items():
            yield _FileResource(group, name, resource)


def _ensure_exists(commands: ApplyCommandRunner, member: _FileResource) -> tuple[Settings] | None:
    """Create a resource from the configuration file unless it exists. Return its settings, or None on error."""
    view, entry, path = commands.view, member.entry, member.path
    spec = member.find(view)
    settings = commands.with_managed_by(path, "resource", entry.settings, spec)
    if spec is None:
        secrets = _secrets(commands, member)
        new = NewResource(
            name=member.name,
            group=member.group,
            type=entry.type,
            properties=entry.properties | secrets,
            secrets=entry.secrets,
            common=settings,
            possible_owners=entry.possible_owners,
        )
        violations, later = commands.given.violations.get(member.full_name, ()), set(entry.secrets) - secrets.keys()
        copies = commands.given.running_on.get(member.full_name)
        create = partial(
            resource_definition.create_resource, violations=violations, later_secrets=later, running_on=copies
        )
        is_made = commands.create(member.name, path, create, new)
        return (settings,) if is_made else None
    manifest = commands.types.find(entry.type)
    if spec.type in {entry.type, manifest.name if manifest is not None else ""}:
        return (settings,)
    name = view.resource_name(spec)
    commands.problems.append(error("resource_type_differs", where=f"{path}.type", resource=name, type=spec.type))
    return None


def _change(commands: ApplyCommandRunner, member: _FileResource, settings: Settings) -> None:
    view, entry, path = commands.view, member.entry, member.path
    spec = member.find(view)
    assert spec is not None, "it was created or found before"
    secrets = _secrets(commands, member)
    wanted = replace(entry, type=spec.type, settings=settings, secrets=tuple(sorted(entry.secrets)))
    if not secrets and export_resource(view, commands.types, spec) == wanted:
        return
    # Add the placeholders first, because the change is refused if a required secret is not even listed.
    commands.add_secret_placeholders(path, keys.SPEC_RESOURCE + spec.id, [n for n in entry.secrets if n not in secrets])
    unlisted = spec.secrets.keys() - set(entry.secrets)
    removed = (
        with_node_names(view, spec.properties).keys() - with_canonical_node_names(view, entry.properties, []).keys()
    )
    request = ResourceChange(
        properties=dict.fromkeys((*sorted(removed), *unlisted)) | entry.properties | secrets,
        secrets=entry.secrets,
        common=reset_omitted_settings(RESOURCE_SCHEMA, settings),
        depends_on=entry.depends_on,
        possible_owners=entry.possible_owners,
        starts_after=entry.starts_after,
    )
    violations = commands.given.violations.get(member.full_name, ())
    commands.run(path, partial(resource_definition.change_resource, violations=violations), spec.id, request)
    _change_checkpoints(commands, member, spec)


def _secrets(commands: ApplyCommandRunner, member: _FileResource) -> Settings:
    """Return the values that the user supplied for a resource's secret properties, by property name."""
    manifest = commands.types.find(member.entry.type)
    found: Settings = {}
    given = commands.given.secrets
    for name, lines in {**given.get(member.name, {}), **given.get(member.full_name, {})}.items():
        definition = manifest.find(name) if manifest is not None else None
        is_list = definition is not None and definition.kind is PropertyKind.STRINGS
        found[definition.name if definition is not None else name] = list(lines) if is_list else lines[0]
    return found


def _change_checkpoints(commands: ApplyCommandRunner, member: _FileResource, spec: ResourceSpec) -> None:
    entry = member.entry
    wanted = dict.fromkeys(entry.checkpoints, False) | dict.fromkeys(entry.secret_checkpoints, True)
    current = {point.path: point.secret for point in spec.checkpoints}
    for path, secret in current.items():
        if wanted.get(path) is not secret:
            commands.run(member.path, checkpoints.remove_checkpoint, spec.id, path)
    for path, secret in wanted.items():
        if current.get(path) is not secret:
            new = NewCheckpoint(path=path, secret=secret)
            commands.run(f"{member.path}.checkpoints", checkpoints.add_checkpoint, spec.id, new, part=path)

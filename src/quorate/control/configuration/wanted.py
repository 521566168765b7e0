"""Turn a configuration file into the records that the cluster should have."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import Any, cast
from uuid import UUID, uuid5

from quorate.control.cluster.alert_receivers import requested_receiver
from quorate.control.cluster.fence_devices import requested_device
from quorate.control.cluster.networks import requested_network
from quorate.control.configuration.export import FILE_KINDS, MANAGED_BY, export_entry, managed_by
from quorate.control.execution.change import ChangeContext
from quorate.control.execution.lookup import find_network, find_node
from quorate.control.execution.names import name_in_use_error
from quorate.control.execution.secret_values import SecretHolder
from quorate.control.groups.already_running import RunningProbeResult
from quorate.control.groups.group import requested_group
from quorate.control.groups.group_sets import requested_group_set, resolve_group_dependency
from quorate.control.groups.resource_definition import blank_resource, requested_resource
from quorate.control.nodes.properties import requested_node
from quorate.control.planner import with_properties, with_specs
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import configured_domains
from quorate.model import keys
from quorate.model.backup.checkpoint import Checkpoint
from quorate.model.base import LocalValue, Value, field_values, replace, with_required_fields
from quorate.model.cluster.fault_domains import FaultDomain, FaultDomainTree
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import find_common_property
from quorate.model.common_properties.cluster import CLUSTER_ADDRESS_PROPERTY
from quorate.model.kinds import KINDS, NETWORK, NODE, RESOURCE, Kind, key_of, kind_of, name_of
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Problem, error, warning
from quorate.model.resources.names import full_name
from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.model.resources.workload import (
    CORE_ADDRESS_RESOURCE_ID,
    CORE_GROUP_ID,
    GroupSetSpec,
    GroupSpec,
    ResourceSpec,
)
from quorate.model.security.secret import Secret
from quorate.schema.alerts import AlertReceiverChange
from quorate.schema.configuration import (
    AlertReceiverEntry,
    Configuration,
    Entry,
    FenceDeviceEntry,
    GroupEntry,
    GroupSetEntry,
    ResourceEntry,
    Settings,
)
from quorate.schema.fencing import FenceDeviceChange
from quorate.schema.group_sets import GroupSetRequest
from quorate.schema.resources import ResourceChange


class ApplyConfigInput(LocalValue):
    """The input of `quorate apply`: the parsed configuration file, its secrets, and preflight results."""

    wanted: Configuration
    is_complete: bool = True
    """False if parts of the file could not be parsed. Then nothing is deleted, and the run only collects problems."""
    prune: bool = False
    """See `ConfigurationRequest.prune`."""
    secrets: Mapping[str, Mapping[str, tuple[str, ...]]] = {}
    """The lines of each supplied secret, by object name and secret name."""
    violations: Mapping[str, Sequence[Problem]] = {}
    """The problems that resource types found in the file's properties, by `GROUP/NAME`."""
    absent_agents: frozenset[str] = frozenset()
    """The fence agents that this node does not have."""
    running_on: Mapping[str, RunningProbeResult] = {}
    """The nodes on which new resources are already running, by `GROUP/NAME`."""


class _Listed(LocalValue):
    """An object that the file lists."""

    path: str
    entry: Entry
    current: Value | None
    base: Value
    """The present record, or a new one with nothing but defaults."""


class WantedRecords:
    """The records that a configuration file asks for, and the faults of its entries.

    Objects that the file neither lists nor deletes are missing in `specs`.
    """

    def __init__(self, view: ClusterView, given: ApplyConfigInput, change_context: ChangeContext) -> None:
        self.specs: dict[str, Value | None] = {}
        self.problems: dict[str, list[Problem]] = {}
        """By the key of the object. Their `where` begins at the object."""
        self.paths: dict[str, str] = {}
        """Where each object stands in the file, or would stand."""
        self.other_problems: list[Problem] = []
        """Those that belong to no object. Their `where` is a path in the file."""
        self._view, self._given, self._context = view, given, change_context
        self._read_fault_domains()
        self._read_nodes_and_networks()
        listed = self._find_listed()
        self._prune(listed.keys())
        # An entry can name objects that later entries create, but none that the file deletes.
        names = with_specs(view, self.specs | {key: one.base for key, one in listed.items() if one.current is None})
        for key, one in listed.items():
            self.specs[key] = self._read(names, one, self.problems.setdefault(key, []))

    def _read_fault_domains(self) -> None:
        given, present = self._given, configured_domains(self._view)
        domains = {} if given.prune and given.is_complete else dict(present.domains)
        for name, entry in given.wanted.fault_domains.items():
            domains[name.casefold()] = FaultDomain(name=name, **field_values(entry))
        if (tree := FaultDomainTree(domains=dict(sorted(domains.items())))) != present:
            self.specs[key_of(tree)], self.paths[key_of(tree)] = tree, "fault_domains"

    def _read_nodes_and_networks(self) -> None:
        view, wanted, settings = self._view, self._given.wanted, dict[str, Settings]()
        for kind, section, find in ((NODE, "nodes", find_node), (NETWORK, "networks", find_network)):
            for key, spec in view.specs(cast("Kind[Value]", kind)).items() if self._given.prune else ():
                settings[key], self.paths[key] = {}, f"{section}.{name_of(spec)}"
            for name, values in getattr(wanted, section).items():
                if (found := find(view, name, self.other_problems, f"{section}.{name}")) is not None:
                    settings[key_of(found)], self.paths[key_of(found)] = values, f"{section}.{name}"
        for key, values in settings.items():
            current, problems = view.spec(key), self.problems.setdefault(key, [])
            assert isinstance(current, NodeSpec | NetworkSpec), key
            values = with_defaults(kind_of(current).properties, values) if self._given.prune else values
            if isinstance(current, NodeSpec):
                self.specs[key] = requested_node(view, current, values, problems)
            else:
                self.specs[key] = requested_network(current, values, problems)

    def _find_listed(self) -> dict[str, _Listed]:
        listed = dict[str, _Listed]()
        for kind in (one for one in KINDS if one.section):
            present = {name_of(spec).casefold(): spec for spec in self._view.specs(kind).values()}
            entries: Mapping[str, Entry] = getattr(self._given.wanted, kind.section)
            for name, path, entry in self._unique(kind, kind.section, entries):
                current = present.get(name.casefold())
                base = current if current is not None else _blank(kind, self._new_id(path), name)
                listed[key_of(base)] = _Listed(path, entry, current, base)
                if isinstance(entry, GroupEntry):
                    listed |= self._find_resources(kind.id_of(base), path, entry)
        self.paths |= {key: one.path for key, one in listed.items()}
        return listed

    def _find_resources(self, group: str, group_path: str, group_entry: GroupEntry) -> Iterator[tuple[str, _Listed]]:
        for name, path, entry in self._unique(RESOURCE, f"{group_path}.resources", group_entry.resources):
            current = self._view.find_resource(group, name)
            base = current or blank_resource(
                self._view, self._context.types, self._new_id(path), name, entry.type, group
            )
            yield key_of(base), _Listed(path, entry, current, base)

    def _unique[E: Entry](
        self, kind: Kind[Any], section: str, entries: Mapping[str, E]
    ) -> Iterator[tuple[str, str, E]]:
        first = dict[str, str]()
        for name, entry in entries.items():
            if first.setdefault(name.casefold(), name) == name:
                yield name, f"{section}.{name}", entry
            else:
                self.other_problems.append(name_in_use_error(kind.noun, name, f"{section}.{name}"))
                if isinstance(entry, GroupEntry):
                    list(self._unique(RESOURCE, f"{section}.{name}.resources", entry.resources))

    def _new_id(self, path: str) -> str:
        return str(uuid5(UUID(self._context.id), path))

    def _prune(self, listed: Container[str]) -> None:
        given, view = self._given, self._view
        for kind in FILE_KINDS if given.is_complete else ():
            for key, spec in view.specs(kind).items():
                label, is_whole, path = managed_by(spec), given.prune, f"{kind.section}.{name_of(spec)}"
                if isinstance(spec, ResourceSpec):  # the groups come before their resources
                    is_whole &= (group := keys.SPEC_GROUP + spec.group) in listed or group in self.specs
                    path = f"groups.{view.group_name(spec.group)}.resources.{spec.name}"
                if key in {keys.SPEC_GROUP + CORE_GROUP_ID, keys.SPEC_RESOURCE + CORE_ADDRESS_RESOURCE_ID}:
                    is_whole &= not given.wanted.cluster.get(CLUSTER_ADDRESS_PROPERTY.name)
                if key not in listed and (label == given.wanted.managed_by if label else is_whole):
                    self.specs[key], self.paths[key] = None, path

    def _read(self, view: ClusterView, listed: _Listed, problems: list[Problem]) -> Value:
        base, context = listed.base, self._context
        entry, secrets = self._labeled(listed, problems), self._supplied_secrets(listed)
        compared = replace(entry, state=None, resources={}) if isinstance(entry, GroupEntry) else entry
        if listed.current is not None and not secrets and export_entry(self._view, context.types, base) == compared:
            return base
        settings = with_defaults(kind_of(base).schema.settable, entry.settings)
        texts = {name: str(value) for name, value in secrets.items()}
        match base, entry:
            case GroupSpec(), GroupEntry():
                group = requested_group(view, base, settings, problems)
                return replace(group, depends_on=resolve_group_dependency(view, entry.depends_on, problems))
            case GroupSetSpec(), GroupSetEntry():
                request = GroupSetRequest(groups=entry.groups, depends_on=entry.depends_on)
                return requested_group_set(view, with_properties(base, settings, problems), request, problems)
            case ResourceSpec(), ResourceEntry():
                return self._read_resource(
                    view, base, listed.path, replace(entry, settings=settings), secrets, problems
                )
            case FenceDevice(), FenceDeviceEntry():
                blank = replace(_with_listed_secrets(base, entry.secrets), parameters={})
                change = FenceDeviceChange(
                    properties=settings, plugs=entry.plugs, parameters={**entry.parameters}, secrets={**texts}
                )
                device = requested_device(view, blank, change, context, problems)
                if listed.current is None and device.agent in self._given.absent_agents:
                    problems.append(warning("fence_agent_missing", where="agent", agent=device.agent))
                return device
            case AlertReceiver(), AlertReceiverEntry():
                wish = AlertReceiverChange(properties=settings, secrets={**texts})
                receiver = requested_receiver(base.name, base if listed.current else None, wish, context, problems)
                return _with_listed_secrets(receiver, entry.secrets)
            case _:
                return with_properties(base, settings, problems)

    def _read_resource(
        self,
        view: ClusterView,
        base: ResourceSpec,
        path: str,
        entry: ResourceEntry,
        secrets: Settings,
        problems: list[Problem],
    ) -> ResourceSpec:
        manifest = self._context.types.find(entry.type)
        if base.type not in {entry.type, manifest.name if manifest is not None else ""}:
            problems.append(
                error("resource_type_differs", where="type", resource=view.resource_name(base), type=base.type)
            )
            return base
        problems += self._given.violations.get(path_to_name(path), ())
        request = ResourceChange(
            properties={**{name: value for name, value in entry.properties.items() if value is not None}, **secrets},
            secrets=entry.secrets,
            common=entry.settings,
            depends_on=entry.depends_on,
            possible_owners=entry.possible_owners,
            starts_after=entry.starts_after,
        )
        wanted = dict.fromkeys(entry.checkpoints, False) | dict.fromkeys(entry.secret_checkpoints, True)
        ids = {(one.path, one.secret): one.id for one in base.checkpoints}
        points = tuple(
            Checkpoint(
                id=ids.get((file, secret)) or self._new_id(f"{path}.checkpoints{file}"), path=file, secret=secret
            )
            for file, secret in wanted.items()
        )
        if set(points) != set(base.checkpoints):  # a file cannot say in which order they were added
            base = replace(base, checkpoints=points)
        blank = replace(_with_listed_secrets(base, entry.secrets), stored_properties={})
        return requested_resource(view, blank, request, self._context, problems)

    def _labeled(self, listed: _Listed, problems: list[Problem]) -> Entry:
        """Return the entry with the label of its file. It is an error if another file manages the object."""
        label = str(listed.entry.settings.get(MANAGED_BY) or self._given.wanted.managed_by)
        if (present := managed_by(listed.base)) not in {"", label}:
            problems.append(
                error("managed_by_other", kind=kind_of(listed.base).noun, name=name_of(listed.base), label=present)
            )
        settings = {name: value for name, value in listed.entry.settings.items() if name != MANAGED_BY}
        return replace(listed.entry, settings=settings | ({MANAGED_BY: label} if label else {}))

    def _supplied_secrets(self, listed: _Listed) -> Settings:
        """Return the values that the caller has supplied for the secrets that an entry lists."""
        base, given, found = listed.base, self._given.secrets, Settings()
        is_resource = isinstance(base, ResourceSpec)
        lines = {**given.get(name_of(base), {}), **(given.get(path_to_name(listed.path), {}) if is_resource else {})}
        manifest = self._context.types.find(base.type) if isinstance(base, ResourceSpec) and lines else None
        for name in lines.keys() & getattr(listed.entry, "secrets", ()):
            definition = manifest.find(name) if manifest is not None else None
            is_list = definition is not None and definition.kind is PropertyKind.STRINGS
            found[name] = list(lines[name]) if is_list else lines[name][0]
        return found


def path_to_name(path: str) -> str:
    """Return `GROUP/NAME` for the path of a resource in a configuration file."""
    return full_name(*path.removeprefix("groups.").partition(".resources.")[::2])


def with_defaults(definitions: tuple[PropertyDefinition, ...], settings: Settings) -> Settings:
    """Return the settings with None, which means the default, for each property that they omit."""
    given = {found.name for name in settings if (found := find_common_property(definitions, name)) is not None}
    return {one.name: None for one in definitions if one.name not in given} | settings


def _blank(kind: Kind[Any], own: str, name: str) -> Value:
    """Return the record of a new object. Its required properties have their examples, until the entry sets them."""
    values = {one.name: one.example for one in kind.properties} | {"id": own, "name": name}
    made: Value = with_required_fields(kind.spec, values)
    return made


def _with_listed_secrets[H: SecretHolder](holder: H, names: Iterable[str]) -> H:
    """Return the object with exactly these secrets. Those that it lacks get no value."""
    return replace(holder, secrets={name: holder.secrets.get(name, Secret()) for name in names})

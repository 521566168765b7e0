"""Validate the objects in a backup by the same rules as newly created objects (decision 0141).

A backup is untrusted input: its author can put any record into it. Names must be unique, and dependencies must refer to
resources in the backup. Custom resource types contain third-party code, so they are loaded only for a real restore,
never for a dry run.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator
from typing import Final

from quorate.control.backup.restore_contents import BackupContents
from quorate.control.cluster.alert_receivers import receiver_problems
from quorate.control.cluster.checks import node_check_problems
from quorate.control.cluster.fault_domains import validate_parent_domain
from quorate.control.cluster.fence_devices import device_problems
from quorate.control.cluster.heartbeat_settings import timing_problems
from quorate.control.cluster.registered_types import registration_problems
from quorate.control.execution.names import name_in_use_error, name_problems
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.groups.checkpoints import checkpoint_path_problems
from quorate.control.groups.dependencies import resource_cycle_problems
from quorate.control.groups.group_sets import group_cycle_problems
from quorate.control.groups.placement_warnings import time_zone_problems
from quorate.control.groups.resource_definition import validate_resource_spec, with_manifest_fields
from quorate.core.housekeeping.backup_schedule import backup_schedule_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import node_domain_names
from quorate.model import keys
from quorate.model.backup.archive import Backup
from quorate.model.backup.checkpoint import CHECKPOINT_CHUNK_BYTES, MAX_CHECKPOINT_KIB, Checkpoint, CheckpointState
from quorate.model.base import replace
from quorate.model.common_properties import (
    CLUSTER_PROPERTIES,
    CLUSTER_SCHEMA,
    GROUP_PROPERTIES,
    GROUP_SCHEMA,
    GROUP_SET_SCHEMA,
    NETWORK_PROPERTIES,
    NETWORK_SCHEMA,
    NODE_SCHEMA,
    validate_record_properties,
)
from quorate.model.problems import Problem, error, quote_name, warning
from quorate.model.records import KeyValue, StorePosition
from quorate.model.resources.dependency import DependencyExpression, referenced_resources
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import ResourceSpec

MAX_BACKUP_OBJECTS: Final = 100_000
MAX_CHECKPOINT_CHUNKS: Final = (MAX_CHECKPOINT_KIB << 10) // CHECKPOINT_CHUNK_BYTES + 1
"""The maximum number of chunks per checkpoint. It allows for the overhead of encryption."""

_TYPE: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_.:@+\\-]{0,255}")


def validate_backup_objects(backup: Backup, wanted: BackupContents, types: TypeCatalogue) -> list[Problem]:
    """Validate the objects in a backup by the rules that apply when they are created. Return the problems.

    Resource types that are not built in are not loaded for this check.
    """
    objects = len(wanted.groups) + len(wanted.resources) + len(wanted.sets)
    objects += len(wanted.fences) + len(wanted.receivers) + len(wanted.types)
    if objects > MAX_BACKUP_OBJECTS:
        return [error("backup_too_large", where="archive", objects=objects, maximum=MAX_BACKUP_OBJECTS)]
    return list(_problems(_view_of(backup), wanted, types))


def validate_with_custom_types(wanted: BackupContents, types: TypeCatalogue) -> list[Problem]:
    """Load the backup's custom resource types, validate their resources, and return the problems.

    A missing resource type causes only a warning, because it can be installed later.
    """
    found: list[Problem] = []
    of_backup = {name: types.read_code(name, record.code) for name, record in wanted.types.items()}
    for spec in wanted.resources.values():
        if _is_installed(spec.type, wanted, types):
            continue
        manifest, name = of_backup.get(spec.type) or types.find(spec.type), wanted.full_name(spec)
        if manifest is None or isinstance(manifest, str):
            found.append(warning("type_not_here", where=name, type=spec.type, resource=name))
        else:
            found += _with_location_prefix(f"resource/{name}", validate_resource_spec(spec, manifest))
            wanted.resources[spec.id] = with_manifest_fields(spec, manifest)
    return found


def unloaded_type_warnings(wanted: BackupContents, types: TypeCatalogue) -> list[Problem]:
    """Return a warning for each custom resource type in the backup.

    A dry run does not load custom types, so only the real restore validates their resources.
    """
    used = {spec.type for spec in wanted.resources.values() if not unit_name_of_type(spec.type)}
    others = sorted((used - set(types.names())) | wanted.types.keys())
    return [warning("type_not_loaded", type=name) for name in others]


def _is_installed(name: str, wanted: BackupContents, types: TypeCatalogue) -> bool:
    return name not in wanted.types and name in types.names()


def _problems(view: ClusterView, wanted: BackupContents, types: TypeCatalogue) -> Iterator[Problem]:
    if wanted.cluster is not None:
        found = name_problems(wanted.cluster.name, "name") + validate_record_properties(
            CLUSTER_SCHEMA, wanted.cluster, CLUSTER_PROPERTIES
        )
        if not found:
            found = [*timing_problems(wanted.cluster), *backup_schedule_problems(wanted.cluster)]
            found += time_zone_problems(wanted.cluster)
        yield from _with_location_prefix("cluster", found)
    for node in wanted.nodes:
        found = [
            one for name in (node.name, *node_domain_names(node)) for one in name_problems(name, "name", host=True)
        ]
        yield from _with_location_prefix(
            f"node/{node.name}", found + validate_record_properties(NODE_SCHEMA, node, NODE_SCHEMA.settable)
        )
    domains = wanted.fault_domains.domains if wanted.fault_domains is not None else {}
    for domain in domains.values():
        found = name_problems(domain.name, "name", host=True) + validate_parent_domain(domains, domain)
        yield from _with_location_prefix(f"fault_domain/{domain.name}", found)
    for network in wanted.networks:
        found = name_problems(network.name, "name") + validate_record_properties(
            NETWORK_SCHEMA, network, NETWORK_PROPERTIES
        )
        yield from _with_location_prefix(f"network/{network.name}", found)
    startable = wanted.groups.keys() | wanted.sets.keys()
    for group in wanted.groups.values():
        found = name_problems(group.name, "name") + validate_record_properties(GROUP_SCHEMA, group, GROUP_PROPERTIES)
        found += _missing("group or set", group.depends_on, startable)
        yield from _with_location_prefix(f"group/{group.name}", found)
    for one in wanted.sets.values():
        found = name_problems(one.name, "name") + validate_record_properties(
            GROUP_SET_SCHEMA, one, GROUP_SET_SCHEMA.settable
        )
        found += _missing("group or set", one.depends_on, wanted.sets) + _missing(
            "group", (one.groups,), wanted.groups, "groups"
        )
        yield from _with_location_prefix(f"set/{one.name}", found)
    yield from group_cycle_problems(view, {}, {})
    for device in wanted.fences.values():
        yield from _with_location_prefix(f"fence_device/{device.name}", device_problems(device))
    for receiver in wanted.receivers.values():
        yield from _with_location_prefix(
            f"alert_receiver/{receiver.name}", receiver_problems(receiver, receiver.secrets)
        )
    for check in wanted.checks.values():
        yield from _with_location_prefix(f"check/{check.name}", node_check_problems(check))
    for count, (name, record) in enumerate(wanted.types.items(), start=1):
        yield from _with_location_prefix(f"resource_type/{name}", registration_problems(record, types, count))
    for resource in list(wanted.resources.values()):
        yield from _with_location_prefix(
            f"resource/{view.resource_name(resource)}",
            _resource(wanted, resource, view.resources_of.get(resource.group, {}), types),
        )
    for members in (view.resources_of.get(group, {}) for group in view.stored_groups):
        first = next(iter(members.values()), None)
        if first is not None:
            yield from resource_cycle_problems(
                view, first.group, first.id, first.name, first.depends_on, first.starts_after
            )
    yield from _duplicate_name_problems("group", (spec.name for spec in wanted.groups.values()))
    yield from _duplicate_name_problems("resource", map(view.full_name, wanted.resources.values()))
    yield from _duplicate_name_problems("group set", (spec.name for spec in wanted.sets.values()))


def _view_of(backup: Backup) -> ClusterView:
    view, revision = ClusterView(), backup.manifest.revision
    prefixes = (keys.SPEC_GROUP, keys.SPEC_RESOURCE, keys.SPEC_GROUP_SET)
    specified = (entry for entry in backup.entries if entry.key.startswith(prefixes))
    view.reset(
        StorePosition(1, revision), [KeyValue(entry.key, entry.value, revision, revision) for entry in specified]
    )
    return view


def _missing(
    kind: str, expression: DependencyExpression, known: Container[str], where: str = "depends_on"
) -> list[Problem]:
    missing = (entry for entry in referenced_resources(expression) if entry not in known)
    return [error("backup_incomplete", where=where, kind=kind, name=quote_name(entry)) for entry in missing]


def _resource(
    wanted: BackupContents, spec: ResourceSpec, members: Container[str], types: TypeCatalogue
) -> list[Problem]:
    manifest = types.find(spec.type) if _is_installed(spec.type, wanted, types) else None
    found = validate_resource_spec(spec, manifest)
    if manifest is not None:
        wanted.resources[spec.id] = with_manifest_fields(spec, manifest)
    elif not _TYPE.fullmatch(spec.type):
        found.append(
            error("resource_type_form", where="type", type=quote_name(spec.type), known=", ".join(types.names()))
        )
    found += _missing("group", ((spec.group,),), wanted.groups, "group")
    found += _missing("resource", (*spec.depends_on, spec.starts_after), members)
    paths: list[str] = []
    for point in spec.checkpoints:
        found += checkpoint_path_problems(spec.name, paths, point.path)
        found += _checkpoint_file_problems(wanted, spec, point)
        paths.append(point.path)
    return found


def _checkpoint_file_problems(wanted: BackupContents, spec: ResourceSpec, point: Checkpoint) -> list[Problem]:
    state = wanted.saved.get((spec.id, point.id), CheckpointState())
    numbers = range(min(state.chunks, MAX_CHECKPOINT_CHUNKS))
    chunks = [
        wanted.chunks.get(keys.checkpoint_chunk_key(spec.id, point.id, state.slot, number), b"") for number in numbers
    ]
    if 0 <= state.chunks <= MAX_CHECKPOINT_CHUNKS and all(chunks) and sum(map(len, chunks)) == state.size_bytes:
        return []
    if 0 < state.chunks <= MAX_CHECKPOINT_CHUNKS and not any(chunks):
        del wanted.saved[spec.id, point.id]
        return [warning("checkpoint_not_kept", where="checkpoints", path=point.path)]
    return [error("checkpoint_incomplete", where="checkpoints", path=point.path)]


def _duplicate_name_problems(kind: str, names: Iterable[str]) -> Iterator[Problem]:
    seen: set[str] = set()
    for name in names:
        if name.casefold() in seen:
            yield name_in_use_error(kind, name, f"{kind.replace(' ', '_')}/{name}")
        seen.add(name.casefold())


def _with_location_prefix(place: str, problems: Iterable[Problem]) -> list[Problem]:
    return [replace(one, where=f"{place}.{one.where}" if one.where else place) for one in problems]

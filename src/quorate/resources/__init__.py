"""Looks up resource types by name.

A type's module is imported on first use, so a resource host loads only the types that it runs. `systemd:nginx` is the
type of one systemd unit, and `ocf:heartbeat:nginx` that of one OCF agent. `ocf-replicated:heartbeat:redis` runs an
agent as a promotable clone. Any other name is a custom type (`custom_types`).
"""

from __future__ import annotations

import importlib
from typing import Any, Final

from quorate.model.resources.replication import REPLICATED_OCF_TYPE_PREFIX
from quorate.model.resources.resource_type import Manifest
from quorate.sdk.resource_type import ResourceType

BUILT_IN_TYPES: Final = {
    "cloud_address": "quorate.resources.cloud.resource:CloudAddress",
    "container": "quorate.resources.container:Container",
    "generic_application": "quorate.resources.generic_application:GenericApplication",
    "file_system": "quorate.resources.storage.file_system:FileSystem",
    "generic_script": "quorate.resources.generic_script:GenericScript",
    "ip_address": "quorate.resources.ip_address:IpAddress",
    "lvm_volume_group": "quorate.resources.storage.lvm_volume_group:LvmVolumeGroup",
    "network_name": "quorate.resources.network_name:NetworkName",
    "probe_port": "quorate.resources.probe_port:ProbePort",
    "replicated_disk": "quorate.resources.replicated_disk.resource:ReplicatedDisk",
    "scheduled_job": "quorate.resources.scheduled_job:ScheduledJob",
    "virtual_machine": "quorate.resources.virtual_machine:VirtualMachine",
    "nfs_share": "quorate.resources.storage.nfs_share:NfsShare",
    "samba_share": "quorate.resources.storage.samba_share:SambaShare",
    "postgresql": "quorate.resources.postgresql.resource:Postgresql",
    "redis": "quorate.resources.redis.resource:Redis",
}
"""The import path of each built-in type's class, by type name."""

_WSFC_NAMES: Final = {
    "cloud address": "cloud_address",
    "container": "container",
    "file system": "file_system",
    "generic application": "generic_application",
    "generic script": "generic_script",
    "ip address": "ip_address",
    "lvm volume group": "lvm_volume_group",
    "network name": "network_name",
    "probe port": "probe_port",
    "replicated disk": "replicated_disk",
    "scheduled job": "scheduled_job",
    "virtual machine": "virtual_machine",
    "nfs share": "nfs_share",
    "samba share": "samba_share",
    "postgresql": "postgresql",
    "redis": "redis",
}


TYPE_FACTORY_BY_PREFIX: Final = {
    "systemd:": "quorate.resources.systemd_unit:unit_type",
    "ocf:": "quorate.resources.ocf.agent:agent_type",
    REPLICATED_OCF_TYPE_PREFIX: "quorate.resources.ocf.replicated_types:replicated_agent_type",
}
"""The import path of the function that creates the resource types with each name prefix. These raise ValueError."""

CUSTOM_TYPE_LOADER: Final = "quorate.resources.loading.custom_types:load_type"
"""The import path of the function that loads custom types. It raises ValueError."""


class UnknownType(Exception):
    """Raised if this node has no usable type with this name. The message says why."""


def canonical_built_in_name(type_name: str) -> str:
    """Return the canonical name of a built-in resource type (`ip_address` for `IP Address`), or "" for others."""
    name = _WSFC_NAMES.get(type_name.casefold(), type_name)
    return name if name in BUILT_IN_TYPES else ""


def find_type(type_name: str) -> type[ResourceType]:
    """Return the class of a resource type, given its name, an alias or `module:Class`. May raise UnknownType.

    For a custom type, this imports third-party code, which could hang. So the daemon must not call it for custom types;
    only resource hosts and the CLI may.
    """
    if name := canonical_built_in_name(type_name):
        built_in: type[ResourceType] = _import_object(BUILT_IN_TYPES[name])
        return built_in
    try:
        found: type[ResourceType] = _import_object(_factory_path(type_name) or CUSTOM_TYPE_LOADER)(type_name)
    except ValueError as problem:
        raise UnknownType(str(problem)) from problem
    return found


def find_manifest(type_name: str) -> Manifest:
    """Return the manifest (properties and capabilities) of a resource type. May raise UnknownType.

    The manifest of a custom type is read in a subprocess, which can take seconds.
    """
    if canonical_built_in_name(type_name) or _factory_path(type_name):
        return find_type(type_name).manifest
    from quorate.resources.loading.custom_types import TypeLoadError, read_manifest

    try:
        return read_manifest(type_name)
    except TypeLoadError as problem:
        raise UnknownType(str(problem)) from problem


def is_ocf_agent_type(type_name: str) -> bool:
    """Return True if the resource type wraps an OCF agent. Loading such a type may execute the agent."""
    return type_name.startswith(("ocf:", REPLICATED_OCF_TYPE_PREFIX))


def manifest_needs_subprocess(type_name: str) -> bool:
    """Return True if reading the manifest of this resource type may start a subprocess."""
    return is_ocf_agent_type(type_name) or not (canonical_built_in_name(type_name) or _factory_path(type_name))


def _factory_path(type_name: str) -> str:
    return next((path for beginning, path in TYPE_FACTORY_BY_PREFIX.items() if type_name.startswith(beginning)), "")


def _import_object(path: str) -> Any:  # noqa: ANN401 - a class or a function
    module_name, _, name = path.partition(":")
    return getattr(importlib.import_module(module_name), name)

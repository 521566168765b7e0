"""Give the `control` package access to the installed resource types, whose code it must not import."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from quorate.adapters import systemd
from quorate.control.execution.resource_types import TypeNotLoaded
from quorate.files.path_uses import PATH_CHECK_TIMEOUT_S, PATH_USES_REQUIRING_SAFETY, unsafe_path_error
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.registered_type import code_digest
from quorate.model.resources.replication import REPLICATED_OCF_TYPE_PREFIX
from quorate.model.resources.resource_type import Manifest, PropertyRejection
from quorate.model.resources.units import unit_name_of_type
from quorate.resources import (
    BUILT_IN_TYPES,
    UnknownType,
    find_manifest,
    find_type,
    is_ocf_agent_type,
    manifest_needs_subprocess,
)
from quorate.resources.loading.custom_types import TypeLoadError, custom_type_names, read_manifest_from_source
from quorate.runtime import file_status
from quorate.runtime.disk_executor import DiskExecutor
from quorate.runtime.threads import is_in_event_loop

UNIT_DIRECTORIES: Final = tuple(map(Path, ("/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system")))
OCF_AGENT_DIRECTORY: Final = Path("/usr/lib/ocf/resource.d")


class InstalledTypes:
    """Looks up and caches the manifests of the resource types installed on this node.

    Loading some types, such as OCF agents, runs a slow subprocess, so those types are loaded only in worker threads. In
    the event loop, a cache miss for such a type raises TypeNotLoaded.
    """

    def __init__(self) -> None:
        self._manifests: dict[str, Manifest | str] = {}
        """The manifest of each type that was read, or why this node cannot use the type."""
        self._code_manifests: dict[tuple[str, str], Manifest | str] = {}
        """The same for code submitted for registration, by name and version."""

    def find(self, type_name: str) -> Manifest | None:
        """Return a resource type's manifest from the cache or by loading the type; None if the type is unusable."""
        if type_name not in self._manifests:
            self.why_unusable(type_name)
        result = self._manifests[type_name]
        return result if isinstance(result, Manifest) else None

    def why_unusable(self, type_name: str) -> str:
        """Load a resource type. Return an error message if it is unusable here, else "". This can take seconds."""
        if not is_in_event_loop() or not manifest_needs_subprocess(type_name):
            try:
                self._manifests[type_name] = find_manifest(type_name)
            except UnknownType as problem:
                self._manifests[type_name] = str(problem)
        elif type_name not in self._manifests:
            raise TypeNotLoaded(type_name)
        result = self._manifests[type_name]
        return "" if isinstance(result, Manifest) else result

    def read_code(self, type_name: str, code: str) -> Manifest | str:
        """Return the manifest that a resource type's source code defines, or an error message.

        Loading is slow, so it runs only in worker threads. In the event loop, a cache miss raises TypeNotLoaded.
        """
        key = type_name, code_digest(code.encode())
        if not is_in_event_loop():
            try:
                self._code_manifests[key] = read_manifest_from_source(type_name, code)
            except TypeLoadError as problem:
                self._code_manifests[key] = str(problem)
        elif key not in self._code_manifests:
            raise TypeNotLoaded(type_name, code)
        return self._code_manifests[key]

    def violation(self, type_name: str, name: str, values: Mapping[str, PropertyValue]) -> PropertyRejection | None:
        """Validate a resource's properties with its type. Return the violation, or None if they are valid.

        This may run an OCF agent, or inspect a systemd unit or paths.
        """
        if unit := unit_name_of_type(type_name):
            return asyncio.run(_unit_violation(unit))
        if type_name == "scheduled_job":
            from quorate.resources.job_schedule import schedule_problem

            wrong = schedule_problem(str(values.get("schedule")), str(values.get("time_zone")))
            if wrong:
                return PropertyRejection(reason=wrong, everywhere=True)
        if not is_ocf_agent_type(type_name):
            return _path_violation(self.find(type_name), values)
        from quorate.resources.ocf.agent import OcfAgent

        try:
            kind = find_type(type_name)
        except UnknownType:  # reported with the type
            return None
        return kind.validate(name, values) if issubclass(kind, OcfAgent) else None

    def names(self) -> tuple[str, ...]:
        """Return the names of all types. systemd units and OCF agents appear as patterns, such as `systemd:UNIT`."""
        return (
            *BUILT_IN_TYPES,
            *custom_type_names(),
            "systemd:UNIT",
            "ocf:PROVIDER:AGENT",
            f"{REPLICATED_OCF_TYPE_PREFIX}PROVIDER:AGENT",
        )

    def search(self, text: str) -> tuple[str, ...]:
        """Return the names of all installed types that contain `text`, including systemd units and OCF agents."""
        units = {
            unit.stem
            for directory in UNIT_DIRECTORIES
            for unit in file_status.glob(directory, "*.service")
            if unit.stem[-1] != "@"
        }
        files = (
            file
            for file in file_status.glob(OCF_AGENT_DIRECTORY, "*/*")
            if file_status.is_file(file) and not file.name.startswith(".")
        )
        agents = (f"ocf:{agent.parent.name}:{agent.name}" for agent in files)
        names = (*BUILT_IN_TYPES, *custom_type_names(), *sorted(f"systemd:{unit}" for unit in units), *sorted(agents))
        return tuple(name for name in names if text.casefold() in name.casefold())


def _path_violation(manifest: Manifest | None, values: Mapping[str, PropertyValue]) -> PropertyRejection | None:
    definitions = manifest.properties if manifest is not None else ()
    refusal = asyncio.run(
        unsafe_path_error(
            definitions, values, PATH_USES_REQUIRING_SAFETY, DiskExecutor("its disk", PATH_CHECK_TIMEOUT_S)
        )
    )
    return PropertyRejection(reason=refusal, everywhere=False) if refusal else None


async def _unit_violation(unit: str) -> PropertyRejection | None:
    if not systemd.is_booted_with_systemd():
        return PropertyRejection(reason="systemd does not run on this node", everywhere=False)
    try:
        status, form = await systemd.inspect_unit(unit)
    except systemd.SystemdFailed as problem:
        return PropertyRejection(reason=str(problem), everywhere=False)
    if not status.exists:
        return PropertyRejection(reason=f"this node has no systemd unit {unit}", everywhere=False)
    if form.fault:
        return PropertyRejection(reason=f"{unit} {form.fault}", everywhere=False)
    if form.refusal:
        return PropertyRejection(reason=form.refusal, everywhere=True)
    return (
        PropertyRejection(reason=form.needs_stop, everywhere=False, only_needs_proof=True) if form.needs_stop else None
    )

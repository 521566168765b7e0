"""Write the code of registered resource types to disk, and report which types this node can use.

The cluster then knows before a failover which groups cannot run here.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Final

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.core.eligibility.missing_types import resource_types_report
from quorate.files.paths import write_file
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.agents import STOP_TIMEOUT_PROPERTY, is_ocf_agent_type
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter, write_status
from quorate.ports.store import StoreError
from quorate.runtime import file_status
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 10.0
"""Seconds between checks while the store does not change. A type may be installed or removed meanwhile."""


class TypeReportTask:
    """Writes the code of registered resource types to disk, and reports which types are usable on this node.

    The callback `types` loads this node's resource types. The callback `found` returns the resources that are active on
    this node but should be stopped.
    """

    def __init__(
        self, context: NodeContext, types: Callable[[], TypeCatalogue], found: Callable[[], dict[str, str]] = dict
    ) -> None:
        self._context = context
        self._found = found
        self._types = types
        self.wake = StoreChangeWaiter((keys.SPEC_RESOURCE, keys.SPEC_RESOURCE_TYPE, keys.MEMBER), CHECK_INTERVAL_S)

    async def run(self) -> None:
        """Check the types of all resources periodically. Never returns."""
        while True:
            await self.wake.wait()
            view = self._context.view
            if view.cluster is None:
                continue  # the store has not been read yet, so every file would seem obsolete
            registered = {name: known.record for name, known in view.registered_types.items()}
            damaged = [
                key.removeprefix(keys.SPEC_RESOURCE_TYPE)
                for key in view.corrupt
                if key.startswith(keys.SPEC_RESOURCE_TYPE)
            ]
            # This does not wait for the admission, so that a node which comes back starts the newest code.
            not_stored = await in_thread(
                write_type_files, self._context.file_paths.registered_types, registered, damaged
            )
            if not self._context.is_up():
                continue  # the admission of this node wakes this task again
            used = {known.record.type for known in view.stored_resources.values()}
            removed = resource_types_report(view, self._context.node).received.keys() - used - registered.keys()
            report = await in_thread(self._inspect_types, sorted(used | registered.keys()), removed)
            received = {name: record.version for name, record in registered.items()}
            try:
                await self._report(
                    replace(report, unusable=report.unusable | not_stored, received=received, found=dict(self._found()))
                )
            except StoreError as problem:
                log.warning("resource types", detail=f"the report about resource types waits: {problem}")

    def _inspect_types(self, used: list[str], removed: Collection[str]) -> ResourceTypesStatus:
        types, unusable, versions = self._types(), dict[str, str](), dict[str, str]()
        stop_timeouts_ms = dict[str, int]()
        for name in removed:
            types.why_unusable(name)  # the catalogue forgets its manifest
        for name in used:
            if reason := types.why_unusable(name):
                unusable[name] = reason
            elif (manifest := types.find(name)) is not None and manifest.code_version:
                versions[name] = manifest.code_version
            elif manifest is not None and is_ocf_agent_type(name) and manifest.changes_more:
                defaults = {one.name: one.default for one in manifest.properties}
                stop_timeouts_ms[name] = int(str(defaults.get(STOP_TIMEOUT_PROPERTY, 0)))
        return ResourceTypesStatus(unusable=unusable, versions=versions, stop_timeouts_ms=stop_timeouts_ms)

    async def _report(self, report: ResourceTypesStatus) -> None:
        known = self._context.view.types.get(self._context.node)
        if report == (known.record if known is not None else ResourceTypesStatus()):
            return
        if not await write_status(self._context, "types", known, report):
            self.wake.trigger()


def write_type_files(
    directory: Path, registered: Mapping[str, RegisteredType], preserved: Collection[str]
) -> dict[str, str]:
    """Write the source file of each registered resource type to `directory`, and delete obsolete ones.

    The types in `preserved` are not deleted. Return an error text for each type whose file cannot be written.
    """
    not_stored: dict[str, str] = {}
    for name, record in registered.items():
        try:
            _write_if_changed(directory / f"{name}.py", record.code.encode())
        except OSError as problem:
            not_stored[name] = f"its file cannot be written in {directory}: {problem.strerror or problem}"
    for file in file_status.glob(directory, "*.py"):
        if file.stem not in registered and file.stem not in preserved:
            try:
                file.unlink()
            except OSError as problem:
                log.warning("resource types", detail=f"{file} cannot be deleted: {problem.strerror}")
    return not_stored


def _write_if_changed(file: Path, code: bytes) -> None:
    """Write `code` to `file` only if the content differs, because a changed mtime marks a new type version."""
    if file_status.is_file(file) and file.read_bytes() == code:
        return
    file.parent.mkdir(mode=0o700, exist_ok=True)
    directory = os.open(file.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        write_file(directory, file.name, code)
    finally:
        os.close(directory)

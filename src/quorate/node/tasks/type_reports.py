"""Report to the cluster which resource types this node cannot use, and which versions the others have (decision 0165).

A group with a type that cannot be used cannot run here. Without this report, the cluster would find that out only by
trying, after another node has failed.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.type_reports import TypesFact
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import Wake, write_report
from quorate.ports.store import StoreError
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 10.0
"""Seconds between checks if the database does not change. Somebody may install or remove a type meanwhile."""


class TypeReportTask:
    """Keeps this node's report about resource types up to date.

    `types` returns the resource types of this node. It loads much code, which would delay the start of the service.
    `found` returns what agents have found on this node (`node.tasks.leftovers`).
    """

    def __init__(
        self, context: NodeContext, types: Callable[[], TypeCatalogue], found: Callable[[], dict[str, str]] = dict
    ) -> None:
        self._context = context
        self._found = found
        self._types = types
        self.wake = Wake((keys.SPEC_RESOURCE, keys.MEMBER), CHECK_INTERVAL_S)

    async def run(self) -> None:
        """Check the types of all resources again and again. Never returns."""
        while True:
            await self.wake.wait()
            if not self._context.is_up():
                continue  # the admission of this node wakes this task again
            used = sorted({known.record.type for known in self._context.view.resources.values()})
            report = await in_thread(self._examine, used)
            try:
                await self._report(replace(report, found=dict(self._found())))
            except StoreError as problem:
                log.warning("resource types", detail=f"the report about resource types waits: {problem}")

    def _examine(self, used: list[str]) -> TypesFact:
        """Read the types of these names, which can take seconds."""
        types, unusable, versions = self._types(), dict[str, str](), dict[str, str]()
        for name in used:
            if reason := types.why_unusable(name):
                unusable[name] = reason
            elif (manifest := types.find(name)) is not None and manifest.code_version:
                versions[name] = manifest.code_version
        return TypesFact(unusable=unusable, versions=versions)

    async def _report(self, report: TypesFact) -> None:
        """Write the report into the database if it has changed. If another write comes first, try again later."""
        known = self._context.view.types.get(self._context.node)
        if report == (known.record if known is not None else TypesFact()):
            return
        if not await write_report(self._context, "types", known, report):
            self.wake.repeat()

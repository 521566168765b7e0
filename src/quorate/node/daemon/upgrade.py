"""Upgrade this node in place to the installed release, while all groups keep running.

The sentinel (the node's supervisor process) re-executes itself with the new release. Before that, two dry runs test
that the new release can read the node's files and can resume from the sentinel's saved state.
"""

from __future__ import annotations

import asyncio
import importlib
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from quorate.core.membership.upgrade_order import next_node_to_upgrade, pending_upgrade
from quorate.core.membership.versions import incompatibility_reason, reported_software
from quorate.files.path_permissions import writable_file_problem
from quorate.model.base import CorruptData, decode, replace
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.problems import Refused
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.process_setup import quorate_environment
from quorate.runtime.threads import in_thread
from quorate.wire.sentinel_channel import DumpState, ReexecSentinel, UpgradeStepResult

if TYPE_CHECKING:
    from quorate.control.execution.context import Context

DRY_RUN_TIMEOUT_S: Final = 60.0
"""The timeout for the new release to import its code and read this node's files."""
SENTINEL_RESPONSE_TIMEOUT_S: Final = 5.0
REEXEC_TIMEOUT_S: Final = 60.0


class UpgradeRefused(Exception):
    """The upgrade cannot proceed, so this node stays on its current release. The message says why."""


def installed_python_path(running: Path) -> str:
    """Return the path of the installed release's Python interpreter, or the current one if none is installed.

    `running` is the directory of the release that runs now. Raises UpgradeRefused if non-root users can modify the
    installed interpreter, because root will execute it.
    """
    installed = running.parent / "current" / "bin" / Path(sys.executable).name
    if not file_status.exists(installed):
        return sys.executable
    if why := writable_file_problem(str(installed)):
        raise UpgradeRefused(why)
    return str(installed.parent.parent.resolve() / "bin" / installed.name)


class UpgradeTask:
    """Executes the requests to upgrade this node."""

    def __init__(self, context: NodeContext, api: Context, api_listens: asyncio.Event) -> None:
        """Set up the task. It runs API commands through `api`, once the event `api_listens` is set."""
        self._api_listens = api_listens
        self._replaced_for = ""
        self._context = context
        self._api = api
        self._tried_version = ""
        self._response: asyncio.Future[UpgradeStepResult] | None = None

    def on_reexec(self, request: str) -> None:
        """Record that the node's supervisor process has re-executed itself. `request` is the upgrade's ID."""
        self._replaced_for = request
        if (
            reported_software(self._context.view, self._context.node).upgrade == request
        ):  # only the daemon has restarted
            self._report_replacement()

    def _report_replacement(self) -> None:
        request, self._replaced_for = self._replaced_for, ""
        if request and request != self._context.membership.software.upgrade:
            self._report(request, "")
            software = self._context.membership.software
            self._context.membership.software = replace(software, etcd=replace(software.etcd, restarts=True))

    def on_response(self, response: UpgradeStepResult) -> None:
        """Pass the supervisor process's response to the upgrade step that is waiting for it."""
        if self._response is not None and not self._response.done():
            self._response.set_result(response)

    async def run(self) -> None:
        """Upgrade this node whenever it is next in a rolling upgrade. Never returns."""
        context = self._context
        await self._api_listens.wait()  # an upgrade is complete only when the new release serves the API
        while True:
            await context.stepped()
            self._report_replacement()
            request = pending_upgrade(context.view, context.node)
            is_new = request not in {"", context.membership.software.upgrade}  # a result may not be recorded yet
            if is_new and context.cache_updated_at and next_node_to_upgrade(context.view) == context.node:
                await self._upgrade(request)
            installed = context.membership.software.installed_version
            if context.settings.upgrade_automatically and installed not in {"", self._tried_version}:
                self._tried_version = installed
                await self._request(installed)

    async def _request(self, installed: str) -> None:
        # Import the command code lazily, in a thread, so that the daemon starts fast.
        await in_thread(importlib.import_module, "quorate.control.nodes.upgrade_node")
        from quorate.control.execution import executor
        from quorate.control.nodes.upgrade_node import upgrade_node

        name = self._context.local_spec().name
        change_context = executor.new_change_context(self._api, name, f"version {installed} was installed")
        try:
            await executor.execute(self._api, lambda view, at: upgrade_node(view, name, at), change_context)
        except (executor.TemporarilyRefused, executor.ChangeOutcomeUnknown, Refused) as problem:
            log.warning("upgrade", detail=f"this node is not upgraded yet: {problem}")
            self._tried_version = ""

    async def _upgrade(self, request: str) -> None:
        try:
            python = await in_thread(installed_python_path, Path(sys.prefix))
            log.info("upgrade", detail=f"this node tries to continue with {python}", operation=request)
            await self._try_programs(python)
            await self._try_state(python)
            why = (await self._call_sentinel(ReexecSentinel(python, request), REEXEC_TIMEOUT_S)).problem
        except UpgradeRefused as refusal:
            why = str(refusal)
        log.warning("upgrade", detail=f"this node keeps its release: {why}", operation=request)
        self._report(request, why)

    def _report(self, request: str, problem: str) -> None:
        membership = self._context.membership
        membership.software = replace(membership.software, upgrade=request, upgrade_problem=problem)

    async def _try_programs(self, python: str) -> None:
        """Dry-run the new release: it must import its code and read this node's files. May raise UpgradeRefused."""
        output = await _run(python, DRY_RUN_TIMEOUT_S, "quorate.node.service.trial_start")
        try:
            offered = decode(output.splitlines()[-1], SoftwareInfo, "software")
        except (CorruptData, IndexError) as problem:
            raise UpgradeRefused(f"the next release does not say which release it is: {problem}") from problem
        if why := incompatibility_reason(self._context.view, self._context.node, offered):
            raise UpgradeRefused(why)

    async def _try_state(self, python: str) -> None:
        """Dry-run the new release: it must resume from the sentinel's saved state. May raise UpgradeRefused."""
        response = await self._call_sentinel(DumpState())
        if response.problem:
            raise UpgradeRefused(response.problem)
        await _run(python, DRY_RUN_TIMEOUT_S, *await in_thread(_trial))

    async def _call_sentinel(
        self, message: DumpState | ReexecSentinel, timeout_s: float = SENTINEL_RESPONSE_TIMEOUT_S
    ) -> UpgradeStepResult:
        self._response = asyncio.get_running_loop().create_future()
        self._context.send_to_sentinel(message)
        try:
            async with asyncio.timeout(timeout_s):
                return await self._response
        except TimeoutError:
            raise UpgradeRefused(f"nothing took over from this daemon within {timeout_s:.0f} s") from None


def _trial() -> tuple[str, str]:
    """Return the `python -m` arguments for a dry run of the new supervisor process. The first call is slow."""
    from quorate.node.sentinel.next_program import DRY_RUN_OPTION, SENTINEL_MODULE

    return SENTINEL_MODULE, DRY_RUN_OPTION


async def _run(python: str, timeout_s: float, module: str, *arguments: str) -> bytes:
    """Run a module of another release and return its output. Raises UpgradeRefused with the last line of its stderr."""
    command = (python, *python_module_argv(module, *arguments)[1:])
    try:
        result = await ChildProgram(command, timeout_s=timeout_s, environment=quorate_environment()).run()
    except OSError as problem:
        raise UpgradeRefused(f"the next release cannot be tried: {problem}") from problem
    if result.status is None:
        raise UpgradeRefused(f"{module} {result.summary}")
    if result.status:
        lines = result.errors.decode(errors="replace").strip().splitlines()
        raise UpgradeRefused(f"the next release does not start: {lines[-1] if lines else f'status {result.status}'}")
    return result.output

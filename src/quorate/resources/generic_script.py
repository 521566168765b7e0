"""The resource type Generic Script, which runs a service through an LSB-style init script.

The script's `start`, `stop` and `status` actions share one sandbox (a set of processes that are killed together). So
`start` can leave a daemon running, but no process can outlive the resource.

A killed service can leave stale state, such as a PID file. So `stop` is called before `start`, unless the service is
known to have stopped cleanly.
"""

from __future__ import annotations

import contextlib
from typing import ClassVar, Final, override

import msgspec

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.resources.environment import program_environment
from quorate.resources.program_checks import check_program
from quorate.resources.progress import report_waiting, wait_with_progress
from quorate.resources.sandboxed_service import AS_SYSTEMD_SERVICE, SandboxedService
from quorate.resources.shared_properties import ENVIRONMENT_PROPERTY, SECRET_ENVIRONMENT_PROPERTY, duration_property
from quorate.sdk.facilities import CallEnd, CannotStart, FacilityError, Program
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

_NOT_INSTALLED: Final = 5
_NOT_CONFIGURED: Final = 6


def _timeout_property(action: str, default_ms: int) -> PropertyDefinition:
    return duration_property(
        f"{action}_timeout_ms",
        f"longest time for a call with `{action}`; after it, the script is killed, and the call has failed",
        default=default_ms,
        minimum=100,
    )


MANIFEST: Final = Manifest(
    name="generic_script",
    display_name="Generic Script",
    description="Any service with a script that starts, stops and checks it. The script has the exit codes of an init "
    "script: 0 after a successful start or stop; `status` returns 0 if the service runs, and 3 if it is stopped.",
    handle_kinds=("process",),
    can_have_copies=True,
    can_be_suspended=True,
    separate_monitor=False,
    properties=(
        PropertyDefinition(
            name="script",
            reference_alias="ScriptFilepath",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.PROGRAM,
            required=True,
            words="executable file that is called with `start`, `stop` or `status`",
        ),
        PropertyDefinition(
            name="user",
            kind=PropertyKind.STRING,
            required=True,
            example="user=www-data; a script that needs all rights has user=root",
            words="user that runs the script",
        ),
        ENVIRONMENT_PROPERTY,
        SECRET_ENVIRONMENT_PROPERTY,
        _timeout_property("start", 60_000),
        _timeout_property("stop", 60_000),
        _timeout_property("status", 10_000),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Generic Script resource, as typed values."""

    script: str
    user: str
    environment: list[str]
    start_timeout_ms: int
    stop_timeout_ms: int
    status_timeout_ms: int


class GenericScript(SandboxedService):
    """A resource that starts, stops and monitors one service through its init script."""

    manifest: ClassVar[Manifest] = MANIFEST
    sees_machine = True
    _environment: dict[str, str]
    """Read at the start, because a health check must not need the daemon, which decrypts secrets."""
    _stopped = False
    """True if the last call was a `stop` that succeeded."""

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check if this node has the script and its user."""
        settings = self.read_settings(Settings)
        return check_program("script", settings.script, settings.user)

    @override
    async def online(self) -> None:
        """Call the script with `start`, and check with `status` that the service runs."""
        await self.terminate()
        settings = self.read_settings(Settings)
        self._environment = await program_environment(self.context, settings.environment)
        await self._open_sandbox()
        assert self._sandbox is not None
        try:
            if not self._stopped:
                await self._call("stop", settings.stop_timeout_ms)
            self._stopped = False
            start = await self._call("start", settings.start_timeout_ms)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem
        self._left_processes = self._sandbox.running
        if start.exit_code in (_NOT_INSTALLED, _NOT_CONFIGURED):
            raise CannotComeOnlineHere(_failure("start", start))
        if start.exit_code != 0:
            raise ResourceFailed(_failure("start", start))
        status = await self._call("status", settings.status_timeout_ms)
        if status.exit_code != 0:
            raise ResourceFailed(f"{_failure('status', status)}, although start had succeeded")
        await self._daemons.check(self._sandbox)

    @override
    async def offline(self) -> None:
        """Call the script with `stop`, and kill any remaining processes."""
        if self._sandbox is None:
            return
        self._left_processes = False
        try:
            stop = await self._call("stop", self.read_settings(Settings).stop_timeout_ms)
        except CannotStart as problem:
            if self._sandbox.running:
                raise ResourceFailed(str(problem)) from problem
            await self.terminate()  # the whole sandbox was killed
            return
        if stop.exit_code != 0:
            raise ResourceFailed(_failure("stop", stop))
        await self.terminate()
        self._stopped = True

    @override
    async def is_alive(self) -> bool:
        """Run the script's `status`, and raise ResourceFailed if it fails. Return False if not started."""
        if self._sandbox is None:
            return False
        try:
            status = await self._call("status", self.read_settings(Settings).status_timeout_ms)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem
        if status.exit_code != 0:
            raise ResourceFailed(_failure("status", status))
        await self._daemons.check(self._sandbox)
        return True

    @override
    async def terminate(self) -> None:
        """Kill the service's processes. If its daemon has escaped the sandbox, first run `stop`."""
        if self._sandbox is not None and self._daemons.escaped_daemon:
            self._daemons.escaped_daemon = ""
            with contextlib.suppress(FacilityError):  # the next start calls `stop`, too
                await self._call("stop", self.read_settings(Settings).stop_timeout_ms)
        await super().terminate()

    async def _call(self, action: str, timeout_ms: int) -> CallEnd:
        assert self._sandbox is not None
        settings = self.read_settings(Settings)
        program = Program(
            arguments=(settings.script, action),
            environment=AS_SYSTEMD_SERVICE | self._environment,
            user=settings.user,
        )
        doing = f"calling {settings.script} {action}"
        report_waiting(self.context, doing)
        result = await wait_with_progress(self.context, doing, self._sandbox.call(program, limit_ms=timeout_ms))
        if action != "status":
            for line in result.output.splitlines():
                self.context.log(line)
        return result


def _failure(action: str, result: CallEnd) -> str:
    return "the script " + result.failure(f"when it was called with {action}")

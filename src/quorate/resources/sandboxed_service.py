"""The base class of resource types that run a service in a sandbox, and call a program to start, stop and check it.

All calls run in the same sandbox. So `start` can leave a daemon running, later calls find it, and nothing can outlive
the resource.
"""

from __future__ import annotations

from typing import ClassVar

from quorate.resources.daemon_tracker import DaemonTracker
from quorate.runtime.overriding import override
from quorate.sdk.facilities import CannotStart, Sandbox
from quorate.sdk.resource_type import ResourceFailed, ResourceType


class SandboxedService(ResourceType):
    """The base class of resources whose processes all run in one sandbox, so that they can be killed together."""

    sees_machine: ClassVar[bool] = False
    """True if the programs must see the host's processes, and write PID files that are valid on the host."""
    _sandbox: Sandbox | None = None
    _left_processes = False
    """True if `start` has left processes running. Some services consist only of kernel settings."""

    async def _open_sandbox(self) -> None:
        self._daemons = DaemonTracker()
        try:
            self._sandbox = await self.context.processes.open_sandbox(self._on_empty, sees_machine=self.sees_machine)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem

    @override
    async def terminate(self) -> None:
        """Kill all processes of the service, and of the program that controls it."""
        self._left_processes = False
        if self._sandbox is not None:
            await self._sandbox.kill()
            self._sandbox = None

    def _on_empty(self) -> None:
        self._daemons.record_exit()
        if self._left_processes:
            self._left_processes = False
            self.context.suspect_failure("no process of the service is left")

"""The base class of resource types that start, stop and check a service through a script or agent.

Every call of the script runs in the same *sandbox*, a set of processes that are killed together. So `start` can leave a
daemon running, later calls can find the daemon, and no process outlives the resource.
"""

from __future__ import annotations

import contextlib
import os
from typing import ClassVar, Final, override

from quorate.files.executed_files import INTERPRETER_PATTERN, WRAPPER_PROGRAMS
from quorate.files.listening import process_ids
from quorate.files.processes import Process, is_managed, read_process
from quorate.model.text.formatting import printable_text
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import CannotStart, Sandbox
from quorate.sdk.resource_type import ResourceFailed, ResourceType

AS_SYSTEMD_SERVICE: Final = {"INVOCATION_ID": "0" * 31 + "1"}
"""Tells a command that systemd has started it already. Otherwise `postfix start` of Debian 13 calls systemctl."""
COMMON_UTILITY_NAMES: Final = ("busybox", "cat", "ip", "logger", "runuser", "sleep", "su", "sudo", "tail", "tee")
INITIAL_PROCESS_SCANS: Final = 3
"""How many health checks after a start record the service's processes. One is not enough, because a wrapper can exec
the real program after the start has returned."""
MAX_RESTART_OVERLAP_S: Final = 5.0
"""How long before a daemon exits a similar process may have started and still be taken for its restart."""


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
        """Kill all processes of the service, including any running script or agent."""
        self._left_processes = False
        if self._sandbox is not None:
            await self._sandbox.kill()
            self._sandbox = None

    def _on_empty(self) -> None:
        self._daemons.record_exit()
        if self._left_processes:
            self._left_processes = False
            self.context.suspect_failure("no process of the service is left")


# Detect that the daemon of a script or agent was restarted outside its sandbox. The script then reports
# the service as running, but lease expiry would not stop it. An empty sandbox alone proves nothing, because some
# services leave only a helper that exits later.
class DaemonTracker:
    """Detects that a resource's daemon was restarted outside its sandbox, where the cluster cannot kill it."""

    def __init__(self) -> None:
        self.escaped_daemon = ""
        """The name and PID of a daemon that was restarted outside the sandbox, or ""."""
        self._known = set[tuple[tuple[int, str], tuple[str, ...]]]()
        self._scans = 0
        self._exited_s: float | None = None

    def record_exit(self) -> None:
        """Record the time at which the last process in the resource's sandbox exited."""
        if self._known and self._exited_s is None:
            self._exited_s = boot_time_s()

    async def check(self, sandbox: Sandbox) -> None:
        """Raise ResourceFailed if the daemon runs outside the sandbox. Call this after a successful status check."""
        if self._exited_s is not None or (sandbox.running and self._scans < INITIAL_PROCESS_SCANS):
            await in_thread(self._scan, sandbox)
        if self.escaped_daemon:
            raise ResourceFailed(f"somebody has restarted it outside the cluster, as {self.escaped_daemon}")

    def _scan(self, sandbox: Sandbox) -> None:
        exited_s, self._exited_s = self._exited_s, None
        inside = (read_process(pid) for pid in process_ids() if sandbox.contains(pid))
        own = {(kind, _command(one)) for one in inside if one is not None and (kind := _kind(one)) is not None}
        self._known, self._scans = self._known | own, self._scans + 1
        if exited_s is None:
            return
        since = (exited_s - MAX_RESTART_OVERLAP_S) * os.sysconf("SC_CLK_TCK")
        gone = self._known - own
        for one in filter(None, map(read_process, process_ids())):
            kind = _kind(one) if one.start_ticks >= since and not one.is_dying else None
            is_alike = any(kind == known and _command(one) == command for known, command in gone)
            if is_alike and is_managed(one, os.getppid()) is False:
                self.escaped_daemon = printable_text(f"{one.name} (process {one.pid})")
                break
        self._known = own if sandbox.running else set()


def _kind(process: Process) -> tuple[int, str] | None:
    with contextlib.suppress(OSError):
        return process.user, process.executable()
    return None


def _command(process: Process) -> tuple[str, ...]:
    """Return the command line of a process that runs a generic executable such as sh or python; otherwise ().

    A specific executable identifies a daemon by itself, and its arguments may change on a restart.
    """
    with contextlib.suppress(OSError):
        if INTERPRETER_PATTERN.fullmatch(name := process.executable()) or name in {
            *WRAPPER_PROGRAMS,
            *COMMON_UTILITY_NAMES,
        }:
            program, *arguments = process.arguments()
            return program.rpartition("/")[2].strip(), *filter(None, arguments)
    return ()

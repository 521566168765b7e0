"""A sandbox that keeps one resource's processes in a cgroup, without a PID namespace.

The processes use the machine's PIDs, so PID files are valid, and resource agents can see processes outside the sandbox.

A cgroup outlives its creator. So a helper, `guard_process`, kills the cgroup's processes if the process that manages
the resource dies. If Quorate's main process on the node dies, systemd kills them.
"""

# ruff: noqa: D102 - methods that override another one are documented at the original method
# The decorator `override` belongs to the SDK, which adapters do not import.
# mypy: disable-error-code=explicit-override

from __future__ import annotations

import asyncio
import contextlib
import os
import select
import time
import uuid
from dataclasses import replace
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.adapters.process.helper_client import PROCESS_EXIT_TIMEOUT_S, ForkServerClient
from quorate.adapters.process.requests import AdoptSandbox, OpenSandbox, StartProgram
from quorate.adapters.process.sandbox import KILL_TARGET_ALL, LaunchFailed, Sandbox, open_sandbox
from quorate.files.cgroups import (
    RESOURCE_CGROUP_PREFIX,
    cgroup_directory_of,
    cgroup_pids,
    destroy_cgroup,
    kill_cgroup_processes,
)

MIN_EXIT_POLL_INTERVAL_S: Final = 0.001
MAX_EXIT_POLL_INTERVAL_S: Final = 0.1


class CgroupSandbox(Sandbox):
    """A sandbox that is a cgroup instead of a PID namespace. `pid` is the PID of its cleanup helper process."""

    def __init__(self, helper: ForkServerClient, pid: int, guard_input: int, directory: Path) -> None:
        self._events = os.open(directory / "cgroup.events", os.O_RDONLY | os.O_CLOEXEC)
        status, status_end = os.pipe()  # the parent of each program writes its exit status here
        super().__init__(helper, pid, status_end, status)
        self.directory = directory
        """The sandbox's cgroup directory."""
        self._guard_input = guard_input
        self._pause_s = MIN_EXIT_POLL_INTERVAL_S
        # cgroup.events signals changes with EPOLLPRI, which asyncio cannot wait for.
        self._changes = select.epoll()
        self._changes.register(self._events, select.EPOLLPRI)
        asyncio.get_running_loop().add_reader(self._changes.fileno(), self._changed)

    @property
    def is_empty(self) -> bool:
        return not self._starting and not self._programs and not cgroup_pids(self.directory)

    def contains(self, pid: int) -> bool:
        return cgroup_directory_of(pid) == self.directory

    def pids(self) -> set[int]:
        return set(cgroup_pids(self.directory))

    def adopt(self) -> None:
        self._helper.send(AdoptSandbox(self.pid, str(self.directory)), (os.dup(self._handle),))

    async def start(self, program: StartProgram, output: int) -> tuple[int, asyncio.Future[int | None]]:
        if program.groups:  # the program would leave the sandbox's cgroup
            raise LaunchFailed("a program that sees the processes of the machine cannot have limits")
        return await super().start(replace(program, groups=[str(self.directory / "cgroup.procs")]), output)

    def send_signals(self, target: int, *signals: int) -> None:
        for pid, handle in self._handles().items():
            with contextlib.suppress(ProcessLookupError):
                if target in {KILL_TARGET_ALL, pid, -os.getpgid(pid)}:
                    for number in signals:
                        _compat.pidfd_send_signal(handle, number)  # noqa: TID251 - in its cgroup
            os.close(handle)

    def _handles(self) -> dict[int, int]:
        """Return a pidfd for each process of the sandbox. Safe against PID reuse."""
        handles: dict[int, int] = {}
        for pid in set(cgroup_pids(self.directory)):
            with contextlib.suppress(OSError):
                handles[pid] = _compat.pidfd_open(pid)
        for pid in handles.keys() - cgroup_pids(self.directory):
            os.close(handles.pop(pid))
        return handles

    def kill(self) -> None:
        if self.running:
            kill_cgroup_processes(self.directory)
            super().kill()

    def _changed(self) -> None:
        try:
            os.pread(self._events, 100, 0)
        except OSError:  # the sentinel has removed the cgroup
            asyncio.get_running_loop().remove_reader(self._changes.fileno())
            self.kill()
        self._report_if_empty()

    def _read_status(self, line: str) -> None:
        super()._read_status(line)
        self._report_if_empty()

    def _end(self) -> None:
        loop = asyncio.get_running_loop()
        if not self.running:
            return
        loop.remove_reader(self._handle)
        if not destroy_cgroup(self.directory):
            loop.call_later(self._pause_s, self._end)
            self._pause_s = min(2 * self._pause_s, MAX_EXIT_POLL_INTERVAL_S)
            return
        loop.remove_reader(self._changes.fileno())
        self._changes.close()
        os.close(self._events)
        os.close(self._guard_input)
        super()._end()

    def close(self) -> None:
        deadline_s = time.monotonic() + PROCESS_EXIT_TIMEOUT_S
        while self.running and not destroy_cgroup(self.directory) and time.monotonic() < deadline_s:
            time.sleep(MIN_EXIT_POLL_INTERVAL_S)
        super().close()


async def open_machine_sandbox(helper: ForkServerClient, parent: Path) -> CgroupSandbox:
    """Create a sandbox in a new cgroup below `parent`, without a PID namespace. May raise LaunchFailed."""
    directory = parent / f"{RESOURCE_CGROUP_PREFIX}{uuid.uuid4().hex[:12]}"

    def create(helper: ForkServerClient, pid: int, guard_input: int, guard_output: int) -> CgroupSandbox:
        os.close(guard_output)
        try:
            directory.mkdir()  # only now, because the guard removes it if the host dies
            return CgroupSandbox(helper, pid, guard_input, directory)
        except OSError as problem:
            os.close(guard_input)
            os.waitpid(pid, 0)
            raise LaunchFailed(f"the cgroup {directory} cannot be created: {problem}") from problem

    return await open_sandbox(helper, OpenSandbox(str(directory)), create)

"""A sandbox: a PID namespace for the processes of one resource, which are killed as a unit.

The sandbox's init process (`init_process`) reports process exits. The fork server (`helper`) starts and signals the
programs.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from quorate import _compat
from quorate.adapters.process.helper_client import ForkServerClient, wait_for_exit
from quorate.adapters.process.init_process import READY_MESSAGE, SANDBOX_EMPTY_MESSAGE
from quorate.adapters.process.pipes import LineBuffer, PipeReader, read_until
from quorate.adapters.process.proc import list_descendants, start_time_ticks
from quorate.adapters.process.requests import AdoptSandbox, OpenSandbox, SendSignals, StartProgram
from quorate.runtime.tasks import start_task

KILL_TARGET_ALL: Final = -1
"""The kill(2) target for every process of a sandbox except init."""


class LaunchFailed(Exception):
    """Raised if a program cannot be started. The message names the failed step and the reason."""


class Sandbox:
    """A PID namespace that holds the processes of one resource. Create it with `open_sandbox`."""

    def __init__(self, helper: ForkServerClient, pid: int, wake: int, status: int) -> None:
        self.pid = pid
        """PID of the init process."""
        self.start_time_ticks = start_time_ticks(pid)
        self.on_empty: Callable[[], None] = lambda: None
        """Called when all programs and their descendants have exited."""
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Done when all processes of the sandbox have exited."""
        self._helper = helper
        self._wake = wake
        self._handle = _compat.pidfd_open(pid)
        self._status = PipeReader(status, LineBuffer(self._read_status).feed)
        self._starting = 0
        self._programs: dict[int, asyncio.Future[int | None]] = {}
        self._unknown: dict[int, int] = {}
        """Exit codes that arrived while programs were starting, and may belong to one of them."""
        self._no_process = self._reported_empty = True
        asyncio.get_running_loop().add_reader(self._handle, self._end)

    @property
    def running(self) -> bool:
        """True until the init process has exited."""
        return not self.ended.done()

    @property
    def is_empty(self) -> bool:
        """True if the sandbox's init is its only process, and no program is starting."""
        # Init's last report may predate a program that was just started.
        return self._no_process and not self._starting and not self._programs

    def contains(self, pid: int) -> bool:
        """Return True if the process `pid`, as numbered outside the sandbox, runs in this sandbox."""
        try:
            return os.path.samefile(f"/proc/{pid}/ns/pid", f"/proc/{self.pid}/ns/pid")  # noqa: PTH121 - Path is slow
        except OSError:
            return False

    def pids(self) -> set[int]:
        """Return the PIDs of the programs and their descendants, as numbered outside the sandbox. Thread-safe."""
        return list_descendants({self.pid})

    def adopt(self) -> None:
        """Register this sandbox with the fork server. Call this again after the fork server restarts."""
        self._helper.send(AdoptSandbox(self.pid), (os.dup(self._handle),))

    async def start(self, program: StartProgram, output: int) -> tuple[int, asyncio.Future[int | None]]:
        """Start a program, and return its PID in the sandbox and a future for its exit code. May raise LaunchFailed.

        The exit code is negative if a signal killed the program, and None if the whole sandbox was killed.
        """
        # On cancellation the program may already be running. So finish the start, then kill it.
        starting = start_task(self._start(program, output), "start of a program", raises=Exception)
        try:
            return await asyncio.shield(starting)
        except asyncio.CancelledError:
            starting.add_done_callback(self._give_up)
            raise

    def _give_up(self, starting: asyncio.Future[tuple[int, asyncio.Future[int | None]]]) -> None:
        if not starting.cancelled() and starting.exception() is None:
            self.send_signals(-starting.result()[0], signal.SIGKILL)

    async def _start(self, program: StartProgram, output: int) -> tuple[int, asyncio.Future[int | None]]:
        self._starting += 1
        request, output = replace(program, sandbox=self.pid), os.dup(output)
        try:
            reply = b""
            while not reply:  # the helper exited before it started the program
                if not self.running:
                    raise LaunchFailed("the program was killed before it had started")
                report, report_end = os.pipe()
                try:
                    self._helper.send(request, (os.dup(self._wake), report_end, os.dup(output)))
                    reply = await read_until(report, b"")
                finally:
                    os.close(report)
            pid, _, refusal = reply.decode(errors="replace").partition("\n")
            if refusal:
                raise LaunchFailed(" ".join(refusal.splitlines()))
            ended: asyncio.Future[int | None] = asyncio.get_running_loop().create_future()
            if int(pid) in self._unknown:
                ended.set_result(self._unknown.pop(int(pid)))
            elif self.running:
                self._programs[int(pid)] = ended
                self._no_process = self._reported_empty = False
            else:
                ended.set_result(None)
            return int(pid), ended
        finally:
            os.close(output)
            self._starting -= 1
            if not self._starting:
                self._unknown.clear()
            self._report_if_empty()

    def send_signals(self, target: int, *signals: int) -> None:
        """Send signals to processes in the sandbox. `target` is as in kill(2), using the sandbox's own PIDs."""
        if self.running:
            self._helper.send(SendSignals(self.pid, target, list(signals)), ())

    async def stop(self, grace_s: float) -> None:
        """Send SIGTERM to all processes. Kill the sandbox when they have exited, or after `grace_s`."""
        self.on_empty = self.kill
        if self.is_empty:
            self.kill()
        self.send_signals(KILL_TARGET_ALL, signal.SIGTERM, signal.SIGCONT)
        await asyncio.wait({self.ended}, timeout=grace_s)
        self.kill()
        await asyncio.shield(self.ended)

    def kill(self) -> None:
        """Kill all processes of the sandbox."""
        if self.running:
            with contextlib.suppress(ProcessLookupError):
                _compat.pidfd_send_signal(self._handle, signal.SIGKILL)  # noqa: TID251 - a sandbox

    def _read_status(self, line: str) -> None:
        if line == SANDBOX_EMPTY_MESSAGE:
            self._no_process = True
            self._report_if_empty()
            return
        self._no_process = self._reported_empty = False
        pid, status = map(int, line.split())
        exit_code = os.waitstatus_to_exitcode(status)
        program = self._programs.pop(pid, None)
        if program is not None:
            program.set_result(exit_code)
        elif self._starting:
            self._unknown[pid] = exit_code

    def _report_if_empty(self) -> None:
        if self.is_empty and not self._reported_empty:
            self._reported_empty = True
            self.on_empty()

    def _end(self) -> None:
        asyncio.get_running_loop().remove_reader(self._handle)
        self._status.close()
        with contextlib.suppress(ChildProcessError):
            os.waitid(_compat.P_PIDFD, self._handle, os.WEXITED | os.WNOHANG)
        os.close(self._handle)
        os.close(self._wake)
        for program in self._programs.values():
            program.set_result(None)
        self._programs.clear()
        self.ended.set_result(None)
        if not self._reported_empty:
            self._reported_empty = True
            self.on_empty()

    def close(self) -> None:
        """Kill all processes of the sandbox, and block briefly until they have exited."""
        if self.running:
            self.kill()
            wait_for_exit(self._handle)
            self._end()


async def open_sandbox[SandboxT: Sandbox](
    helper: ForkServerClient, request: OpenSandbox, factory: Callable[[ForkServerClient, int, int, int], SandboxT]
) -> SandboxT:
    """Create a sandbox and its init process. `factory` is the sandbox class or factory. May raise LaunchFailed."""
    # On cancellation the init process may already exist. So finish the start, then kill it.
    opening = start_task(_open(helper, request, factory), "new sandbox", raises=Exception)
    try:
        return await asyncio.shield(opening)
    except asyncio.CancelledError:
        opening.add_done_callback(lambda done: None if done.cancelled() or done.exception() else done.result().kill())
        raise


async def _open[SandboxT: Sandbox](
    helper: ForkServerClient, request: OpenSandbox, factory: Callable[[ForkServerClient, int, int, int], SandboxT]
) -> SandboxT:
    while True:
        wake_end, wake = os.pipe()
        status, status_end = os.pipe()
        helper.send(request, (wake_end, status_end))
        reply = (await read_until(status, f"{READY_MESSAGE}\n".encode())).decode(errors="replace")
        pid, _, result = reply.partition("\n")
        if result == f"{READY_MESSAGE}\n":
            return factory(helper, int(pid), wake, status)
        os.close(wake)
        os.close(status)
        if int(pid or 0):
            with contextlib.suppress(ChildProcessError):
                os.waitpid(int(pid), 0)  # noqa: ASYNC222 - it has already closed its output, and ends at once
        if reply:  # otherwise the helper has exited, and the next one gets the request
            raise LaunchFailed(" ".join(result.splitlines()) or "the init process of the sandbox has exited")

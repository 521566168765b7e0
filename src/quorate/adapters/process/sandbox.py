"""A sandbox: the processes of one resource, which all end together.

See `first_process` for how a sandbox contains its processes. The resource host uses this module. It learns from the
first process which programs have ended, and it starts and signals programs through the process helper.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from collections.abc import Callable
from dataclasses import replace
from typing import Final, TypeVar

from quorate.adapters.process.first_process import EMPTY, READY
from quorate.adapters.process.pipes import Lines, PipeReader, read_until
from quorate.adapters.process.proc import start_time_ticks
from quorate.adapters.process.process_helper import Helper, ends_soon
from quorate.adapters.process.requests import AdoptSandbox, OpenSandbox, SendSignals, StartProgram
from quorate.runtime.tasks import start_task

ALL_PROCESSES: Final = -1
"""The target of a signal for every process of a sandbox except its first process (kill(2))."""


class LaunchFailed(Exception):
    """Raised if a program cannot be started as described. The text names the step that failed, and the reason."""


class Sandbox:
    """A running sandbox. `open_sandbox` makes it."""

    def __init__(self, helper: Helper, pid: int, wake: int, status: int) -> None:
        self.pid = pid
        """The id of the first process."""
        self.start_time_ticks = start_time_ticks(pid)
        self.on_empty: Callable[[], None] = lambda: None
        """Called when the last program of the sandbox, and all processes that it has started, have ended."""
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Done when all processes of the sandbox have ended."""
        self._helper = helper
        self._wake = wake
        self._handle = os.pidfd_open(pid)
        self._status = PipeReader(status, Lines(self._read_status).feed)
        self._starting = 0
        self._programs: dict[int, asyncio.Future[int | None]] = {}
        """The results of the programs that have not ended, by their pid in the sandbox."""
        self._unknown: dict[int, int] = {}
        """The exit statuses of processes that ended while programs are being started. One may belong to them."""
        self._no_process = self._reported_empty = True
        asyncio.get_running_loop().add_reader(self._handle, self._end)

    @property
    def running(self) -> bool:
        """True if the first process has not ended."""
        return not self.ended.done()

    @property
    def is_empty(self) -> bool:
        """True if no process is left except the first one, and no program is being started."""
        # A program that was just started may be missing in the last report of the first process.
        return self._no_process and not self._starting and not self._programs

    def contains(self, pid: int) -> bool:
        """Return True if a process of the machine runs in this sandbox."""
        try:
            return os.path.samefile(f"/proc/{pid}/ns/pid", f"/proc/{self.pid}/ns/pid")  # noqa: PTH121 - Path is slow
        except OSError:
            return False

    def adopt(self) -> None:
        """Tell the helper about this sandbox. A helper that was started again must be told again."""
        self._helper.send(AdoptSandbox(self.pid), (os.dup(self._handle),))

    async def start(self, program: StartProgram, output: int) -> tuple[int, asyncio.Future[int | None]]:
        """Start a program, and return when it is executed. Raises LaunchFailed.

        Return the pid of the program in the sandbox, and its future exit code. The exit code is negative if a signal
        has killed the program, and None if the program ended with the whole sandbox.
        """
        # The program may already run when the caller gives up, so the start goes on, and the program is killed then.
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
            said = b""
            while not said:  # the helper ended before it had started the program
                if not self.running:
                    raise LaunchFailed("the program was killed before it had started")
                report, report_end = os.pipe()
                try:
                    self._helper.send(request, (os.dup(self._wake), report_end, os.dup(output)))
                    said = await read_until(report, b"")
                finally:
                    os.close(report)
            pid, _, refusal = said.decode(errors="replace").partition("\n")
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
        """Send signals to processes of the sandbox. `target` is the first argument of kill(2) there."""
        if self.running:
            self._helper.send(SendSignals(self.pid, target, list(signals)), ())

    async def stop(self, grace_s: float) -> None:
        """Send SIGTERM to all processes of the sandbox. Kill the sandbox when they have ended, or after `grace_s`."""
        self.on_empty = self.kill
        if self.is_empty:
            self.kill()
        self.send_signals(ALL_PROCESSES, signal.SIGTERM, signal.SIGCONT)
        await asyncio.wait({self.ended}, timeout=grace_s)
        self.kill()
        await asyncio.shield(self.ended)

    def kill(self) -> None:
        """Kill all processes of the sandbox."""
        if self.running:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(self._handle, signal.SIGKILL)  # noqa: TID251 - a sandbox

    def _read_status(self, line: str) -> None:
        if line == EMPTY:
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
            os.waitid(os.P_PIDFD, self._handle, os.WEXITED | os.WNOHANG)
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
        """Kill all processes of the sandbox, and wait a moment for their end without the event loop."""
        if self.running:
            self.kill()
            ends_soon(self._handle)
            self._end()


S = TypeVar("S", bound=Sandbox)


async def open_sandbox(helper: Helper, request: OpenSandbox, make: Callable[[Helper, int, int, int], S]) -> S:
    """Make the first process of a new sandbox. `make` is the class of the sandbox. Raises LaunchFailed."""
    # The first process may exist when the caller gives up. So the start goes on, and then the process is killed.
    opening = start_task(_open(helper, request, make), "new sandbox", raises=Exception)
    try:
        return await asyncio.shield(opening)
    except asyncio.CancelledError:
        opening.add_done_callback(lambda done: None if done.cancelled() or done.exception() else done.result().kill())
        raise


async def _open(helper: Helper, request: OpenSandbox, make: Callable[[Helper, int, int, int], S]) -> S:
    while True:
        wake_end, wake = os.pipe()
        status, status_end = os.pipe()
        helper.send(request, (wake_end, status_end))
        said = (await read_until(status, f"{READY}\n".encode())).decode(errors="replace")
        pid, _, result = said.partition("\n")
        if result == f"{READY}\n":
            return make(helper, int(pid), wake, status)
        os.close(wake)
        os.close(status)
        if int(pid or 0):
            with contextlib.suppress(ChildProcessError):
                os.waitpid(int(pid), 0)  # noqa: ASYNC222 - it has already closed its output, and ends at once
        if said:  # otherwise the helper has ended, and the next one gets the request
            raise LaunchFailed(" ".join(result.splitlines()) or "the init process of the sandbox has exited")

"""Run subprocesses, always with a timeout and an output limit.

asyncio is imported lazily, so that `quorate node run` can start a program without loading it.
"""

from __future__ import annotations

import contextlib
import errno
import os
import pwd
import select
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import IO, TYPE_CHECKING, Final, Literal

from quorate import _compat
from quorate.runtime.clock import boot_time_s
from quorate.runtime.process_setup import tool_environment, wrapper_argv

if TYPE_CHECKING:
    from asyncio.subprocess import Process

DEFAULT_MAX_OUTPUT_BYTES: Final = 1_000_000
EXIT_WAIT_AFTER_KILL_S: Final = 1.0
"""Seconds to wait for a killed process, which cannot die while in uninterruptible disk sleep."""
_POLL_INTERVAL_S: Final = 0.1
_ERRORS: Final = {"apart": subprocess.PIPE, "in output": subprocess.STDOUT, "dropped": subprocess.DEVNULL}


@dataclass(frozen=True)
class ProgramResult:
    """The result of a subprocess. `status` is `Popen.returncode`, or None if a time or output limit was hit."""

    status: int | None
    output: bytes
    errors: bytes
    summary: str
    """A human-readable summary, such as "exited with status 1" or "did not exit within 5 s"."""


@dataclass(frozen=True)
class ChildProgram:
    """A command to run in a new session. Its process group is killed when the run ends or is cancelled."""

    argv: Sequence[str]
    _: KW_ONLY
    timeout_s: float
    max_bytes: int = DEFAULT_MAX_OUTPUT_BYTES
    """Maximum size of stdout and of stderr. The program is killed if it prints more."""
    keep_tail: bool = False
    """If set, keep the last `max_bytes` of excess output instead of killing the program."""
    input: bytes = b""
    errors: Literal["apart", "in output", "dropped"] = "apart"
    environment: Mapping[str, str] = field(default_factory=tool_environment)
    is_urgent: bool = False
    """Keep the daemon's priority and cgroup, because a failover may be waiting for this program."""
    directory: str | None = None
    user: pwd.struct_passwd | None = None
    """Run as this user, with its primary group only. Without root, the user does not change."""
    login_group: str = ""
    """Run with this primary group, and with all groups of `user`, as a service does."""
    descriptors: tuple[int, ...] = ()
    linger_s: float = _POLL_INTERVAL_S
    """Seconds that children may keep the output open after the program has exited."""
    leaves_children: bool = False
    """Do not kill the children after a normal exit. They may be daemons, like those that `mount` starts."""
    must_reap: bool = False
    """Wait indefinitely for a killed program, because it is unsafe to continue before it is gone."""

    async def run(self) -> ProgramResult:
        """Run the program until it exits, times out or prints too much. Raises OSError if it cannot start."""
        import asyncio

        loop, ready = asyncio.get_running_loop(), asyncio.Event()

        async def follow(steps: Iterator[float]) -> None:
            for wait_s in steps:
                ready.clear()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(wait_s):
                        await ready.wait()

        with contextlib.ExitStack() as owned:
            run = _Run(self, owned)
            loop.add_reader(run.events, ready.set)
            owned.callback(loop.remove_reader, run.events)
            try:
                await follow(run.run_steps())
            finally:
                await follow(run.kill_steps())
        return run.result()

    def run_blocking(self) -> ProgramResult:
        """Like `run`, but blocking. Raises ThreadCancelled if the task that awaits this thread is cancelled."""
        threads = sys.modules.get("quorate.runtime.threads")  # it loads asyncio; without it, no work is abandoned
        with contextlib.ExitStack() as owned:
            run = _Run(self, owned)
            try:
                for wait_s in run.run_steps():
                    run.events.poll(min(wait_s, _POLL_INTERVAL_S))
                    if threads is not None:
                        threads.raise_if_cancelled()
            finally:
                for wait_s in run.kill_steps():
                    run.events.poll(wait_s)
        return run.result()


def _check_executable(name: str, environment: Mapping[str, str]) -> None:
    """Raise OSError if a program is not executable. Popen cannot detect this if a wrapper such as `nice` runs it."""
    if shutil.which(name, path=environment.get("PATH", os.defpath)) is None:
        number = errno.EACCES if "/" in name and os.access(name, os.F_OK) else errno.ENOENT
        raise OSError(number, os.strerror(number), name)


class _Run:
    """A running subprocess. The `*_steps` generators yield how long the caller should wait on the epoll `events`."""

    def __init__(self, program: ChildProgram, owned: contextlib.ExitStack) -> None:
        self._program, self._limit = program, ""
        self.events = owned.enter_context(select.epoll())
        if prefix := wrapper_argv(program.user, is_urgent=program.is_urgent, login_group=program.login_group):
            _check_executable(program.argv[0], program.environment)
        self._process = process = subprocess.Popen(
            (*prefix, *program.argv), env=program.environment, cwd=program.directory, pass_fds=program.descriptors,
            stdin=subprocess.PIPE if program.input else subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=_ERRORS[program.errors], bufsize=0,
            start_new_session=True,
        )  # fmt: skip
        owned.callback(self._kill_and_reap)
        self._output, self._errors = bytearray(), bytearray()
        self._pipes = {
            pipe.fileno(): owned.enter_context(pipe) for pipe in (process.stdin, process.stdout, process.stderr) if pipe
        }
        for number, pipe in self._pipes.items():
            os.set_blocking(number, False)
            self.events.register(number, select.EPOLLOUT if pipe is process.stdin else select.EPOLLIN)
        self._handle = _compat.pidfd_open(process.pid)
        owned.callback(os.close, self._handle)
        self.events.register(self._handle, select.EPOLLIN)

    def run_steps(self) -> Iterator[float]:
        program, has_ended = self._program, False
        deadline_s, unsent = boot_time_s() + program.timeout_s, program.input
        while True:
            is_late = boot_time_s() >= deadline_s  # what the program has done until now still counts
            for number, _ in self.events.poll(0):
                if number == self._handle:
                    has_ended, deadline_s = True, min(deadline_s, boot_time_s() + program.linger_s)
                    self.events.unregister(number)
                elif self._pipes[number] is self._process.stdin:
                    try:
                        unsent = unsent[os.write(number, unsent) :]
                    except BrokenPipeError:
                        unsent = b""
                    if not unsent:
                        self._close(number)
                else:
                    self._read(number)
            if is_late and not has_ended:
                self._limit = f"did not exit within {program.timeout_s:g} s"
            if is_late or self._limit or (has_ended and not self._pipes):
                break
            yield max(0.0, deadline_s - boot_time_s())
        if has_ended and program.leaves_children:
            self._process.wait()

    def _read(self, number: int) -> None:
        kept = self._output if self._pipes[number] is self._process.stdout else self._errors
        kept += (part := os.read(number, 1 << 16))
        if not part:
            self._close(number)
        elif self._program.keep_tail:
            del kept[: -self._program.max_bytes]
        elif len(kept) > self._program.max_bytes:
            self._limit = f"printed more than {self._program.max_bytes} bytes"

    def _close(self, number: int) -> None:
        self.events.unregister(number)
        self._pipes.pop(number).close()

    def kill_steps(self) -> Iterator[float]:
        self._kill()
        for number in list(self._pipes):
            self._close(number)
        deadline_s = boot_time_s() + EXIT_WAIT_AFTER_KILL_S
        while self._process.poll() is None and (self._program.must_reap or boot_time_s() < deadline_s):
            yield _POLL_INTERVAL_S

    def _kill(self) -> None:
        if self._process.returncode is None:  # the process group ID cannot be reused until the process is reaped
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(self._process.pid, signal.SIGKILL)

    def _kill_and_reap(self) -> None:
        self._kill()
        if self._process.poll() is None:
            threading.Thread(target=self._process.wait, daemon=True).start()

    def result(self) -> ProgramResult:
        status = None if self._limit else self._process.returncode
        return ProgramResult(
            status, bytes(self._output), bytes(self._errors), self._limit or f"exited with status {status}"
        )


async def start_child_program(
    argv: Sequence[str],
    environment: Mapping[str, str],
    *,
    output: IO[bytes] | None = None,
    descriptors: tuple[int, ...] = (),
    line_bytes: int = 0,
) -> Process:
    """Start a long-running subprocess that is killed if this process exits. May raise OSError.

    By default, the child writes to `output`, or inherits stdout and stderr. With `line_bytes`, its standard streams are
    pipes instead, with that maximum line length. Stop the child with `stop_child_program`.
    """
    import asyncio

    streams = subprocess.PIPE if line_bytes else output
    return await asyncio.create_subprocess_exec(
        "setpriv", "--pdeathsig", "KILL", "--", *argv, env=environment,
        stdin=subprocess.PIPE if line_bytes else subprocess.DEVNULL, stdout=streams, stderr=streams,
        pass_fds=descriptors, limit=line_bytes or 1, start_new_session=line_bytes > 0,
    )  # fmt: skip


async def stop_child_program(process: Process, timeout_s: float) -> None:
    """Stop a subprocess with SIGTERM, then with SIGKILL after `timeout_s` or on cancellation."""
    import asyncio

    try:
        with contextlib.suppress(ProcessLookupError, TimeoutError):
            if timeout_s > 0:
                process.terminate()
                async with asyncio.timeout(timeout_s):
                    await process.wait()
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(EXIT_WAIT_AFTER_KILL_S):
            await process.wait()

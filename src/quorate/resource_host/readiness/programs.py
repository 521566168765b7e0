"""Run the short programs of readiness checks: as the resource's user, with a timeout, and never beyond this process."""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
import signal
from collections.abc import Callable
from typing import Final, override

from quorate.adapters.process.proc import list_descendants
from quorate.files.path_permissions import UNSAFE_PROGRAM_HINT, writable_code_problem
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.process_setup import minimal_environment, resource_environment
from quorate.sdk.facilities import (
    CallEnd,
    CannotStart,
    HeldProcess,
    HoldRefused,
    Processes,
    Program,
    ProgramEnd,
    RunningProgram,
    Sandbox,
)

MAX_OUTPUT_BYTES: Final = 256 << 10


async def run_program(program: Program, timeout_s: float, group: str = "") -> CallEnd:
    """Run a program to its end, with `group` as its primary group if one is given. May raise CannotStart."""
    user = program.user or "0"
    try:
        account = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
    except KeyError:
        if not user.isdecimal():
            raise CannotStart(f"this node has no user {user}") from None
        # systemd accepts a UID without an account.
        account = pwd.struct_passwd((user, "", int(user), int(user), "", "/", "/bin/sh"))
    environment = minimal_environment(account) | resource_environment() | dict(program.environment)
    if (path := shutil.which(program.arguments[0], path=environment["PATH"])) is None:
        raise CannotStart(f"{program.arguments[0]} is not installed, or is not executable")
    argv = (path, *program.arguments[1:])
    if account.pw_uid == 0 and (reason := writable_code_problem(argv)):
        raise CannotStart(f"it must not run as root, because {reason}; {UNSAFE_PROGRAM_HINT}")
    # If this process is killed, `timeout` gets SIGTERM and passes it on to its process group. SIGKILL follows.
    guard = ("setpriv", "--pdeathsig", "TERM", "--", "timeout", "--kill-after=1", str(timeout_s + 1))
    child = ChildProgram(
        (*guard, *argv),
        user=account,
        login_group="" if account.pw_name.isdecimal() else group or str(account.pw_gid),
        timeout_s=timeout_s,
        max_bytes=MAX_OUTPUT_BYTES,
        keep_tail=True,
        errors="in output",
        environment=environment,
        directory="/",
    )
    try:
        result = await child.run()
    except OSError as problem:
        raise CannotStart(f"{path} cannot start: {problem.strerror}") from problem
    exit_code = result.status if result.status is None or result.status >= 0 else 128 - result.status
    return CallEnd(exit_code=exit_code, output=result.output.decode(errors="replace"))


def kill_leftovers() -> None:
    """Kill the processes that have left the process group of their program. This process must be their subreaper."""
    for pid in list_descendants({os.getpid()}):
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGKILL)  # noqa: TID251 - a descendant, whose id stays taken until it is reaped


class OneShotProcesses(Processes, Sandbox):
    """`context.processes` in a readiness check. A type can call programs, but none of their processes stays."""

    @override
    async def open_sandbox(self, on_empty: Callable[[], None], *, sees_machine: bool = False) -> Sandbox:
        return self

    @override
    async def call(self, program: Program, *, limit_ms: int) -> CallEnd:
        return await run_program(program, limit_ms / 1000)

    @override
    async def hold(self, pid: int, on_end: Callable[[], None]) -> HeldProcess:
        raise HoldRefused("a readiness check must not keep a process")

    @override
    async def start(self, program: Program, on_end: Callable[[ProgramEnd], None]) -> RunningProgram:
        raise HoldRefused("a readiness check must not keep a process")

    @property
    @override
    def running(self) -> bool:
        return False

    @override
    def contains(self, pid: int) -> bool:
        return False

    @override
    async def stop(self, grace_ms: int) -> None:
        return

    @override
    async def kill(self) -> None:
        return

"""Start programs in a sandbox (normally a PID namespace), and signal the sandbox's processes.

These functions run outside the sandbox. A double fork makes each program a child of the sandbox's init process.

The kernel destroys a PID namespace only after all its processes are reaped. If a program's parent were outside the
sandbox and got suspended, the sandbox could not be destroyed.
"""

from __future__ import annotations

import contextlib
import errno
import gc
import os
import resource
import shutil
import signal
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process import subreaper, syscalls
from quorate.adapters.process.account import Account
from quorate.adapters.process.proc import start_time_ticks
from quorate.adapters.process.requests import SendSignals, StartProgram
from quorate.files.executed_files import MAX_SHEBANG_BYTES
from quorate.files.path_permissions import UNSAFE_PROGRAM_HINT, writable_code_problem

PARENT_EXIT_POLL_S: Final = 0.0005
_CHANGED_SIGNALS: Final = (signal.SIGCHLD, signal.SIGINT, signal.SIGPIPE, signal.SIGXFSZ)
"""Signals that the helper or Python ignores. A program would inherit that disposition."""


@dataclass(frozen=True, slots=True)
class SandboxNamespaces:
    """The settings needed to fork a process into a sandbox's namespaces."""

    flags: int
    """The CLONE_NEW* flags of each sandbox."""
    own_pid_namespace: int
    """A descriptor of this process's own PID namespace."""

    def run_inside(
        self, init_process: int, action: Callable[[], object], report: Callable[[OSError], object] = lambda _: None
    ) -> None:
        """Fork a child that enters a sandbox, runs `action` and exits. May raise OSError.

        `init_process` is the pidfd of the sandbox's init process. The child calls `report` if it gets an OSError.
        """
        if self.flags & syscalls.CLONE_NEWUSER:
            # A user namespace cannot be left again, so an intermediate child enters it.
            if os.fork() == 0:
                _run_and_exit(lambda: self._act_in_child(init_process, action, report), report)
            return
        syscalls.enter_namespace(init_process, syscalls.CLONE_NEWPID)  # affects only future children
        try:
            if os.fork() == 0:
                _run_and_exit(lambda: self._enter_mounts(init_process, action), report)
        finally:
            syscalls.enter_namespace(self.own_pid_namespace, syscalls.CLONE_NEWPID)

    def _enter_mounts(self, init_process: int, action: Callable[[], object]) -> None:
        if self.flags & syscalls.CLONE_NEWNS:
            syscalls.enter_namespace(init_process, syscalls.CLONE_NEWNS)
        action()

    def _act_in_child(
        self, init_process: int, action: Callable[[], object], report: Callable[[OSError], object]
    ) -> None:
        syscalls.enter_namespace(init_process, self.flags)
        if os.fork() == 0:
            _run_and_exit(action, report)
        with contextlib.suppress(ChildProcessError):  # SIGCHLD is ignored, so this call only waits
            os.wait()


def _run_and_exit(action: Callable[[], object], report: Callable[[OSError], object]) -> NoReturn:
    gc.disable()  # avoid copy-on-write of memory shared with the helper
    try:
        action()
    except OSError as problem:
        report(problem)
    finally:
        os._exit(0)


def start_program(
    request: StartProgram, namespaces: SandboxNamespaces, init_process: int, wake: int, report: int, output: int
) -> None:
    """Start a program in the sandbox whose init process has the pidfd `init_process`. May raise OSError.

    The pipe `report` gets one line with the program's PID inside the sandbox, and is closed on exec. If the start
    fails, a second line names the failed step and the reason.
    """

    def fork_program() -> None:
        if os.fork() == 0:
            _exec_program(request, wake, report, output)

    namespaces.run_inside(
        init_process, fork_program, lambda problem: os.write(report, f"0\nsandbox: {problem}".encode())
    )


def start_program_in_cgroup(
    request: StartProgram, namespaces: SandboxNamespaces, guard: int, status: int, report: int, output: int
) -> None:
    """Start a program in a cgroup-based sandbox. `guard` is the pidfd of the process that watches the cgroup.

    The pipe `report` gets the program's PID and any start error. The pipe `status` gets the PID and exit status when
    the program exits. May raise OSError.
    """

    def fork_and_wait() -> None:
        if namespaces.flags & syscalls.CLONE_NEWNS:
            syscalls.enter_namespace(guard, syscalls.CLONE_NEWNS)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        pid = os.fork()
        if pid == 0:
            _exec_program(request, None, report, output)
        _close_all_but(status)
        with contextlib.suppress(OSError):  # the sandbox is gone, so nobody reads the status
            os.write(status, f"{pid} {os.waitpid(pid, 0)[1]}\n".encode())

    if os.fork() == 0:
        _run_and_exit(fork_and_wait, lambda problem: os.write(report, f"0\nsandbox: {problem}".encode()))


def start_program_below_subreaper(
    request: StartProgram, init_process: int, status: int, report: int, output: int
) -> None:
    """Start a program as the child of a new subreaper, in a sandbox without namespaces. May raise OSError.

    The pipe `report` gets the program's PID and any start error. The pipe `status` gets each child's exit status.
    """

    def fork_and_reap() -> None:
        os.setsid()
        syscalls.become_subreaper()
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.dup2(init_process, 0)
        os.dup2(status, 1)
        own = os.getpid()
        os.write(status, f"{subreaper.STARTED_MESSAGE_PREFIX} {own} {start_time_ticks(own)}\n".encode())
        if subreaper.has_sandbox_exited():
            raise OSError("it has ended")
        if os.fork() == 0:
            _exec_program(request, None, report, output, dies_with=own)
        subreaper.exec_subreaper()

    if os.fork() == 0:
        _run_and_exit(fork_and_reap, lambda problem: os.write(report, f"0\nsandbox: {problem}".encode()))


def _die_with(parent: int) -> None:
    if parent:
        syscalls.set_parent_death_signal(signal.SIGKILL)
        if os.getppid() != parent:
            raise OSError("it has ended")


def _close_all_but(*kept: int) -> None:
    first = 3
    for descriptor in (*sorted(kept), os.sysconf("SC_OPEN_MAX")):
        os.closerange(first, descriptor)
        first = descriptor + 1


def send_signals(request: SendSignals, namespaces: SandboxNamespaces, init_process: int) -> None:
    """Signal processes in the sandbox whose init process has the pidfd `init_process`. May raise OSError."""

    def kill() -> None:
        for number in request.signals:
            os.kill(request.target, number)  # noqa: TID251 - inside the sandbox

    namespaces.run_inside(init_process, kill)


def _exec_program(request: StartProgram, wake: int | None, report: int, output: int, dies_with: int = 0) -> NoReturn:
    """Set up this process and exec the program. On failure, write the failed step and error to the pipe `report`."""
    step = ""

    def do_step(name: str, action: Callable[[], object]) -> None:
        nonlocal step
        step = name
        action()

    try:
        os.setsid()
        os.write(report, f"{os.getpid()}\n".encode())
        for number in _CHANGED_SIGNALS:
            signal.signal(number, signal.SIG_DFL)
        devnull = os.open("/dev/null", os.O_RDONLY)
        os.dup2(devnull, 0)
        os.dup2(output, 1)
        os.dup2(output, 2)
        _close_all_but(report, *([] if wake is None else [wake]))  # these two are close-on-exec
        environment = dict(request.environment)
        # The sentinel and its children are exempt from the OOM killer. Programs must not inherit that.
        with contextlib.suppress(OSError):
            Path("/proc/self/oom_score_adj").write_text(str(request.oom_score_adj))
        for group in request.groups:
            do_step(f"cgroup {group}", lambda group=group: Path(group).write_text("0"))  # type: ignore[misc]
        if files := request.open_files:
            do_step(f"limit of {files} open files", lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (files, files)))
        if not request.has_network:
            do_step("network namespace", lambda: syscalls.unshare(syscalls.CLONE_NEWNET))
        if request.user:
            step = f"user {request.user}"
            account = Account.lookup(request.user)
            environment.setdefault("HOME", account.home)
            environment.setdefault("USER", account.name)
            if request.socket:
                with contextlib.suppress(OSError):  # most programs do not need the socket
                    os.chown(request.socket, account.uid, -1)
            account.become()
        if not request.allow_new_privileges:
            do_step("no new privileges", syscalls.set_no_new_privs)
        do_step("sandbox", lambda: _die_with(dies_with))
        os.umask(0o022)
        do_step(f"working directory {request.working_folder}", lambda: os.chdir(request.working_folder))
        _wake_init_process(wake)
        do_step(f"program {request.arguments[0]}", lambda: _execute(request.arguments, environment))
    except (OSError, KeyError) as problem:
        why = "this node has no such user" if isinstance(problem, KeyError) else problem
        os.write(report, f"{step}: {why}".encode(errors="replace")[:400])
        _wake_init_process(wake)
    finally:
        os._exit(127)


def _wake_init_process(wake: int | None) -> None:
    """Wait until the sandbox's init process is this process's parent, then notify init through the pipe `wake`."""
    if wake is None:
        return  # a machine sandbox has no init process
    while os.getppid() != 1:  # the parent is exiting; a busy wait would take the CPU that it needs for that
        time.sleep(PARENT_EXIT_POLL_S)
    os.write(wake, b"+")


def _execute(arguments: list[str], environment: dict[str, str]) -> NoReturn:
    name = arguments[0]
    program = name if "/" in name else shutil.which(name, path=environment.get("PATH"))
    if program is None:
        raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
    # Every program of every resource type passes this check, with its final user and working directory.
    command, search_path = (program, *arguments[1:]), environment.get("PATH", "")
    if os.geteuid() == 0 and (reason := writable_code_problem(command, str(Path.cwd()), search_path)):
        raise OSError(f"it must not run as root, because {reason}; {UNSAFE_PROGRAM_HINT}")
    try:
        os.execve(program, arguments, environment)  # noqa: S606 - a shell is what we do not want here
    except OSError as problem:
        if os.access(program, os.X_OK) and (reason := _interpreter_problem(program, problem)):
            raise OSError(reason) from problem
        raise OSError(problem.errno, problem.strerror) from problem  # the step names the program already


def _interpreter_problem(script: str, problem: OSError) -> str:
    """Return why exec could not run the #! interpreter of `script`, or "" if the cause is unknown."""
    with contextlib.suppress(OSError), Path(script).open("rb") as file:
        line = file.readline(MAX_SHEBANG_BYTES)
        if problem.errno == errno.ENOEXEC and not line.startswith(b"\x7fELF"):
            return "its first line does not name an interpreter, such as #!/bin/sh"
        if line.startswith(b"#!"):
            interpreter = os.fsdecode(line[2:].strip(b" \n").split(b" ")[0])
            missing = isinstance(problem, FileNotFoundError)
            return (
                f"its interpreter {interpreter!r} {'does not exist' if missing else 'cannot be executed by this user'}"
            )
    return ""

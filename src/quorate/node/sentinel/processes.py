"""Start, monitor, restart and stop the children of the sentinel, the node's supervisor process (design §2).

If the sentinel exits, the kernel kills its children (parent-death signal). Each child has its own log file. A child
that exits by itself is restarted: immediately the first time, then with exponential backoff.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import signal
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.adapters.process import syscalls
from quorate.adapters.process.proc import process_state
from quorate.files.log_rotation import MAX_LOG_BYTES, rotated_log_path
from quorate.node.hardening import log
from quorate.node.sentinel.node_cgroups import NodeCgroups, join_cgroup
from quorate.runtime import file_status
from quorate.runtime.process_setup import (
    TOOLS_CGROUP_ENV_VAR,
    daemon_environment,
    etcd_environment,
    quorate_environment,
    raise_priority,
    reset_priority,
)
from quorate.runtime.proxy import Proxy

_PR_SET_PDEATHSIG: Final = 1
_LIBC = ctypes.CDLL(None, use_errno=True)

STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)
DAEMON_PROCESS_NAME: Final = "service"
HOST_PROCESS_PREFIX: Final = "host-"
MIN_BACKOFF_S: Final = 0.05
MAX_BACKOFF_S: Final = 5.0
BACKOFF_RESET_AFTER_S: Final = 10.0

BLOCKED_START_POLL_INTERVAL_S: Final = 0.02
START_RETRY_INTERVAL_S: Final = 0.5
CHILD_HANG_TIMEOUT_S: Final = 10.0
"""Seconds after which a process is killed if it is stopped by SIGSTOP or ignores a request to exit.

A resource type's code can make its host ignore signals."""

DEFAULT_TIMER_SLACK_US: Final = 50
"""The timer slack of an ordinary process. Children of a real-time process would otherwise have none."""
ETCD_TIMER_SLACK_US: Final = 1000
"""The timer slack of etcd. Without it, a thread of a busy etcd wakes every 20 microseconds."""


def die_with_parent(parent: int) -> None:
    """Have the kernel kill this process when its parent exits. Call this after fork."""
    _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != parent:
        os._exit(1)


@dataclass(slots=True)
class ChildProcess:
    """One process that the sentinel runs or will start again."""

    name: str
    argv: tuple[str, ...]
    essential: bool = False
    """True if the node cannot work without this process. It gets CPU priority, and the OOM killer picks it late."""
    pid: int = 0
    pidfd: int = -1
    started_at: float = 0.0
    start_at: float | None = None
    backoff_s: float = 0.0
    stopping: bool = False
    """True if the process was told to exit."""
    replaced: bool = False
    """True if the process only runs until its successor takes over. It is not restarted."""


@dataclass(frozen=True, slots=True)
class SavedChildProcess:
    """A child process of the sentinel, serialized so that it can be adopted after the sentinel's re-exec."""

    name: str
    pid: int
    started_at: float
    essential: bool
    stopping: bool
    replaced: bool
    argv: tuple[str, ...]


class ChildProcessTable:
    """Starts, monitors and stops all child processes of the sentinel.

    `on_started` is called with each started child, and `on_exit` with each exited child and its wait status.
    """

    def __init__(
        self,
        directory: Path,
        on_started: Callable[[ChildProcess], None],
        on_exit: Callable[[ChildProcess, int], None],
        may_start: Callable[[str], bool] = lambda _: True,
        confine: Callable[[ChildProcess], None] = lambda _: None,
    ) -> None:
        """Create an empty table. `may_start(name)` returns False to delay a start. `confine` runs before exec."""
        self._log = directory
        self._on_started = on_started
        self._on_exit = on_exit
        self._may_start = may_start
        self._confine = confine
        self.groups: NodeCgroups | None = None
        """The cgroups for the children. With None, they stay in the sentinel's cgroup."""
        self.proxy = Proxy()
        self.table: dict[str, ChildProcess] = {}
        self._hanging_since: dict[tuple[str, int], float] = {}

    def keep_running(self, name: str, argv: tuple[str, ...], now: float, *, essential: bool = False) -> None:
        """Start `argv` as the child process `name` unless it already runs, and restart it whenever it exits."""
        child = self.table.get(name)
        if child is not None and child.argv == argv and not child.stopping:
            return
        if child is not None and child.pid:
            child.argv, child.stopping = argv, False  # the new command line is used at the next start
            return
        self.table[name] = ChildProcess(name, argv, essential, start_at=now)
        self.start_due(now)

    def state(self) -> tuple[SavedChildProcess, ...]:
        """Return the running and scheduled child processes, to be adopted after the sentinel's re-exec."""
        return tuple(
            SavedChildProcess(
                child.name, child.pid, child.started_at, child.essential, child.stopping, child.replaced, child.argv
            )
            for child in self.table.values()
            if child.pid or not (child.stopping or child.replaced)
        )

    def take_over(self, previous: Iterable[SavedChildProcess], now: float) -> None:
        """Adopt the children from before a re-exec, and schedule the start of those that are missing.

        A child that has exited meanwhile is still a zombie, so it can be adopted too. Raises OSError if a process
        cannot be monitored.
        """
        for one in previous:
            child = self.table[one.name] = ChildProcess(
                one.name, one.argv, one.essential, stopping=one.stopping, replaced=one.replaced
            )
            if one.pid:
                child.pid, child.pidfd, child.started_at = one.pid, _compat.pidfd_open(one.pid), one.started_at
                self._on_started(child)
            else:
                child.start_at = now

    def rename(self, name: str, new_name: str, argv: tuple[str, ...]) -> ChildProcess:
        """Rename a running process, so that a successor can start under its name.

        If the process exits, it is restarted with `argv` under its new name.
        """
        child = self.table.pop(name)
        child.name, child.argv = new_name, argv
        self.table[new_name] = child
        return child

    def make_essential(self, name: str) -> None:
        """Give a running process the CPU priority and cgroup of the node's essential processes."""
        child = self.table[name]
        child.essential = True
        raise_priority(child.pid)
        if self.groups is not None:
            join_cgroup(self.groups.node, child.pid)

    def stop(self, name: str, number: int = signal.SIGTERM) -> None:
        """Send the signal `number` to the child process `name`, and do not restart the process when it exits."""
        child = self.table.get(name)
        if child is not None:
            child.stopping, child.start_at = True, None
            self.kill(name, number)

    def kill(self, name: str, number: int = signal.SIGKILL) -> None:
        """Send the signal `number` to the child process `name`. Unlike `stop`, this does not prevent a restart."""
        child = self.table.get(name)
        if child is not None and child.pidfd >= 0:
            try:
                _compat.pidfd_send_signal(child.pidfd, number)  # noqa: TID251 - its own child
            except ProcessLookupError:
                return

    def running(self) -> dict[str, int]:
        """Return the PID of each running child, by name."""
        return {name: child.pid for name, child in self.table.items() if child.pid}

    def deadline(self) -> float | None:
        """Return the time of the next scheduled process start, in seconds since boot, or None."""
        return min((c.start_at for c in self.table.values() if c.start_at is not None), default=None)

    def start_due(self, now: float) -> None:
        """Start the children whose backoff has passed."""
        for child in self.table.values():
            if child.start_at is not None and now >= child.start_at and not child.pid:
                child.start_at = None if self._may_start(child.name) else now + BLOCKED_START_POLL_INTERVAL_S
                if child.start_at is None:
                    self._start(child, now)

    def reap(self, name: str, now: float) -> None:
        """Reap an exited child and schedule its restart. Call this when its pidfd becomes readable."""
        child = self.table[name]
        _, status = os.waitpid(child.pid, 0)
        os.close(child.pidfd)
        child.pid, child.pidfd = 0, -1
        if not child.stopping and not child.replaced:
            steady = now - child.started_at >= BACKOFF_RESET_AFTER_S
            child.backoff_s = 0.0 if steady or child.backoff_s == 0.0 else min(child.backoff_s * 2, MAX_BACKOFF_S)
            child.start_at = now + child.backoff_s
            child.backoff_s = child.backoff_s or MIN_BACKOFF_S
        self._on_exit(child, status)

    def find_hung(self, now: float) -> list[str]:
        """Return the children that have been suspended (SIGSTOP), or have ignored a request to exit, for too long.

        The limit is `CHILD_HANG_TIMEOUT_S`, counted from the first call that found the child in that state.
        """
        still = [
            item for item in self.running().items() if self.table[item[0]].stopping or process_state(item[1]) == "T"
        ]
        self._hanging_since = {item: self._hanging_since.get(item, now) for item in still}
        return [name for (name, _), since in self._hanging_since.items() if now - since >= CHILD_HANG_TIMEOUT_S]

    def _start(self, child: ChildProcess, now: float) -> None:
        path = self._log / f"{child.name}.log"
        try:
            self._log.mkdir(parents=True, exist_ok=True)
            if file_status.exists(path) and path.stat().st_size > MAX_LOG_BYTES:
                path.replace(rotated_log_path(path))
        except OSError as problem:
            log(f"{path}: {problem}")
        parent = os.getpid()
        # Block signals until the new process has its own signal handlers. Without this block, the sentinel's handlers
        # would run in the new process, and the signals would be lost.
        blocked = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        try:
            pid = os.fork()
        except OSError as problem:  # fork fails for now; the existing processes must keep running
            log(f"process {child.name} cannot be started: {problem}; the sentinel tries again")
            child.start_at = now + START_RETRY_INTERVAL_S
            signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
            return
        if pid == 0:
            self._run_program(child, path, parent)
        signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
        try:
            pidfd = _compat.pidfd_open(pid)
        except OSError as problem:
            log(f"process {child.name} cannot be watched: {problem}; it is killed and started again")
            os.kill(pid, signal.SIGKILL)  # noqa: TID251 - its own child
            os.waitpid(pid, 0)
            child.start_at = now + START_RETRY_INTERVAL_S
            return
        child.pid, child.pidfd, child.started_at = pid, pidfd, now
        self._on_started(child)

    def _environment(self, name: str) -> dict[str, str]:
        if name == DAEMON_PROCESS_NAME:
            return daemon_environment(self.proxy) | (
                {TOOLS_CGROUP_ENV_VAR: str(self.groups.tools)} if self.groups else {}
            )
        if name.startswith(HOST_PROCESS_PREFIX):
            return quorate_environment() | self.proxy.quorate_variables()
        return etcd_environment() if name in {"etcd", "temporary-member"} else quorate_environment()

    def _run_program(self, child: ChildProcess, output_path: Path, parent: int) -> None:
        try:
            os.setsid()
            die_with_parent(parent)
            for number in (*STOP_SIGNALS, signal.SIGPIPE):
                signal.signal(number, signal.SIG_DFL)
            signal.pthread_sigmask(signal.SIG_SETMASK, ())
            try:
                output = os.open(output_path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o640)
            except OSError:  # a process without a log is better than no process
                output = os.open(os.devnull, os.O_WRONLY)
            null = os.open(os.devnull, os.O_RDONLY)
            os.dup2(null, 0)
            os.dup2(output, 1)
            os.dup2(output, 2)
            if child.essential:
                raise_priority()
            else:
                reset_priority()
                if self.groups is not None:
                    join_cgroup(self.groups.hosts if child.name.startswith(HOST_PROCESS_PREFIX) else self.groups.tools)
            with contextlib.suppress(OSError):  # without it, the process merely uses more CPU time
                syscalls.set_timer_slack(ETCD_TIMER_SLACK_US if child.name == "etcd" else DEFAULT_TIMER_SLACK_US)
            self._confine(child)
            die_with_parent(parent)  # the kernel clears the parent-death signal when the user changes
            os.execve(child.argv[0], list(child.argv), self._environment(child.name))  # noqa: S606
        except Exception as problem:  # noqa: BLE001 - the exit below would hide the error
            os.write(2, f"{child.argv[0]}: {problem}\n".encode())
        finally:
            os._exit(127)

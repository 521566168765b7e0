"""A small fork server that starts programs for its parent, the Quorate process that manages resources.

Forking the parent itself would be slow and risky, because the parent is large and has threads. The fork server also
reads the programs' output, so that a busy parent never blocks a program.

If the parent dies, parent-death signals kill the fork server and all programs. If the fork server dies, the programs
keep running, and the parent starts a new fork server.

As a backstop, the fork server kills all programs when the node's lease expires (design §2).
"""

from __future__ import annotations

import contextlib
import gc
import os
import resource
import select
import signal
import socket
import sys
import time
from pathlib import Path
from typing import Final, assert_never

from quorate import _compat
from quorate.adapters.process import syscalls
from quorate.adapters.process.account import Account
from quorate.adapters.process.init_process import fork_init_process, sandbox_clone_flags
from quorate.adapters.process.log_file import DiskQueue
from quorate.adapters.process.output import RATE_LIMIT_PERIOD_S, OutputWriter
from quorate.adapters.process.program_start import (
    SandboxNamespaces,
    send_signals,
    start_program,
    start_program_below_subreaper,
    start_program_in_cgroup,
)
from quorate.adapters.process.requests import (
    HELPER_CGROUP_ENV_VAR,
    MAX_FDS_PER_REQUEST,
    MAX_REQUEST_BYTES,
    AdoptSandbox,
    OpenSandbox,
    ReadOutput,
    Request,
    SendSignals,
    StartProgram,
    decode,
    read_secrets_memfd,
)
from quorate.files.cgroups import kill_cgroup_processes
from quorate.files.lab_isolation import has_weak_isolation
from quorate.files.mounts import is_root_mount_shared
from quorate.runtime.clock import boot_time_s
from quorate.runtime.process_setup import quorate_environment
from quorate.wire.lease_page import LeaseReader

LEASE_CHECK_INTERVAL_S: Final = 1.0
LEASE_EXPIRY_KILL_DELAY_S: Final = 0.01
"""Extra seconds before the helper kills programs after lease expiry, so that the resource host acts first."""
KILL_RETRY_INTERVAL_S: Final = 0.2
"""Seconds between attempts to kill the sandboxes after the lease has expired."""
_CHUNK_BYTES: Final = 65536


def main() -> None:
    """Run the fork server, and serve requests until the parent process exits.

    The arguments are the socket descriptor, the parent's PID, and the path of the lease file (`-` for none).
    """
    _lift_host_limits()
    control = socket.socket(fileno=int(sys.argv[2]))
    control.set_inheritable(False)
    syscalls.set_parent_death_signal(signal.SIGKILL)
    if os.getppid() != int(sys.argv[3]):
        return  # the host died before the signal was set
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel reaps the helper's children
    lease = LeaseReader(Path(sys.argv[4])) if sys.argv[4] != "-" else None
    helper = _Helper(control, lease)
    gc.freeze()  # avoid copy-on-write in the children
    helper.run()


def _lift_host_limits() -> None:
    _, hard_limit = resource.getrlimit(resource.RLIMIT_DATA)
    resource.setrlimit(resource.RLIMIT_DATA, (hard_limit, hard_limit))
    if procs_file := os.environ.get(HELPER_CGROUP_ENV_VAR):
        with contextlib.suppress(OSError):
            Path(procs_file).write_text("0")


class _Helper:
    def __init__(self, control: socket.socket, lease: LeaseReader | None) -> None:
        self._control = control
        self._lease = lease
        kinds = sandbox_clone_flags() | (syscalls.CLONE_NEWNS if is_root_mount_shared() else 0)
        self._is_weak = has_weak_isolation(quorate_environment())
        self._namespaces = SandboxNamespaces(
            0 if self._is_weak else kinds, os.open("/proc/self/ns/pid", os.O_RDONLY | os.O_CLOEXEC)
        )
        self._sandboxes: dict[int, int] = {}
        self._cgroups: dict[int, Path] = {}
        """The cgroup of each cgroup-based sandbox, by its guard process's pidfd."""
        self._outputs: dict[int, OutputWriter] = {}
        """Where the output of each program goes, by the descriptor from which the output is read."""
        self._disk = DiskQueue()
        """Writes the log files. Only helpers that start no programs use it, because its thread makes a fork unsafe."""
        self._losses_reported_s = 0.0
        self._poll = select.epoll()
        self._poll.register(control, select.EPOLLIN)

    def run(self) -> None:
        """Serve requests and forward program output, until the parent process closes the socket."""
        while True:
            for descriptor, _ in self._poll.poll(min(self._enforce_lease(), self._report_losses())):
                if descriptor == self._control.fileno():
                    packet, files, _, _ = socket.recv_fds(self._control, MAX_REQUEST_BYTES, MAX_FDS_PER_REQUEST)
                    if not packet:
                        return
                    self._handle_request(decode(packet), files)
                elif descriptor in self._outputs:
                    self._forward_output(descriptor)
                else:
                    self._forget_sandbox(descriptor)

    def _enforce_lease(self) -> float:
        """Kill all programs if the node's lease and grace period have expired. Return seconds to the next check.

        This is a backstop: normally the parent process has stopped the programs long before.
        """
        if self._lease is None or not self._sandboxes:
            return RATE_LIMIT_PERIOD_S
        now_s = boot_time_s()  # before the lease, because this process can be frozen in between
        lease = self._lease.read()
        left_s = lease.lease_until_s + lease.end_limit_s + LEASE_EXPIRY_KILL_DELAY_S - now_s
        if left_s > 0:
            return min(left_s, LEASE_CHECK_INTERVAL_S)
        for directory in self._cgroups.values():
            with contextlib.suppress(OSError):
                kill_cgroup_processes(directory)
        for handle in self._sandboxes.values():
            with contextlib.suppress(ProcessLookupError):
                _compat.pidfd_send_signal(handle, signal.SIGKILL)  # noqa: TID251 - a sandbox
        return KILL_RETRY_INTERVAL_S

    def _report_losses(self) -> float:
        """Periodically report how much program output was dropped. Return the seconds until the next report."""
        now_s = time.monotonic()
        if now_s - self._losses_reported_s >= RATE_LIMIT_PERIOD_S:
            self._losses_reported_s = now_s
            for output in self._outputs.values():
                output.report_dropped()
        return self._losses_reported_s + RATE_LIMIT_PERIOD_S - now_s

    def _handle_request(self, request: Request, files: list[int]) -> None:
        for descriptor in files:  # a program that inherits these pipes could forge an exit report
            os.set_inheritable(descriptor, False)
        try:
            match request:
                case OpenSandbox(cgroup):
                    kinds = self._namespaces.flags & syscalls.CLONE_NEWNS if cgroup else self._namespaces.flags
                    fork_init_process(kinds, cgroup, *files)
                case AdoptSandbox(sandbox, cgroup):
                    handle = self._sandboxes[sandbox] = files.pop()
                    self._poll.register(handle, select.EPOLLIN)
                    if cgroup:
                        self._cgroups[handle] = Path(cgroup)
                case StartProgram(sandbox) if self._sandboxes[sandbox] in self._cgroups:
                    start_program_in_cgroup(request, self._namespaces, self._sandboxes[sandbox], *files)
                case StartProgram(sandbox) if self._is_weak:
                    start_program_below_subreaper(request, self._sandboxes[sandbox], *files)
                case StartProgram(sandbox):
                    start_program(request, self._namespaces, self._sandboxes[sandbox], *files)
                case SendSignals(sandbox):
                    send_signals(request, self._namespaces, self._sandboxes[sandbox])
                case ReadOutput():
                    self._read_output(request, *files)
                    files.clear()
                case _ as unreachable:
                    assert_never(unreachable)
        except (OSError, KeyError) as problem:  # KeyError: the sandbox is gone
            if isinstance(request, StartProgram):
                os.write(files[1], f"0\nsandbox: {problem}".encode())
        for descriptor in files:
            os.close(descriptor)

    def _read_output(self, request: ReadOutput, output: int, log: int, secrets_file: int | None = None) -> None:
        secrets = read_secrets_memfd(secrets_file) if secrets_file is not None else ()
        os.set_blocking(output, False)
        writer = self._outputs[output] = OutputWriter(log, secrets=secrets)
        if request.log_path:
            account = None
            with contextlib.suppress(KeyError):
                account = Account.lookup(request.user) if request.user else None
            writer.use_file(request.log_path, request.log_limit_bytes, account, self._disk)
        self._poll.register(output, select.EPOLLIN)

    def _forward_output(self, descriptor: int) -> None:
        try:
            data = os.read(descriptor, _CHUNK_BYTES)
        except BlockingIOError:
            return
        if data:
            self._outputs[descriptor].write(data)
            return
        self._poll.unregister(descriptor)
        os.close(descriptor)
        self._outputs.pop(descriptor).close()

    def _forget_sandbox(self, handle: int) -> None:
        self._poll.unregister(handle)
        os.close(handle)
        if (directory := self._cgroups.pop(handle, None)) is not None:
            with contextlib.suppress(OSError):  # the host does this, too, unless it is stopped
                kill_cgroup_processes(directory)
        self._sandboxes = {pid: other for pid, other in self._sandboxes.items() if other != handle}

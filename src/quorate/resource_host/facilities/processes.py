"""Start and stop the programs of a resource. A resource type uses this module as `context.processes`.

Programs run in a *sandbox*: a PID namespace or cgroup that can be killed as a whole. A program is executed only if the
node's lease is valid and its sandbox is registered with the sentinel. The sentinel is the node's supervisor process,
which stops all registered sandboxes when the lease expires.
"""

# ruff: noqa: D102 - methods that override another one are documented at the original method

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import signal
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import override

from quorate import _compat
from quorate.adapters import systemd
from quorate.adapters.process.launcher import ExitStatus, Launcher, LaunchSpec, SandboxedProcess
from quorate.adapters.process.proc import start_time_ticks
from quorate.adapters.process.sandbox import LaunchFailed
from quorate.adapters.process.sandbox import Sandbox as LaunchedSandbox
from quorate.adapters.program_cgroups import CgroupLimits, LimitsUnavailable, ProgramCgroup, cached_controllers
from quorate.files.cgroups import cgroup_directory, cgroup_of
from quorate.files.mounts import is_root_mount_shared
from quorate.model.text.error_lines import FAILED_START_WINDOW_S, MAX_SEARCHED_LINES, error_lines
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.program_socket import ProgramSocket
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.process_setup import resource_environment
from quorate.runtime.tasks import start_task
from quorate.sdk.facilities import (
    CallEnd,
    CannotLimit,
    CannotStart,
    HeldProcess,
    HoldRefused,
    Processes,
    Program,
    ProgramEnd,
    RunningProgram,
    Sandbox,
)
from quorate.wire.handles import CgroupHandle, Handle, ProcessHandle

_lock = asyncio.Lock()
_cached: list[Path | None] = []
"""The cached result, once there is one. All sandboxes of a host must be alike, because they read the same PID files."""


class HostedProgram(RunningProgram):
    """A running program of a resource, which the resource type can wait for, stop or kill."""

    def __init__(self, process: SandboxedProcess, limits: ProgramLimits) -> None:
        self._process = process
        self._limits = limits

    @property
    @override
    def pid(self) -> int:
        return self._process.pid

    @property
    @override
    def running(self) -> bool:
        return self._process.running

    @property
    @override
    def limits_reached(self) -> str:
        return self._limits.limits_text

    @override
    async def wait(self) -> ProgramEnd:
        return _program_end(await self._process.wait(), self._limits)

    @override
    async def stop(self, grace_ms: int) -> ProgramEnd:
        return _program_end(await self._process.stop(grace_ms / 1000), self._limits)

    @override
    async def kill(self) -> ProgramEnd:
        return _program_end(await self._process.kill(), self._limits)


class HostedSandbox(Sandbox):
    """A PID namespace or cgroup in which a resource type runs programs, so that they can be killed together."""

    def __init__(
        self, sandbox: LaunchedSandbox, call: Callable[[LaunchedSandbox, Program, int], Awaitable[CallEnd]]
    ) -> None:
        self._sandbox = sandbox
        self._call = call

    @property
    @override
    def running(self) -> bool:
        return self._sandbox.running and not self._sandbox.is_empty

    @override
    def contains(self, pid: int) -> bool:
        return self._sandbox.contains(pid)

    def pids(self) -> set[int]:
        return self._sandbox.pids()

    @override
    async def call(self, program: Program, *, limit_ms: int) -> CallEnd:
        return await self._call(self._sandbox, program, limit_ms)

    @override
    async def stop(self, grace_ms: int) -> None:
        await self._sandbox.stop(grace_ms / 1000)

    @override
    async def kill(self) -> None:
        self._sandbox.kill()
        await asyncio.shield(self._sandbox.ended)


class AdoptedProcess(HeldProcess):
    """A process that runs outside any sandbox, but is still killed when the node's lease expires."""

    def __init__(self, pid: int, pidfd: int, on_end: Callable[[], None]) -> None:
        self._pid, self._pidfd = pid, pidfd
        self._on_end = on_end
        self._ended = asyncio.Event()
        asyncio.get_running_loop().add_reader(pidfd, self._on_exit)

    def pids(self) -> set[int]:
        return {self._pid}

    def _on_exit(self) -> None:
        asyncio.get_running_loop().remove_reader(self._pidfd)
        os.close(self._pidfd)
        self._ended.set()
        self._on_end()

    @property
    @override
    def running(self) -> bool:
        return not self._ended.is_set()

    @override
    async def wait(self) -> None:
        await self._ended.wait()

    @override
    async def kill(self) -> None:
        if self.running:
            with contextlib.suppress(ProcessLookupError):
                _compat.pidfd_send_signal(self._pidfd, signal.SIGKILL)  # noqa: TID251 - a held process
        await self.wait()


class ProcessManager(Processes):
    """Starts the programs of one resource, and gives them API access to the cluster through `cluster_socket`.

    The callback `extra_environment` returns additional environment variables for each program. The callback `secrets`
    returns the strings to mask in the programs' output.
    """

    def __init__(
        self,
        resource_id: str,
        launcher: Launcher,
        handles: HandlesClient,
        lease_is_valid: Callable[[], bool],
        extra_environment: Callable[[], dict[str, str]],
        log: Callable[[str], None],
        cluster_socket: ProgramSocket,
        secrets: Callable[[], tuple[str, ...]] = tuple,
    ) -> None:
        self._secrets = secrets
        self._cluster_socket = cluster_socket
        self._resource_id = resource_id
        self._launcher = launcher
        self._handles = handles
        self._lease_is_valid = lease_is_valid
        self._extra_environment = extra_environment
        self._log = log
        self._releases: set[asyncio.Task[None]] = set()
        self._running: set[SandboxedProcess | HostedSandbox | AdoptedProcess] = set()
        self._limiter = ProgramLimiter(resource_id)

    @override
    async def start(self, program: Program, on_end: Callable[[ProgramEnd], None]) -> RunningProgram:
        self._check_lease()
        limits = self._limiter.create_limits(program)
        registration = _SentinelRegistration(self._resource_id, self._handles, self._check_lease)
        printed, start_ends_s = deque[str](maxlen=MAX_SEARCHED_LINES), boot_time_s() + FAILED_START_WINDOW_S

        def log(line: str) -> None:
            self._log(line)
            if boot_time_s() < start_ends_s:
                printed.append(line)
            else:
                printed.clear()

        try:
            launch = self._launch(program, limits.procs_files)
            process = await self._launcher.launch(launch, registration.register, log)
        except BaseException as problem:
            limits.remove()
            self._release(registration)
            if isinstance(problem, LaunchFailed):
                raise CannotStart(str(problem)) from problem
            raise
        self._running.add(process)

        def ended(end: ExitStatus) -> None:
            self._running.discard(process)
            limits.remove()
            self._release(registration)
            error = error_lines("\n".join(printed)) if end.code and boot_time_s() < start_ends_s else ""
            on_end(replace(_program_end(end, limits), error=error))

        process.on_exit(ended)
        return HostedProgram(process, limits)

    @override
    async def open_sandbox(self, on_empty: Callable[[], None], *, sees_machine: bool = False) -> Sandbox:
        self._check_lease()
        registration = _SentinelRegistration(self._resource_id, self._handles, self._check_lease)
        try:
            if sees_machine and (parent := await _sandbox_parent_cgroup()) is not None:
                opened = await self._launcher.open_machine_sandbox(parent, registration.register_cgroup)
            else:
                opened = await self._launcher.open_sandbox(registration.register)
        except BaseException as problem:
            self._release(registration)
            if isinstance(problem, LaunchFailed):
                raise CannotStart(str(problem)) from problem
            raise
        opened.on_empty = on_empty
        sandbox = HostedSandbox(opened, self._call)
        self._running.add(sandbox)

        def ended(_: object) -> None:
            self._running.discard(sandbox)
            self._release(registration)

        opened.ended.add_done_callback(ended)
        return sandbox

    @override
    async def hold(self, pid: int, on_end: Callable[[], None]) -> HeldProcess:
        registration = _SentinelRegistration(self._resource_id, self._handles, self._check_lease)

        def ended() -> None:
            self._running.discard(process)
            self._release(registration)
            on_end()

        try:
            pidfd = _compat.pidfd_open(pid)
        except OSError as problem:
            raise HoldRefused(f"there is no process {pid}") from problem
        try:
            start_time = start_time_ticks(pid)
            # This fails if the start time belongs to a later process that has reused the PID.
            _compat.pidfd_send_signal(pidfd, 0)  # noqa: TID251 - a held process
        except OSError as problem:
            os.close(pidfd)
            raise HoldRefused(f"process {pid} has exited") from problem
        process = AdoptedProcess(pid, pidfd, ended)
        self._running.add(process)
        try:
            await registration.register(pid, start_time)
        except BaseException:
            await process.kill()
            raise
        return process

    async def _call(self, sandbox: LaunchedSandbox, program: Program, timeout_ms: int) -> CallEnd:
        self._check_lease()
        limits = self._limiter.create_limits(program)
        # The limits also apply to processes that the program leaves running.
        sandbox.ended.add_done_callback(lambda _: limits.remove())
        launch = self._launch(program, limits.procs_files)
        try:
            end, output = await self._launcher.call(sandbox, launch, timeout_ms / 1000, self._log)
        except LaunchFailed as problem:
            raise CannotStart(str(problem)) from problem
        end = end or ExitStatus()
        return CallEnd(exit_code=end.code, signal=end.signal_number, output=output)

    def _check_lease(self) -> None:
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired")

    def _launch(self, program: Program, groups: tuple[str, ...]) -> LaunchSpec:
        environment = {
            **resource_environment(),
            # Otherwise an init script would redirect to systemctl, which starts the service outside the sandbox.
            "SYSTEMCTL_SKIP_REDIRECT": "1",
            **program.environment,
            **self._extra_environment(),
        }
        socket = ""
        if program.uses_cluster:
            try:
                socket = environment["QUORATE_SOCKET"] = self._cluster_socket.open()
            except OSError as problem:  # most programs do not need the socket
                self._log(f"the program cannot reach the cluster, because its socket cannot be opened: {problem}")
        return LaunchSpec(
            arguments=program.arguments,
            working_directory=program.working_folder,
            environment=environment,
            user=program.user,
            log_path=program.log_path,
            log_limit_bytes=program.log_limit_bytes,
            stop_signal=signal.Signals[program.stop_signal],
            ends_with_last=program.ends_with == "last_process",
            open_files=program.open_files,
            has_network=program.has_network,
            allow_new_privileges=program.allow_new_privileges,
            oom_score_adj=program.oom_score_adj,
            groups=groups,
            socket=socket,
            secrets=self._secrets(),
        )

    def pids(self) -> set[int]:
        """Return the PIDs of all processes of the resource. Thread-safe."""
        return {pid for running in list(self._running) for pid in running.pids()}

    async def kill_all(self) -> None:
        """Kill every process of the resource, and wait until all have exited."""
        await asyncio.gather(*(running.kill() for running in list(self._running)))

    def _release(self, registration: _SentinelRegistration) -> None:
        release = start_task(registration.release(), "release")
        self._releases.add(release)
        release.add_done_callback(self._releases.discard)


class _SentinelRegistration:
    def __init__(self, resource_id: str, handles: HandlesClient, check_lease: Callable[[], None]) -> None:
        self._resource_id = resource_id
        self._handles = handles
        self._check_lease = check_lease
        self._handle: Handle | None = None

    async def register(self, pid: int, start_time_ticks: int) -> None:
        """Register the sandbox's init process with the sentinel. May raise HoldRefused."""
        await self._register(ProcessHandle(pid, start_time_ticks))

    async def register_cgroup(self, directory: Path) -> None:
        """Register the cgroup of a sandbox that shares the host's PID namespace. May raise HoldRefused."""
        await self._register(CgroupHandle(str(directory)))

    async def _register(self, handle: Handle) -> None:
        self._handle = handle
        await self._handles.register(self._resource_id, handle)
        self._check_lease()  # it may have expired in the meantime

    async def release(self) -> None:
        """Unregister the sandbox after it has been destroyed."""
        if self._handle is not None:
            await self._handles.release(self._resource_id, self._handle)


def _program_end(end: ExitStatus, limits: ProgramLimits) -> ProgramEnd:
    return ProgramEnd(end.code, end.signal_number, limits.limits_text)


class ProgramLimits:
    """The memory and process limits of one program."""

    def __init__(self, program: Program, group: ProgramCgroup | None) -> None:
        """`group` is the cgroup that enforces the limits, or None for a program without limits."""
        self._program = program
        self._group = group

    @property
    def procs_files(self) -> tuple[str, ...]:
        """Return the `cgroup.procs` files to which the program writes to join its cgroup."""
        return self._group.procs_files if self._group is not None else ()

    @property
    def limits_text(self) -> str:
        """Describe the limits that the program has reached and how the kernel reacted, or return "" if none."""
        if self._group is None:
            return ""
        limit_counts, reached_texts = self._group.limit_counts(), []
        if limit_counts.killed:
            reached_texts.append(
                f"max_memory_mib={self._program.max_memory_mib} (processes killed for it: {limit_counts.killed})"
            )
        if limit_counts.refused:
            reached_texts.append(
                f"max_processes={self._program.max_processes} (new processes refused: {limit_counts.refused})"
            )
        return " and ".join(reached_texts)

    def remove(self) -> None:
        """Remove the cgroup of a program that has exited. `limits_text` remains readable."""
        if self._group is not None:
            self._group.remove()


class ProgramLimiter:
    """Creates the cgroups that limit the programs of one resource."""

    def __init__(self, resource_id: str) -> None:
        self._names = (f"quorate-{resource_id}-{number}" for number in itertools.count(1))

    def create_limits(self, program: Program) -> ProgramLimits:
        """Create the cgroup for a program that is about to start. May raise CannotLimit."""
        limits = CgroupLimits(program.max_processes, program.max_memory_mib)
        if limits == CgroupLimits():
            return ProgramLimits(program, None)
        try:
            return ProgramLimits(program, ProgramCgroup(cached_controllers(), self._names, limits))
        except LimitsUnavailable as problem:
            requested = {"max_processes": limits.processes, "max_memory_mib": limits.memory_mib}
            limits_text = " and ".join(f"{name}={value}" for name, value in requested.items() if value)
            raise CannotLimit(
                f"this node cannot limit the program to {limits_text}: {problem}. Let systemd start the node with "
                "Delegate=yes, or set the property to 0"
            ) from problem


# Find the parent cgroup for sandboxes that share the host's PID namespace, if they are safe here.
async def _sandbox_parent_cgroup() -> Path | None:
    """Return the cgroup under which to create cgroups for resources' programs, or None if there is no safe one.

    A cgroup is safe only if systemd kills its processes when Quorate's main process dies. Raises CannotStart if systemd
    cannot be queried.
    """
    async with _lock:
        if not _cached:
            _cached.append(await _find_parent())
    return _cached[0]


async def _find_parent() -> Path | None:
    own = PurePosixPath(cgroup_of())
    unit = next((group for group in (own, *own.parents) if group.suffix == ".service"), None)
    if unit is None or os.geteuid() != 0 or not systemd.is_booted_with_systemd() or not is_root_mount_shared():
        return None
    if not file_status.exists(cgroup_directory(str(unit)) / "cgroup.kill"):  # cgroup v1, or a kernel before 5.14
        return None
    needed = {"KillMode": "mixed", "SendSIGKILL": "yes", "Delegate": "yes", "MainPID": str(os.getppid())}
    try:
        if await systemd.show_unit_properties(unit.name, *needed) != needed:
            return None
    except systemd.SystemdFailed as problem:
        raise CannotStart(f"systemd does not report the settings of {unit.name}: {problem}") from problem
    return cgroup_directory(str(unit if own == unit else own.parent))

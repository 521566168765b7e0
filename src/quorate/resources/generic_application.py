"""The resource type Generic Application, which runs any program.

The resource is online while the program runs. If the program exits on its own, with any exit code, the resource fails
immediately; no polling is needed. To stop the resource, Quorate sends the stop signal to the program and all its
descendants, and kills the survivors after a grace period.
"""

from __future__ import annotations

import shlex
import signal
from collections.abc import Coroutine
from typing import ClassVar, Final, Literal, override

import msgspec

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import Manifest
from quorate.resources.environment import program_environment
from quorate.resources.program_checks import check_file, check_program
from quorate.resources.progress import wait_with_progress
from quorate.resources.shared_properties import (
    ENVIRONMENT_PROPERTY,
    SECRET_ENVIRONMENT_PROPERTY,
    duration_property,
    number_property,
    process_limit_properties,
)
from quorate.resources.stray_process import find_unmanaged_process
from quorate.runtime.tasks import first_completed
from quorate.sdk.facilities import CannotLimit, CannotStart, Program, ProgramEnd, RunningProgram
from quorate.sdk.files import SmallFile
from quorate.sdk.outside_process import OutsideProcess
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed, ResourceType

MAX_PID_FILE_BYTES: Final = 32
"""How many bytes to read from a PID file. The PID comes first; some programs write more after it."""

MANIFEST: Final = Manifest(
    name="generic_application",
    display_name="Generic Application",
    description="Any program. The resource is online while the program runs, and fails if the program exits by itself.",
    handle_kinds=("process",),
    can_have_copies=True,
    can_be_suspended=True,
    separate_monitor=False,
    watches_itself=True,
    properties=(
        PropertyDefinition(
            name="command_line",
            reference_alias="CommandLine",
            kind=PropertyKind.STRING,
            form=PropertyForm.COMMAND_LINE,
            path_use=PathUse.PROGRAM,
            required=True,
            words="program and its arguments, quoted as in a shell; no shell is started",
        ),
        PropertyDefinition(
            name="working_directory",
            reference_alias="CurrentDirectory",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.USER_ONLY,
            default="/",
            words="directory in which the program starts",
        ),
        ENVIRONMENT_PROPERTY,
        SECRET_ENVIRONMENT_PROPERTY,
        PropertyDefinition(
            name="user",
            kind=PropertyKind.STRING,
            required=True,
            example="user=www-data; a program that needs all rights has user=root",
            words="user that runs the program",
        ),
        PropertyDefinition(
            name="stop_signal",
            kind=PropertyKind.STRING,
            default="SIGTERM",
            choices=("SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2"),
            words="signal that asks the program, and all processes that it started, to stop",
        ),
        duration_property(
            "stop_grace_ms", "longest time for a normal stop; after it, the program is killed", default=10_000
        ),
        duration_property(
            "finish_timeout_ms",
            "longest time for the last work of a program that has asked the cluster to announce its stop",
            default=10_000,
        ),
        PropertyDefinition(
            name="wait_for_ready",
            kind=PropertyKind.BOOLEAN,
            default=False,
            words="true if the resource is online only after the program has reported to the cluster that it is ready",
        ),
        PropertyDefinition(
            name="log",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.ROOT_OPENS,
            default="",
            words="file for the output of the program; empty: the cluster log",
        ),
        number_property(
            "log_limit_bytes",
            "largest size of the log file and its predecessor together",
            unit="bytes",
            default=10_000_000,
            minimum=10_000,
            maximum=1_000_000_000_000,
        ),
        PropertyDefinition(
            name="pid_file",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.ROOT_OPENS,
            default="",
            words="file in which the program writes its process ID; it helps to find an instance that the cluster did "
            "not start",
        ),
        PropertyDefinition(
            name="ends_with",
            kind=PropertyKind.STRING,
            default="first_process",
            choices=("first_process", "last_process"),
            words="last_process if the program puts itself into the background",
        ),
        number_property(
            "open_files",
            "how many files each process may have open; 0: the limit of the daemon",
            unit="files",
            default=0,
            maximum=1_048_576,
        ),
        *process_limit_properties("program"),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Generic Application resource, as typed values."""

    command_line: str
    working_directory: str
    environment: list[str]
    user: str
    stop_signal: str
    stop_grace_ms: int
    finish_timeout_ms: int
    wait_for_ready: bool
    log: str
    log_limit_bytes: int
    pid_file: str
    ends_with: Literal["first_process", "last_process"]
    open_files: int
    allow_new_privileges: bool
    max_processes: int
    max_memory_mib: int


class GenericApplication(ResourceType):
    """A resource that consists of one program."""

    manifest: ClassVar[Manifest] = MANIFEST
    _program: RunningProgram | None = None
    _stopping = False
    _limits_reached = ""

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check if this node has the program and its user."""
        settings = self.read_settings(Settings)
        program = shlex.split(settings.command_line)[0]
        return check_program("command_line", program, settings.user, settings.working_directory)

    @override
    async def open(self) -> None:
        """Create the reader for the file that the property `pid_file` names."""
        self._pid_file = SmallFile("pid_file")

    @override
    async def probe(self) -> str:
        """Describe the process in `pid_file` if it runs the program outside the cluster; otherwise return ""."""
        found = await self._find()
        if found is None:
            return ""
        found.close()
        return f"process {found.pid} ({found.program})"

    @override
    async def end_found(self) -> None:
        """Stop the process that `probe` found: send the stop signal, and kill it after the grace period."""
        settings, found = self.read_settings(Settings), await self._find()
        if found is not None:
            await found.end(signal.Signals[settings.stop_signal], settings.stop_grace_ms / 1000)

    async def _find(self) -> OutsideProcess | None:
        settings = self.read_settings(Settings)
        if not settings.pid_file or (self._program is not None and self._program.running):
            return None
        arguments = shlex.split(settings.command_line)
        return await self._pid_file.read(
            settings.pid_file,
            MAX_PID_FILE_BYTES,
            lambda content: find_unmanaged_process(
                settings.pid_file, content, arguments, settings.working_directory, settings.user
            ),
        )

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that this node has the program, its user and its working directory."""
        directory = self.read_settings(Settings).working_directory
        return *await self.check_node(), check_file("working_directory", directory or "/")

    @override
    async def online(self) -> None:
        """Start the program. Return once it runs, or, with `wait_for_ready`, once it is ready."""
        await self.terminate()
        settings = self.read_settings(Settings)
        self._stopping, self._limits_reached = False, ""
        program = Program(
            arguments=tuple(shlex.split(settings.command_line)),
            working_folder=settings.working_directory,
            environment=await program_environment(self.context, settings.environment),
            user=settings.user,
            log_path=settings.log,
            log_limit_bytes=settings.log_limit_bytes,
            stop_signal=settings.stop_signal,
            ends_with=settings.ends_with,
            open_files=settings.open_files,
            allow_new_privileges=settings.allow_new_privileges,
            max_processes=settings.max_processes,
            max_memory_mib=settings.max_memory_mib,
        )
        try:
            self._program = await self.context.processes.start(program, self._on_exit)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem
        except CannotLimit as problem:
            raise CannotComeOnlineHere(str(problem)) from problem
        if settings.wait_for_ready:
            await self._wait_while_running(self._program, self.context.wait_until_ready())

    @override
    async def offline(self) -> None:
        """Send the stop signal to the program, and kill the program after the grace period.

        A program that long-polls `GET /v1/stopping` is notified first, and gets time to finish its work.
        """
        program = self._program
        if program is None:
            return
        self._stopping = True
        settings = self.read_settings(Settings)
        finish = self.context.wait_until_finished(settings.finish_timeout_ms)
        await wait_with_progress(
            self.context, "the program finishes its work", self._wait_while_running(program, finish)
        )
        stop = program.stop(settings.stop_grace_ms)
        await wait_with_progress(self.context, "waiting for the program to stop", stop)
        self._program = None

    async def _wait_while_running(self, program: RunningProgram, work: Coroutine[object, object, None]) -> None:
        await first_completed(work, program.wait())

    @override
    async def terminate(self) -> None:
        """Kill the program and all processes that it started."""
        self._stopping = True
        if self._program is not None:
            await self._program.kill()
            self._program = None

    @override
    async def is_alive(self) -> bool:
        """Return True if the program is running. Also log any memory or process limit that it has newly reached."""
        if self._program is None or not self._program.running:
            return False
        limits = self._program.limits_reached
        if limits != self._limits_reached:
            self.context.log(f"the program still runs, but has reached a limit: {limits}", level="warning")
            self._limits_reached = limits
        return True

    def _on_exit(self, end: ProgramEnd) -> None:
        if self._stopping:
            return
        what = f"the program {end.words}"
        settings = self.read_settings(Settings)
        if end.error:
            what += f"; it printed: {end.error}"
        elif end.exit_code and settings.log:
            what += f"; its output is in {settings.log}"
        elif end.exit_code == 0 and settings.ends_with == "first_process":
            what += "; if it puts itself into the background, set ends_with=last_process"
        self.context.report_failure("general", what)

"""The conformance test of a resource type, as a program that runs on a lab machine.

    python -m quorate.lab.type_check.trial TYPE|FILE

The program reads a `ConformanceTestRequest` from standard input, and prints a `ConformanceTestEvent` line when a check
starts or ends. It calls the type's methods directly, without a cluster, so that it can interrupt them at any moment.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from pathlib import Path
from typing import Final

from quorate.adapters.process.launcher import Launcher
from quorate.lab.backends import is_stopped
from quorate.lab.type_check.lab_context import LabContext
from quorate.lab.type_check.machine_snapshot import MachineItem, take_snapshot
from quorate.model.base import Value, decode, encode
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind, PropertyValue
from quorate.model.resources.resource_type import KERNEL_ENFORCED_HANDLE_KINDS, resolve_properties, secret_values
from quorate.resource_host.facilities.address_table import ADDRESS_RENEW_INTERVAL_S
from quorate.resources import find_type
from quorate.resources.loading.custom_types import load_type_class
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_task
from quorate.schema.resource_types import TypeCheck
from quorate.sdk.error_location import describe_error
from quorate.sdk.facilities import FacilityError
from quorate.sdk.resource_type import ResourceFailed, ResourceProblem, ResourceType
from quorate.sdk.testing import EventLoopBlocked, abort_if_blocked

METHOD_TIMEOUT_S: Final = 60.0
CANCELLATION_TIMEOUT_S: Final = 10.0
"""How long to wait for a cancelled start. A resource host also calls `terminate` if a cancelled start continues."""
SETTLE_TIMEOUT_S: Final = 2.0
START_INTERRUPT_FRACTIONS: Final = (0.0, 0.3, 0.7)
"""The points at which a start is interrupted, as fractions of its normal duration."""
MAX_INVALID_VALUES_TESTED: Final = 8

OVERLAID_HOST_DIRECTORIES: Final = (
    "/home",
    "/mnt",
    "/opt",
    "/root",
    "/srv",
    "/usr",
    "/var/cache",
    "/var/spool",
    "/var/www",
)
"""Host directories that a machine without its own disk would modify."""
UNKNOWN_HANDLE_REMEDY: Final = 'add "unknown" to handle_kinds. Then the group starts elsewhere only after proof'


class ConformanceTestRequest(Value, frozen=True, kw_only=True):
    """The properties of the resource under test."""

    properties: dict[str, PropertyValue]


class ConformanceTestEvent(Value, frozen=True, kw_only=True):
    """A progress message of the conformance test: a check has started, or has a result."""

    begins: str = ""
    result: TypeCheck | None = None


class RuleViolation(Exception):
    """Raised if a type violates a rule. The message says how, and `remedy` tells the author what to do."""

    def __init__(self, fault: str, remedy: str = "") -> None:
        super().__init__(fault)
        self.remedy = remedy


class NotApplicable(Exception):
    """Raised to skip a conformance check that does not apply to the resource type."""


class ConformanceTest:
    """The conformance test of one resource type. Each rule is a method that raises `RuleViolation`."""

    def __init__(self, kind: type[ResourceType], properties: Mapping[str, PropertyValue], launcher: Launcher) -> None:
        self._kind = kind
        self._given = properties
        self._properties = resolve_properties(kind.manifest, properties)
        self._secrets = secret_values(kind.manifest, properties)
        self._launcher = launcher
        self._before = take_snapshot()
        self._start_s = 0.0
        self._leftovers: list[MachineItem] = []
        """What remained after all programs were killed, and so would outlive the node."""
        self._context: LabContext | None = None

    # Rules, in the order of their checks ------------------------------------------------------------------------------

    async def check_start_and_stop(self) -> None:
        """The resource starts, is healthy, and stops without a trace."""
        resource = await self._new_instance()
        if found := await self._call(resource, "probe"):
            raise RuleViolation(
                f"probe found something before the start: {found}", "let probe look only at this resource"
            )
        await self._require_no_leftovers("after open and probe", "let open and probe start nothing")
        if await self._is_alive(resource):
            raise RuleViolation("is_alive returned True before the start", "let is_alive look only at this resource")
        began_s = time.monotonic()
        await self._come_online(resource)
        self._start_s = time.monotonic() - began_s
        await self._call(resource, "offline")
        if await self._is_alive(resource):
            raise RuleViolation("is_alive returned True after offline", "let is_alive look only at this resource")
        await self._require_no_leftovers("after offline", "let offline remove everything that online creates")

    async def check_idempotence(self) -> None:
        """A second start or stop changes nothing, and the resource can start again after a stop."""
        resource = await self._new_instance()
        await self._come_online(resource)
        await self._come_online(resource)
        await self._call(resource, "offline")
        await self._call(resource, "offline")
        await self._come_online(resource)
        await self._call(resource, "terminate")
        await self._call(resource, "terminate")
        await self._require_no_leftovers("after terminate", "let terminate remove everything that online creates")

    async def check_exit_detection(self) -> None:
        """The exit of the program is detected."""
        async with self._online() as (resource, programs):
            if not programs:
                raise NotApplicable
            _signal(programs, signal.SIGKILL)
            context = resource.context
            assert isinstance(context, LabContext)
            is_reported = await _until(lambda: bool(context.failures or context.suspicions))
            if not is_reported and await self._is_alive(resource):
                remedy = "report the end with context.report_failure, or let is_alive return False"
                raise RuleViolation("is_alive returned True after all programs had been killed", remedy)

    async def check_freeze_detection(self) -> None:
        """A frozen program is detected."""
        async with self._online() as (resource, programs):
            if not programs:
                raise NotApplicable
            _signal(programs, signal.SIGSTOP)
            await _until(lambda: all(map(is_stopped, filter(None, programs))))  # until then, it can still respond
            alive: object = False
            with contextlib.suppress(RuleViolation):
                alive = await self._call(resource, "is_alive")
            await self._call(resource, "terminate")
            if alive:
                remedy = "let is_alive send a request to the program, or create the resource with --health-check"
                raise RuleViolation("is_alive returned True although all programs were frozen", remedy)

    async def check_interrupted_start(self) -> None:
        """The resource starts again if everything was killed during its start."""
        for part in START_INTERRUPT_FRACTIONS:
            interrupted = await self._new_instance()
            starting = start_task(interrupted.online(), "online", raises=Exception)
            await asyncio.sleep(part * self._start_s)
            # Unlike in a killed host, the start still runs and may be removing the same things. The second kill must
            # work.
            with contextlib.suppress(OSError, KeyError):
                await self._kill_all()
            starting.cancel()
            await asyncio.wait((starting,), timeout=CANCELLATION_TIMEOUT_S)
            if starting.done() and not starting.cancelled():
                starting.exception()  # any error is allowed here
            await self._kill_all()
            resource = await self._new_instance()
            await self._call(resource, "terminate")
            await self._come_online(resource)
            await self._call(resource, "offline")
        await self._require_no_leftovers(
            "after an interrupted start", "let online and terminate remove what a crash has left"
        )

    async def check_declared_handles(self) -> None:
        """The manifest declares everything that outlives the node."""
        await self._come_online(await self._new_instance())
        await self._kill_all()
        left = await self._find_leftovers()
        outside = [part for part in left if part.kind == "process"]
        self._leftovers = [part for part in left if part.kind != "process"]
        await self._call(await self._new_instance(), "terminate")
        if outside:
            raise RuleViolation(
                f"a program outlived the resource host: {_describe(outside)}", "start it with context.processes"
            )
        if self._leftovers and self._kind.manifest.required_proof == "lease":
            raise RuleViolation(
                f"the end of all programs left this behind: {_describe(self._leftovers)}", UNKNOWN_HANDLE_REMEDY
            )
        await self._require_no_leftovers(
            "after a crash and terminate of a new instance",
            "a new instance has no variables of the previous one: let terminate look for what is left",
        )

    async def check_lease(self) -> None:
        """Without a lease, the resource does not start."""
        if KERNEL_ENFORCED_HANDLE_KINDS.isdisjoint(self._kind.manifest.handle_kinds):
            raise NotApplicable
        resource = await self._new_instance()
        assert self._context is not None
        self._context.has_lease = False
        try:
            await self._call(resource, "online")
        except RuleViolation:
            await self._call(resource, "terminate")
        else:
            # Some resources, like scheduled jobs, start their programs later. They work with nothing on the machine.
            if await self._find_leftovers() or not await self._is_alive(resource):
                remedy = "start programs with context.processes, and do not catch its errors"
                raise RuleViolation("online succeeded although the node had no lease", remedy)
            await self._call(resource, "terminate")
        await self._require_no_leftovers("after a start without a lease", "start programs with context.processes")

    async def check_required_proof(self) -> None:
        """The type does not demand more proof than necessary."""
        if self._kind.manifest.required_proof != "lease" and not self._leftovers:
            remedy = "if this is always so, remove the other kinds from handle_kinds, so that no fencing is necessary"
            raise RuleViolation("nothing was left after the end of all programs, but the type demands a proof", remedy)

    async def check_invalid_values(self) -> None:
        """Invalid values give an error with a reason, and leave nothing behind."""
        for definition in [one for one in self._kind.manifest.properties if one.name in self._given][
            :MAX_INVALID_VALUES_TESTED
        ]:
            wrong = _invalid_value(definition)
            try:
                properties = resolve_properties(self._kind.manifest, {**self._given, definition.name: wrong})
            except Refused:
                continue
            resource = await self._new_instance(properties)
            try:
                async with asyncio.timeout(METHOD_TIMEOUT_S):
                    await resource.online()
            except ResourceProblem, FacilityError, TimeoutError:
                pass
            except Exception as problem:
                what = f"{definition.name}={wrong}: online raised {describe_error(problem, self._kind)}"
                raise RuleViolation(what, "raise CannotComeOnlineHere or ResourceFailed with a sentence") from problem
            await self._call(resource, "terminate")
            await self._require_no_leftovers(
                f"after a start with {definition.name}={wrong}", "let terminate remove everything"
            )

    # Steps ------------------------------------------------------------------------------------------------------------

    def last_line(self) -> list[str]:
        """Return the last line that the type or its program logged, if any."""
        return self._context.lines[-1:] if self._context is not None else []

    async def clean_up(self) -> None:
        """Remove whatever a failed rule left behind, so that the next check starts from a clean state."""
        with contextlib.suppress(Exception):
            await self._call(await self._new_instance(), "terminate")
        await self._kill_all()
        _signal([part.pid for part in take_snapshot() - self._before], signal.SIGKILL)

    async def _new_instance(self, properties: Mapping[str, PropertyValue] | None = None) -> ResourceType:
        if self._context is not None:
            self._context.has_lease = False
            self._context.address_table.close()
            self._context.socket.close()
        self._context = LabContext(properties or self._properties, self._secrets, self._launcher)
        resource = self._kind(self._context)
        await self._call(resource, "open")
        return resource

    async def _call(self, resource: ResourceType, method: str) -> object:
        """Call a method of the type. Raise `RuleViolation` if it fails or times out."""
        function: Callable[[], Awaitable[object]] = getattr(resource, method)
        try:
            with abort_if_blocked(METHOD_TIMEOUT_S + SETTLE_TIMEOUT_S):
                async with asyncio.timeout(METHOD_TIMEOUT_S):
                    return await function()
        except TimeoutError:
            raise RuleViolation(f"{method} did not return within {METHOD_TIMEOUT_S:g} s") from None
        except (ResourceProblem, FacilityError) as problem:
            raise RuleViolation(f"{method} failed: {problem}") from problem
        except EventLoopBlocked:
            raise RuleViolation(
                f"{method} blocked the event loop", "use await for everything that takes time"
            ) from None
        except Exception as problem:
            raise RuleViolation(f"{method} raised {describe_error(problem, self._kind)}") from problem

    async def _is_alive(self, resource: ResourceType) -> bool:
        """Return the result of `is_alive`. A type may raise ResourceFailed instead of False, to give a reason."""
        try:
            return bool(await self._call(resource, "is_alive"))
        except RuleViolation as broken:
            if isinstance(broken.__cause__, ResourceFailed):
                return False
            raise

    async def _come_online(self, resource: ResourceType) -> None:
        await self._call(resource, "online")
        for check in ("looks_alive", "is_alive"):
            if await self._call(resource, check) is not True:
                raise RuleViolation(
                    f"{check} did not return True after online", "let online return only when the resource works"
                )

    @contextlib.asynccontextmanager
    async def _online(self) -> AsyncIterator[tuple[ResourceType, list[int]]]:
        resource = await self._new_instance()
        await self._come_online(resource)
        yield resource, [part.pid for part in take_snapshot() - self._before if part.kind == "process"]
        await self._call(resource, "terminate")

    async def _kill_all(self) -> None:
        """Simulate a crash: kill the resource's processes and units, and remove its mounts and addresses."""
        if self._context is not None:
            self._context.has_lease = False  # the type's tasks would die with its host, so they may start nothing
            await self._context.processes.kill_all()
            await self._context.units.kill_all()
            await self._context.mounts.force_unmount_all()
            await self._context.addresses.remove_all()

    async def _find_leftovers(self) -> list[MachineItem]:
        """Return what the resource has left on the machine, after giving the kernel a moment to clean up."""
        await _until(lambda: take_snapshot() <= self._before)
        return sorted(take_snapshot() - self._before)

    async def _require_no_leftovers(self, moment: str, remedy: str) -> None:
        if left := await self._find_leftovers():
            raise RuleViolation(f"this was left {moment}: {_describe(left)}", remedy)

    async def refresh_addresses(self) -> None:
        """Keep renewing the kernel lifetimes of the resource's IP addresses, as a real node does."""
        while True:
            await asyncio.sleep(ADDRESS_RENEW_INTERVAL_S / 2)
            if self._context is not None:
                self._context.address_table.refresh(boot_time_s(), ADDRESS_RENEW_INTERVAL_S)


def _invalid_value(definition: PropertyDefinition) -> PropertyValue:
    if definition.kind in (PropertyKind.INTEGER, PropertyKind.NUMBER):
        return definition.maximum if definition.maximum is not None else 2**31 - 1
    if definition.form in (PropertyForm.ABSOLUTE_PATH, PropertyForm.COMMAND_LINE):
        return "/proc/nowhere/quorate"  # no type can create this path, so nothing is left on the host
    return ["nowhere"] if definition.kind is PropertyKind.STRINGS else "nowhere"


def _signal(pids: list[int], number: signal.Signals) -> None:
    for pid in pids:
        if pid:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)


def _describe(parts: list[MachineItem]) -> str:
    return "; ".join(f"{part.kind} {part.description}" for part in parts[:5])


async def _until(holds: Callable[[], bool]) -> bool:
    """Poll until the condition is true. Return False if it is still false after `SETTLE_TIMEOUT_S`."""
    deadline_s = time.monotonic() + SETTLE_TIMEOUT_S
    while not holds():
        if time.monotonic() > deadline_s:
            return False
        await asyncio.sleep(0.05)
    return True


async def run_conformance_test(
    kind: type[ResourceType], properties: Mapping[str, PropertyValue], report: Callable[[ConformanceTestEvent], object]
) -> None:
    """Run all conformance checks of a resource type, and report each. Stop if the resource cannot start."""
    launcher = Launcher()
    trial = ConformanceTest(kind, properties, launcher)
    refreshing = start_task(trial.refresh_addresses(), "addresses")
    advice = (trial.check_freeze_detection, trial.check_required_proof)
    rules = (
        *(
            trial.check_start_and_stop,
            trial.check_idempotence,
            trial.check_exit_detection,
            trial.check_freeze_detection,
            trial.check_interrupted_start,
        ),
        trial.check_lease,
        *(trial.check_declared_handles, trial.check_required_proof, trial.check_invalid_values),
    )
    for rule in rules:
        words = (rule.__doc__ or "").strip().rstrip(".")
        name = words[:1].lower() + words[1:]
        report(ConformanceTestEvent(begins=name))
        result = TypeCheck(rule=name, fault="")
        try:
            await rule()
        except NotApplicable:
            await trial.clean_up()
            continue
        except RuleViolation as broken:
            fault = "; the last log line: ".join((str(broken), *trial.last_line()))
            result = TypeCheck(rule=name, fault=fault, remedy=broken.remedy, advice=rule in advice)
            await trial.clean_up()
        report(ConformanceTestEvent(result=result))
        if rule == trial.check_start_and_stop and result.fault:
            break
    refreshing.cancel()
    launcher.close()


def _prepare_machine() -> None:
    """Cover the host's directories with overlays, and create the usual directories in /run.

    Do nothing on a machine with systemd, which needs neither step.
    """
    if Path("/run/systemd/system").exists():
        return
    for directory in map(Path, OVERLAID_HOST_DIRECTORIES):
        if directory.is_dir() and not directory.is_symlink():
            upper, work = (Path("/run/lab/trial", part, directory.name) for part in ("upper", "work"))
            for made in (upper, work):
                made.mkdir(parents=True)
            options = f"lowerdir={directory},upperdir={upper},workdir={work}"
            subprocess.run(("mount", "-t", "overlay", "-o", options, "overlay", str(directory)), check=True)
    Path("/run/resource-agents").mkdir()
    with contextlib.suppress(FileNotFoundError):
        subprocess.run(("systemd-tmpfiles", "--create", "--prefix=/run"), check=False, capture_output=True)


def main() -> None:
    """Run the conformance test of the resource type that the command line names."""
    results_fd = os.dup(1)
    os.dup2(2, 1)  # keep the type's output out of the result stream
    _prepare_machine()
    properties = decode(sys.stdin.buffer.read(), ConformanceTestRequest).properties
    kind = load_type_class(Path(sys.argv[1])) if "/" in sys.argv[1] else find_type(sys.argv[1])

    def report(one: ConformanceTestEvent) -> None:
        os.write(results_fd, encode(one) + b"\n")

    asyncio.run(run_conformance_test(kind, properties, report))


if __name__ == "__main__":
    main()
    os._exit(0)  # the type's threads must not delay the exit

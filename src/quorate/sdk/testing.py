"""Conformance tests for resource types, which need no resource host.

A test consists of a frozen `World` (`sdk.memory`), the calls to make, and the expected `Outcome`:

    outcome = await run_calls(MyType, {"address": "192.0.2.7"}, World(), "open", "online")
    assert outcome.problem is None and outcome.world.addresses == ("192.0.2.7",)

`await check_conformance(MyType, properties)` runs all checks. If checks fail, `check_conformance` raises
ConformanceFailure, which lists every failed check. `quorate resource type check` runs the same checks.

The programs of a check exist only in memory, so they answer no request. If a type fails a check after it has used the
real machine, for example to connect to its program, the check is skipped. `quorate resource type check --lab` runs it.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import os
import signal
import sys
import threading
import warnings
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import cache
from typing import Final, NoReturn

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import check_manifest, resolve_properties, secret_values
from quorate.runtime.tasks import start_task
from quorate.sdk.error_location import describe_error
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import Failure, ResourceFailed, ResourceProblem, ResourceType

CHECK_TIMEOUT_S: Final = 10.0
"""The timeout for the calls of one check. The in-memory facilities respond instantly."""
BLOCKING_TIMEOUT_S: Final = CHECK_TIMEOUT_S + 2.0
"""The time after which code that blocks the event loop is interrupted."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of calling a resource type in a test: the simulated node, the return value or error, and reports."""

    world: World
    answer: object = None
    problem: Exception | None = None
    failures: tuple[tuple[Failure, str], ...] = ()
    suspicions: tuple[str, ...] = ()
    progress: tuple[str, ...] = ()
    log: tuple[str, ...] = ()

    @property
    def words(self) -> str:
        """Return a description of the result for the author of the type."""
        if self.problem is not None:
            return f"raised {type(self.problem).__name__}: {self.problem}"
        world = self.world
        left = [
            *(" ".join(program) for program in world.programs),
            *world.addresses,
            *world.units,
            *(place for _, place in world.mounts),
            *(f"reservation of {disk}" for disk in world.reserved),
        ]
        reports = [detail for _, detail in self.failures] + list(self.suspicions)
        return (
            f"returned {self.answer!r}; on the node: {', '.join(left) or 'nothing'}; "
            f"reported failures: {', '.join(reports) or 'none'}"
        )


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one conformance check. `fault` describes the violation, and is empty if the type passed."""

    rule: str
    fault: str
    skipped: str = ""
    """Why only a real machine can show whether the type keeps this rule. `fault` is then empty."""


class ConformanceFailure(AssertionError):
    """Raised if a type breaks its contract. The message has one line for each failed check."""


async def run_calls(
    kind: type[ResourceType], properties: Mapping[str, PropertyValue], world: World, *calls: str
) -> Outcome:
    """Call the methods in `calls` on one new instance, in order, until one raises an error.

    Return the outcome. The pseudo-call `lose` kills all programs and removes all addresses, simulating outside
    interference. Missing properties get the manifest's defaults. Raise Refused if the properties are invalid.
    """
    secrets = secret_values(kind.manifest, properties)
    context = MemoryContext(resolve_properties(kind.manifest, properties), world, secrets)
    if (use := _machine_use.get()) is not None:
        use.context = context
    answer: object = None
    problem: Exception | None = None
    try:
        instance = kind(context)
        for call in calls:
            if call == "lose":
                context.lose_everything()
            else:
                answer = await getattr(instance, call)()
    except Exception as raised:  # noqa: BLE001 - whatever it raises is the outcome
        problem = raised
    except SystemExit:
        problem = RuntimeError("it has called sys.exit()")
    await asyncio.sleep(0)
    return Outcome(
        context.current_world(),
        answer,
        problem,
        tuple(context.failures),
        tuple(context.suspicions),
        tuple(context.progress),
        tuple(context.lines),
    )


async def check_conformance(kind: type[ResourceType], properties: Mapping[str, PropertyValue]) -> None:
    """Run every conformance check for a resource type. Raise ConformanceFailure if any check fails.

    Skipped checks cause a warning.
    """
    checks = await run_checks(kind, properties)
    if faults := [f"{check.rule}: {check.fault}" for check in checks if check.fault]:
        raise ConformanceFailure("\n".join(faults))
    if skipped := [f"{check.rule}: {check.skipped}" for check in checks if check.skipped]:
        warnings.warn("\n".join(("only `quorate resource type check --lab` can check this:", *skipped)), stacklevel=2)


async def run_checks(kind: type[ResourceType], properties: Mapping[str, PropertyValue]) -> tuple[Check, ...]:
    """Run every conformance check for a resource type, and return the results.

    With these properties, a resource of the type must be able to come online in `World()`. Raise Refused if the
    properties are invalid.
    """
    manifest_faults = "; ".join(problem.what for problem in check_manifest(kind.manifest))
    checks = [
        Check("the manifest is valid", manifest_faults),
        Check("the class has all methods, which are coroutines", "; ".join(_method_faults(kind))),
    ]
    if checks[-1].fault:
        return (*checks, Check("all other rules", "not checked, because the class cannot be used"))
    _install_audit_hook()
    previous = _machine_use.set(use := _MachineUse())
    try:
        await _add_checks(kind, properties, checks, use)
    except _TimedOut as fault:
        if fault.was_waiting and use.context is not None and _holds_something(use.context.current_world()):
            checks.append(Check("all other rules", "", "the type waits for its program, which exists only in memory"))
        else:
            checks.append(Check(fault.rule, str(fault)))
            checks.append(Check("all other rules", "not checked, because a method did not return"))
    finally:
        _machine_use.reset(previous)
    return tuple(checks)


def _method_faults(kind: type[ResourceType]) -> Iterator[str]:
    for name in sorted(getattr(kind, "__abstractmethods__", ())):
        yield f"the method {name} is missing"
    for name, method in vars(ResourceType).items():
        if inspect.iscoroutinefunction(method) and not inspect.iscoroutinefunction(getattr(kind, name)):
            yield f"the method {name} must begin with `async def`"


class _TimedOut(Exception):
    def __init__(self, rule: str, what: str, *, was_waiting: bool = False) -> None:
        super().__init__(what)
        self.rule, self.was_waiting = rule, was_waiting


@dataclass(slots=True)
class _MachineUse:
    """How the type has used the real machine during the current check, and its context in this check."""

    actions: list[str] = field(default_factory=list)
    context: MemoryContext | None = None


_machine_use: Final[ContextVar[_MachineUse | None]] = ContextVar("machine_use", default=None)
_ACTION_BY_AUDIT_EVENT: Final = {
    **dict.fromkeys(("socket.connect", "socket.sendto", "socket.bind"), "uses the network"),
    **dict.fromkeys(("subprocess.Popen", "os.system", "os.posix_spawn"), "runs a command"),
    **dict.fromkeys(("open", "os.mkdir", "os.chown", "shutil.chown"), "writes files"),
}


@cache
def _install_audit_hook() -> None:
    def record(event: str, arguments: tuple[object, ...]) -> None:
        if event in _ACTION_BY_AUDIT_EVENT and (use := _machine_use.get()) is not None:
            flags = arguments[2] if event == "open" else os.O_WRONLY
            if isinstance(flags, int) and flags & (os.O_WRONLY | os.O_RDWR):
                use.actions.append(_ACTION_BY_AUDIT_EVENT[event])

    sys.addaudithook(record)  # Python cannot remove a hook, so it does nothing outside `run_checks`


class EventLoopBlocked(BaseException):
    """Raised in code that has blocked the process for too long. `except Exception` does not catch it."""


@contextlib.contextmanager
def abort_if_blocked(limit_s: float) -> Iterator[None]:
    """Raise EventLoopBlocked inside the `with` block if it runs for longer than `limit_s`.

    Works only in the main thread.
    """

    def interrupt(*_: object) -> NoReturn:
        raise EventLoopBlocked

    if threading.current_thread() is not threading.main_thread():
        yield
        return
    previous = signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, limit_s)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, previous)


async def _with_timeout[T](rule: str, calls: str, work: Awaitable[T]) -> T:
    try:
        with abort_if_blocked(BLOCKING_TIMEOUT_S):
            async with asyncio.timeout(CHECK_TIMEOUT_S):
                return await work
    except TimeoutError:
        raise _TimedOut(rule, f"{calls}: did not return within {CHECK_TIMEOUT_S:g} s", was_waiting=True) from None
    except EventLoopBlocked:
        words = "a method blocks, and would stop all resources of its process; use await for everything that takes time"
        raise _TimedOut(rule, f"{calls}: {words}") from None


def _failed_check(kind: type[ResourceType], rule: str, calls: str, outcome: Outcome, use: _MachineUse) -> Check:
    """Return the result for an unexpected outcome. The check is skipped if the real machine can be the cause."""
    problem = outcome.problem
    words = outcome.words if problem is None else f"raised {describe_error(problem, kind)}"
    is_query = problem is None and calls.endswith(("probe", "alive"))
    if use.actions and (is_query or isinstance(problem, ResourceProblem | OSError)):
        return Check(rule, "", f"the type {use.actions[-1]}" + ("" if problem is None else f", and {words}"))
    return Check(rule, f"{calls}: {words}")


async def _add_checks(
    kind: type[ResourceType], properties: Mapping[str, PropertyValue], checks: list[Check], use: _MachineUse
) -> None:
    errors = set[str]()

    def add_failure(rule: str, calls: str, outcome: Outcome) -> None:
        check = _failed_check(kind, rule, calls, outcome, use)
        if outcome.problem is not None:
            if (error := describe_error(outcome.problem, kind)) in errors:
                check = Check(rule, check.fault and f"{calls}: the same error", check.skipped and "the same reason")
            errors.add(error)
        checks.append(check)

    async def expect(rule: str, world: World, calls: str, is_expected: Callable[[Outcome], bool]) -> None:
        use.actions.clear()
        outcome = await _with_timeout(rule, calls, run_calls(kind, properties, world, *calls.split()))
        if is_expected(outcome):
            checks.append(Check(rule, ""))
        else:
            add_failure(rule, calls, outcome)

    def nothing_left(outcome: Outcome) -> bool:
        return not _holds_something(outcome.world)

    def something_runs(outcome: Outcome) -> bool:
        return not nothing_left(outcome)

    def succeeded(outcome: Outcome) -> bool:
        return outcome.problem is None

    await expect("open starts and reserves nothing", World(), "open", lambda o: succeeded(o) and nothing_left(o))
    await expect(
        "a probe finds nothing if nothing runs",
        World(),
        "open probe",
        lambda o: succeeded(o) and o.answer == "" and nothing_left(o),
    )
    await expect(
        "the resource is alive after online",
        World(),
        "open online is_alive",
        lambda o: o.answer is True and something_runs(o),
    )
    await expect(
        "the resource looks alive after online", World(), "open online looks_alive", lambda o: o.answer is True
    )
    await expect(
        "nothing is left after offline", World(), "open online offline", lambda o: succeeded(o) and nothing_left(o)
    )
    await expect(
        "nothing is left after terminate", World(), "open online terminate", lambda o: succeeded(o) and nothing_left(o)
    )
    await expect("a stop is not reported as a failure", World(), "open online offline", lambda o: not o.failures)
    await expect("terminate changes nothing if the resource is offline", World(), "open terminate terminate", succeeded)
    await expect("offline changes nothing if the resource is offline", World(), "open offline offline close", succeeded)
    rule = "a second online changes nothing"
    once = (await _with_timeout(rule, "open online", run_calls(kind, properties, World(), "open", "online"))).world
    await expect(rule, World(), "open online online", lambda o: succeeded(o) and o.world == once)
    await expect(
        "the resource can come online again", World(), "open online offline online is_alive", lambda o: o.answer is True
    )
    await expect(
        "is_alive detects a loss",
        World(),
        "open online lose is_alive",
        lambda o: o.answer is False or isinstance(o.problem, ResourceFailed),
    )
    if once.mounts and not (once.programs or once.addresses or once.units):  # no facility reports the loss of a mount
        await expect("looks_alive detects a loss", World(), "open online lose looks_alive", lambda o: o.answer is False)
    else:
        await expect(
            "a loss is reported at once", World(), "open online lose", lambda o: bool(o.failures or o.suspicions)
        )
    await expect(
        "terminate works after a loss",
        World(),
        "open online lose terminate",
        lambda o: succeeded(o) and nothing_left(o),
    )
    refusing = World(grants_holdings=False)
    await expect(
        "online fails if the sentinel refuses a resource handle",
        refusing,
        "open online",
        lambda o: not succeeded(o) and nothing_left(o),
    )
    rule = "terminate works during online"
    use.actions.clear()
    use.context = None  # this check interrupts the wait for a program, so a timeout is a fault
    try:
        survives = await _with_timeout(rule, "online", _survives_interruption(kind, properties))
        checks.append(Check(rule, "" if survives else "something was left on the node"))
    except _TimedOut:
        raise
    except Exception as problem:  # noqa: BLE001 - whatever it raises is the outcome
        add_failure(rule, "open online", Outcome(World(), problem=problem))
    used = {
        *(["process"] if once.programs else []),
        *(["address"] if once.addresses else []),
        *(["unit"] if once.units else []),
        *(["file_system"] if once.mounts else []),
    }
    missing = ", ".join(sorted(used - set(kind.manifest.handle_kinds)))
    checks.append(Check("handle_kinds names what the resource uses", f"{missing} is missing" if missing else ""))


async def _survives_interruption(kind: type[ResourceType], properties: Mapping[str, PropertyValue]) -> bool:
    """Cancel the type's `online` midway, then call `terminate`. Return True if nothing is left on the node."""
    context = MemoryContext(resolve_properties(kind.manifest, properties), World(stalls=True))
    instance = kind(context)
    await instance.open()
    online = start_task(instance.online(), "online", raises=Exception)
    while not _holds_something(context.current_world()) and not online.done():  # noqa: ASYNC110 - one turn at a time
        await asyncio.sleep(0)
    online.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await online
    await instance.terminate()
    return not _holds_something(context.current_world())


def _holds_something(world: World) -> bool:
    return bool(world.programs or world.addresses or world.units or world.mounts or world.reserved)

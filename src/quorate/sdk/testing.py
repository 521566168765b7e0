"""Conformance tests for resource types, which need no resource host (behaviours 04 §15).

A test consists of a frozen `World` (`sdk.memory`), the calls to make, and the expected `Outcome`:

    outcome = await run_calls(MyType, {"address": "192.0.2.7"}, World(), "open", "online")
    assert outcome.problem is None and outcome.world.addresses == ("192.0.2.7",)

`await check_conformance(MyType, properties)` runs all checks. If checks fail, `check_conformance` raises
ConformanceFailure, which lists every failed check. `quorate resource type check` runs the same checks.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import signal
import threading
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, NoReturn, TypeVar

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import check_manifest, resolve_properties, secret_values
from quorate.runtime.tasks import start_task
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import Failure, ResourceFailed, ResourceType

CHECK_TIMEOUT_S: Final = 10.0
"""The timeout for the calls of one check. The in-memory facilities respond instantly."""
BLOCKING_TIMEOUT_S: Final = CHECK_TIMEOUT_S + 2.0
"""The time after which code that blocks the event loop is interrupted."""

T = TypeVar("T")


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
    """Run every conformance check for a resource type. Raise ConformanceFailure if any check fails."""
    faults = [f"{check.rule}: {check.fault}" for check in await run_checks(kind, properties) if check.fault]
    if faults:
        raise ConformanceFailure("\n".join(faults))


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
    try:
        await _add_checks(kind, properties, checks)
    except _TimedOut as fault:
        checks.append(Check(fault.rule, str(fault)))
        checks.append(Check("all other rules", "not checked, because a method did not return"))
    return tuple(checks)


def _method_faults(kind: type[ResourceType]) -> Iterator[str]:
    for name in sorted(getattr(kind, "__abstractmethods__", ())):
        yield f"the method {name} is missing"
    for name, method in vars(ResourceType).items():
        if inspect.iscoroutinefunction(method) and not inspect.iscoroutinefunction(getattr(kind, name)):
            yield f"the method {name} must begin with `async def`"


class _TimedOut(Exception):
    def __init__(self, rule: str, what: str) -> None:
        super().__init__(what)
        self.rule = rule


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


async def _with_timeout(rule: str, calls: str, work: Awaitable[T]) -> T:
    try:
        with abort_if_blocked(BLOCKING_TIMEOUT_S):
            async with asyncio.timeout(CHECK_TIMEOUT_S):
                return await work
    except TimeoutError:
        words = (
            f"did not return within {CHECK_TIMEOUT_S:g} s; if it waits for its program, use `quorate resource "
            "type check "
            "--lab`"
        )
        raise _TimedOut(rule, f"{calls}: {words}") from None
    except EventLoopBlocked:
        words = "a method blocks, and would stop all resources of its process; use await for everything that takes time"
        raise _TimedOut(rule, f"{calls}: {words}") from None


async def _add_checks(kind: type[ResourceType], properties: Mapping[str, PropertyValue], checks: list[Check]) -> None:
    async def expect(rule: str, world: World, calls: str, is_expected: Callable[[Outcome], bool]) -> None:
        outcome = await _with_timeout(rule, calls, run_calls(kind, properties, world, *calls.split()))
        checks.append(Check(rule, "" if is_expected(outcome) else f"{calls}: {outcome.words}"))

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
    try:
        survives = await _with_timeout(rule, "online", _survives_interruption(kind, properties))
        fault = "" if survives else "something was left on the node"
    except Exception as problem:
        if isinstance(problem, _TimedOut):
            raise
        fault = f"raised {type(problem).__name__}: {problem}"
    checks.append(Check(rule, fault))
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

"""In-memory fakes of the APIs for processes, addresses, units and mounts, for testing resource types.

The fakes only record requests. A `World` configures them to refuse a request, hang, or report an address as in use.
"""

# ruff: noqa: D102 - what replaces a method is documented where the method is declared, and takes what it takes

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import override

from quorate.model.resources.properties import PropertyValue
from quorate.sdk.authority import Authority, Credentials
from quorate.sdk.facilities import (
    SHORT_FAULT_MS,
    Addresses,
    CallEnd,
    CannotStart,
    HeldProcess,
    HoldRefused,
    NoInterface,
    Processes,
    Program,
    ProgramEnd,
    RunningProgram,
    Sandbox,
    ServiceAddress,
)
from quorate.sdk.mounts import Mounts
from quorate.sdk.reservations import Reservations
from quorate.sdk.resource_type import Failure, LogLevel
from quorate.sdk.stored_values import StoredValues
from quorate.sdk.units import UnitMissing, Units


def fake_init_script(action: str, running: bool) -> tuple[int, bool]:
    """Simulate `start`, `stop` or `status` of an LSB init script that never fails."""
    if action == "status":
        return (0 if running else 3), running
    return 0, action == "start"


@dataclass(frozen=True, slots=True, kw_only=True)
class World:
    """The simulated state of a node, for testing a resource type.

    `programs` and `addresses` list the resource's running programs and virtual IPs. `answering` simulates address
    conflicts: it maps an IP address to another machine's MAC address. If `stalls` is true, each fake API call hangs
    after it has started something, so that a test can cancel the call at that point.
    """

    programs: tuple[tuple[str, ...], ...] = ()
    addresses: tuple[str, ...] = ()
    answering: Mapping[str, str] = field(default_factory=dict)
    has_interface: bool = True
    link_up: bool = True
    grants_holdings: bool = True
    missing_programs: frozenset[str] = frozenset()
    units: tuple[str, ...] = ()
    """The systemd units that run."""
    missing_units: frozenset[str] = frozenset()
    mounts: tuple[tuple[str, str], ...] = ()
    """The devices that are mounted, with their mount points."""
    reserved: tuple[str, ...] = ()
    """The disks that the resource has reserved."""
    stalls: bool = False
    answer_call: Callable[[str, bool], tuple[int, bool]] = fake_init_script
    """Simulates a call in a sandbox. It gets the call's last argument and whether a process is running there.

    It returns the exit code and whether a process is running afterwards."""
    output: str = ""
    """What every call in a sandbox prints."""


class MemoryProgram(RunningProgram):
    """A fake running program. It runs until the test calls `end`."""

    def __init__(self, program: Program, on_end: Callable[[ProgramEnd], None]) -> None:
        self.program = program
        self._on_end = on_end
        self._end: asyncio.Future[ProgramEnd] = asyncio.get_running_loop().create_future()

    @property
    @override
    def pid(self) -> int:
        return id(self)

    @property
    @override
    def running(self) -> bool:
        return not self._end.done()

    @property
    @override
    def limits_reached(self) -> str:
        return ""

    @override
    async def wait(self) -> ProgramEnd:
        return await asyncio.shield(self._end)

    @override
    async def stop(self, grace_ms: int) -> ProgramEnd:
        self.end(ProgramEnd(None, 15))
        return await self.wait()

    @override
    async def kill(self) -> ProgramEnd:
        self.end(ProgramEnd(None, 9))
        return await self.wait()

    def end(self, end: ProgramEnd) -> None:
        """Make the program exit with the status `end`."""
        if self.running:
            self._end.set_result(end)
            self._on_end(end)


class MemorySandbox(Sandbox):
    """A fake sandbox. One `MemoryProgram` represents the processes that a call leaves running."""

    def __init__(self, world: World, started: list[MemoryProgram], on_empty: Callable[[], None]) -> None:
        self._world = world
        self._started = started
        self._on_empty = on_empty
        self._left: MemoryProgram | None = None
        self.calls: list[str] = []

    @property
    @override
    def running(self) -> bool:
        return self._left is not None and self._left.running

    @override
    def contains(self, pid: int) -> bool:
        return self._left is not None and self._left.running and pid == self._left.pid

    @override
    async def call(self, program: Program, *, limit_ms: int) -> CallEnd:
        if program.arguments[0] in self._world.missing_programs:
            raise CannotStart(f"program {program.arguments[0]}: no such file")
        self.calls.append(program.arguments[-1])
        exit_code, runs = self._world.answer_call(program.arguments[-1], self.running)
        if self._left is not None and not runs:
            await self._left.kill()
        elif runs and not self.running:
            self._left = MemoryProgram(program, lambda _: self._on_empty())
            self._started.append(self._left)
            if self._world.stalls:
                await asyncio.Event().wait()
        return CallEnd(exit_code=exit_code, output=self._world.output)

    @override
    async def stop(self, grace_ms: int) -> None:
        await self.kill()

    @override
    async def kill(self) -> None:
        if self._left is not None:
            await self._left.kill()


class MemoryProcesses(Processes):
    """An in-memory fake of `Processes`, the API that starts a resource's programs."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.started: list[MemoryProgram] = []
        self.sandboxes: list[MemorySandbox] = []

    @override
    async def open_sandbox(self, on_empty: Callable[[], None], *, sees_machine: bool = False) -> Sandbox:
        if not self._world.grants_holdings:
            raise HoldRefused("the world grants no holdings")
        self.sandboxes.append(MemorySandbox(self._world, self.started, on_empty))
        return self.sandboxes[-1]

    @override
    async def hold(self, pid: int, on_end: Callable[[], None]) -> HeldProcess:
        if not self._world.grants_holdings:
            raise HoldRefused("the world grants no holdings")
        held = MemoryProgram(Program(arguments=(f"process {pid}",), user=""), lambda _: on_end())
        self.started.append(held)
        return held

    @override
    async def start(self, program: Program, on_end: Callable[[ProgramEnd], None]) -> RunningProgram:
        if not self._world.grants_holdings:
            raise HoldRefused("the world grants no holdings")
        if program.arguments[0] in self._world.missing_programs:
            raise CannotStart(f"program {program.arguments[0]}: no such file")
        started = MemoryProgram(program, on_end)
        self.started.append(started)
        if self._world.stalls:
            try:
                await asyncio.Event().wait()
            finally:
                await started.kill()
        return started


class MemoryAddresses(Addresses):
    """An in-memory fake of `Addresses`, the API for virtual IPs. `calls` records the order of the method calls."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.present_addresses: dict[str, Callable[[str], None]] = dict.fromkeys(world.addresses, lambda _: None)
        self.protected: set[str] = set()
        self.calls: list[str] = []

    @override
    def find_interface(self, address: str, prefix_length: int, network: str) -> ServiceAddress:
        if not self._world.has_interface:
            raise NoInterface(f"no interface for {address}/{prefix_length} on {network or 'this node'}")
        return ServiceAddress(address, prefix_length or 24, 1, network or "memory0")

    @override
    async def protect(self, address: ServiceAddress) -> None:
        self.calls.append("protect")
        if not self._world.grants_holdings:
            raise HoldRefused("the world grants no holdings")
        self.protected.add(address.address)

    @override
    async def probe(self, address: ServiceAddress, limit_ms: int) -> str | None:
        self.calls.append("probe")
        return self._world.answering.get(address.address)

    @override
    async def add(self, address: ServiceAddress, on_loss: Callable[[str], None], wait_ms: int = SHORT_FAULT_MS) -> None:
        self.calls.append("add")
        if address.address not in self.protected:
            raise HoldRefused("the address is not protected")
        self.present_addresses[address.address] = on_loss
        if self._world.stalls:
            await asyncio.Event().wait()

    @override
    def announce(self, address: ServiceAddress) -> None:
        self.calls.append("announce")

    @override
    async def remove(self, address: ServiceAddress) -> None:
        self.calls.append("remove")
        self.present_addresses.pop(address.address, None)
        self.protected.discard(address.address)

    @override
    def present(self, address: ServiceAddress) -> bool:
        return address.address in self.present_addresses

    @override
    def is_on_node(self, address: str) -> bool:
        return address in self.present_addresses

    @override
    def link_up(self, address: ServiceAddress) -> bool:
        return self._world.link_up


class MemoryUnits(Units):
    """An in-memory fake of `Units`, the API that runs systemd units."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.active: dict[str, Callable[[str], None]] = dict.fromkeys(world.units, lambda _: None)

    @override
    async def missing(self, unit: str) -> str:
        return f"this node has no systemd unit {unit}" if unit in self._world.missing_units else ""

    @override
    async def unusable(self, unit: str) -> str:
        return ""

    @override
    async def running(self, unit: str) -> bool:
        return unit in self.active

    @override
    async def start(self, unit: str, on_end: Callable[[str], None]) -> None:
        if unit in self._world.missing_units:
            raise UnitMissing(f"this node has no systemd unit {unit}")
        if not self._world.grants_holdings:
            raise HoldRefused("the node has no lease")
        self.active[unit] = on_end
        if self._world.stalls:
            await asyncio.Event().wait()

    @override
    async def reload(self, unit: str) -> None:
        """Do nothing: a fake unit has no configuration."""

    @override
    async def stop(self, unit: str) -> None:
        self.active.pop(unit, None)

    @override
    async def kill(self, unit: str) -> None:
        self.active.pop(unit, None)


class MemoryMounts(Mounts):
    """An in-memory fake of `Mounts`, the API that mounts file systems."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.mounted: dict[str, str] = dict(world.mounts)

    @override
    async def find(self, name: str) -> str:
        return name

    @override
    async def claim(self, devices: Sequence[str]) -> None:
        """Do nothing: in the fake, no other resource competes for the disks."""

    @override
    async def watch_disk(self, device: str, timeout_ms: int, on_hang: Callable[[str], None]) -> None:
        """Do nothing: fake disks never hang."""

    @override
    def disk_hang(self) -> str:
        return ""

    @override
    def fault(self, device: str, point: str) -> str:
        return "" if self.mounted.get(device) == point else f"{device} is not mounted on {point}"

    @override
    async def answers(self, device: str, point: str) -> bool:
        return self.mounted.get(device) == point

    @override
    async def mount(self, device: str, point: str, file_system: str, options: str, password: str = "") -> None:
        if not self._world.grants_holdings:
            raise HoldRefused("the node has no lease")
        self.mounted[device] = point
        if self._world.stalls:
            await asyncio.Event().wait()

    @override
    async def release(self, device: str, grace_ms: int) -> None:
        self.mounted.pop(device, None)

    @override
    async def cut(self, device: str) -> None:
        self.mounted.pop(device, None)

    @override
    async def hold_replicated_disk(self, minor: int) -> None:
        if not self._world.grants_holdings:
            raise HoldRefused("the node has no lease")

    @override
    async def end_replicated_disk(self, minor: int) -> None:
        """Do nothing: the fake has no DRBD devices."""


class MemoryValues(StoredValues):
    """An in-memory fake of `StoredValues`, a resource's key-value store."""

    def __init__(self) -> None:
        self.values: dict[str, bytes] = {}

    @override
    async def read(self, name: str) -> bytes | None:
        return self.values.get(name)

    @override
    async def write(self, name: str, value: bytes | None) -> None:
        if value is None:
            self.values.pop(name, None)
        else:
            self.values[name] = value


class MemoryAuthority(Authority):
    """A fake certificate authority that issues placeholder credentials. Increment `number` to rotate the keys."""

    def __init__(self) -> None:
        self.number = 1

    @override
    async def credentials(self, common_name: str) -> Credentials:
        issuer = f"authority {self.number}"
        return Credentials(
            authorities=f"{issuer}\n",
            issuers=(issuer,),
            revocation_lists=f"list of {issuer}\n",
            certificate=f"{common_name}, signed by {issuer}\n",
            key=f"key {self.number}\n",
            passwords=(f"password{self.number}",),
        )


class MemoryReservations(Reservations):
    """An in-memory fake of `Reservations`, the API for SCSI-3 persistent reservations."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.reserved = set(world.reserved)
        self._wanted = set(world.reserved)

    @override
    async def reserve(self, disk: str) -> None:
        if not self._world.grants_holdings:
            raise HoldRefused("the node has no lease")
        self.reserved.add(disk)
        self._wanted.add(disk)

    @override
    async def release(self, disk: str) -> None:
        self.reserved.discard(disk)
        self._wanted.discard(disk)

    @override
    async def fault(self, disk: str) -> str:
        return "" if disk not in self._wanted - self.reserved else f"this node has lost its reservation of {disk}"


class RecordingContext:
    """A partial fake of `Context` that only records a resource type's logs, progress and failure reports."""

    resource_id = "00000000-0000-0000-0000-000000000001"
    name = "under test"
    node = "node1"
    token = 1
    moves_to = ""
    disposable_paths: tuple[str, ...] = ()

    def __init__(self, properties: Mapping[str, PropertyValue], secrets: Mapping[str, PropertyValue]) -> None:
        self.properties = properties
        self.secrets = secrets
        self.lines: list[str] = []
        self.progress: list[str] = []
        self.failures: list[tuple[Failure, str]] = []
        self.suspicions: list[str] = []
        self.locked = self.found = ""

    async def secret(self, name: str) -> PropertyValue:
        return self.secrets.get(name)

    def log(self, text: str, *, level: LogLevel = "info") -> None:
        self.lines.append(f"{level}: {text}")

    async def wait_until_ready(self) -> None:
        """Return immediately: fake programs are always ready."""

    async def wait_until_finished(self, limit_ms: int) -> None:
        """Return immediately: fake programs never subscribe to the stop notification."""
        del limit_ms

    def report_progress(self, detail: str = "", step: int = 0) -> None:
        del step
        self.progress.append(detail)

    def report_failure(self, kind: Failure, detail: str) -> None:
        self.failures.append((kind, detail))

    def suspect_failure(self, detail: str) -> None:
        self.suspicions.append(detail)

    def clear_failure(self) -> None:
        self.failures = [(kind, detail) for kind, detail in self.failures if kind != "embedded"]

    def report_found(self, what: str) -> None:
        self.found = what

    def lock(self, reason: str) -> None:
        self.locked = reason or "locked"

    def unlock(self) -> None:
        self.locked = ""


class MemoryContext(RecordingContext):
    """A fake `Context` for testing resource types, with in-memory processes, virtual IPs, units and mounts."""

    def __init__(
        self, properties: Mapping[str, PropertyValue], world: World, secrets: Mapping[str, PropertyValue] | None = None
    ) -> None:
        super().__init__(properties, secrets or {})
        self.processes = MemoryProcesses(world)
        self.addresses = MemoryAddresses(world)
        self.units = MemoryUnits(world)
        self.mounts = MemoryMounts(world)
        self.stored_values = MemoryValues()
        self.authority: Authority = MemoryAuthority()
        self.reservations = MemoryReservations(world)
        self.world = world

    def lose_everything(self) -> None:
        """Simulate outside interference: kill all programs and units, and remove all addresses and mounts."""
        for program in self.processes.started:
            program.end(ProgramEnd(None, 9))
        for on_loss in [self.addresses.present_addresses.pop(name) for name in list(self.addresses.present_addresses)]:
            on_loss("lost in the test")
        for on_end in [self.units.active.pop(name) for name in list(self.units.active)]:
            on_end("ended in the test")
        self.mounts.mounted.clear()
        self.reservations.reserved.clear()

    def current_world(self) -> World:
        """Return the current state of the node, with its programs and addresses."""
        running = tuple(entry.program.arguments for entry in self.processes.started if entry.running)
        return replace(
            self.world,
            programs=running,
            addresses=tuple(self.addresses.present_addresses),
            units=tuple(self.units.active),
            mounts=tuple(self.mounts.mounted.items()),
            reserved=tuple(sorted(self.reservations.reserved)),
        )

"""A subprocess of the daemon that runs a resource type's preflight checks before a resource is created.

The subprocess reads a `PreflightRequest` from stdin, and prints a `PreflightResult`. The checks run outside the daemon
so that a hung check cannot stall the daemon.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, NoReturn, override

from quorate.adapters import systemd
from quorate.adapters.disk_ids import is_volume_group_name, read_physical_volumes
from quorate.adapters.file_systems import device_number
from quorate.adapters.kernel.address_probe import AddressProber
from quorate.adapters.scsi.disks import multipath_device_of
from quorate.files.path_uses import path_checks
from quorate.model.base import decode, encode, replace
from quorate.model.resources.node_check import SAME_DISK_CHECK_CODE, NodeCheck, PreflightRequest, PreflightResult
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.units import unit_name_of_type
from quorate.model.security.secret_mask import SecretMask
from quorate.resource_host.facilities.address_table import AddressTable
from quorate.resource_host.facilities.addresses import VirtualIpManager
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.mounts import resolve_mount_source
from quorate.resource_host.facilities.units import SystemdUnitManager
from quorate.resource_host.type_code import call_type_method, sanitize_report_text
from quorate.resources import UnknownType, find_type
from quorate.resources.redis.foreign_configuration import lacks_append_only_file
from quorate.sdk.facilities import Processes
from quorate.sdk.memory import (
    MemoryAuthority,
    MemoryMounts,
    MemoryProcesses,
    MemoryReservations,
    MemoryUnits,
    MemoryValues,
    RecordingContext,
    World,
)
from quorate.sdk.mounts import DeviceMissing

MAX_REPORTED_CHECKS: Final = 20
MAX_CHECK_MESSAGE_LENGTH: Final = 300


class _ReadOnlyUnits(MemoryUnits):
    def __init__(self, world: World, units: SystemdUnitManager) -> None:
        super().__init__(world)
        self._units = units

    @override
    async def missing(self, unit: str) -> str:
        return await self._units.missing(unit)

    @override
    async def unusable(self, unit: str) -> str:
        return await self._units.unusable(unit)

    @override
    async def running(self, unit: str) -> bool:
        return await self._units.running(unit)


class _ReadOnlyMounts(MemoryMounts):
    @override
    async def find(self, name: str) -> str:
        return await resolve_mount_source(name)


class ReadOnlyContext(RecordingContext):
    """A resource's context that can look up interfaces, addresses, disks and units, but changes nothing."""

    def __init__(
        self, name: str, node: str, properties: Mapping[str, PropertyValue], secrets: Mapping[str, PropertyValue]
    ) -> None:
        super().__init__(properties, secrets)
        self.name, self.node = name, node
        world, handles = World(grants_holdings=False), HandlesClient("node check", None)
        table = AddressTable(None)
        table.neighbours = AddressProber(ignores_probes=True)  # all possible owners probe the address at the same time
        self.addresses = VirtualIpManager("", table, handles, lambda: False, self.log)
        self.units = _ReadOnlyUnits(world, SystemdUnitManager("", handles, lambda: False))
        self.processes: Processes = MemoryProcesses(world)
        self.mounts = _ReadOnlyMounts(world)
        self.reservations = MemoryReservations(world)
        self.stored_values = MemoryValues()
        self.authority = MemoryAuthority()


async def _block_device(name: str) -> int | None:
    try:
        number = device_number(await resolve_mount_source(name))
        return multipath_device_of(number)
    except DeviceMissing, OSError:
        return None


async def _find_same_disks(request: PreflightRequest) -> PreflightResult:
    own = {name: str(disk) for name, disk in request.properties.items()}
    has_group = any(map(is_volume_group_name, (*own.values(), *request.other_disks)))
    physical_volumes = await read_physical_volumes() if has_group else {}

    async def devices(disk: str) -> list[int]:
        found = [await _block_device(name) for name in physical_volumes.get(disk, [disk])]
        return [number for number in found if number is not None]

    used = {number: disk for disk in request.other_disks for number in await devices(disk)}
    same = {name: used[number] for name, disk in own.items() for number in await devices(disk) if number in used}
    checks = (
        NodeCheck(code=SAME_DISK_CHECK_CODE, words=f"{own[name]} is unused", passed=False, reason=other, property=name)
        for name, other in same.items()
    )
    return PreflightResult(checks=tuple(checks))


async def _check_persistence(request: PreflightRequest) -> PreflightResult:
    command = ""
    if unit := unit_name_of_type(request.type):
        with contextlib.suppress(systemd.SystemdFailed):  # other checks report a unit that cannot be used
            command = (await systemd.show_unit_properties(unit, "ExecStart"))["ExecStart"]
    return PreflightResult(lacks_append_only_file=lacks_append_only_file(request.type, request.properties, command))


async def _run_checks(request: PreflightRequest) -> PreflightResult:
    if request.checks_persistence:
        return await _check_persistence(request)
    if request.other_disks:
        return await _find_same_disks(request)
    try:
        kind = find_type(request.type)
        context = ReadOnlyContext(request.name, request.node, request.properties, {})
        checks = await call_type_method(kind(context).check_node)
        checks = (*checks, *path_checks(kind.manifest.properties, request.properties))
        return PreflightResult(checks=tuple(map(_truncate_check, checks[:MAX_REPORTED_CHECKS])))
    except UnknownType as problem:
        return PreflightResult(unusable=_truncate(problem))
    except Exception as problem:  # noqa: BLE001 - the code of the type can raise anything
        return PreflightResult(unusable=_truncate(f"its check has failed: {sanitize_report_text(problem)}"))


def _truncate(what: object) -> str:
    return SecretMask().mask_and_truncate(
        sanitize_report_text(what), MAX_CHECK_MESSAGE_LENGTH
    )  # a preflight check gets no secrets


def _truncate_check(check: NodeCheck) -> NodeCheck:
    return replace(check, words=_truncate(check.words), reason=_truncate(check.reason))


def serve_one_request[T](kind: type[T], respond: Callable[[T], object]) -> NoReturn:
    """Read a request from stdin, and print the response.

    Anything that `respond` prints is discarded. The process then exits, even if threads are left running.
    """
    with contextlib.suppress(OSError):  # make this process the OOM killer's first choice
        Path("/proc/self/oom_score_adj").write_text("1000")
    request = decode(sys.stdin.buffer.read(), kind, "request")
    with os.fdopen(os.dup(1), "wb") as stdout, open(os.devnull, "wb") as devnull:  # noqa: PTH123 - a device
        os.dup2(devnull.fileno(), 1)
        stdout.write(encode(respond(request)))
    os._exit(0)


if __name__ == "__main__":
    serve_one_request(PreflightRequest, lambda request: asyncio.run(_run_checks(request)))

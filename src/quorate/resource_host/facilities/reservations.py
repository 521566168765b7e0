"""Take SCSI-3 persistent reservations on a resource's disks (`context.reservations` for a resource type).

Each reservation has a unique key, whose first half identifies the resource. So a node preempts only reservations that
another node has made for the same resource, and never those of a foreign system.

A node reads the current reservation key, checks its own lease, and then preempts exactly that key. If the node stalls
between these steps and another node reserves the disk, the key is outdated and the disk rejects the preemption.
"""

from __future__ import annotations

import contextlib
import hashlib
import secrets
from collections.abc import Callable
from typing import Final, override

from quorate.adapters import file_systems
from quorate.adapters.scsi.commands import ReservationConflict, ScsiError, UnsupportedCommand
from quorate.adapters.scsi.disks import Disk, DiskNotReservable, open_disk
from quorate.adapters.scsi.shared_disk import SharedDisk
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import HoldRefused
from quorate.sdk.reservations import CannotReserve, Reservations, ReservedByOthers

SCSI_COMMAND_TIMEOUT_S: Final = 10.0


def open_data_disk(disk: str) -> Disk:
    """Open a disk for SCSI-3 persistent reservation commands. May raise DiskNotReservable and OSError."""
    return open_disk(disk, timeout_s=SCSI_COMMAND_TIMEOUT_S)


class ScsiReservationManager(Reservations):
    """Takes, checks and releases the SCSI-3 persistent reservations on one resource's disks."""

    def __init__(
        self,
        resource_id: str,
        lease_is_valid: Callable[[], bool],
        log: Callable[[str], None],
        open_disk: Callable[[str], Disk] = open_data_disk,
    ) -> None:
        self._resource = int.from_bytes(hashlib.sha256(resource_id.encode()).digest()[:4])
        self._lease_is_valid = lease_is_valid
        self._log = log
        self._open_disk = open_disk
        self._keys: dict[str, int] = {}
        self._is_held: dict[str, bool] = {}
        """For each disk between `reserve` and `release`: True if this node has its reservation."""

    def holds_all(self) -> bool:
        """Return True if the resource has reserved each disk that it has tried to reserve, and at least one."""
        return bool(self._is_held) and all(self._is_held.values())

    @override
    async def reserve(self, disk: str) -> None:
        key = self._resource << 32 | secrets.randbelow(1 << 32)
        path = file_systems.resolve_device_path(disk)
        self._keys[path] = key  # even if this call is interrupted, the disk may soon be reserved
        self._is_held[path] = False
        try:
            await in_thread(self._take, path, key)
            self._is_held[path] = True
        except HoldRefused:
            raise  # the key may be registered, so `release` must know it
        except Exception as problem:
            del self._keys[path]
            if isinstance(problem, DiskNotReservable):
                raise CannotReserve(str(problem)) from problem
            if isinstance(problem, OSError | ScsiError):
                raise CannotReserve(f"{disk} cannot be reserved: {problem}") from problem
            raise

    @override
    async def release(self, disk: str) -> None:
        path = file_systems.resolve_device_path(disk)
        key = self._keys.pop(path, None)
        self._is_held.pop(path, None)
        if key is not None:
            try:
                await in_thread(self._release, path, key)
            except (OSError, ScsiError) as problem:
                self._log(f"the reservation of {disk} stays until the next start of the resource: {problem}")

    @override
    async def fault(self, disk: str) -> str:
        path = file_systems.resolve_device_path(disk)
        key = self._keys.get(path)
        # A disk that does not respond says nothing about the reservation.
        with contextlib.suppress(OSError, ScsiError):
            if key is not None and not await in_thread(self._keep, path, key):
                return f"this node has lost its reservation of {disk}"
        return ""

    # The methods below run in a thread.

    def _keep(self, path: str, key: int) -> bool:
        with contextlib.closing(self._open_disk(path)) as disk:
            return SharedDisk(disk).verify_reservation(key)

    def _take(self, path: str, key: int) -> None:
        with contextlib.closing(self._open_disk(path)) as disk:
            reservations = SharedDisk(disk)
            previous = reservations.reservation().key
            if previous and previous >> 32 != self._resource:
                raise ReservedByOthers(f"{path} is reserved by another system, with the key {previous:#x}")
            try:
                disk.wait_for_writes()  # once the key is registered, writes from an earlier start would be accepted
                if not self._lease_is_valid():
                    raise HoldRefused("this node's lease has expired")
                reservations.take(key, previous)
            except ReservationConflict as problem:
                raise HoldRefused(f"another node has reserved {path} at the same time") from problem
            except (OSError, ScsiError) as problem:
                if isinstance(problem, UnsupportedCommand) and not previous:
                    raise
                # The disk supports reservations, so it must not be used without one: both nodes could have a key now.
                raise HoldRefused(f"{path} has failed while this node reserved it: {problem}") from problem

    def _release(self, path: str, key: int) -> None:
        with contextlib.closing(self._open_disk(path)) as disk:
            SharedDisk(disk).release(key)

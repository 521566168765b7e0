"""Test whether a reservation on a shared disk keeps other machines out (SCSI-3 persistent reservations).

One machine reserves the disk. All others must see the reservation and fail to take it. A reservation blocks other
machines' writes, so only unused disks are tested: not mounted, in no volume group, and without registered keys. Each
machine keeps the disk open, so that it cannot be mounted during the test.
"""

from __future__ import annotations

import contextlib
import errno
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from quorate.adapters.quorum_storage.block_device import RENEWAL_COUNTER_MODULUS
from quorate.adapters.scsi.commands import ReservationConflict, ScsiError
from quorate.adapters.scsi.disks import Disk, open_disk
from quorate.adapters.scsi.shared_disk import SharedDisk
from quorate.runtime import file_status
from quorate.schema.validation import ReservationTestResult

SCSI_COMMAND_TIMEOUT_S: Final = 5.0
"""The timeout of a SCSI command."""
_KEY_BITS: Final = 56
"""The number of key bits that all machines of one validation share. The rest hold the machine's number."""


def open_disk_exclusively(disk: str) -> Disk:
    """Open a disk exclusively. Raises OSError on failure, for example if the disk is in use on this machine."""
    return open_disk(disk, timeout_s=SCSI_COMMAND_TIMEOUT_S, exclusive=True)


def open_disk_shared(disk: str) -> Disk:
    """Open a disk that may be in use. May raise OSError."""
    return open_disk(disk, timeout_s=SCSI_COMMAND_TIMEOUT_S)


def disk_busy_reasons(paths: Iterable[str]) -> dict[str, str]:
    """Map each block device in `paths` to the reason why it is in use, or to "" if it is unused."""
    return {path: disk_busy_reason(path) for path in paths if file_status.is_block_device(Path(path))}


def disk_busy_reason(disk: str, open_disk: Callable[[str], Disk] = open_disk_exclusively) -> str:
    """Return why this disk cannot be reserved for a test, or "" if it is unused."""
    try:
        with contextlib.closing(open_disk(disk)) as opened:
            keys = SharedDisk(opened).keys()
    except OSError as problem:
        in_use = problem.errno == errno.EBUSY
        return (
            "it is mounted, or something else on this machine uses it" if in_use else problem.strerror or str(problem)
        )
    except ScsiError as problem:
        return str(problem)
    return f"machines have registered these keys: {', '.join(f'{key:#x}' for key in keys)}" if keys else ""


def reservation_keys(paths: Iterable[str]) -> dict[str, str]:
    """Map each path to the key of its SCSI reservation, or to "" if it is not a reserved block device."""
    return {path: reservation_key(path) if file_status.is_block_device(Path(path)) else "" for path in paths}


def reservation_key(disk: str, open_disk: Callable[[str], Disk] = open_disk_shared) -> str:
    """Return the part of a disk's SCSI reservation key that identifies the holder, in hex; "" if none."""
    try:
        with contextlib.closing(open_disk(disk)) as opened:
            key = SharedDisk(opened).reservation().key // RENEWAL_COUNTER_MODULUS
    except OSError, ScsiError:
        return ""  # another check reports this
    return f"{key:x}" if key else ""


class ReservationTest:
    """Tests SCSI-3 persistent reservations: one machine reserves each unused disk, and the others must be refused."""

    def __init__(
        self, disks: Iterable[str], secret: str, own: int, open_disk: Callable[[str], Disk] = open_disk_exclusively
    ) -> None:
        """Open the disks. The reservation key is derived from the shared `secret` and machine number `own`."""
        common = int(secret[: _KEY_BITS // 4], 16) << (64 - _KEY_BITS)
        self._first_key, self._own_key = common | 1, common | (own + 1)
        self._open: dict[str, Disk] = {}
        for disk in disks:
            with contextlib.suppress(OSError):  # the disk has come into use meanwhile
                self._open[disk] = open_disk(disk)

    def hold(self) -> dict[str, ReservationTestResult]:
        """Reserve the disks for the test. Return the outcome for each disk that was reserved."""
        return self._for_each(self._hold)

    def try_reserve(self) -> dict[str, ReservationTestResult]:
        """Try to reserve the disks that another machine has reserved for the test. Return the outcome for each."""
        return self._for_each(self._attempt)

    def close(self) -> None:
        """Remove the reservations and keys of this machine, and close the disks."""
        for disk in self._open.values():
            with contextlib.suppress(OSError, ScsiError):
                SharedDisk(disk).release(self._own_key)
            disk.close()
        self._open.clear()

    def _for_each(self, trial: Callable[[SharedDisk], ReservationTestResult]) -> dict[str, ReservationTestResult]:
        found: dict[str, ReservationTestResult] = {}
        for name, disk in self._open.items():
            with contextlib.suppress(OSError, ScsiError):
                found[name] = trial(SharedDisk(disk))
        return found

    def _hold(self, disk: SharedDisk) -> ReservationTestResult:
        disk.take(self._own_key, 0)
        return "held"

    def _attempt(self, disk: SharedDisk) -> ReservationTestResult:
        if disk.reservation().key != self._first_key:
            return "not_seen"
        path = disk.working_path()
        try:
            path.change_key(0, self._own_key)
        except ReservationConflict:
            return "taken"  # the disk cannot distinguish this machine from one that already has a key
        try:
            path.reserve(self._own_key)
        except ReservationConflict:
            return "refused"
        finally:
            disk.release(self._own_key)
        return "taken"

"""Open a shared disk for reservations, and refuse disks on which a reservation would not do what it should."""

from __future__ import annotations

import os
import stat
from pathlib import Path
from typing import Protocol

from quorate.adapters.scsi.commands import Transport
from quorate.adapters.scsi.sg_device import SgDevice


class Disk(Transport, Protocol):
    """A disk that is open for SCSI commands."""

    def close(self) -> None:
        """Close the disk."""
        ...


class NotReservable(OSError):
    """Raised if a path is no disk that can be reserved. The text names the path and the reason."""


def open_disk(disk: str, *, limit_s: float, exclusive: bool = False) -> Disk:
    """Open a whole disk with one path. Raises NotReservable and OSError.

    The disk must answer each command within `limit_s`. An `exclusive` disk cannot be opened while this machine uses it.
    Close the disk soon: after a new iSCSI login, the same name stands for a new device.
    """
    status = Path(disk).stat()
    if not stat.S_ISBLK(status.st_mode):
        raise NotReservable(f"{disk} is no block device")
    description = Path(f"/sys/dev/block/{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}")
    if (description / "partition").exists():
        raise NotReservable(f"{disk} is a partition, and only a whole disk can be reserved")
    mapping = description / "dm/uuid"  # a device of the device mapper, such as a logical volume
    if mapping.exists() and mapping.read_text().startswith("LVM-"):
        raise NotReservable(f"{disk} is a logical volume, and only its volume group can reserve the disks")
    if mapping.exists():
        raise NotReservable(f"{disk} has several paths (multipath), or is encrypted, and cannot be reserved")
    return SgDevice(Path(disk), limit_s=limit_s, exclusive=exclusive)

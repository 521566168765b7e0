"""Open a shared disk for reservations, and reject disks that a reservation would not protect."""

from __future__ import annotations

import contextlib
import errno
import os
import socket
import stat
import struct
import sys
import time
from collections.abc import Hashable, Sequence
from pathlib import Path
from typing import Final, Protocol

from quorate.adapters import file_systems
from quorate.adapters.scsi.commands import ScsiResponse, ScsiTransport
from quorate.adapters.scsi.new_paths import set_udev_rule
from quorate.adapters.scsi.reservations import KeyPattern
from quorate.adapters.scsi.sg_device import SgDevice
from quorate.adapters.scsi.silent_paths import WatchedPath
from quorate.runtime import file_status

MULTIPATHD_SOCKET: Final = "\0/org/kernel/linux/storage/multipathd"
DISABLED_PATHS_DIRECTORY: Final = Path("/run/quorate/disabled-paths")

PROBE_DELAY_FRACTION: Final = 1 / 3
"""The part of the command timeout after which a multipath path counts as silent, if another path responds."""

_LENGTH: Final = struct.Struct("N")
_MAX_BYTES: Final = 200


class DiskPath(ScsiTransport, Protocol):
    """One I/O path from this machine to a (multipath) SCSI disk. All methods raise OSError."""

    def disable(self) -> None:
        """Mark this multipath path as failed, and wait for its pending writes. Reservation commands still work."""
        ...

    def keep_disabled(self) -> None:
        """Disable the path again if it was disabled, because multipathd forgets that when it restarts."""
        ...

    def enable(self) -> None:
        """Reinstate the multipath path for I/O. Do nothing if it was not disabled."""
        ...


class Disk(Protocol):
    """A disk that is open for SCSI commands."""

    @property
    def paths(self) -> Sequence[DiskPath]:
        """The disk's I/O paths at the time it was opened, including failed ones."""
        ...

    @property
    def is_multipath(self) -> bool:
        """True for a device-mapper multipath disk, even if it currently has only one path."""
        ...

    def register_future_paths(self, keys: KeyPattern | None) -> None:
        """Give each new multipath path the key that holds the reservation, if it is in `keys`. None ends that.

        May raise OSError.
        """
        ...

    def wait_for_writes(self) -> None:
        """Wait until all of this machine's pending writes to the disk have completed. May raise OSError."""
        ...

    def close(self) -> None:
        """Close the disk."""
        ...


class DiskNotReservable(OSError):
    """Raised if a path is not a reservable disk. The message names the path and the reason."""


def open_disk(disk: str, *, timeout_s: float, exclusive: bool = False) -> Disk:
    """Open a whole disk, with `timeout_s` as the SCSI command timeout. May raise DiskNotReservable and OSError.

    With `exclusive`, the open fails if this machine is using the disk. Do not keep the disk open for long: a new iSCSI
    login creates a new device under the same name.
    """
    status = Path(disk).stat()
    if not stat.S_ISBLK(status.st_mode):
        raise DiskNotReservable(f"{disk} is no block device")
    sysfs_path = Path(f"/sys/dev/block/{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}")
    return _OpenDisk(disk, sysfs_path, timeout_s, exclusive=exclusive)


def multipath_paths(disk: str, sysfs_path: Path) -> list[Path] | None:
    """Return the sysfs directories of a multipath disk's paths, or None for a single-path disk.

    `sysfs_path` is the disk's own sysfs directory. May raise DiskNotReservable.
    """
    mapping = _dm_uuid(sysfs_path)
    if file_status.exists(sysfs_path / "partition") or mapping.startswith("part"):
        raise DiskNotReservable(f"{disk} is a partition, and only a whole disk can be reserved")
    if mapping.startswith("LVM-"):
        raise DiskNotReservable(f"{disk} is a logical volume, and only its volume group can reserve the disks")
    if mapping.startswith("mpath-"):
        return sorted(file_status.glob(sysfs_path, "slaves/*"))
    if file_status.exists(sysfs_path / "dm"):
        raise DiskNotReservable(f"{disk} is encrypted or built on other disks, and cannot be reserved")
    for holder in file_status.glob(sysfs_path, "holders/*"):
        if _dm_uuid(holder).startswith("mpath-"):
            whole = f"/dev/disk/by-id/dm-uuid-{_dm_uuid(holder)}"
            raise DiskNotReservable(f"{disk} is only one path of a multipath disk; use {whole}")
    return None


def multipath_device_of(number: int, sysfs: Path = Path("/sys")) -> int:
    """Return the number of the multipath device of which a block device is one path, or else `number` itself."""
    for holder in file_status.glob(sysfs, f"dev/block/{os.major(number)}:{os.minor(number)}/holders/*"):
        if _dm_uuid(holder).startswith("mpath-"):
            return os.makedev(*map(int, (holder / "dev").read_text().split(":")))
    return number


def _dm_uuid(sysfs_path: Path) -> str:
    """Return a device's device-mapper UUID, such as `mpath-...` or `LVM-...`, or "" if it has none."""
    with contextlib.suppress(FileNotFoundError):
        return (sysfs_path / "dm/uuid").read_text().strip()
    return ""


class _OpenDisk:
    def __init__(self, disk: str, sysfs_path: Path, timeout_s: float, *, exclusive: bool) -> None:
        paths = multipath_paths(disk, sysfs_path)
        self._name = disk
        self._wwid = _dm_uuid(sysfs_path).removeprefix("mpath-")
        self._device = SgDevice(Path(disk), timeout_s=timeout_s, exclusive=exclusive)
        self.is_multipath = paths is not None
        devices: dict[Hashable, ScsiTransport] = {path.name: _PathDevice(path, timeout_s) for path in paths or ()}
        probe_delay_s = timeout_s * PROBE_DELAY_FRACTION
        self.paths: Sequence[DiskPath] = (
            [_OnlyPath(self._device)]
            if paths is None
            else [_OneOfPaths(path, WatchedPath(path.name, devices, probe_delay_s), timeout_s) for path in paths]
        )

    def register_future_paths(self, keys: KeyPattern | None) -> None:
        if self.is_multipath:
            set_udev_rule(self._wwid, keys)

    def wait_for_writes(self) -> None:
        file_systems.wait_until_idle(self._name, file_systems.device_number(self._name))

    def close(self) -> None:
        self._device.close()


class _OnlyPath:
    def __init__(self, device: SgDevice) -> None:
        self.send, self.receive = device.send, device.receive

    def disable(self) -> None:
        raise OSError(errno.ENOTSUP, "the only path to a disk cannot be disabled")

    def keep_disabled(self) -> None:
        """Do nothing, because the path is never disabled."""

    def enable(self) -> None:
        """Do nothing, because the path is never disabled."""


class _PathDevice:
    def __init__(self, sysfs_path: Path, timeout_s: float) -> None:
        self._sysfs_path = sysfs_path
        self._timeout_s = timeout_s

    def send(self, command: bytes, data: bytes) -> ScsiResponse:
        with contextlib.closing(self._open()) as device:
            return device.send(command, data)

    def receive(self, command: bytes, count_bytes: int) -> ScsiResponse:
        with contextlib.closing(self._open()) as device:
            return device.receive(command, count_bytes)

    def _open(self) -> SgDevice:
        name, state = self._sysfs_path.name, (self._sysfs_path / "device/state").read_text().strip()
        if state != "running":  # the kernel would let the command wait until the path is back
            raise OSError(errno.ENOLINK, f"the path {name} is {state}")
        return SgDevice(Path("/dev", name), timeout_s=self._timeout_s)


class _OneOfPaths:
    def __init__(self, sysfs_path: Path, transport: ScsiTransport, timeout_s: float) -> None:
        self.send, self.receive = transport.send, transport.receive
        self._sysfs_path = sysfs_path
        self._timeout_s = timeout_s
        self._multipathd = MultipathdClient(timeout_s)

    def disable(self) -> None:
        self._multipathd.disable(self._sysfs_path.name)
        deadline_s = time.monotonic() + self._timeout_s
        while (self._sysfs_path / "inflight").read_text().split()[1] != "0":
            if time.monotonic() >= deadline_s:
                raise OSError(errno.ETIMEDOUT, f"the path {self._sysfs_path.name} still writes")
            time.sleep(0.001)

    def keep_disabled(self) -> None:
        self._multipathd.keep_disabled(self._sysfs_path.name)

    def enable(self) -> None:
        self._multipathd.enable(self._sysfs_path.name)


# Disable and enable multipath paths with multipathd's `fail path` and `reinstate path`. multipathd does not check a
# path that was failed on request, so it stays unused when its link returns. Marker files under /run record the paths
# that Quorate disabled. They survive the process, and tell these paths from those that an administrator failed.
class MultipathdClient:
    """A multipathd client that disables and enables I/O paths, such as `sdb`. All methods may raise OSError."""

    def __init__(
        self, timeout_s: float, address: str = MULTIPATHD_SOCKET, markers: Path = DISABLED_PATHS_DIRECTORY
    ) -> None:
        self._timeout_s = timeout_s
        self._address = address
        self._markers = markers

    def disable(self, path: str) -> None:
        """Stop the kernel from sending further I/O over this path."""
        self._markers.mkdir(mode=0o700, parents=True, exist_ok=True)
        (self._markers / path).touch()
        self._send_command(f"fail path {path}")

    def keep_disabled(self, path: str) -> None:
        """Fail a path again if `disable` has failed it. Do nothing for any other path."""
        if file_status.exists(self._markers / path):
            self._send_command(f"fail path {path}")

    def enable(self, path: str) -> None:
        """Reinstate a multipath path that `disable` has failed. Do nothing for any other path."""
        if file_status.exists(self._markers / path):
            self._send_command(f"reinstate path {path}")
            (self._markers / path).unlink(missing_ok=True)

    def _send_command(self, command: str) -> None:
        """Send a command to multipathd. Requests and replies consist of a length and a NUL-terminated string."""
        with socket.socket(socket.AF_UNIX) as link:
            link.settimeout(self._timeout_s)
            link.connect(self._address)
            # While multipathd is down, any user can bind its abstract socket. So verify the peer.
            _, user, _ = struct.unpack("3i", link.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
            if user != 0:
                raise OSError(errno.EPERM, f"a program of the user {user} has the socket of multipathd")
            link.sendall(_LENGTH.pack(len(command) + 1) + command.encode() + b"\0")
            with link.makefile("rb") as stream:
                length = int.from_bytes(stream.read(_LENGTH.size), sys.byteorder)
                reply = stream.read(min(length, _MAX_BYTES)).rstrip(b"\0\n")
        if reply != b"ok":
            raise OSError(errno.EIO, f"multipathd has refused to {command}: {reply.decode(errors='replace')!r}")

"""The API with which a resource type mounts file systems.

A `device` is the path of a block device, or the source of a network file system, such as server:/export or
//server/share.

Each device is first registered with the sentinel, the node's supervisor process. When the node's lease expires, the
sentinel cuts off access to the device.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from quorate.sdk.facilities import FacilityError


class MountFailed(FacilityError):
    """Raised if the file system cannot be mounted or released. The message says why."""


class MountedElsewhere(MountFailed):
    """Raised if the device is mounted on this node by something else. That mount is left untouched."""


class DiskTaken(MountFailed):
    """Raised if a disk belongs to another resource, or is the quorum disk."""


class DeviceMissing(FacilityError):
    """Raised if this node has no such block device."""


class Mounts(Protocol):
    """Mounts the file systems of one resource."""

    async def find(self, name: str) -> str:
        """Resolve a device path, symlink, `UUID=…` or `LABEL=…` to the device that the other methods take.

        Keep the result until the file system is released, because the name may later resolve to another disk. Raise
        DeviceMissing.
        """
        ...

    async def claim(self, devices: Sequence[str]) -> None:
        """Record cluster-wide that this resource uses exactly these block devices. Call this before writing.

        Disks are identified by UUID. The claim lasts until the next call, or until the resource is deleted. Mounts left
        over from an expired lease are removed. May raise DiskTaken, MountFailed, DeviceMissing or HoldRefused.
        """
        ...

    async def watch_disk(self, device: str, timeout_ms: int, on_hang: Callable[[str], None]) -> None:
        """Call `on_hang` with the reason if a block device does not respond for `timeout_ms`. 0 disables the check.

        A resource can monitor one device. Monitoring stops when a file system is released or a replicated disk is taken
        down. While the device hangs, `cut` fails, and the cluster resets the node if it can.
        """
        ...

    def disk_hang(self) -> str:
        """Return an error message if the device monitored by `watch_disk` hangs, or "" if it responds."""
        ...

    def fault(self, device: str, point: str) -> str:
        """Return an error message if `device` is not mounted on `point` or has failed, or "" if it is healthy."""
        ...

    async def answers(self, device: str, point: str) -> bool:
        """Return False if this is a network file system whose server does not respond within seconds."""
        ...

    async def mount(self, device: str, point: str, file_system: str, options: str, password: str = "") -> None:
        """Mount a file system. `options` is a comma-separated list.

        The mount has `nosuid` and `nodev`, unless the options include `suid` or `dev`.

        If the device is still mounted there, unmount it first. `point` may contain symlinks that only root can change.
        `password` is for cifs, and must be a single line. It is passed to mount in a file, not as an argument. Raise
        MountFailed, DeviceMissing or HoldRefused.
        """
        ...

    async def release(self, device: str, grace_ms: int) -> None:
        """Flush the file system, and unmount it wherever it is mounted, including nested mounts.

        Signal the processes that use it to exit, and kill them after `grace_ms`. Return when nothing on this node uses
        the device. Do nothing if this resource has not mounted it. May raise MountFailed.
        """
        ...

    async def cut(self, device: str) -> None:
        """Block all writes to the file system immediately, and unmount it. Unflushed data can be lost.

        May raise MountFailed.
        """
        ...

    async def hold_replicated_disk(self, minor: int) -> None:
        """Tie a DRBD device to the node's lease before setting the device up. May raise HoldRefused."""
        ...

    async def end_replicated_disk(self, minor: int) -> None:
        """Take a DRBD device down. If processes still use the device, kill them and make all further I/O fail.

        A device that was in use stays in the kernel, diskless, until a later call finds it unused. May raise
        MountFailed.
        """
        ...

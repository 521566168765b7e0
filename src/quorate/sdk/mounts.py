"""The facility with which a resource type mounts a file system, as a protocol.

A `device` is the path of a block device, or the source of a network file system, such as server:/folder or
//server/share.

The facility registers the device with the sentinel before the mount. So the sentinel can end its use without the
resource host, when the lease of the node ends.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from quorate.sdk.facilities import FacilityError


class MountFailed(FacilityError):
    """Raised if the file system cannot be mounted or released. The text says why."""


class MountedElsewhere(MountFailed):
    """Raised if somebody else has mounted the device on this node. That mount is left as it is."""


class DiskTaken(MountFailed):
    """Raised if a disk belongs to another resource, or is the quorum disk."""


class DeviceMissing(FacilityError):
    """Raised if this node has no such block device."""


class Mounts(Protocol):
    """Mounts the file systems of one resource."""

    async def find(self, name: str) -> str:
        """Return the `device` for the other methods. `name` can also be a link, `UUID=…` or `LABEL=…`.

        Keep the result until the file system is released, because a name can lead to another disk later. Raise
        DeviceMissing.
        """
        ...

    async def claim(self, devices: Sequence[str]) -> None:
        """Record in the cluster that these are all block devices of this resource. Call it before you write to them.

        A disk is known by its UUID. The claim lasts until the next call, or until the resource is deleted. Mounts
        that the end of a lease has left are removed. Raise DiskTaken, MountFailed, DeviceMissing or HoldRefused.
        """
        ...

    async def watch_disk(self, device: str, timeout_ms: int, on_hang: Callable[[str], None]) -> None:
        """Call `on_hang` with the reason if a block device does not answer for `timeout_ms`. With 0, watch nothing.

        A resource has one watch. It ends when a file system is released, or a replicated disk has ended. While the
        device hangs, `cut` fails, and the cluster resets the node if it can.
        """
        ...

    def disk_hang(self) -> str:
        """Return that the watched device hangs, or an empty text."""
        ...

    def fault(self, device: str, point: str) -> str:
        """Return why the file system on this device does not work, or an empty text if it works."""
        ...

    async def answers(self, device: str, point: str) -> bool:
        """Return False if the file system is on another machine that does not answer within seconds."""
        ...

    async def mount(self, device: str, point: str, file_system: str, options: str, password: str = "") -> None:
        """Mount a file system. Commas separate the mount options.

        The mount has `nosuid` and `nodev`, unless the options have `suid` or `dev`.
        If the device is still mounted there, unmount it first. `point` may contain links that only root can change.
        `password` is for cifs, and must have one line. It reaches the mount program in a file, not as an argument.
        Raise MountFailed, DeviceMissing or HoldRefused.
        """
        ...

    async def release(self, device: str, grace_ms: int) -> None:
        """Write all data, and unmount the file system wherever it is mounted, together with the mounts inside it.

        Ask the processes that use it to end, and kill them after `grace_ms` milliseconds. Return when nothing on this
        node uses the device any more. Do nothing if this resource has not mounted it. Raise MountFailed.
        """
        ...

    async def cut(self, device: str) -> None:
        """Let no process write to the file system any more, at once, and unmount it. Data in memory can be lost.

        Raise MountFailed.
        """
        ...

    async def hold_replicated_disk(self, minor: int) -> None:
        """Register the DRBD device with this minor number with the sentinel, before it is set up. Raise HoldRefused."""
        ...

    async def end_replicated_disk(self, minor: int) -> None:
        """Take a DRBD device down. If it is in use, kill its users, and let every further access fail.

        Such a device stays in the kernel, without a disk, until a call finds it free. Raise MountFailed.
        """
        ...

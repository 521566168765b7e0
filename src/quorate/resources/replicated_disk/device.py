"""The protocol through which the resource type drives DRBD and the backing disk. The simulation has a fake."""

from __future__ import annotations

from typing import Literal, Protocol

from quorate.files.drbd import Status
from quorate.resources.replicated_disk.content import DiskContent, Metadata
from quorate.resources.replicated_disk.pair import Position

LocalState = Position | int | Literal["new", "failed"]
"""The local state on a node's system disk: its replica's last position as primary, or that it has no usable data.

A number is the identity of data that this node has started to create."""


class Device(Protocol):
    """The DRBD device of one resource on this node. The methods raise ResourceProblem or FacilityError."""

    def status(self) -> Status | None:
        """Return the status of the device, or None if it is down or was forced down."""
        ...

    def is_misconfigured(self) -> bool:
        """Return True if the device is up with a disk or minor number that differs from the current properties."""
        ...

    def disk_hang(self) -> str:
        """Return a message if the backing disk hangs, or ""."""
        ...

    async def detach(self) -> None:
        """Force-detach the backing disk: treat it as failed, and abort the requests that wait for it."""
        ...

    async def content(self) -> DiskContent:
        """Return what is on the disk. The device must be down. Raise if something else is using the disk."""
        ...

    async def metadata(self) -> Metadata | None:
        """Return the DRBD metadata on the disk. The device may be up."""
        ...

    async def prepare(self, identity: int, *, keeps_data: bool) -> None:
        """Write the data's identity to the disk, in new metadata unless `keeps_data`. The device must be down."""
        ...

    async def read_state(self) -> LocalState:
        """Return the local state. It is "failed" once a write has failed that may have reached the peer's disk."""
        ...

    async def write_state(self, state: LocalState) -> None:
        """Replace the local state, and return once it is durable."""
        ...

    async def up(self) -> None:
        """Bring the device up as an unconnected Secondary. The device must be down."""
        ...

    async def down(self) -> None:
        """Take the device down. If it is in use, kill its users and make all further I/O fail."""
        ...

    async def connect(self, own: str, peer: str, port: int, secret: str, *, discard_my_data: bool = False) -> None:
        """Start connecting to a peer that knows the same shared secret. The device must be disconnected."""
        ...

    async def replace_secret(self) -> None:
        """Replace the shared secret: keep the current connection, but make any reconnect fail."""
        ...

    async def disconnect(self) -> None:
        """Drop the connection without notifying the peer, and return when no more data can arrive."""
        ...

    def allow_standalone(self, is_allowed: bool) -> None:
        """Set whether this node may become or remain Primary without its peer."""
        ...

    async def promote(self, *, is_first: bool = False) -> None:
        """Promote the device to Primary. With `is_first`, declare a disk with new metadata UpToDate (`--force`)."""
        ...

    async def demote(self) -> None:
        """Demote the device to Secondary. This fails while the device is in use."""
        ...

    async def resume(self) -> None:
        """Resume suspended I/O without the peer. The device must be disconnected."""
        ...

    async def format(self, file_system: str) -> None:
        """Create an empty file system on the device, which must be Primary."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Sleep between two polls of the device."""
        ...

"""What the resource type does with DRBD and with the disk of its node, as a protocol. The simulation has a twin."""

from __future__ import annotations

from typing import Literal, Protocol

from quorate.files.drbd import Status
from quorate.resources.replicated_disk.content import Content, Metadata
from quorate.resources.replicated_disk.pair import Position

Note = Position | int | Literal["new", "failed"]
"""What a node has noted on its system disk: the last position of its replica as primary, or that it has no usable data.

A number is the identity of data that this node has begun to create.
"""


class Device(Protocol):
    """The DRBD device of one resource on this node. The methods raise ResourceProblem and FacilityError."""

    def status(self) -> Status | None:
        """Return the state of the device, or None if it is down or was ended."""
        ...

    def is_outdated(self) -> bool:
        """Return True if the device is up with another disk or number than the properties name now."""
        ...

    def hang(self) -> str:
        """Return that the disk below the device hangs, or an empty text."""
        ...

    async def detach(self) -> None:
        """Treat the disk as failed, and give up the requests that wait for it."""
        ...

    async def content(self) -> Content:
        """Return what is on the disk. The device is down. A disk that something else uses is refused."""
        ...

    async def metadata(self) -> Metadata | None:
        """Return the metadata on the disk. The device can be up."""
        ...

    async def prepare(self, identity: int, *, keeps_data: bool) -> None:
        """Write the identity of the data to the disk; without `keeps_data`, into new metadata. The device is down."""
        ...

    async def read_note(self) -> Note:
        """Return the note. It says "failed" as soon as a write has failed that the other disk may have got."""
        ...

    async def write_note(self, note: Note) -> None:
        """Replace the note, and return when it survives a power loss."""
        ...

    async def up(self) -> None:
        """Set the device up as a standby without a connection. The device is down or was ended."""
        ...

    async def end(self) -> None:
        """Take the device down. If it is in use, kill its users, and let every further access fail."""
        ...

    async def connect(self, own: str, peer: str, port: int, secret: str, *, gives_up_changes: bool = False) -> None:
        """Begin to connect to a peer that knows the same secret. The device has no connection."""
        ...

    async def replace_secret(self) -> None:
        """Keep the connection, but let no further one succeed."""
        ...

    async def disconnect(self) -> None:
        """Close the connection without a word to the peer, and return when nothing more can arrive."""
        ...

    def allow_alone(self, is_allowed: bool) -> None:
        """Say if this node may become primary, or go on as primary, without its peer."""
        ...

    async def promote(self, *, is_first: bool = False) -> None:
        """Become primary. With `is_first`, declare the data on a disk with new metadata to be the valid ones."""
        ...

    async def demote(self) -> None:
        """Become a standby. This fails while the device is in use."""
        ...

    async def resume(self) -> None:
        """Let the waiting writes go on without the peer. The device has no connection."""
        ...

    async def format(self, file_system: str) -> None:
        """Make an empty file system on the device, which is primary."""
        ...

    async def pause(self, seconds: float) -> None:
        """Wait between two looks at the device."""
        ...

"""The interface to a DRBD device and its backing disk. Simulations replace the device with a fake."""

from __future__ import annotations

from collections.abc import Collection
from typing import Literal, Protocol

from quorate.files.drbd import DrbdStatus
from quorate.resources.replicated_disk.content import DiskContent, DrbdMetadata
from quorate.resources.replicated_disk.pair import DiskPosition
from quorate.sdk.replicated_type import Replica

PersistedReplicaState = DiskPosition | int | Literal["new", "failed"]
"""What a node's state file says about its DRBD replica: its last position as primary, or that it has no usable data.

An int is the id of a dataset whose creation has started but not finished."""


class DrbdDevice(Protocol):
    """The DRBD device of one resource on this node. The methods raise ResourceProblem or FacilityError."""

    def status(self) -> DrbdStatus | None:
        """Return the status of the device, or None if it is down or was forced down."""
        ...

    def is_misconfigured(self) -> bool:
        """Return True if the device must go down: its disk or minor number has changed, or its idle disk has grown."""
        ...

    def disk_hang(self) -> str:
        """Return an error message if I/O on the backing disk hangs, or "" if it does not."""
        ...

    async def detach(self) -> None:
        """Force-detach the backing disk: treat it as failed, and abort the requests that wait for it."""
        ...

    async def content(self) -> DiskContent:
        """Read the backing disk's size, metadata and signatures. Raise if the disk is in use, even by DRBD."""
        ...

    async def metadata(self) -> DrbdMetadata | None:
        """Return the DRBD metadata on the disk. The device may be up."""
        ...

    async def prepare(self, identity: int, *, keeps_data: bool) -> None:
        """Write the data set's id to the metadata of a device that is down. Without `keeps_data`, reset the rest."""
        ...

    async def read_state(self) -> PersistedReplicaState:
        """Return the replica's state as saved on the system disk, or "failed" after a backing disk I/O error."""
        ...

    async def write_state(self, state: PersistedReplicaState) -> None:
        """Overwrite the replica's state file on the system disk, and return once it is durable."""
        ...

    async def has_crashed(self) -> bool:
        """Return True if the node has restarted since `up`, without a `down` of a disk that worked."""
        ...

    async def up(self) -> None:
        """Bring the device up as an unconnected Secondary. The device must be down."""
        ...

    async def down(self) -> None:
        """Take the device down. If processes still use the device, kill them and make all further I/O fail."""
        ...

    def public_key(self) -> str:
        """Return the key that the peer needs for `encrypt`."""
        ...

    async def encrypt(self, own: str, peer: Replica, ports: Collection[int]) -> str:
        """Pass only encrypted packets at these ports, unless the peer has no key. Return an error message, or ""."""
        ...

    async def renew_keys(self) -> None:
        """Replace the keys of `encrypt`. That interrupts a connection."""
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
        """Promote the device to Primary. `is_first` adds `--force`, which a newly initialized disk needs."""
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

    async def follow_disk_size(self) -> None:
        """If the backing disk has grown, move the metadata to its end. The device grows when both disks have."""
        ...

    def grow_file_system(self) -> str:
        """Let a mounted file system fill the device, in the background. Return why the last attempt failed, or ""."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Sleep between two polls of the device."""
        ...

"""The API with which a resource type takes SCSI-3 persistent reservations.

While a node holds a reservation, the shared disk itself rejects writes from all other machines. The resource's next
owner preempts the reservation, so the previous owner can no longer write, even if it is unreachable.
"""

from __future__ import annotations

from typing import Protocol

from quorate.sdk.facilities import FacilityError


class CannotReserve(FacilityError):
    """Raised if this disk or this node cannot use reservations. The message says why."""


class ReservedByOthers(FacilityError):
    """Raised if something other than this resource has reserved the disk."""


class Reservations(Protocol):
    """Takes and releases SCSI-3 persistent reservations on the disks of one resource."""

    async def reserve(self, disk: str) -> None:
        """Reserve a disk. If another node has reserved it for the same resource, preempt that reservation.

        The disk then rejects all further writes from the other node, including queued ones. Raise CannotReserve,
        ReservedByOthers or HoldRefused.
        """
        ...

    async def release(self, disk: str) -> None:
        """Release the reservation of a disk. Do nothing if this node has not reserved it."""
        ...

    async def fault(self, disk: str) -> str:
        """Return an error message if this node has lost its SCSI reservation of the disk, or "" otherwise."""
        ...

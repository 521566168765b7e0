"""The facility with which a resource type stores small values in the cluster database, as a protocol.

The values belong to the resource, and are deleted with it. Programs and other resources can neither read nor write
them. Only the owner of the resource's group can write them. So a value can say which work has begun, and no other node
begins the same work.
"""

from __future__ import annotations

from typing import Protocol

from quorate.sdk.facilities import FacilityError


class NotStored(FacilityError):
    """Raised if a value cannot be read or written now, for example because the cluster has no majority."""


class StoredValues(Protocol):
    """Reads and writes values of the resource, by name: at most 100 values with 64 KiB together, and 16 KiB each."""

    async def read(self, name: str) -> bytes | None:
        """Return a value, or None if there is no such value. Raises NotStored."""
        ...

    async def write(self, name: str, value: bytes | None) -> None:
        """Write a value, or delete it if `value` is None. Raises NotStored."""
        ...

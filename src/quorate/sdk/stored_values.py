"""The API with which a resource type stores small values in the cluster database.

The values are private to one resource, and are deleted with it. Even the resource's programs cannot access them. Only
the node that owns the resource's group can write. So a value can record that a job has started, to keep other nodes
from starting the same job.
"""

from __future__ import annotations

from typing import Protocol

from quorate.sdk.facilities import FacilityError


class NotStored(FacilityError):
    """Raised if a value cannot be read or written now, for example because the cluster has no quorum."""


class StoredValues(Protocol):
    """Reads and writes the resource's named values: at most 100 values, 16 KiB each and 64 KiB in total."""

    async def read(self, name: str) -> bytes | None:
        """Return a value, or None if there is no such value. May raise NotStored."""
        ...

    async def write(self, name: str, value: bytes | None) -> None:
        """Write a value, or delete it if `value` is None. May raise NotStored."""
        ...

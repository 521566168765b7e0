"""The protocol of the facility that stores small values in the cluster database.

The values belong to the resource, and are deleted with it. Programs and other resources cannot read or write them. Only
the owner of the resource's group can write them. So a value can record that some work has started, which keeps other
nodes from starting it too.
"""

from __future__ import annotations

from typing import Protocol

from quorate.sdk.facilities import FacilityError


class NotStored(FacilityError):
    """Raised if a value cannot be read or written now, for example because the cluster has no quorum."""


class StoredValues(Protocol):
    """Reads and writes the resource's named values: at most 100 values, 16 KiB each and 64 KiB in total."""

    async def read(self, name: str) -> bytes | None:
        """Return a value, or None if there is no such value. Raises NotStored."""
        ...

    async def write(self, name: str, value: bytes | None) -> None:
        """Write a value, or delete it if `value` is None. Raises NotStored."""
        ...

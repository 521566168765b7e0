"""The facility with which a resource type runs systemd units, as protocols.

The cluster has taken control of the unit before the resource comes online (decision 0162). The facility registers the
unit with the sentinel before it starts it. Therefore the sentinel can end the unit without the resource host.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from quorate.sdk.facilities import FacilityError


class UnitFailed(FacilityError):
    """Raised if systemd has not started or stopped the unit. The text says why."""


class UnitMissing(FacilityError):
    """Raised if this node has no such unit, cannot use it, or has no systemd."""


class Units(Protocol):
    """Runs the systemd units of one resource."""

    async def missing(self, unit: str) -> str:
        """Return why this node does not have the unit, or an empty text if it has the unit."""
        ...

    async def unusable(self, unit: str) -> str:
        """Return why this node cannot run a unit that it has, as the end of a sentence about the unit. Otherwise ""."""
        ...

    async def running(self, unit: str) -> bool:
        """Return True if the unit runs on this node, no matter who has started it."""
        ...

    async def start(self, unit: str, on_end: Callable[[str], None]) -> None:
        """Register the unit with the sentinel and start it. Return when systemd has finished the start.

        If the unit already runs, take it over as it is. `on_end` is called once in the event loop with a reason if the
        unit ends by itself. Raise UnitFailed, UnitMissing or HoldRefused.
        """
        ...

    async def stop(self, unit: str) -> None:
        """Stop the unit in its normal way, and kill the processes that are left. Raise UnitFailed."""
        ...

    async def kill(self, unit: str) -> None:
        """Kill all processes of the unit at once. Return when none is left.

        If that would not end the unit, stop it in its normal way. Raise UnitFailed.
        """
        ...

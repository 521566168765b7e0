"""The API with which a resource type runs systemd units.

The cluster takes control of a unit before the resource comes online. If the node's lease expires, the
node's supervisor process stops the unit.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from quorate.sdk.facilities import FacilityError


class UnitFailed(FacilityError):
    """Raised if systemd failed to start or stop the unit. The message says why."""


class UnitMissing(FacilityError):
    """Raised if this node has no such unit, cannot use it, or has no systemd."""


class Units(Protocol):
    """Runs the systemd units of one resource."""

    async def missing(self, unit: str) -> str:
        """Return an error message if the systemd unit is not installed on this node, or "" if it is."""
        ...

    async def unusable(self, unit: str) -> str:
        """Return why this node cannot run an installed unit, or "" if it can. The text omits the unit's name."""
        ...

    async def running(self, unit: str) -> bool:
        """Return True if the unit is running on this node, regardless of who started it."""
        ...

    async def start(self, unit: str, on_end: Callable[[str], None]) -> None:
        """Start the unit, and tie it to the node's lease. Return when systemd's start job has finished.

        A unit that is already running is not restarted. If the unit stops on its own, `on_end` is called once, in the
        event loop, with the reason. May raise UnitFailed, UnitMissing or HoldRefused.
        """
        ...

    async def reload(self, unit: str) -> None:
        """Make a running unit read its configuration again, as `systemctl reload` does. May raise UnitFailed."""
        ...

    async def stop(self, unit: str) -> None:
        """Stop the unit gracefully, and kill any remaining processes. May raise UnitFailed."""
        ...

    async def kill(self, unit: str) -> None:
        """Kill all processes of the unit immediately. Return when none is left.

        If killing its processes would not stop the unit, run a normal stop instead. May raise UnitFailed.
        """
        ...

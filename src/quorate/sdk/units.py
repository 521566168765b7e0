"""The protocol of the facility that runs systemd units.

The cluster takes control of the unit before the resource comes online (decision 0162). The facility registers the unit
with the sentinel before starting it, so the sentinel can stop the unit without the resource host.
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
        """Return "" if this node can run an installed unit, or else the reason, as a phrase to follow its name."""
        ...

    async def running(self, unit: str) -> bool:
        """Return True if the unit is running on this node, regardless of who started it."""
        ...

    async def start(self, unit: str, on_end: Callable[[str], None]) -> None:
        """Register the unit with the sentinel and start it. Return when systemd's start job has finished.

        If the unit is already running, adopt it as it is. `on_end` is called once, in the event loop, with a reason if
        the unit stops on its own. Raise UnitFailed, UnitMissing or HoldRefused.
        """
        ...

    async def stop(self, unit: str) -> None:
        """Stop the unit gracefully, and kill any remaining processes. Raise UnitFailed."""
        ...

    async def kill(self, unit: str) -> None:
        """Kill all processes of the unit immediately. Return when none is left.

        If that would not stop the unit, stop it gracefully. Raise UnitFailed.
        """
        ...

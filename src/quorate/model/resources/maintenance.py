"""Defines the record of a maintenance: who started it, why, and until when it lasts (decision 0084)."""

from __future__ import annotations

from quorate.model.base import Value


class Maintenance(Value, frozen=True, kw_only=True):
    """The maintenance mode of an object, in which the cluster does not start, move or restart any part of it."""

    author: str
    reason: str = ""
    since: str = ""
    """The wall time at which the maintenance began. Informational only."""
    until_s: float = 0.0
    """The wall time in seconds at which the maintenance ends. 0 means that it has no end time."""

    def has_ended(self, wall_s: float) -> bool:
        """Return True if the end time of the maintenance has passed."""
        return 0 < self.until_s <= wall_s


class ResourceMaintenance(Maintenance, frozen=True, kw_only=True):
    """The maintenance of one resource, whose failed health checks are ignored (behaviours 03 §14.2, decision 0110)."""

    number: int
    """The number of the assignment for which the maintenance is valid. A move or a restart of the owner creates a new
    assignment, which ends the maintenance."""

"""Records of maintenance mode: who enabled it, why, and until when."""

from __future__ import annotations

from quorate.model.base import Value


class Maintenance(Value, frozen=True, kw_only=True):
    """Maintenance mode for the cluster, a node or a group: nothing in it is started, moved or restarted."""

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
    """Maintenance mode for one resource: its failed health checks are ignored."""

    number: int
    """The number of the assignment for which the maintenance is valid. A move or a restart of the owner creates a new
    assignment, which ends the maintenance."""

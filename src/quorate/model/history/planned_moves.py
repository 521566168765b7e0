"""Records of planned moves: what happened to each group in a drain or a similar requested move.

`core.incidents.planned_moves` creates these records.
"""

from __future__ import annotations

from quorate.model.base import Value, field
from quorate.model.monitoring.incident import IncidentOutcome


class MovedGroup(Value, frozen=True, kw_only=True):
    """The result of a planned move for one group."""

    id: str
    name: str
    previous_owner: int = field(name="former")
    """The number of the node that the group left."""
    owner: int
    """The number of the node that owned the group at the end of the move."""
    outcome: IncidentOutcome
    why: str = ""
    """The reason why the group is not online."""
    duration_ms: int = 0
    """Time from the stop order until the group was online again, or reached another final state."""


class PlannedMoves(Value, frozen=True, kw_only=True):
    """The outcomes for all groups that one administrative request, such as a drain, has moved."""

    revision: int
    """The store revision that the change created."""
    groups: tuple[MovedGroup, ...]
    """Groups that are not online come first, then those with the longest downtime."""
    more_groups: int = 0
    """The number of further groups, whose details are not stored."""

    @property
    def total(self) -> int:
        """The number of moved groups, including those whose details are not stored."""
        return len(self.groups) + self.more_groups

"""Provide the wall-clock time for placement and failover decisions.

The delays, windows and periods that administrators set depend on the wall clock. Leases never do (design §4).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import LocalValue, MutableState

MAX_CLOCK_SKEW_S: Final = 3.0
"""The tolerated clock skew between two nodes when their reported times are compared, in seconds."""
MAX_TRACKED_FUTURE_TIMES: Final = 10_000


class FutureTimestampTracker(MutableState):
    """Remembers when this node first saw each stored timestamp that was in the future.

    Clock skew causes such timestamps. A delay measured from a future timestamp could keep a group offline for hours. So
    the delay is measured from when this node first saw the timestamp.
    """

    _met_s: dict[float, float] = {}

    def clamp_to_past(self, at_s: float, wall_s: float) -> float:
        """Return `at_s`, unless that timestamp was in the future. Then return the time this node first saw it."""
        if at_s <= wall_s and at_s not in self._met_s:
            return at_s
        return self._remember(at_s, wall_s)

    def note_written(self, at_s: float, wall_s: float) -> None:
        """Count from now if a timestamp that was just written looks old, because this node's clock is ahead."""
        if 0.0 < at_s < wall_s - MAX_CLOCK_SKEW_S:
            self._remember(at_s, wall_s)

    def _remember(self, at_s: float, wall_s: float) -> float:
        met_s = self._met_s[at_s] = min(self._met_s.pop(at_s, wall_s), wall_s)
        if len(self._met_s) > MAX_TRACKED_FUTURE_TIMES:
            del self._met_s[next(iter(self._met_s))]
        return met_s


def wait_start_times(view: ClusterView, changed: Collection[str]) -> set[float]:
    """Return the times from which waits count, in the records with the keys `changed`. Each is its writer's time."""
    found = set[float]()
    for group in view.groups.keys() & {key.rpartition("/")[2] for key in changed}:
        found.add(view.intent(group).online_requested_at_s)
        if (known := view.assignments.get(group)) is not None:
            status = view.group_status(known.record)
            found |= {known.record.at_s, *(one.changed_at_s for one in (status.resources.values() if status else ()))}
    if any(key.startswith(keys.MEMBER) for key in changed):
        found.update(known.record.at_s for known in view.authority.members.values())
    if keys.CLUSTER_FORMATION in changed and view.formed is not None:
        found.add(view.formed.record.at_s)
    return found


def _no_time_text(_at_s: float) -> str:
    return ""


class DecisionTime(LocalValue):
    """The current time as an input to placement decisions: wall clock, local hour, and start of the next hour."""

    wall_s: float
    hour: int = 0
    next_hour_s: float = 0.0
    up_since_s: Mapping[int, float] = {}
    """For each node: since when the deciding node has seen it up in its current incarnation (wall clock)."""
    joining_since_s: Mapping[int, float] = {}
    """For each node: since when the deciding node has seen its join request (wall clock)."""
    future_times: FutureTimestampTracker | None = None
    """Clamps timestamps from skewed clocks; None in explanations and dry runs, which use them unchanged."""
    when: Callable[[float], str] = _no_time_text
    """Formats a wall-clock time as the end of a sentence, such as " at 22:07". Empty if the time is unknown."""

    def clamp_to_past(self, at_s: float) -> float:
        """Return `at_s`, unless that timestamp was in the future. Then return the time this node first saw it."""
        return self.future_times.clamp_to_past(at_s, self.wall_s) if self.future_times is not None else at_s

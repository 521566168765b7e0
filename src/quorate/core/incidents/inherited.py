"""Finish the incidents that the previous daemon of this node had not seen stored.

The new daemon has missed the events during its restart. So it stores such an incident only if no other node does.
"""

from __future__ import annotations

from typing import Final

from quorate.core.incidents.downtime_causes import last_state_change_s
from quorate.core.incidents.open_incident import OpenIncident
from quorate.core.incidents.recorder import COORDINATOR_WRITE_WAIT_S, SAME_CAUSE_WINDOW_S, IncidentRecorder
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value
from quorate.model.monitoring.incident import Incident

INHERITED_WRITE_WAIT_S: Final = 1.5 * COORDINATOR_WRITE_WAIT_S
"""Seconds for which the nodes that have seen the whole incident can store it first."""


class UnstoredIncidents(Value, frozen=True, kw_only=True):
    """The incidents that a daemon saves, so that they survive its restart."""

    open: tuple[OpenIncident, ...] = ()
    ended: tuple[Incident, ...] = ()


class InheritedIncidents:
    """Tracks the incidents of the previous daemon until they are stored. `now_s` is in seconds since boot."""

    def __init__(self) -> None:
        self._open: list[OpenIncident] = []
        self._ended: list[tuple[Incident, float]] = []
        """Each ended incident, with the time from which this node may store it."""

    @property
    def in_progress(self) -> bool:
        """True if `update` must be called again even if nothing changes."""
        return bool(self._open or self._ended)

    def take_over(self, view: ClusterView, previous: UnstoredIncidents, now_s: float, wall_s: float) -> None:
        """Continue the saved incidents. A group that has started meanwhile counts until the time that it reports."""
        self._open = list(previous.open)
        self._ended = [(one, now_s + INHERITED_WRITE_WAIT_S) for one in previous.ended]
        for known in self._open:
            last_seen_s = known.timeline.last_s
            for group in sorted(known.unsettled_groups):
                changed_s = now_s - (wall_s - last_state_change_s(view, group))
                known.advance_group(view, group, changed_s if last_seen_s <= changed_s <= now_s else now_s)
        self.update(view, now_s, wall_s)

    def update(self, view: ClusterView, now_s: float, wall_s: float) -> None:
        """Advance the open incidents, and forget those that any node has stored."""
        for known in tuple(self._open):
            for group in sorted(known.unsettled_groups):
                known.advance_group(view, group, now_s)
            if known.has_ended(view, now_s):
                self._open.remove(known)
                self._ended.append((known.record(view, now_s, wall_s), now_s + INHERITED_WRITE_WAIT_S))
        self._ended = [(one, due_s) for one, due_s in self._ended if not _is_stored(view, one)]

    def missed_incidents(self, now_s: float) -> list[Incident]:
        """Return the ended incidents that another node should have stored by now."""
        return [one for one, due_s in self._ended if due_s <= now_s]

    def unstored(self, recorder: IncidentRecorder) -> UnstoredIncidents:
        """Return these incidents and those of `recorder`, to be saved for the next daemon."""
        return UnstoredIncidents(
            open=(*self._open, *recorder.open.values()),
            ended=(*(one for one, _ in self._ended), *recorder.ended.values()),
        )


def _is_stored(view: ClusterView, incident: Incident) -> bool:
    """Return True if a stored incident has one of the ids, or is about one of the nodes at the same time."""

    def is_same(stored: Incident) -> bool:
        first, second = sorted((stored, incident), key=lambda one: one.began_s)
        overlaps = second.began_s <= first.began_s + first.duration_ms / 1000 + SAME_CAUSE_WINDOW_S
        has_same_node = not set(stored.nodes).isdisjoint(incident.nodes)
        return (overlaps and has_same_node) or not set(stored.all_ids).isdisjoint(incident.all_ids)

    return any(is_same(known.record) for known in view.incidents.values())

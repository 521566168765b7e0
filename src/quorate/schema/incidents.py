"""API responses for incidents."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.monitoring.incident import IncidentEntry, IncidentNote, IncidentOutcome, PhaseDurations
from quorate.schema.objects import Freshness


class IncidentSummary(Value, frozen=True, kw_only=True):
    """A short description of one incident."""

    id: str
    at: str
    """The time when the incident started, in UTC."""
    cause: str
    nodes: tuple[str, ...]
    duration_ms: int
    has_recovered: bool
    """False if a group was not online again after `duration_ms`, so that its downtime was longer."""
    groups: int
    summary: str


class IncidentList(Value, frozen=True, kw_only=True):
    """The recorded incidents, newest first."""

    as_of: Freshness
    incidents: tuple[IncidentSummary, ...] = ()
    total: int = 0
    """The number of incidents that match the request, including those that are not on this page."""


class IncidentGroupView(Value, frozen=True, kw_only=True):
    """Shows what happened to one group during an incident."""

    group: str
    previous_owner: str
    owner: str
    outcome: IncidentOutcome
    why: str = ""
    durations: PhaseDurations = PhaseDurations()


class IncidentView(Value, frozen=True, kw_only=True):
    """The cause of an incident, its timeline, and the duration of each phase."""

    as_of: Freshness
    id: str
    at: str
    cause: str
    nodes: tuple[str, ...]
    summary: str
    duration_ms: int
    durations: PhaseDurations
    groups: tuple[IncidentGroupView, ...] = ()
    more_groups: int = 0
    timeline: tuple[IncidentEntry, ...] = ()
    recorded_by: str = ""
    notes: tuple[IncidentNote, ...] = ()
    """The notes that users added, oldest first."""


class NewIncidentNote(Value, frozen=True, kw_only=True):
    """The request to add a note to an incident."""

    text: str
    """1 to 2,000 characters."""

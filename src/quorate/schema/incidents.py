"""API responses for incidents."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.formats import Timestamp
from quorate.model.monitoring.incident import (
    IncidentCause,
    IncidentEntry,
    IncidentNote,
    IncidentOutcome,
    PhaseDurations,
)
from quorate.schema.objects import Freshness


class IncidentSummary(Value, frozen=True, kw_only=True):
    """A short description of one incident."""

    id: str
    """The revision at which the incident began. A second one at that revision is `REVISION.2`, and so on."""
    at: Timestamp
    """The time when the incident started, in UTC."""
    cause: IncidentCause
    """What happened first. `suspension` means that nodes had no lease for a while."""
    nodes: tuple[str, ...]
    """The names of the nodes that failed or lost their leases, or on which the resource failed."""
    duration_ms: int
    """The milliseconds until the last group was online again, or until the cluster had done all it could."""
    has_recovered: bool
    """False if a group was not online again after `duration_ms`, so that its downtime was longer."""
    groups: int
    """The number of affected groups."""
    summary: str
    """What happened, as a sentence."""


class IncidentList(Value, frozen=True, kw_only=True):
    """The recorded incidents, newest first."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    incidents: tuple[IncidentSummary, ...] = ()
    """The incidents on this page, newest first."""
    total: int = 0
    """The number of incidents that match the request, including those that are not on this page."""


class IncidentGroupView(Value, frozen=True, kw_only=True):
    """Shows what happened to one group during an incident."""

    group: str
    """The name that the group had at that time."""
    previous_owner: str
    """The name of the node that owned the group before the incident."""
    owner: str
    """The name of the node that owned the group at the end."""
    outcome: IncidentOutcome
    """The group's state at the end. `next_owner_failed`: that failure is a separate incident. `not_finished`: the
    record was closed before the result was known."""
    why: str = ""
    """Why the group did not come online. Empty if it did."""
    durations: PhaseDurations = PhaseDurations()
    """How long each phase of this group's failover took."""


class IncidentView(Value, frozen=True, kw_only=True):
    """The cause of an incident, its timeline, and the duration of each phase."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    id: str
    """The revision at which the incident began. A second one at that revision is `REVISION.2`, and so on."""
    at: Timestamp
    """The time when the incident started, in UTC."""
    cause: IncidentCause
    """What happened first. `suspension` means that nodes had no lease for a while."""
    nodes: tuple[str, ...]
    """The names of the nodes that failed or lost their leases, or on which the resource failed."""
    summary: str
    """What happened, as a sentence."""
    duration_ms: int
    """The milliseconds until the last group was online again, or until the cluster had done all it could."""
    durations: PhaseDurations
    """The longest duration of each phase over all groups."""
    groups: tuple[IncidentGroupView, ...] = ()
    """What happened to each affected group."""
    more_groups: int = 0
    """The number of further affected groups, whose details are not stored."""
    timeline: tuple[IncidentEntry, ...] = ()
    """The events of the incident, in their order."""
    recorded_by: str = ""
    """The name of the node that wrote the record. All times are by its clock."""
    notes: tuple[IncidentNote, ...] = ()
    """The notes that users added, oldest first."""


class NewIncidentNote(Value, frozen=True, kw_only=True):
    """The request to add a note to an incident."""

    text: str
    """1 to 2,000 characters."""

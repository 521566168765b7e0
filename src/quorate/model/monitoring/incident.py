"""Records of incidents: failures that affected groups, each with a cause and a timeline.

`core.incidents` decides when an incident starts and ends. Times in milliseconds count from the incident's start, on the
clock of the node that wrote the record.
"""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value, field
from quorate.model.formats import Timestamp

IncidentCause = Literal["node_lost", "resource_failed", "suspension"]
IncidentOutcome = Literal["online", "on_hold", "failed", "offline", "next_owner_failed", "not_finished"]
"""The result for a group.

- *on_hold*: no node can take the group, or a setting forbids its start.
- *offline*: the desired state of the group is offline now.
- *next_owner_failed*: the new owner of the group failed too, which is a separate incident.
- *not_finished*: the result for the group was not known when the record was closed.
"""


class PhaseDurations(Value, frozen=True, kw_only=True):
    """The duration of each phase of a failover, in milliseconds. 0 means that the phase did not occur."""

    detect_ms: int = 0
    """Time from a lost node's last heartbeat until it was suspected. For a failed resource: from its first failure
    until the owner stopped trying to restart it."""
    fence_ms: int = 0
    """Time from the suspicion until the required proof that nothing runs on the lost node."""
    decide_ms: int = 0
    """Time from the evidence that the old owner had stopped until the coordinator stored its decision."""
    stop_ms: int = 0
    """Time from the stop order until the group had fully stopped on the previous owner."""
    start_ms: int = 0
    """The time from the assignment until the group was online."""


class IncidentGroup(Value, frozen=True, kw_only=True):
    """The effect of an incident on one group."""

    id: str
    name: str
    previous_owner: int = field(name="former")
    """The number of the previous owner."""
    owner: int
    """The number of the last owner."""
    outcome: IncidentOutcome
    why: str = ""
    """The reason why the group is not online."""
    durations: PhaseDurations = PhaseDurations()


class IncidentEntry(Value, frozen=True, kw_only=True):
    """One event of an incident."""

    at_ms: int
    """The milliseconds from the start of the incident until this event."""
    node: str
    """The name of the node that caused the event, or on which it happened. Empty if the event concerns the whole
    cluster."""
    what: str
    """What happened, as a sentence."""


class IncidentNote(Value, frozen=True, kw_only=True):
    """An operator's note on an incident."""

    at: Timestamp
    """The time when the note was written, in UTC."""
    author: str
    """The user who wrote the note."""
    text: str
    """The note, of up to 2,000 characters."""


class Incident(Value, frozen=True, kw_only=True):
    """The stored record of a node or resource failure, and of its effects on groups."""

    id: str
    """The store revision at which the incident began. A second one at the same revision is `REVISION.2`, and so on."""
    other_ids: tuple[str, ...] = ()
    """The ids under which other nodes may know this incident, or a part of it."""
    cause: IncidentCause
    nodes: tuple[int, ...]
    """The numbers of the nodes that failed or lost their leases, or on which the resource failed."""
    summary: str = field(name="sentence")
    """A plain sentence that says what happened."""
    began_s: float
    """The wall time at which the incident began, in seconds. Informational only."""
    duration_ms: int
    """The time until the last group was online again, or until the cluster had done all it could."""
    durations: PhaseDurations = PhaseDurations()
    """The longest duration of each phase over all groups."""
    groups: tuple[IncidentGroup, ...] = ()
    more_groups: int = 0
    """The number of further groups, whose details are not stored."""
    lost_instances: tuple[str, ...] = ()
    """The names of the instances of cloned groups that ran on the lost nodes. They do not fail over."""
    timeline: tuple[IncidentEntry, ...] = ()
    recorded_by: int = 0
    notes: tuple[IncidentNote, ...] = ()
    """Operators' notes, the oldest first."""

    @property
    def all_ids(self) -> tuple[str, ...]:
        """The id and the other ids. Incidents that share one of them are the same event."""
        return self.id, *self.other_ids

    @property
    def has_recovered(self) -> bool:
        """True if all groups were online again when the incident ended."""
        return all(group.outcome == "online" for group in self.groups)


def incident_sort_key(incident_id: str) -> tuple[int, int]:
    """Return a sort key for the id of an incident. Older incidents come first."""
    revision, _, further = incident_id.partition(".")
    return int(revision), int(further or 1)

"""The report on one incident: what failed, what is unresolved, and each group's downtime."""

from __future__ import annotations

import math
from collections.abc import Iterable

from quorate.model.base import LocalValue
from quorate.model.monitoring.incident import IncidentEntry, IncidentNote, PhaseDurations
from quorate.model.text.formatting import humanize_identifier
from quorate.output.changes import ActivityEntry, change_entry, incident_entry
from quorate.output.cluster_summary import ClusterSummary
from quorate.output.incidents import incident_headline, incident_outcome
from quorate.schema.history import PastChanges
from quorate.schema.incidents import IncidentView


class GroupOutage(LocalValue):
    """One group's outage, split into phases."""

    group: str
    owner: str
    outcome: str
    phases: tuple[tuple[str, float, float], ...]
    seconds: float


class IncidentPage(LocalValue):
    """The content of an incident's page."""

    headline: str
    outcome: str
    at: str
    still_down: str
    """The node that failed, if it is still down."""
    before: tuple[tuple[str, ActivityEntry], ...]
    """What preceded the incident: the last change and the previous incident."""
    outages: tuple[GroupOutage, ...]
    scale_ms: float
    scale: tuple[str, ...]
    timeline: tuple[IncidentEntry, ...]
    notes: tuple[IncidentNote, ...]
    id: str


def incident_page(summary: ClusterSummary, found: IncidentView, changes: PastChanges) -> IncidentPage:
    """Return the content of the incident report."""
    courses = []
    for one in sorted(found.groups, key=lambda one: _total_ms(one.durations)):
        phases, whole = _phases(one.durations), _total_ms(one.durations)
        words = "online" if one.outcome == "online" else one.why or humanize_identifier(one.outcome)
        courses.append(GroupOutage(one.group, one.owner, words, phases, whole / 1000))
    longest_s = max((course.seconds for course in courses), default=0.0)
    step_s = max(1, math.ceil(longest_s / 7))
    scale = tuple(f"{number * step_s} s" for number in range(7))
    return IncidentPage(
        incident_headline(found),
        incident_outcome(found),
        summary.clock.when(found.at),
        next((one.name for one in summary.status.nodes if one.name in found.nodes and one.state == "down"), ""),
        tuple(_before(summary, found, changes)),
        tuple(courses),
        7000.0 * step_s,
        scale,
        found.timeline,
        found.notes,
        found.id,
    )


def _before(summary: ClusterSummary, found: IncidentView, changes: PastChanges) -> Iterable[tuple[str, ActivityEntry]]:
    change = next((one for one in changes.changes if one.record.at < found.at), None)
    if change is not None:
        yield "Last change", change_entry(summary.clock, change)
    incident = next((one for one in summary.incidents if one.at < found.at), None)
    if incident is not None:
        yield "Last incident", incident_entry(summary.clock, incident)


def _total_ms(durations: PhaseDurations) -> float:
    return durations.detect_ms + durations.fence_ms + durations.decide_ms + durations.stop_ms + durations.start_ms


def _phases(durations: PhaseDurations) -> tuple[tuple[str, float, float], ...]:
    detected = float(durations.detect_ms)
    proved = detected + durations.fence_ms
    return (("detect", 0.0, detected), ("fence", detected, proved), ("start", proved, _total_ms(durations)))

"""List the recorded incidents (failures that moved groups), and show one with its timeline.

`core.incidents` decides when an incident starts and ends.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.control.execution.lookup import find_group, find_incident, find_or_refuse
from quorate.control.execution.pagination import PageRequest
from quorate.control.execution.read_context import ReadContext, cache_freshness, format_rfc3339
from quorate.core.incidents.lease_history import describe_lease_expiry
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.messages.events import TIMELINE_ENTRIES
from quorate.model.messages.message import fill_template
from quorate.model.monitoring.incident import Incident, IncidentEntry, incident_sort_key
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.resources.clones import strip_instance_suffix
from quorate.schema.incidents import IncidentGroupView, IncidentList, IncidentSummary, IncidentView

MAX_CLOCK_DIFFERENCE_MS: Final = 2000
"""A node dates its lease expiries with its own clock, and the coordinator dates the incidents."""


def list_incidents(context: ReadContext, page: PageRequest, group: str) -> IncidentList:
    """Return the recorded incidents, newest first. If `group` is given, return only the incidents of that group.

    `group` may be a deleted group that still has incidents. Raises Refused if `group` is unknown, or if the cursor in
    `page` is not an incident id.
    """
    wanted = group.casefold()
    kept = [one for one in _incidents_newest_first(context.view) if not wanted or wanted in _group_names(one)]
    problems: list[Problem] = []
    if wanted and not kept and find_group(context.view, group, problems) is None:
        raise Refused(problems)
    lines = tuple(
        IncidentSummary(
            id=incident.id,
            at=format_rfc3339(incident.began_s, "milliseconds"),
            cause=incident.cause,
            nodes=tuple(node_name(context.view, node) for node in incident.nodes),
            has_recovered=incident.has_recovered,
            duration_ms=incident.duration_ms,
            groups=len(incident.groups) + incident.more_groups,
            summary=incident.summary,
        )
        for incident in _older_than(kept, page.after)[: page.limit]
    )
    return IncidentList(as_of=cache_freshness(context), incidents=lines, total=len(kept))


def _group_names(incident: Incident) -> set[str]:
    """Return the case-folded names of the affected groups and instances, and of the cloned groups of the instances."""
    names = {name.casefold() for name in (*(one.name for one in incident.groups), *incident.lost_instances)}
    return names | set(map(strip_instance_suffix, names))


def _older_than(kept: list[Incident], last: str) -> list[Incident]:
    if not last:
        return kept
    try:
        before = incident_sort_key(last)
    except ValueError:
        raise Refused([_unknown(last, "after")]) from None
    return [incident for incident in kept if incident_sort_key(incident.id) < before]


def _unknown(incident: str, where: str) -> Problem:
    return error("incident_unknown", where=where, incident=quote_name(incident))


def show_incident(context: ReadContext, incident: str) -> IncidentView:
    """Return one incident with its timeline. Raises Refused if there is no such incident."""
    view = context.view
    found = find_or_refuse(find_incident, view, incident)
    return IncidentView(
        as_of=cache_freshness(context),
        id=found.id,
        at=format_rfc3339(found.began_s, "milliseconds"),
        cause=found.cause,
        nodes=tuple(node_name(view, node) for node in found.nodes),
        summary=found.summary,
        duration_ms=found.duration_ms,
        durations=found.durations,
        groups=tuple(
            IncidentGroupView(
                group=one.name,
                previous_owner=node_name(view, one.previous_owner),
                owner=node_name(view, one.owner),
                outcome=one.outcome,
                why=one.why,
                durations=one.durations,
            )
            for one in found.groups
        ),
        more_groups=found.more_groups,
        timeline=tuple(sorted((*found.timeline, *_lease_expiries(view, found)), key=lambda entry: entry.at_ms)),
        recorded_by=node_name(view, found.recorded_by),
        notes=found.notes,
    )


def _lease_expiries(view: ClusterView, incident: Incident) -> Iterator[IncidentEntry]:
    """Yield why each node lost its lease. A node that was declared down reports that after the incident has ended."""
    named = {entry.node for entry in incident.timeline}  # also those that lost their leases because others failed
    nodes = {*incident.nodes, *(node for node in view.lapses if node_name(view, node) in named)}
    for node in sorted(nodes) if incident.cause != "resource_failed" else ():
        known = view.lapses.get(node)
        expiries = known.record.expiries if known is not None else ()
        # A paused guest's wall clock shows the start of the pause, unless a guest agent has already stepped it.
        times = (
            (round(1000 * (one.at_s - incident.began_s)) - step_ms, one)
            for one in expiries
            for step_ms in (0, one.paused_ms)
        )
        at_ms, expiry = min(times, key=lambda pair: abs(pair[0]), default=(0, None))
        if expiry is None:
            continue
        if -MAX_CLOCK_DIFFERENCE_MS <= at_ms <= incident.duration_ms + MAX_CLOCK_DIFFERENCE_MS:
            what = fill_template(
                TIMELINE_ENTRIES["loses_lease"].text, {"why": describe_lease_expiry(view, node, expiry)}
            )
            yield IncidentEntry(at_ms=max(0, at_ms), node=node_name(view, node), what=what)


def _incidents_newest_first(view: ClusterView) -> list[Incident]:
    return sorted(
        (known.record for known in view.incidents.values()), key=lambda one: incident_sort_key(one.id), reverse=True
    )

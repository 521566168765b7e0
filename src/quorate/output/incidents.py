"""Formats incidents."""

from __future__ import annotations

from quorate.model.monitoring.incident import PhaseDurations
from quorate.model.text.formatting import humanize_identifier, pluralize
from quorate.output.page import Page, Section, Table, truncation_note
from quorate.output.times import format_utc_time
from quorate.schema.incidents import IncidentList, IncidentSummary, IncidentView

FAILOVER_PHASES = ("detect", "fence", "decide", "stop", "start")


def incident_headline(found: IncidentSummary | IncidentView) -> str:
    """Return a short description of what happened, such as `node n5 failed`."""
    what, _ = _split_summary(found.summary)
    before, _, rest = what.partition(" (")
    return before + rest.rpartition(")")[2]  # the reason in parentheses can be long and can nest


def incident_outcome(found: IncidentSummary | IncidentView) -> str:
    """Return the part of the incident's summary that says what happened to the groups."""
    return _split_summary(found.summary)[1]


def _split_summary(sentence: str) -> tuple[str, str]:
    """Split an incident's summary into the event and the outcome for the groups.

    The summary can quote a resource's error text, which may contain semicolons and unbalanced parentheses.
    """
    places = [at for at, character in enumerate(sentence) if character == ";"]
    outside = (at for at in places if sentence.count("(", 0, at) <= sentence.count(")", 0, at))
    at = next(outside, places[-1] if places else len(sentence))
    return sentence[:at], sentence[at + 1 :].strip()


def _phase_durations(durations: PhaseDurations) -> tuple[str, ...]:
    times = (durations.detect_ms, durations.fence_ms, durations.decide_ms, durations.stop_ms, durations.start_ms)
    return tuple(f"{time_ms} ms" if time_ms else "-" for time_ms in times)


def incident_list_page(found: IncidentList) -> Page:
    """Return a page with one row for each incident, the newest first."""
    if not found.incidents:
        return Page((Section(sentences=("no incident is recorded",)),))
    rows = tuple((one.id, format_utc_time(one.at), ", ".join(one.nodes), one.summary) for one in found.incidents)
    table = Table(("id", "began (UTC)", "nodes", "what happened"), rows)
    return Page((Section(table=table), *truncation_note(len(rows), found.total, "incident")))


def incident_page(found: IncidentView) -> Page:
    """Return the page of one incident: what happened, the phases, the result for each group, the timeline."""
    began = f"incident {found.id}, began {format_utc_time(found.at)} UTC"
    rows = tuple(
        (one.group, one.previous_owner, one.owner, humanize_identifier(one.outcome), *_phase_durations(one.durations))
        for one in found.groups
    )
    reasons = tuple(f"group {one.group}: {one.why}" for one in found.groups if one.why)
    more = (f"and {pluralize(found.more_groups, 'more group')}",) if found.more_groups else ()
    notes = tuple((f"{format_utc_time(note.at)} {note.author}", " ".join(note.text.split())) for note in found.notes)
    timeline_rows = tuple((f"{entry.at_ms} ms", entry.node or "-", entry.what) for entry in found.timeline)
    return Page(
        tuple(
            section
            for section in (
                Section(sentences=(found.summary, began)),
                Section("Why not online", sentences=reasons) if reasons else None,
                Section(
                    "Groups", sentences=more, table=Table(("group", "from", "to", "outcome", *FAILOVER_PHASES), rows)
                )
                if rows
                else Section(
                    "Duration of each phase", table=Table(FAILOVER_PHASES, (_phase_durations(found.durations),))
                ),
                Section("Notes", details=notes) if notes else None,
                Section("Timeline", table=Table(("after", "node", "what"), timeline_rows)),
            )
            if section is not None
        )
    )

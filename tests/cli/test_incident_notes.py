"""The `incident` commands show past failures, and add notes to them."""

from __future__ import annotations

import json

from in_memory.command_line import CommandLine

from quorate.control.history.incident_notes import MAX_NOTE_LENGTH, MAX_NOTES_PER_INCIDENT
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.lease_expiry import LeaseExpiry, LeaseExpiryStatus
from quorate.model.monitoring.incident import Incident, IncidentEntry, IncidentNote

FIRST = Incident(id="55", cause="node_lost", nodes=(2,), summary="node2 failed", began_s=1.0, duration_ms=900)
NEWEST = replace(FIRST, id="140", summary="node3 failed")


def test_note_is_shown_with_its_author_and_time_and_recorded_in_the_history(line: CommandLine) -> None:
    line.do(line.world.put((f"{keys.INCIDENT}55", FIRST), (f"{keys.INCIDENT}140", NEWEST)))
    line.run("incident", "note", "55", " The fuse was broken.\nIt is replaced. ")
    assert "Notes" not in line.run("incident", "show")
    shown = line.run("incident", "show", "55")
    assert "The fuse was broken. It is replaced." in shown
    (note,) = json.loads(line.run("incident", "show", "55", "--json"))["notes"]
    assert note["text"] == "The fuse was broken.\nIt is replaced."
    assert (note["author"], note["at"]) == (
        line.world.view.incidents["55"].record.notes[0].author,
        line.world.wall_time(),
    )
    assert "note incident 55" in line.run("history", "list")


def test_notes_are_limited_in_length_and_number(line: CommandLine) -> None:
    notes = (IncidentNote(at="", author="ann", text="x"),) * (MAX_NOTES_PER_INCIDENT - 1)
    line.do(line.world.put((f"{keys.INCIDENT}55", replace(FIRST, notes=notes))))
    for text in (" ", "x" * (MAX_NOTE_LENGTH + 1)):
        assert "[note_length at text]" in line.run("incident", "note", "55", text, status=2)
    line.run("incident", "note", "last", "x" * MAX_NOTE_LENGTH)
    assert "[too_many_notes at incident]" in line.run("incident", "note", "55", "one more", status=2)
    assert "[incident_unknown at incident]" in line.run("incident", "note", "56", "nothing", status=2)
    assert len(line.world.view.incidents["55"].record.notes) == MAX_NOTES_PER_INCIDENT


def test_timeline_says_why_a_node_lost_its_lease_when_another_one_failed(line: CommandLine) -> None:
    suspends = IncidentEntry(at_ms=800, node="node3", what="has no lease any more")
    status = LeaseExpiryStatus(expiries=(LeaseExpiry(at_s=1.8, coordinator=2, daemon_delay_ms=900),))
    incident = (f"{keys.INCIDENT}55", replace(FIRST, timeline=(suspends,)))
    line.do(line.world.put(incident, *((keys.node_status_key(node, "lapses"), status) for node in (1, 3))))
    timeline = json.loads(line.run("incident", "show", "--json"))["timeline"]
    assert [one["node"] for one in timeline if one["what"].endswith("its daemon was 0.9 s late")] == ["node3"]

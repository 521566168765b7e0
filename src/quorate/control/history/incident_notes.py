"""Add notes to incidents. A note is part of its incident's record, so it is deleted with the incident."""

from __future__ import annotations

from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.lookup import find_incident, find_or_refuse
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.monitoring.incident import IncidentNote
from quorate.model.problems import Refused, error
from quorate.model.records import unchanged_guard
from quorate.schema.incidents import NewIncidentNote

MAX_NOTE_LENGTH: Final = 2000
MAX_NOTES_PER_INCIDENT: Final = 50
"""The maximum number of notes per incident, because the store limits the size of a record."""


def add_note(
    view: ClusterView, incident: str, request: NewIncidentNote, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Add a note to an incident, with the note's author and time.

    A note that equals the incident's newest note is ignored as a duplicate request.
    """
    found, text = find_or_refuse(find_incident, view, incident), request.text.strip()
    if not 0 < len(text) <= MAX_NOTE_LENGTH:
        raise Refused([error("note_length", where="text", length=len(text), maximum=MAX_NOTE_LENGTH)])
    done = ChangeResult(id=found.id, name=found.id)
    if found.notes and (found.notes[-1].author, found.notes[-1].text) == (change_context.author, text):
        return no_change(replace(done, changed=False))
    if len(found.notes) >= MAX_NOTES_PER_INCIDENT:
        raise Refused([error("too_many_notes", where="incident", incident=found.id, maximum=MAX_NOTES_PER_INCIDENT)])
    note = IncidentNote(at=change_context.at, author=change_context.author, text=text)
    key = keys.INCIDENT + found.id
    change = Transaction(
        (unchanged_guard(key, view.incidents.get(found.id)),),
        (put(key, replace(found, notes=(*found.notes, note))),),
        done,
    )
    return with_audit(change, change_context, "note", "incident")

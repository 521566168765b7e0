"""The commands `quorate incident`, which show past failures and the notes about them."""

from __future__ import annotations

import click

from quorate.cli.session import Session, modifying_command, read_only_command, reject_empty
from quorate.schema import api
from quorate.schema.incidents import NewIncidentNote


@click.group()
def incident() -> None:
    """Show past failures that moved groups, and write notes about them."""


@incident.command("list")
@click.option(
    "--group", metavar="GROUP", default="", callback=reject_empty, help="Show only incidents that affected this group."
)
@click.option(
    "--limit", type=click.IntRange(1, 10_000), metavar="N", help="Show only the newest N incidents. Default: all."
)
@read_only_command
def list_incidents(session: Session, group: str, limit: int | None) -> None:
    r"""List past failures that moved groups, newest first.

    The cluster keeps the last 100 incidents.

    \b
    Example:
      quorate incident list --group web --limit 5
    """
    session.show(session.call(api.LIST_INCIDENTS(group=group, limit=limit)))


@incident.command("show")
@click.argument("incident_id", metavar="[ID]", default="last")
@read_only_command
def show(session: Session, incident_id: str) -> None:
    r"""Explain a past failure that moved groups.

    The output shows the cause, the result for every group, how long each step took, and the notes. Without ID, the
    newest incident is shown. `quorate incident list` lists the IDs.

    \b
    Example:
      quorate incident show
    """
    session.show(session.call(api.SHOW_INCIDENT(incident_id)))


@incident.command("note")
@click.argument("incident_id", metavar="ID")
@click.argument("text", metavar="TEXT")
@modifying_command
def add_note(session: Session, incident_id: str, text: str) -> None:
    r"""Add a note to an incident.

    The note shows your name and the time. If the incident is deleted, the note is deleted, too.

    \b
    Example:
      quorate incident note 55 "The power supply of node2 was broken. It is replaced."
    """
    changed = session.change(api.ADD_INCIDENT_NOTE(incident_id, body=NewIncidentNote(text=text)))
    session.finish(changed, "note added")

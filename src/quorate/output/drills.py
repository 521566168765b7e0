"""Formats drills."""

from __future__ import annotations

from quorate.output.page import Page, Section, Table
from quorate.output.times import format_utc_time
from quorate.schema.drills import DrillList


def drills_page(found: DrillList) -> Page:
    """Return a page with one row for each drill, the newest first."""
    if not found.drills:
        return Page((Section(sentences=("there was no drill yet",)),))
    rows = tuple(
        (one.id, format_utc_time(one.at), one.author, f"{one.kind} {one.target}", one.summary) for one in found.drills
    )
    return Page((Section(table=Table(("id", "requested (UTC)", "by", "drill", "result"), rows)),))

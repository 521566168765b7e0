"""Formats the availability of groups."""

from __future__ import annotations

from quorate.model.text.formatting import humanize_identifier, pluralize
from quorate.output.page import Page, Section, Table
from quorate.output.times import HOUR_S
from quorate.schema.availability import AvailabilityList, GroupAvailabilityView, InterruptionsView


def availability_page(found: AvailabilityList) -> Page:
    """Return a page with one row per group, lowest availability first."""
    if not found.groups:
        return Page((Section(sentences=(f"nothing is recorded for {found.month}",)),))
    rows = tuple(
        (
            one.group,
            uptime_text(one),
            duration_text(one.interrupted_s),
            "; ".join(map(_interruptions, one.interruptions)) or "-",
        )
        for one in found.groups
    )
    return Page(
        (Section(f"Availability in {found.month}", table=Table(("group", "uptime", "downtime", "causes"), rows)),)
    )


def uptime_text(one: GroupAvailabilityView) -> str:
    """Format the uptime as a percentage with two decimals. Rounded down, so 100.00 % means no downtime at all."""
    if one.available is not None and not one.interrupted_s and one.expected_s < HOUR_S:
        return "no downtime yet"  # too early for a figure
    return "-" if one.available is None else f"{round(one.available * 1e6) // 100 / 100:.2f} %"


def duration_text(total_s: float) -> str:
    """Format a duration in a suitable unit."""
    for unit, length_s in (("days", 172_800), ("h", 7200), ("min", 120)):
        if total_s >= length_s:
            return f"{total_s / {'days': 86_400, 'h': 3600, 'min': 60}[unit]:.1f} {unit}"
    return f"{total_s:.1f} s" if total_s else "-"


def _interruptions(one: InterruptionsView) -> str:
    return f"{humanize_identifier(one.cause)}: {downtime_text(one)}"


def downtime_text(one: InterruptionsView) -> str:
    """Format the total downtime from one cause."""
    text = duration_text(one.total_s)
    if one.number > 1:
        text += f" ({pluralize(one.number, 'time')}, at most {duration_text(one.longest_s)})"
    return text if one.counts else f"{text}, not counted"

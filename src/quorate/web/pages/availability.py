"""The availability page: each group's uptime in a month, and the causes of its downtime."""

from __future__ import annotations

from quorate.model.base import LocalValue
from quorate.model.text.formatting import capitalize_sentence, humanize_identifier, pluralize
from quorate.output.availability import downtime_text, duration_text, uptime_text
from quorate.schema.availability import AvailabilityList, GroupAvailabilityView
from quorate.web.pages.pagination import MAX_ROWS_PER_PAGE


class AvailabilityRow(LocalValue):
    """One group's availability in one month."""

    group: str
    uptime: str
    """The uptime, in percent."""
    downtime: str
    """The downtime: how long the group did not work although it should have."""
    causes: tuple[tuple[str, str], ...]
    """Each cause of downtime, with its total duration."""


class AvailabilityPage(LocalValue):
    """One page of the table of group availability in a month, lowest availability first."""

    month: str
    previous_month: str
    """The previous month, or "" if nothing is recorded for this one."""
    next_month: str
    """The next month, or "" if it has not started."""
    summary: str
    rows: tuple[AvailabilityRow, ...]
    last: str
    """The pagination cursor: the last group on this page, or "" if this is the last page."""


def availability_page(found: AvailabilityList, now: str, text: str, after: str) -> AvailabilityPage:
    """Return one page of the availability table, for the groups whose names contain `text`.

    `now` is the current month, such as 2026-12. The page starts after the group `after`.
    """
    wanted = [one for one in found.groups if text.casefold() in one.group.casefold()]
    begin = next((number for number, one in enumerate(wanted, 1) if one.group == after), 0)
    page = wanted[begin : begin + MAX_ROWS_PER_PAGE]
    interrupted = sum(one.interrupted_s > 0 for one in found.groups)
    return AvailabilityPage(
        month=found.month,
        previous_month=_add_months(found.month, -1) if found.groups else "",
        next_month=_add_months(found.month, 1) if found.month < now else "",
        summary=f"{pluralize(interrupted, 'group')} {'was' if interrupted == 1 else 'were'} interrupted.",
        rows=tuple(map(availability_row, page)),
        last=page[-1].group if len(wanted) > begin + MAX_ROWS_PER_PAGE else "",
    )


def availability_row(one: GroupAvailabilityView) -> AvailabilityRow:
    """Format a group's availability in a month."""
    causes = tuple(
        (capitalize_sentence(humanize_identifier(cause.cause)), downtime_text(cause)) for cause in one.interruptions
    )
    return AvailabilityRow(one.group, uptime_text(one), duration_text(one.interrupted_s), causes)


def _add_months(month: str, step: int) -> str:
    year, number = map(int, month.split("-"))
    later = 12 * year + number - 1 + step
    return f"{later // 12}-{later % 12 + 1:02}"

"""The building blocks of all human-readable output: headings, key-value details, sentences and tables.

`output.views` decides what a page contains, and `output.render` turns it into text.
"""

from __future__ import annotations

from quorate.model.base import LocalValue, field
from quorate.model.text.formatting import pluralize


class Table(LocalValue):
    """Rows under named columns. Cells in the `state` column are colored by state."""

    columns: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]


class Section(LocalValue):
    """A block of command output: an optional heading, key-value pairs, sentences and a table."""

    heading: str = ""
    details: tuple[tuple[str, str], ...] = ()
    sentences: tuple[str, ...] = ()
    table: Table | None = None


class Page(LocalValue):
    """The output of one command, as a sequence of sections."""

    sections: tuple[Section, ...] = field(default=())


def truncation_note(shown: int, total: int, noun: str) -> tuple[Section, ...]:
    """Return a section such as "10 of 50 groups are shown", or no section if the list is complete."""
    return (Section(sentences=(f"{shown} of {pluralize(total, noun)} are shown",)),) if shown < total else ()

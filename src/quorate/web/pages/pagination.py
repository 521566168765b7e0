"""Cursor-based pagination of long lists.

A cursor is the name of the last object on a page. A page's URL holds the cursors of all earlier pages. So page
boundaries stay fixed when objects are created or deleted.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final
from urllib.parse import urlencode

from quorate.model.base import LocalValue

MAX_ROWS_PER_PAGE: Final = 200
"""Maximum number of rows on a page."""
CURSOR_PARAMETER: Final = "after"
"""The query parameter that names the last object of an earlier page."""


class PageLinks(LocalValue):
    """The URLs of the previous and the next page. Empty if there is none."""

    previous: str
    next: str


def page_links(path: str, query: Sequence[tuple[str, str]], last: str) -> PageLinks:
    """Return the pagination links for a page with this path and query.

    `last` is the name of the last object on the page, or "" if no page follows.
    """
    kept = [(name, value) for name, value in query if name != CURSOR_PARAMETER]
    before = [(name, value) for name, value in query if name == CURSOR_PARAMETER]

    def address(ends: list[tuple[str, str]]) -> str:
        return f"{path}?{urlencode([*kept, *ends])}"

    return PageLinks(
        address(before[:-1]) if before else "", address([*before, (CURSOR_PARAMETER, last)]) if last else ""
    )

"""Cursor-based pagination: a client requests each page after the last object of the previous one.

Pages stay correct if objects are created or deleted meanwhile, because they do not depend on offsets.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue

MAX_PAGE_SIZE: Final = 10_000
"""The maximum page size that a client can request."""


class PageRequest(LocalValue):
    """The filter, cursor and page size of a list request. The defaults select the whole list."""

    text: str = ""
    """Include only objects whose names contain this text (case-insensitive)."""
    after: str = ""
    """The cursor: the last object that the client has received."""
    limit: int | None = None


UNPAGINATED_REQUEST: Final = PageRequest()


def paginate_by_name(names: Mapping[str, str], page: PageRequest) -> tuple[list[str], int]:
    """Return the ids of the objects on this page, sorted by name, and the total number of matches.

    `names` maps ids to names. `page.after` can be a name or an id, and that object may have been deleted.
    """
    wanted, after = page.text.casefold(), names.get(page.after, page.after).casefold()
    found = sorted((folded, own) for own, name in names.items() if wanted in (folded := name.casefold()))
    return [own for folded, own in found if folded > after][: page.limit], len(found)

"""Renders API responses as the text that the CLI prints.

The daemon renders the text so that the CLI's status commands can start without importing slow libraries. The length of
the text is limited, because rendering slows the daemon's event loop even from another thread.
"""

from __future__ import annotations

from typing import Final

from quorate.control.execution.pagination import MAX_PAGE_SIZE
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value
from quorate.model.problems import Refused, error, quote_name
from quorate.schema import api

MAX_TEXT_RESPONSE_ITEMS: Final = 500
MAX_TEXT_RESPONSE_CHARS: Final = 64 << 10
MAX_TERMINAL_WIDTH: Final = 1000


def requested_text_width(accepted: str) -> int | None:
    """Return the terminal width that an HTTP `Accept` header requests. Raises Refused if the width is invalid.

    Return 0 for `text/plain` without a width, which selects uncolored text. Return None if JSON is to be sent.
    """
    kind, _, parameter = accepted.partition(",")[0].replace(" ", "").casefold().partition(";")
    if kind != "text/plain":
        return None
    name, _, width = parameter.partition("=")
    if name != "width":
        return 0
    if not width.isdecimal() or len(width) > len(str(MAX_TERMINAL_WIDTH)) or not 0 < int(width) <= MAX_TERMINAL_WIDTH:
        raise Refused([error("text_width", where="accept", width=quote_name(width), maximum=MAX_TERMINAL_WIDTH)])
    return int(width)


def check_text_list_size(path: str, view: ClusterView, limit: int | None) -> None:
    """Raise Refused if the list at the URL `path` has too many objects for a plain-text response.

    `limit` is the requested page size. After this error, the CLI requests JSON instead.
    """
    objects = {
        api.SHOW_CLUSTER.path: len(view.stored_groups),
        api.LIST_GROUPS.path: len(view.stored_groups),
        api.LIST_RESOURCES.path: len(view.stored_resources),
    }
    if min(objects.get(path, 0), limit or MAX_PAGE_SIZE) > MAX_TEXT_RESPONSE_ITEMS:
        raise _too_long()


def render_text(value: Value, width: int) -> bytes:
    """Render an API response as CLI text. Raises Refused if it has no text form or is too long."""
    from quorate.output.render import colored_text, plain_lines
    from quorate.output.views import UnsupportedView, to_page

    try:
        page = to_page(value)
    except UnsupportedView:
        raise Refused([error("view_without_text", where="accept")]) from None
    text = "".join(f"{line}\n" for line in plain_lines(page))
    if len(text) > MAX_TEXT_RESPONSE_CHARS:
        raise _too_long()
    return (colored_text(page, width) if width else text).encode()


def _too_long() -> Refused:
    return Refused([error("text_too_long", where="accept")])

"""The scrollable table widget of `quorate top`, with one selected row."""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar, Final, override

from textual import events
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.geometry import Region, Size
from textual.message import Message
from textual.scroll_view import ScrollView
from textual.strip import Strip
from textual.visual import Visual

from quorate.cli.top.rows import Row

COLUMN_GAP: Final = "  "
RIGHT_MOUSE_BUTTON: Final = 3


class RowList(ScrollView, can_focus=True):
    """A table widget that renders only the visible rows, because a cluster can have thousands of groups.

    When the rows are updated, the same node, group or resource stays selected, and no column gets narrower.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "select(-1)", show=False),
        Binding("down,j", "select(1)", show=False),
        Binding("pageup", "select_page(-1)", show=False),
        Binding("pagedown", "select_page(1)", show=False),
        Binding("home", "select_all(-1)", show=False),
        Binding("end", "select_all(1)", show=False),
        Binding("tab", "next_part", show=False),
        Binding("enter", "open", "Open", key_display="Enter"),
    ]

    class Selected(Message):
        """Posted when the selection changes, or when the selected row's text may have changed."""

    class Opened(Message):
        """Posted when the user opens the selected row."""

    class MenuRequested(Message):
        """Posted when the user requests the action menu for the selected row."""

    def __init__(self) -> None:
        super().__init__()
        self._rows: Sequence[Row] = ()
        self._at = 0
        self._widths: list[int] = []

    @property
    def selected(self) -> Row | None:
        """Return the selected row, or None if the table has only headings."""
        row = self._rows[self._at] if self._at < len(self._rows) else None
        return row if row is not None and row.kind is not None else None

    def show(self, rows: Sequence[Row], *, from_above: bool = False) -> None:
        """Replace all rows. Keep the selection, or select the first row if `from_above` is True."""
        previous, was_at = self.selected, self._at - round(self.scroll_y)
        self._rows = rows
        if from_above:
            self._widths, self._at = [], 0
            self.scroll_to(y=0, animate=False)
        widths = [max(map(_width, column)) for column in _columns(rows)]
        self._widths = [max(pair) for pair in zip(widths, self._widths or widths, strict=True)]
        self.virtual_size = Size(0, len(rows))
        if previous is not None and not from_above:
            same = (at for at, row in enumerate(rows) if (row.kind, row.name) == (previous.kind, previous.name))
            found = next(same, self._at)
            if found != self._at:
                self.scroll_to(y=found - was_at, animate=False)
            self._at = found
        self._at = self._nearest(min(self._at, len(rows) - 1), 1)
        self.post_message(self.Selected())
        self.refresh()

    @override
    def render_line(self, y: int) -> Strip:
        """Render line `y` of the viewport."""
        at, width = round(self.scroll_y) + y, self.scrollable_content_region.width
        if at >= len(self._rows):
            return Strip.blank(width, self.rich_style)
        row, is_selected = self._rows[at], at == self._at and self.selected is not None
        parts = ["▸ " if is_selected else COLUMN_GAP]
        line = Content(parts[0])
        for cell, room in zip(row.cells, self._column_widths(width - len(COLUMN_GAP)), strict=True):
            # In the selected row, colors would become blocks. Stale rows are gray.
            text = Content(cell.text).truncate(room, ellipsis=True, pad=True)
            line += (
                text
                if is_selected or self.has_class("is-old")
                else text.stylize(cell.style, 0, 1 if cell.is_quiet else None)
            ) + COLUMN_GAP
        line = line.truncate(width, pad=True)
        if is_selected:
            line = line.stylize("bold reverse" if self.has_focus else "bold")
        return Visual.to_strips(self, line, width, 1, self.visual_style)[0]

    def _column_widths(self, room: int) -> list[int]:
        widths = list(self._widths)
        excess = sum(widths) + len(COLUMN_GAP) * len(widths) - room
        while excess > 0 and max(widths) > 1:
            widths[widths.index(max(widths))] -= 1
            excess -= 1
        widths[-1] -= min(excess, 0)
        return widths

    def _nearest(self, at: int, step: int) -> int:
        objects = [one for one, row in enumerate(self._rows) if row.kind is not None]
        ahead = [one for one in objects if (one - at) * step >= 0]
        return min(ahead or objects, key=lambda one: abs(one - at), default=0)

    def _move_to(self, at: int, step: int) -> None:
        self._at = self._nearest(max(0, min(at, len(self._rows) - 1)), step)
        # The heading above the first object is shown, too.
        top = self._at - (self._at > 0 and self._rows[self._at - 1].kind is None)
        self.scroll_to_region(Region(0, top, 1, self._at - top + 1), animate=False)
        self.post_message(self.Selected())
        self.refresh()

    def action_select(self, step: int) -> None:
        """Move the selection up or down by `step` rows."""
        self._move_to(self._at + step, step)

    def action_select_page(self, step: int) -> None:
        """Move the selection up or down by one page."""
        self._move_to(self._at + step * max(1, self.size.height - 1), step)

    def action_select_all(self, step: int) -> None:
        """Select the first or the last row."""
        self._move_to(step * len(self._rows), -step)

    def action_next_part(self) -> None:
        """Select the first row below the next heading, wrapping around at the end."""
        headings = [at for at, row in enumerate(self._rows) if row.kind is None]
        self._move_to(next((at for at in headings if at > self._at), 0), 1)

    def action_open(self) -> None:
        """Open the selected row."""
        if self.selected is not None:
            self.post_message(self.Opened())

    def on_click(self, event: events.Click) -> None:
        """Select the clicked row. A double click opens it, and a right click opens its action menu."""
        at = round(self.scroll_y) + event.y
        if at >= len(self._rows) or self._rows[at].kind is None:
            return
        self._move_to(at, 1)
        if event.button == RIGHT_MOUSE_BUTTON:
            self.post_message(self.MenuRequested())
        elif event.chain > 1:
            self.action_open()


def _width(text: str) -> int:
    return len(text) if text.isascii() else Content(text).cell_length


def _columns(rows: Sequence[Row]) -> list[list[str]]:
    return [[cell.text for cell in column] for column in zip(*(row.cells for row in rows), strict=True)]

"""Renders pages as plain text, or as colored text for a terminal.

Color is never the only indication of a state: a word always names it too. Plain text aligns columns with spaces and
does not import `rich`, so scripts, tests and logs get the same output everywhere.

Names, reasons and program output are untrusted, so all text is sanitized first (`model.text.formatting`).
"""

from __future__ import annotations

import io
from typing import TYPE_CHECKING, Final

from quorate.model.text.formatting import printable_text
from quorate.output.page import Page, Section, Table

if TYPE_CHECKING:
    from rich.console import Console

_STYLES: Final = {
    "online": "green",
    "up": "green",
    "failed": "bold red",
    "unable to stop": "bold red",
    "down": "red",
    "offline": "dim",
    "on hold": "yellow",
    "paused": "yellow",
    "draining": "yellow",
    "joining": "cyan",
    "starting": "cyan",
    "stopping": "cyan",
    "partly online": "yellow",
}


def plain_lines(page: Page) -> list[str]:
    """Return a page as lines of plain text."""
    lines = list[str]()
    for rank, section in enumerate(page.sections):
        lines += ([""] if rank else []) + _section_lines(section)
    return [printable_text(line) for line in lines]


def colored_text(page: Page, width: int) -> str:
    """Return a page as colored text for a terminal with `width` columns."""
    from rich.console import Console

    text = io.StringIO()
    # Pass an empty environment: this process's environment says nothing about the reader's terminal.
    console = Console(
        file=text, width=width, force_terminal=True, color_system="standard", highlight=False, _environ={}
    )
    print_colored(page, console)
    return text.getvalue()


def _section_lines(section: Section) -> list[str]:
    lines = [section.heading] if section.heading else []
    indent = "  " if section.heading else ""
    width = max((len(name) for name, _ in section.details), default=0)
    lines += [f"{indent}{name.ljust(width)}  {value}" for name, value in section.details]
    lines += [f"{indent}{'- ' if section.heading else ''}{sentence}" for sentence in section.sentences]
    if section.table is not None:
        lines += [indent + line for line in _table_lines(section.table)]
    return lines


def _table_lines(table: Table) -> list[str]:
    if not table.rows:
        return ["(none)"]
    rows = [tuple(column.upper() for column in table.columns), *table.rows]
    widths = [max(len(row[at]) for row in rows) for at in range(len(table.columns))]
    return ["  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows]


def print_colored(page: Page, console: Console | None = None) -> None:
    """Print a page in color to `console`, by default to standard output."""
    from rich import box
    from rich.console import Console
    from rich.markup import escape as escape_markup
    from rich.table import Table as RichTable

    def escape(text: str) -> str:
        return escape_markup(printable_text(text))

    console = console or Console(highlight=False)
    for rank, section in enumerate(page.sections):
        if rank:
            console.print()
        if section.heading:
            console.print(f"[bold]{escape(section.heading)}[/bold]")
        if section.details:
            grid = RichTable.grid(padding=(0, 2))
            for name, value in section.details:
                grid.add_row(f"[dim]{escape(name)}[/dim]", escape(value))
            console.print(grid)
        for sentence in section.sentences:
            console.print(f"• {escape(sentence)}" if section.heading else escape(sentence))
        if section.table is not None and not section.table.rows:
            console.print("[dim](none)[/dim]")
        elif section.table is not None:
            table = RichTable(box=box.SIMPLE_HEAD, pad_edge=False)
            for column in section.table.columns:
                table.add_column(column)
            for row in section.table.rows:
                cells = zip(section.table.columns, row, strict=True)
                table.add_row(*(_cell(column, value, escape(value)) for column, value in cells))
            console.print(table)


def _cell(column: str, value: str, escaped: str) -> str:
    style = _STYLES.get(value) if column == "state" else None
    return f"[{style}]{escaped}[/{style}]" if style else escaped

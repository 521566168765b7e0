"""Sets up the Jinja environment for the console and for reports."""

from __future__ import annotations

from typing import Final

from jinja2 import Environment, PackageLoader, StrictUndefined

from quorate.model.text.formatting import humanize_identifier

_BIDI: Final = (0x061C, 0x200E, 0x200F, *range(0x202A, 0x202F), *range(0x2066, 0x206A))
_INVISIBLE: Final = {
    code: f"\\u{code:04x}" for code in (*range(0x20), *range(0x7F, 0xA0), *_BIDI) if chr(code) not in "\t\n\r"
}
"""Escapes for control and bidi characters. In a name or reason, they could hide text or reverse what follows."""


def escape_controls(text: str) -> str:
    """Return a text as pages show it."""
    return text.translate(_INVISIBLE)


def create_environment() -> Environment:
    """Return the Jinja environment. It autoescapes HTML, and an undefined value is an error."""
    templates = Environment(
        loader=PackageLoader("quorate.web"),
        autoescape=True,
        undefined=StrictUndefined,
        finalize=lambda value: escape_controls(value) if type(value) is str else value,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    templates.filters["readable"] = humanize_identifier
    return templates

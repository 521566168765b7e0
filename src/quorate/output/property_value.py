"""Formats property values for display, and parses comma-separated list values."""

from __future__ import annotations

from quorate.model.resources.properties import PropertyValue


def value_text(value: PropertyValue) -> str:
    """Format a value for display. A missing value becomes a dash."""
    match value:
        case None | "" | []:
            return "-"
        case bool():
            return "yes" if value else "no"
        case list():
            return ",".join(str(entry).replace(",", "\\,") for entry in value)  # the CLI's list syntax
        case _:
            return str(value)

"""Shows the value of a property."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from quorate.model.resources.properties import PropertyValue


def value_text(value: PropertyValue) -> str:
    """Return a value as text for people. If there is no value, return a dash."""
    match value:
        case None | "" | []:
            return "-"
        case bool():
            return "yes" if value else "no"
        case list():
            return ",".join(str(entry).replace(",", "\\,") for entry in value)  # as commands read a list
        case _:
            return str(value)


def entries_of(text: str) -> list[str]:
    """Return the entries of a list that somebody has typed, or that `value_text` has shown."""
    return [entry.replace("\\,", ",") for entry in re.split(r"(?<!\\),", text)]

"""Convert between a value as somebody has typed it, and a number or a boolean. No conversion loses a character."""

from __future__ import annotations

import re
from typing import Final

_NUMBER: Final = re.compile(r"[-+]?(0|[1-9][0-9]{0,17})(?P<fraction>(\.[0-9]{1,24})?([eE][-+]?[0-9]{1,2})?)")


def parse_number(text: str) -> int | float | None:
    """Parse a decimal number. Return None for anything else, also for `010`, which some people mean as octal."""
    found = _NUMBER.fullmatch(text)
    return None if found is None else float(text) if found["fraction"] else int(text)


def guess_scalar(text: str) -> str | int | float | bool:
    """Return a number or a boolean if `scalar_text` leads back to the same text. So `1.10` and `+1` stay text."""
    value = text == "true" if text in {"true", "false"} else parse_number(text)
    return text if value is None or scalar_text(value) != text else value


def scalar_text(value: str | float | bool) -> str:
    """Return the text from which `guess_scalar` has made a value."""
    return str(value).lower() if isinstance(value, bool) else str(value)

"""Finds out from the messages of PostgreSQL why it did not start."""

from __future__ import annotations

import re
from typing import Final

_END: Final = re.compile(r"\b(FATAL|PANIC): +(?!the database system is )")
"""Matches a message with which a process ends, but not one that only refuses a client."""
_WRONG_SETTING: Final = re.compile(r"\bLOG: .*(parameter|syntax error)")
_ADDITION: Final = re.compile(r"\b(DETAIL|HINT): ")


def reason_in(messages: str) -> str:
    """Return the message with which the server gave up, with its details. Return "" if there is none."""
    lines = messages.splitlines()
    ends = [number for number, line in enumerate(lines) if _END.search(line)]
    if not ends:
        return ""
    first = ends[-1]
    if "contains errors" in lines[first]:  # earlier lines name the settings
        first = next((number for number, line in enumerate(lines) if _WRONG_SETTING.search(line)), first)
    last = first + 1
    while last < len(lines) and (_ADDITION.search(lines[last]) or _WRONG_SETTING.search(lines[last])):
        last += 1
    return " ".join(" ".join(lines[first:last]).split())

r"""Writes states and numbers for people, and makes text from other sources safe to show in a terminal or a log.

An escape sequence in a name could change the title of a terminal, clear the screen or hide text. A line break could
forge a line of a log. Therefore every character that is not printable is shown as its escape, such as `\x1b`. This
includes the Unicode characters that reverse the direction of text.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

_CODES_OF_PYTHON: Final = re.compile(r"\[Errno -?\d+\] | \(_ssl\.c:\d+\)|_ssl\.c:\d+: ")
_CODE_OF_TLS: Final = re.compile(r"\[SSL(?:: \w+)?\] ")


def without_error_codes(text: str) -> str:
    """Return a text without the codes that Python adds to errors, such as `[Errno 22]`. Their words remain."""
    return _CODE_OF_TLS.sub("TLS: ", _CODES_OF_PYTHON.sub("", text))


def readable(word: str) -> str:
    """Return a word of the API, such as the state `partly_online`, as people read it.

    People and scripts see the same word for a state. docs/reference/glossary.md explains all states.
    """
    return word.replace("_", " ")


def capitalized(text: str) -> str:
    """Return a text that begins like a sentence. A name at its beginning, such as node3 or web-shop, stays as it is."""
    first = text.partition(" ")[0]
    return text[:1].upper() + text[1:] if first.rstrip(".,:;").isalpha() else text


def counted(number: int, noun: str) -> str:
    """Return the number with its noun, which gets an `s` except after 1."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def in_state(state: str) -> str:
    """Return the words that follow the name of a group or resource in this state, such as `is online`."""
    return "has failed" if state == "failed" else f"is {readable(state)}"


def listed(names: Sequence[str], last: str = "and") -> str:
    """Return names as people list them, such as n1, n2 or n3."""
    return names[0] if len(names) == 1 else f"{', '.join(names[:-1])} {last} {names[-1]}"


def seconds(duration_ms: int) -> str:
    """Return a duration in seconds, with as many digits as people need, such as 0.05 s, 2.3 s or 41 s."""
    if duration_ms < 1000:
        return f"{max(duration_ms, 10) / 1000:.2f} s"
    return f"{duration_ms / 1000:.{1 if duration_ms < 10_000 else 0}f} s"


def time_span(length_s: float) -> str:
    """Return a length of time in whole units, such as 45 s, 10 min or 6 h. A negative length counts as 0 s."""
    for unit, unit_s in (("h", 3600), ("min", 60)):
        if length_s >= 2 * unit_s or length_s == unit_s:
            return f"{length_s / unit_s:.0f} {unit}"
    return f"{max(length_s, 0):.0f} s"


def times(number: int) -> str:
    """Return how often something happened, such as once, twice or 3 times."""
    return {1: "once", 2: "twice"}.get(number, f"{number} times")


def printable_text(text: str) -> str:
    """Return the text as one line that contains only printable characters."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode() for c in text)

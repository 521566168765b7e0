"""Continued lines, which a shell joins before it splits a command into words, and `shlex` does not."""

from __future__ import annotations

import re
import shlex
from typing import Final

_ESCAPE: Final = re.compile(r"\\(?:(\r?\n)|.)", re.DOTALL)
_QUOTED_OR_ESCAPE: Final = re.compile(r"""'[^']*+'?|"(?:[^"\\]|\\.)*+"?|\\(?:\r\n|.)""", re.DOTALL)


def join_continued_lines(command: str) -> str:
    """Remove each backslash at the end of a line, with its line break. Between single quotes, both stay."""

    def join(found: re.Match[str]) -> str:
        return found[0] if found[0][0] == "'" else _ESCAPE.sub(lambda escape: "" if escape[1] else escape[0], found[0])

    return _QUOTED_OR_ESCAPE.sub(join, command)


def split_words(text: str) -> list[str]:
    """Split options that are quoted as in a shell. Raise ValueError if a quotation mark is not closed."""
    return shlex.split(join_continued_lines(text))

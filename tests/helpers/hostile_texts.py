"""Texts that make careless parsers slow: a valid beginning, one piece many times, and an end that does not fit."""

from __future__ import annotations

import functools
from typing import Final

SHAPES: Final = (
    *(("a", piece) for piece in (":", "a", ",", "/", " ", ".", "@", "=", "1", "-", "%", "\\", "''", ";", ",1", " a")),
    *(("/", piece) for piece in ("a", "a ", "a/", ":", ":/")),
    *(("", piece) for piece in ("(", "[", "1", ">", "[a] or ", "://a:", "password=", "ß")),
    *((start, piece) for start in ("command:/", "http://a/", "free:/", "a=", "UUID=") for piece in ("a", ":a")),
)


@functools.lru_cache(maxsize=3)
def hostile_texts(length: int) -> list[str]:
    """Return texts that have almost this length."""
    return [start + piece * ((length - 16) // len(piece)) + " x!" for start, piece in SHAPES]

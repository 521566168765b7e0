"""Reads the text files that the arguments of a command name."""

from __future__ import annotations

import sys

import click

from quorate.model.problems import Refused, error
from quorate.model.text.amounts import format_amount
from quorate.runtime.saved_text import MAX_FILE_BYTES, NotUtf8, TooLarge, read_saved_text


def read_text(path: str, max_bytes: int = MAX_FILE_BYTES) -> str:
    """Return the text in a file. `-` means standard input. May raise Refused."""
    source = describe_file(path)
    if path == "-" and sys.stdin is None:
        return ""
    try:
        with click.open_file(path, "rb") as file:
            return read_saved_text(file, max_bytes)
    except OSError as problem:
        raise Refused([error("file_not_readable", source=source, problem=problem.strerror)]) from problem
    except NotUtf8 as problem:
        raise Refused([error("file_not_utf8", source=source, line=problem.line)]) from problem
    except TooLarge as problem:
        raise Refused([error("file_too_large", source=source, maximum=format_amount(max_bytes, "bytes"))]) from problem


def describe_file(path: str) -> str:
    """Return how messages name a file."""
    return "standard input" if path == "-" else f"file {path}"

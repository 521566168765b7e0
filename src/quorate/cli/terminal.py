"""Prints the output of the CLI, with control characters and unencodable characters replaced.

Object names and program output are untrusted, so they must not be able to send escape sequences to the terminal.
"""

from __future__ import annotations

import codecs
import io
import json
import locale
import os
import sys
from typing import Final

import click

from quorate.model.text.formatting import printable_text
from quorate.output.page import Page
from quorate.output.render import plain_lines, print_colored

_REPLACEMENTS: Final = {"→": "->", "…": "...", "≥": ">=", "≤": "<=", "•": "*", "·": "-", "–": "-", "−": "-", "×": "x"}
_SAME_WIDTH: Final = {
    **dict.fromkeys("╭╮╰╯", "+"), "─": "-", "│": "|", "→": ">", "…": "~", "▸": ">", "▼": "v", "▲": "!", "●": "*",
    "○": "o", "◐": "%", "◆": "&", "×": "x", "■": "#", "‖": "=", "◌": ".",
}  # fmt: skip
_ERRORS: Final = "quorate.replace"
_ERRORS_ON_SCREEN: Final = "quorate.replace_with_same_width"
_ASCII: Final = "quorate_ascii"
"""An alias of ASCII. If a stream's encoding is named ASCII, click assumes a misconfiguration and writes UTF-8."""


def echo(text: str, *, err: bool = False) -> None:
    """Print one line, with control characters sanitized."""
    click.echo(printable_text(text), err=err)


def echo_file_content(text: str) -> None:
    """Write a file's content to standard output. On a terminal, replace control characters."""
    if sys.stdout.isatty():
        echo(text.rstrip("\n"))
    else:
        click.echo(text.encode(), nl=False)


def echo_json(value: object, indent: int | None = None, *, err: bool = False) -> None:
    """Print a value as JSON, in ASCII."""
    click.echo(json.dumps(value, indent=indent).replace("\x7f", "\\u007f"), err=err)


def print_page(page: Page) -> None:
    """Print formatted output, in color if standard output is a terminal and NO_COLOR is not set."""
    if sys.stdout.isatty() and not os.environ.get("NO_COLOR"):
        print_colored(page)
    else:
        for line in plain_lines(page):
            echo(line)


def echo_progress(text: str) -> None:
    """Overwrite the current line of standard error with a progress message. Do nothing without a terminal."""
    if sys.stderr.isatty():
        click.echo(f"\r{printable_text(text)}", nl=False, err=True)


def replace_unencodable_characters() -> None:
    """Make stdout and stderr replace characters that their encoding lacks, instead of raising an error."""
    codecs.register_error(_ERRORS, _replaced)
    codecs.register(_ascii)
    # With LC_ALL=C, Python writes UTF-8, although the administrator has asked for ASCII.
    plain = codecs.lookup(locale.getencoding()).name == "ascii"
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding=_ASCII if plain else None, errors=_ERRORS)


def use_fixed_width_replacements() -> None:
    """Make stderr replace each unencodable character by exactly one other, so that columns stay aligned."""
    codecs.register_error(_ERRORS_ON_SCREEN, _replaced_one_by_one)
    if isinstance(sys.stderr, io.TextIOWrapper):  # textual draws on standard error
        sys.stderr.reconfigure(errors=_ERRORS_ON_SCREEN)


def _replaced_one_by_one(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError)
    return "".join(_SAME_WIDTH.get(c, "?") for c in error.object[error.start : error.end]), error.end


def _replaced(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError)
    return "".join(_REPLACEMENTS.get(c, "?") for c in error.object[error.start : error.end]), error.end


def _ascii(name: str) -> codecs.CodecInfo | None:
    if name != _ASCII:
        return None
    known = codecs.lookup("ascii")
    return codecs.CodecInfo(
        known.encode, known.decode, incrementalencoder=known.incrementalencoder,
        incrementaldecoder=known.incrementaldecoder, name=_ASCII,
    )  # fmt: skip

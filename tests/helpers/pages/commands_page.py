"""Generates docs/reference/commands.md from the help texts."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator
from inspect import cleandoc
from pathlib import Path
from textwrap import dedent, indent
from typing import Final

import click
from command_tree import COMMANDS, GROUPS

from quorate.cli.main import COMMAND_NAMES

ROOT: Final = Path(__file__).parents[3]
PAGE: Final = ROOT / "docs/reference/commands.md"
_COMMON: Final = [one for one in COMMANDS["node pause"].params if isinstance(one, click.Option)]
_INTRODUCTION: Final = """# Command reference

This page is generated from the help texts by `scripts/command-reference`. Every command shows its own with `--help`.
See also the [exit statuses](exit-statuses.md).

## Common options

Many commands share these options. Each command below names those that it has."""


def page() -> str:
    """Return the reference of all commands."""
    parts = [_INTRODUCTION, _options(_COMMON)]
    for path in COMMANDS:
        parts += _section(path) if path else ()
    return "\n\n".join(parts) + "\n"


def _section(path: str) -> Iterator[str]:
    command = COMMANDS[path]
    yield f"{'##' if path in COMMAND_NAMES else '###'} `quorate {path}`"
    if path not in GROUPS and (arguments := command.collect_usage_pieces(click.Context(command))[1:]):
        yield f"Arguments: `{' '.join(arguments)}`"
    for paragraph in cleandoc(command.help or "").split("\n\n"):
        if not paragraph.startswith("\b\n"):
            yield _markdown(paragraph)
            continue
        heading, _, lines = paragraph.removeprefix("\b\n").partition("\n")
        yield from (heading, indent(dedent(lines), "    "))
    options = [one for one in command.params if isinstance(one, click.Option) and not one.hidden]
    common = [one for one in options if any((one.opts, one.help) == (other.opts, other.help) for other in _COMMON)]
    if own := [one for one in options if one not in common]:
        yield _options(own)
    if common:
        yield f"Common options: {', '.join(f'`{one.opts[0]}`' for one in common)}."


def _options(options: Iterable[click.Option]) -> str:
    records = (one.get_help_record(click.Context(click.Command(None))) for one in options)
    return "\n".join(f"- `{names}`: {_markdown(text)}" for names, text in filter(None, records))


def _markdown(text: str) -> str:
    """Return a paragraph on one line. Outside code, escape what Markdown would interpret."""
    parts = " ".join(text.split()).split("`")
    return "`".join(
        part if number % 2 else re.sub(r"([*\[])", r"\\\1", part).replace("<", "&lt;")
        for number, part in enumerate(parts)
    )


if __name__ == "__main__":
    if "--check" not in sys.argv[1:]:
        PAGE.write_text(page())
    elif PAGE.read_text() != page():
        sys.exit(f"{PAGE.name} is not current; run scripts/command-reference")

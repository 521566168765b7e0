"""Write one manual page for each command of `quorate`: python manuals.py DIRECTORY VERSION.

The pages have the same texts as `--help`.
"""

from __future__ import annotations

import os
import re
import sys
import time
from collections.abc import Iterator
from inspect import cleandoc
from pathlib import Path

import click

from quorate.cli.main import main


def contexts(command: click.Command, name: str, parent: click.Context | None = None) -> Iterator[click.Context]:
    """Yield the context of the command, and then the contexts of all its subcommands."""
    context = click.Context(command, info_name=name, parent=parent, **command.context_settings)
    yield context
    for subcommand in subcommands(context):
        yield from contexts(subcommand, subcommand.name or "", context)


def subcommands(context: click.Context) -> list[click.Command]:
    """Return the subcommands that the help text of a command lists."""
    if not isinstance(context.command, click.Group):
        return []
    found = (context.command.get_command(context, name) for name in context.command.list_commands(context))
    return [command for command in found if command is not None and not command.hidden]


def roff(text: str) -> str:
    """Return the text for a manual page. Names between backticks become bold."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return re.sub(r"^(?=[.'])", r"\\&", re.sub(r"`([^`]*)`", r"\\fB\1\\fR", text), flags=re.MULTILINE)


def paragraphs(command: click.Command) -> list[str]:
    """Return the paragraphs of the help text. Lines that belong together, such as examples, keep their line breaks."""
    found = cleandoc(command.help or "").split("\n\n")
    return [
        f".nf\n{roff(one.removeprefix(mark))}\n.fi" if one.startswith(mark := "\b\n") else roff(" ".join(one.split()))
        for one in found
    ]


def page(context: click.Context, version: str) -> str:
    """Return the manual page of a command."""
    path, command = context.command_path.replace(" ", "-"), context.command
    day = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ["SOURCE_DATE_EPOCH"])))
    summary, *more = paragraphs(command)
    usage = " ".join(command.collect_usage_pieces(context))
    lines = [f'.TH "{path.upper()}" 1 "{day}" "Quorate {version}" "Quorate"']
    lines += [".SH NAME", f"{roff(path)} \\- {summary.rstrip('.')}"]
    lines += [".SH SYNOPSIS", f"\\fB{roff(context.command_path)}\\fR {roff(usage)}"]
    lines += [".SH DESCRIPTION", "\n.PP\n".join([summary, *more])]
    parameters = [parameter.get_help_record(context) for parameter in command.get_params(context)]
    options = [record for record in parameters if record and record[1]]  # the help texts of arguments are empty
    if options:
        lines.append(".SH OPTIONS")
        lines += [f".TP\n\\fB{roff(names)}\\fR\n{roff(' '.join(help_text.split()))}" for names, help_text in options]
    nested = subcommands(context)
    if nested:
        lines.append(".SH COMMANDS")
        lines += [f".TP\n\\fB{roff(path)}\\-{roff(one.name or '')}\\fR(1)\n{paragraphs(one)[0]}" for one in nested]
    if context.parent is not None:
        lines += [".SH SEE ALSO", f"\\fB{roff(context.parent.command_path.replace(' ', '-'))}\\fR(1)"]
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    directory = Path(sys.argv[1])
    directory.mkdir(parents=True)
    for each in contexts(main, "quorate"):
        (directory / f"{each.command_path.replace(' ', '-')}.1").write_text(page(each, sys.argv[2]))

"""Load the module of a command only when the command is used."""

from __future__ import annotations

import importlib

import click

from quorate.cli.completion import complete_names


def load_command(place: str) -> click.Command:
    """Return the command at `MODULE:NAME`, where the module is one of `cli.commands`."""
    module, _, name = place.partition(":")
    command = getattr(importlib.import_module(f"quorate.cli.commands.{module}"), name)
    assert isinstance(command, click.Command)
    prepare(command)
    return command


def prepare(command: click.Command) -> None:
    r"""Let the shell complete names, and click print examples line by line. Do the same for all subcommands.

    Click does not join the lines of a paragraph after a backspace character. A raw docstring has `\b` instead.
    """
    complete_names(command)
    if command.help:
        command.help = command.help.replace("\\b\n", "\b\n")
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            prepare(subcommand)

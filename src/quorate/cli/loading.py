"""Imports the module of a command lazily, when the command is used."""

from __future__ import annotations

import importlib

import click

from quorate.cli.completion import enable_name_completion


def load_command(import_path: str) -> click.Command:
    """Import and return the click command at `MODULE:NAME`, where MODULE is relative to `cli.commands`."""
    module, _, name = import_path.partition(":")
    command = getattr(importlib.import_module(f"quorate.cli.commands.{module}"), name)
    assert isinstance(command, click.Command)
    prepare_command(command)
    return command


def prepare_command(command: click.Command) -> None:
    r"""Enable shell completion of object names for a command and its subcommands, and fix up their help.

    A literal `\b` in a help text becomes the backspace character, which tells click not to rewrap a paragraph.
    """
    enable_name_completion(command)
    if command.help:
        command.help = command.help.replace("\\b\n", "\b\n")
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            prepare_command(subcommand)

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
    r"""Enable name completion and preformatted help examples for a command and its subcommands.

    Click does not rewrap a paragraph that follows a backspace character. A raw docstring has `\b` instead.
    """
    enable_name_completion(command)
    if command.help:
        command.help = command.help.replace("\\b\n", "\b\n")
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            prepare_command(subcommand)

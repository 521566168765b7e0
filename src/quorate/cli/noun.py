"""The class of nouns whose commands take properties, such as `group` and `resource`.

Some of these commands have an option for properties, and others take them as arguments. Users need not remember that:
every command accepts `NAME=VALUE` with and without the option.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click

from quorate.cli.loading import load_command
from quorate.model.old_names import OPTIONS
from quorate.runtime.overriding import override


class PropertyCommand(click.Command):
    """A command that takes properties in both forms."""

    @override
    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Read the arguments, after the properties were brought into the form of this command."""
        options = {name for option in self.params if isinstance(option, click.Option) for name in option.opts}
        if any(argument.nargs == -1 for argument in self.params) and "--set" not in options:
            args = [word.removeprefix("--set=") for word in args if word != "--set"]
        elif any("=" in word for word in args):
            surplus = self.make_parser(ctx).parse_args(list(args))[1]
            for word in surplus:
                if option := _option_for(word, options):
                    args.remove(word)
                    args = [*option, *args]
        return super().parse_args(ctx, args)

    @override
    def collect_usage_pieces(self, ctx: click.Context) -> list[str]:
        """Return the parts of the usage line, with the properties that the command takes without an option."""
        pieces = super().collect_usage_pieces(ctx)
        takes_properties = self.name == "set" or any("--set" in option.opts for option in self.params)
        return [*pieces, "[NAME=VALUE]..."] if takes_properties and "=" not in "".join(pieces) else pieces


def _option_for(word: str, options: set[str]) -> tuple[str, ...]:
    """Return the option that sets the property of `NAME=VALUE`, with its value. Return nothing if there is none."""
    name, separator, value = word.partition("=")
    if separator and "--set" in options:
        return "--set", word
    own = f"--{name.replace('_', '-')}"
    own = OPTIONS.get(own, own)
    return (own, value) if separator and own in options else ()


class Noun(click.Group):
    """A noun whose commands take properties. It loads the verbs in `places` when they are used."""

    command_class: type[click.Command] | None = PropertyCommand

    def __init__(self, *given: Any, places: Mapping[str, str] | None = None, **named: Any) -> None:  # noqa: ANN401 - as click has it
        super().__init__(*given, **named)
        self._places = places or {}

    @override
    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all verbs."""
        return sorted((*super().list_commands(ctx), *self._places))

    @override
    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return the command of a verb."""
        return load_command(self._places[cmd_name]) if cmd_name in self._places else super().get_command(ctx, cmd_name)

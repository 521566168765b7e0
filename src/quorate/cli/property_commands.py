"""Click classes for commands that set properties of objects, such as `quorate group set`.

These commands accept both `NAME=VALUE` and `--set NAME=VALUE`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, override

import click

from quorate.cli.loading import load_command


class PropertyCommand(click.Command):
    """A click command that accepts properties both as `NAME=VALUE` and as `--set NAME=VALUE`."""

    @override
    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Convert between `NAME=VALUE` and `--set NAME=VALUE` as this command requires, then parse the arguments."""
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
        """Return the pieces of the usage line, adding `[NAME=VALUE]...` if the command takes properties."""
        pieces = super().collect_usage_pieces(ctx)
        takes_properties = self.name == "set" or any("--set" in option.opts for option in self.params)
        return [*pieces, "[NAME=VALUE]..."] if takes_properties and "=" not in "".join(pieces) else pieces


def _option_for(word: str, options: set[str]) -> tuple[str, ...]:
    name, separator, value = word.partition("=")
    if separator and "--set" in options:
        return "--set", word
    own = f"--{name.replace('_', '-')}"
    return (own, value) if separator and own in options else ()


class PropertyCommandGroup(click.Group):
    """A click group whose subcommands are `PropertyCommand`s. Those in `lazy_subcommands` are imported on use."""

    command_class: type[click.Command] | None = PropertyCommand

    def __init__(self, *given: Any, lazy_subcommands: Mapping[str, str] | None = None, **named: Any) -> None:  # noqa: ANN401 - as click has it
        super().__init__(*given, **named)
        self._lazy_subcommands = lazy_subcommands or {}

    @override
    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all subcommands, including the lazily loaded ones."""
        return sorted((*super().list_commands(ctx), *self._lazy_subcommands))

    @override
    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return a subcommand, importing its module if it is loaded lazily."""
        return (
            load_command(self._lazy_subcommands[cmd_name])
            if cmd_name in self._lazy_subcommands
            else super().get_command(ctx, cmd_name)
        )

"""Translates the deprecated command and option names of 1.x, before click parses the command line."""

from __future__ import annotations

from collections.abc import Sequence

import click

from quorate.model.old_names import COMMANDS, OPTIONS


def replace_deprecated_names(root: click.Command, given: Sequence[str]) -> tuple[list[str], dict[str, str]]:
    """Replace deprecated 1.x names in the arguments. Return the new arguments and a map of the replacements."""
    words, replaced = list(given), dict[str, str]()
    if matches := [old for old in COMMANDS if words[: len(old.split())] == old.split()]:
        old = max(matches, key=len)
        words[: len(old.split())] = COMMANDS[old].split()
        replaced[f"quorate {old}"] = f"quorate {COMMANDS[old]}"
    command, at = root, 0
    while isinstance(command, click.Group) and at < len(words):
        command, at = command.get_command(click.Context(command), words[at]) or click.Command(None), at + 1
    options = {name: one for one in command.params if isinstance(one, click.Option) for name in one.opts}
    while at < len(words) and words[at] != "--":
        name, equals, value = words[at].partition("=")
        if OPTIONS.get(name) in options:
            replaced[name] = name = OPTIONS[name]
            words[at] = name + equals + value
        has_value = name in options and not options[name].is_flag and not equals
        at += 2 if has_value else 1  # a value is never translated, even if it looks like an option
    return words, replaced

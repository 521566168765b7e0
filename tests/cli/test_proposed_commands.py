"""Every command that a message proposes exists, with the options that it names."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

import quorate
from quorate.cli.main import main

SOURCE = Path(next(iter(quorate.__path__)))
NO_COMMANDS = ("host", "command")
"""Words after "quorate" in texts that propose no command: titles of processes, and "the next quorate command"."""
OPTION = re.compile(r"--[a-z-]+")
PROPOSED = re.compile(r"(?<![\w/.-])quorate (?=[a-z])((?:(?!\. )[^;,:()`'\n])+)")


def messages() -> Iterator[tuple[str, str]]:
    """Return every text in the source except docstrings, with its file. X stands for inserted values."""
    for path in sorted(SOURCE.rglob("*.py")):
        nodes = list(ast.walk(ast.parse(path.read_text())))
        documented = {id(node.value) for node in nodes if isinstance(node, ast.Expr)}
        inside = {id(part) for node in nodes if isinstance(node, ast.JoinedStr) for part in node.values}
        for node in nodes:
            if isinstance(node, ast.JoinedStr):
                yield str(path), "".join(str(p.value) if isinstance(p, ast.Constant) else "X" for p in node.values)
            elif isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in documented | inside:
                yield str(path), re.sub(r"\{\w+:([^}]*)\}", r"\1", node.value)  # a place with a default


def fault(words: list[str]) -> str:
    """Return what is wrong with a command, or an empty text if the command is valid."""
    command: click.Command = main
    for number, word in enumerate(words):
        if not isinstance(command, click.Group):
            known = {option for parameter in command.params for option in (*parameter.opts, *parameter.secondary_opts)}
            given = [match[0] for word in words[number:] if (match := OPTION.match(word))]
            return ", ".join(f"no option {option}" for option in given if option not in known)
        found = command.get_command(click.Context(command), word)
        if found is None:
            return f"no command {word}"
        command = found
    return ""


@pytest.mark.slow
@pytest.mark.no_cover
def test_every_command_that_a_message_proposes_exists() -> None:
    found = {
        (path, match[1].split(". ")[0].strip(". }")) for path, text in messages() for match in PROPOSED.finditer(text)
    }
    commands = [(path, command) for path, command in found if not command.startswith(NO_COMMANDS)]
    assert len(commands) > 60, "the search finds nothing"
    assert not {(path, command): why for path, command in commands if (why := fault(command.split()))}

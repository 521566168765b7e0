"""Help texts that people can use: examples work, commands in the text exist, and no line of a list is cut."""

from __future__ import annotations

import re
import shlex

import pytest
from click.testing import CliRunner
from command_tree import COMMANDS, GROUPS

from quorate.cli.main import main

EXAMPLE = re.compile(r"^ *quorate (.*)$", re.MULTILINE)
NAMED = re.compile(r"`quorate ([^`]+)`")
USUAL_COLUMNS = 80


def help_of(path: str) -> str:
    """Return the help text of a command, with the help texts of its options."""
    command = COMMANDS[path]
    return "\n".join([command.help or "", *(getattr(one, "help", None) or "" for one in command.params)])


@pytest.mark.parametrize("path", sorted(COMMANDS.keys() - GROUPS))
def test_every_command_has_an_example_that_it_accepts(path: str) -> None:
    """A wrong option or a missing argument in an example is an error here."""
    text = (COMMANDS[path].help or "").partition("Example")[2].replace("\\\n", " ")
    examples = EXAMPLE.findall(text)
    assert examples
    for example in examples:
        assert example.startswith(path)
        COMMANDS[path].make_context(path, shlex.split(example.removeprefix(path).partition(" | ")[0]))


def test_every_command_that_a_help_text_names_exists() -> None:
    named = {(path, " ".join(words.split())) for path in COMMANDS for words in NAMED.findall(help_of(path))}
    assert len(named) > 40, "the search finds nothing"
    for path, words in named:
        command = max((known for known in COMMANDS if f"{words} ".startswith(f"{known} ")), key=len, default="")
        assert command, f"quorate {path} --help names: quorate {words}"
        assert command not in GROUPS, f"quorate {path} --help names: quorate {words}"
        known_options = {option for one in COMMANDS[command].params for option in one.opts}
        assert set(re.findall(r"--[a-z-]+", words)) <= known_options, f"quorate {path} --help names: quorate {words}"


@pytest.mark.parametrize("path", GROUPS)
def test_list_of_commands_shows_whole_sentences_on_a_usual_terminal(path: str) -> None:
    shown = CliRunner().invoke(main, [*path.split(), "--help"], terminal_width=USUAL_COLUMNS).output
    assert [line for line in shown.partition("Commands:")[2].splitlines() if line.endswith("...")] == []

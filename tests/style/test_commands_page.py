"""The command line stays small, and its reference is current."""

from __future__ import annotations

from command_tree import COMMANDS, GROUPS
from pages.commands_page import PAGE, page


def test_there_are_at_most_150_commands_under_at_most_30_words() -> None:
    assert len(COMMANDS.keys() - GROUPS) <= 150
    assert len({path.split()[0] for path in COMMANDS if path}) <= 30
    assert [path for path, command in COMMANDS.items() if command.hidden] == []


def test_published_reference_of_commands_is_current() -> None:
    assert PAGE.read_text() == page(), "run scripts/command-reference"

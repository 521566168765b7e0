"""An empty value of an option usually comes from a variable that is not set. Such an option must not be ignored."""

from __future__ import annotations

from collections.abc import Iterator

import click
import pytest
from command_tree import COMMANDS
from in_memory.command_line import CommandLine

from quorate.cli.session import reject_empty
from quorate.model.common_properties import RESOURCE_PROPERTIES

EMPTY_HAS_A_MEANING = {
    "reason": "no reason",
    "description": "no comment",
    "location": "no place",
    "depends_on": "no dependencies",
    "groups": "a set without groups",
    "metric": "the default",
    "parent": "a fault domain that is in no other",
    **{definition.name: "the default" for definition in RESOURCE_PROPERTIES},
}
REFUSED_ELSEWHERE = {
    "count": "it is no number",
    **dict.fromkeys(("directory", "device", "witness", "share", "s3", "azure"), "the cluster refuses it"),
    **dict.fromkeys(("checked", "path", "pass_phrase_file", "token_file"), "no such file"),
    "name": "no such name",
}


def optional_texts() -> Iterator[tuple[str, click.Option]]:
    """Return every option with a text that may be left out, with its command."""
    for path, command in COMMANDS.items():
        for option in command.params:
            if isinstance(option, click.Option) and option.type is click.STRING and not option.required:
                yield path, option


def test_every_option_refuses_an_empty_value_unless_it_has_a_meaning() -> None:
    known = EMPTY_HAS_A_MEANING.keys() | REFUSED_ELSEWHERE.keys()
    ignored = {
        f"{path} {option.opts[0]}"
        for path, option in optional_texts()
        if option.callback is not reject_empty and option.name not in known and "=" not in (option.metavar or "")
    }
    assert sorted(ignored) == []


@pytest.mark.parametrize(
    "words",
    [
        ("group", "move", "db", "--to", ""),
        ("group", "start", "db", "--to", ""),
        ("node", "drain", "node1", "--to", ""),
        ("resource", "set", "disk", "--possible-owner", ","),
        ("quorum", "set", "--lower-priority", ""),
    ],
)
def test_option_with_an_empty_value_is_refused_and_changes_nothing(line: CommandLine, words: tuple[str, ...]) -> None:
    line.run("group", "create", "db")
    before = line.world.view.position
    assert "omit the option" in line.run(*words, status=2)
    assert line.world.view.position == before


@pytest.mark.parametrize("option", ["--directory", "--device", "--witness", "--share", "--s3", "--azure"])
def test_empty_name_of_a_quorum_storage_is_refused(line: CommandLine, option: str) -> None:
    told = line.run("quorum", "set", option, "", status=2)
    assert "→" in told
    assert "value_form" in line.run("quorum", "set", "", status=2)


def test_no_option_hides_another_one_that_has_the_same_parameter_name() -> None:
    """Click passes one value for both, so the other option would be ignored."""
    for path, command in COMMANDS.items():
        names = [one.name for one in command.params if not getattr(one, "is_flag", False)]
        assert len(names) == len(set(names)), path

"""The commands and options of 1.1.0 still work, with one warning. Help and completion do not show them."""

from __future__ import annotations

import re
import shlex

import click
import pytest
from click.shell_completion import ShellComplete
from click.testing import CliRunner, Result
from command_tree import COMMANDS
from in_memory.command_line import CommandLine
from pages.promised_names import leaf_of, promised

from quorate.cli.deprecated_names import replace_deprecated_names
from quorate.cli.main import main
from quorate.model import old_names

OF_RELEASES = {place[8:]: options for place, options in promised().items() if place.startswith("quorate ")}


def invoke(line: CommandLine, words: str) -> Result:
    return CliRunner().invoke(main, shlex.split(words), env={"QUORATE_ROOT": str(line.root)})


def test_every_released_command_accepts_its_options_and_warns_once_of_old_names() -> None:
    for path, options in OF_RELEASES.items():
        words = replace_deprecated_names(main, path.split())[0]
        command = leaf_of(words)[0]
        known = {name: one for one in command.params for name in (*one.opts, *one.secondary_opts)}
        given = path.split()
        for option in sorted(options):
            parameter = known[old_names.OPTIONS.get(option, option)]
            assert isinstance(parameter, click.Option)
            given += [option] if parameter.is_flag else [option, "1"]
        result = CliRunner().invoke(main, [*given, "--help"])
        assert result.exit_code == 0, (given, result.output)
        new_options = [old_names.OPTIONS[one] for one in options if one in old_names.OPTIONS]
        is_renamed = words != path.split()
        assert result.stderr.count("[name_deprecated]") == int(is_renamed or bool(new_options)), given
        for new in (*new_options, *words * is_renamed):
            assert new in result.stderr or new in path.split(), given


def test_every_new_name_exists_and_no_old_name_hides_a_command() -> None:
    for old, new in old_names.COMMANDS.items():
        assert old in OF_RELEASES or old.startswith("lab ")
        assert CliRunner().invoke(main, [*new.split(), "--help"]).exit_code == 0, new
    assert [path for path in COMMANDS if replace_deprecated_names(main, path.split())[1]] == []


def test_help_and_completion_show_no_old_name() -> None:
    old = [*(f"quorate {name}" for name in old_names.COMMANDS), *old_names.OPTIONS]
    pattern = re.compile(rf"({'|'.join(old)})(?![\w-])")
    completion = ShellComplete(main, {}, "quorate", "")
    for path, command in COMMANDS.items():
        assert not pattern.search(" ".join(command.get_help(click.Context(command)).split())), path
        for one in completion.get_completions(path.split(), "" if isinstance(command, click.Group) else "--"):
            assert not pattern.search(" ".join(("quorate", *path.split(), one.value)))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("add a --copies=2 --way routed", "add a --instances=2 --mode routed"),
        ("check show --json gateway", "node check list --json gateway"),
        ("group stop a --reason --preview", "group stop a --reason --preview"),
        ("group stop --wait --preview -- --preview", "group stop --wait --dry-run -- --preview"),
        ("lab exec 1 quorate add a --copies 2", "lab exec 1 quorate add a --copies 2"),
        ("group show export", "group show export"),
    ],
)
def test_names_are_translated_but_values_are_not(old: str, new: str) -> None:
    assert replace_deprecated_names(main, old.split())[0] == new.split()


def test_old_commands_have_their_effect_and_warn_only_on_standard_error(line: CommandLine) -> None:
    program = "--type generic_application command_line=/bin/true user=root"
    for words in (
        "group create a",
        f"resource create one --group a {program}",
        f"resource create two --group a {program}",
    ):
        line.run(*words.split())
    for words, expected in {
        "resource add-dependency --reason why one two": "one: now depends on two",
        "resource impact two": "offline first: one",
        "group dependencies a": "group a",
        "resource remove-dependency one two": "no longer depends on two",
        "resource can-depend one two": "can depend on two",
        "resource checkpoint add one /srv/x --secret": "checkpoint added",
        "resource checkpoint list one": "/srv/x",
        "fault-domain create north": "created",
        "fault-domain rename north south": "south: renamed",
        "fault-domain export": '"name": "south"',
        "check create gateway ping://192.0.2.1 --time-limit 1s": "created",
        "check set gateway time_limit=1500ms": "changed",
        "check show gateway --json": '"timeout_ms": 1500',
        "quorum would-hold node2": "would be kept",
        "what-if node-loss node2 node3": "node2, node3",
        "what-if drain node1": "nothing was changed",
        "cluster rename beta": "beta: renamed",
        "group rename a b": "b: renamed",
        "group destroy b --preview": "nothing was changed",
        "group destroy b --yes": "b: destroyed",
    }.items():
        result = invoke(line, words)
        assert (result.exit_code, result.stderr.count("deprecated]")) == (0, 1), result.output
        assert expected in result.stdout, words
        assert "deprecated" not in result.stdout

"""Wrong options and arguments are reported like all other problems: with a code, a remedy and exit status 2."""

from __future__ import annotations

import json
from pathlib import Path
from textwrap import dedent

import pytest
from click.testing import CliRunner

from quorate.cli.main import main

CODES = {
    "group create": "argument_missing",
    "group create \udce9": "argument_undecodable",
    "cluster backup": "backup_action_form",
    "cluster restor FILE": "command_unknown",
    "group maintenance web --for 2x": "amount_form",
    "token create --valid-for 24": "amount_too_fine",
    "group stop web --timeout 2h": "amount_range",
    "cluster start": "force_quorum_missing",
    "group delete --stop web": "group_deletion_not_confirmed",
    "cluster create a --node-name n --network a=1 --network a=2": "name_given_twice",
    "config set priority=1": "no_object_given",
    "cluster create a --node-name n --port api=x": "number_form",
    "config set group/web": "object_without_values",
    "resource create site": "option_missing",
    "token create --nope": "option_unknown",
    "resource copy a b --call x": "pair_form",
    "fence create pdu --agent a --secret-file a=/dev/null": "secret_file_empty",
    "fence create pdu --agent a --secret-file a=/nowhere": "file_not_readable",
    "cluster group-set create a --count x": "startup_count_form",
    "node join --node-name n": "token_not_given_once",
    "resource type check postgresql --lab --write true": "type_check_needs_clients",
    "resource type check redis --lab --write true --read true": "property_required",
    "resource type check ./no_such_file.py": "type_file_unusable",
    "resource type check no_such_type": "type_unusable",
    "top": "terminal_needed",
    "node list x": "usage",
    "group move web --to": "option_form",
    "group list --json=1": "option_form",
    "group move web --to ,": "value_empty",
    "history list --limit x": "value_form",
    "lab kill 1 none": "value_form",
}


@pytest.mark.parametrize("words", CODES)
def test_wrong_usage_is_reported_with_a_code_and_a_remedy(words: str) -> None:
    told = CliRunner().invoke(main, words.split())
    assert told.exit_code == 2
    problem, remedy = told.stderr.splitlines()
    assert problem.startswith("error: ")
    assert f" [{CODES[words]}" in problem
    assert remedy.startswith("  → ")


@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("group create", "argument_missing"),
        ("group creat x", "command_unknown"),
        ("token create --nope", "option_unknown"),
        ("token create --quiet", "option_without_effect"),
        ("group move web --to ,", "value_empty"),
    ],
)
def test_wrong_usage_is_json_if_the_json_option_is_given(words: str, code: str) -> None:
    told = CliRunner().invoke(main, [*words.split(), "--json"])
    assert (told.exit_code, told.stderr) == (2, "")
    (problem,) = json.loads(told.stdout)["problems"]
    assert (problem["code"], problem["severity"]) == (code, "error")
    assert problem["what"]
    assert problem["remedy"]


def test_misspelled_command_or_option_gets_the_most_similar_name_as_a_suggestion() -> None:
    def shown(*words: str) -> str:
        return CliRunner().invoke(main, words).stderr

    assert shown("grop", "list") == dedent(
        """\
        error: quorate has no command 'grop' [command_unknown]
          → did you mean quorate group?
        """
    ).replace("quorate has", "main has")
    assert "did you mean --dry-run?" in shown("group", "start", "web", "--dry-rn")


def test_all_invalid_pairs_of_an_option_are_reported_together() -> None:
    words = ("cluster", "create", "a", "--node-name", "n", "--port", "x", "--port", "y")
    assert CliRunner().invoke(main, words).stderr.count("[pair_form]") == 2


@pytest.mark.parametrize("words", ["lab status", "lab power off 1"])
def test_lab_problem_has_a_code_and_exit_status_1(words: str, tmp_path: Path) -> None:
    shown = CliRunner().invoke(main, words.split(), env={"QUORATE_LAB": str(tmp_path / "none")})
    assert shown.exit_code == 1
    assert shown.stderr == (
        f"error: there is no lab in {tmp_path}/none [lab_missing]\n  → create a lab: quorate lab up\n"
    )


def test_lab_problem_is_json_if_the_json_option_is_given(tmp_path: Path) -> None:
    answer = CliRunner().invoke(main, ["lab", "status", "--json"], env={"QUORATE_LAB": str(tmp_path / "none")})
    assert answer.exit_code == 1
    assert [problem["code"] for problem in json.loads(answer.stdout)["problems"]] == ["lab_missing"]

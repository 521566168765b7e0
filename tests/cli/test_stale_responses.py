"""Without a response from the store, a node shows old states. Every command that reads them says so."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest
from in_memory.command_line import CommandLine, command_line

from quorate import start
from quorate.control.queries.stale_data import store_outage_problem

OUTDATED = "everything that the node shows is outdated"


@pytest.fixture(scope="module")
def line(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CommandLine]:
    """A node with one group. The store has not responded to this node for a minute."""
    with command_line(tmp_path_factory.mktemp("cluster")) as made:
        made.run("group", "create", "web")
        made.run("group", "show", "web")
        assert OUTDATED not in made.printed[-1]
        problem = store_outage_problem(60.0, lease_over=False, remedy="start node2")
        assert problem is not None
        made.world.age_s, made.world.store_complaints = 60.0, (problem,)
        yield made


@pytest.mark.parametrize(
    "words",
    [
        *start.STATUS_COMMAND_PATHS,
        "group show web",
        "explain group web",
        "node show node1",
        "history list",
        "what-if",
        "group start web --dry-run",
    ],
)
def test_command_says_once_that_its_states_are_outdated(line: CommandLine, words: str) -> None:
    line.run(*words.split())
    assert " ".join(line.printed[-1].split()).count(OUTDATED) == 1


def test_warning_has_a_remedy_and_does_not_disturb_json(line: CommandLine) -> None:
    assert json.loads(line.run("group", "show", "web", "--json"))["name"] == "web"
    assert "warning: the cluster database has not responded to this node for 60 s" in line.printed[-1]
    assert "start node2" in line.printed[-1]


def test_refusal_of_an_unknown_name_says_that_the_states_are_outdated(line: CommandLine) -> None:
    assert OUTDATED in line.run("group", "show", "newer", status=2)


def test_quick_start_leaves_outdated_states_to_the_command_line(
    line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("QUORATE_ROOT", str(line.root))
    for words in (["group", "list"], ["group", "list", "--json"]):
        with pytest.raises(ValueError, match="200"):
            start.fetch_status_output(words)

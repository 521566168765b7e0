"""What status, explanations, incidents and alerts say about nodes, groups and times is true."""

from __future__ import annotations

from pathlib import Path

import pytest

from decisions.reader_stage import ReaderStage
from decisions.replay import DIRECTORY, replay
from decisions.statements import findings, repetitions

SITUATIONS = sorted((DIRECTORY / "outputs").glob("*.txt"))


@pytest.mark.slow
@pytest.mark.parametrize("path", SITUATIONS, ids=lambda path: path.stem)
def test_every_statement_about_nodes_groups_and_times_is_true(path: Path) -> None:
    """At the end of the situation, the outputs that its transcript leaves out are checked, too."""
    found: list[str] = []

    def read(command: str, lines: list[str]) -> None:
        found.extend(f"{command}: {one}" for one in (*findings(command, lines, stage.truth()), *repetitions(lines)))

    stage = ReaderStage(read)
    replay(path.read_text(), stage)
    for command in list(stage.every_command()):
        stage.play(command)
    assert "\n".join(dict.fromkeys(found)) == ""


TWO_NODES = "node_fails_and_its_groups_go_to_two_nodes"
CLONES = "cloned_group_loses_a_node"
WRONG = [
    (TWO_NODES, "incident show", "node n3 and group wiki on node n1", "node n1 and group wiki on node n3"),
    (
        TWO_NODES,
        "incident show",
        "group web is online on node n3 and group wiki on node n1, ",
        "groups web, wiki are online on nodes n1, n3, ",
    ),
    (TWO_NODES, "incident show", "1.58 s after", "0.00 s after"),
    (TWO_NODES, "incident show", "n1    group wiki is online", "n3    group wiki is online"),
    (TWO_NODES, "incident show", "08:07:00", "08:06:00"),
    ("two_of_five_nodes_fail_together", "incident list", "n4, n5", "n4    "),
    ("resource_fails_on_every_node", "incident list", "stayed down", "is online on node n3, 0.00 s after the failure"),
    ("resource_fails_on_every_node", "explain group api", "is down on n3", "runs on n3"),
    ("resource_fails_on_every_node", "explain resource app", "6 failures during", "3 failures during"),
    ("resource_fails_on_every_node", "status", "0 of 1 group online", "1 of 1 group online"),
    ("resource_fails_on_every_node", "status", "api    failed", "api    online"),
    ("resource_fails_on_every_node", "status", "again at 08:12", "again at 08:15"),
    ("node_fails", "explain group web", "runs on n1", "runs on n3"),
    ("node_fails", "explain group web", "n2 failed", "n3 failed"),
    ("node_fails", "explain group web", "at 08:07", "at 08:09"),
    ("node_fails", "explain group web", "n3 is equally good", "n2 is equally good"),
    ("node_fails", "explain group web", "n2 is down", "n2 has gone fishing"),
    ("node_fails", "explain node n1", "It runs web", "It has no groups"),
    ("node_fails", "status", "none may fail", "1 more voter may fail"),
    ("node_fails", "status", "start node n2", "start node n3"),
    (CLONES, "incident show", "instances api@n2 and proxy@n2 were lost", "no group had to move"),
    (CLONES, "incident show", "instances api@n2 and proxy@n2 were lost", "instance api@n2 was lost"),
    (CLONES, "status", "2 of 3 nodes  1", "3 of 3 nodes  1"),
    (CLONES, "explain group api", "n3    online ", "n3    offline"),
    ("node_is_shut_down", "explain group web", "was stopped", "failed"),
    ("failed_node_is_back_on_the_next_day", "explain group web", " on 15 Jan", ""),
    ("failed_node_is_back_on_the_next_day", "explain group web", "17:07", "08:07"),
    ("failed_node_is_back_on_the_next_day", "explain group web", "n1 and n3 are equally good", "n1 is down"),
    ("all_is_well", "explain group web", "n2 has more groups than n1", "n2 is equally good"),
]
"""A situation, a command, some words of its output, and false words in their place."""


@pytest.mark.slow
@pytest.mark.parametrize(("situation", "words", "true", "false"), WRONG, ids=[one[3] for one in WRONG])
def test_false_statement_is_found(situation: str, words: str, true: str, false: str) -> None:
    stage, command = ReaderStage(), f"quorate {words}"
    replay((DIRECTORY / "outputs" / f"{situation}.txt").read_text(), stage)
    output = "\n".join(stage.play(command))
    assert true in output
    assert list(findings(command, output.replace(true, false).splitlines(), stage.truth()))


def test_sentence_that_repeats_the_headline_is_found() -> None:
    assert list(repetitions(["web does not run, because n2 is down.", "Why", "  - n2 is down"]))

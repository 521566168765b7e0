"""`quorate resource type set` gives the resources of a type their timeouts, and every way back knows of that."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine

SET = ("resource", "type", "set", "generic_application")


def add(line: CommandLine, name: str, *properties: str) -> None:
    line.run("add", name, "--program", "/bin/sleep 9", "user=nobody", "--no-start", *properties)


def timeouts(line: CommandLine) -> dict[str, int]:
    view = line.world.view
    return {view.group_name(one.record.group): one.record.pending_timeout_ms for one in view.resources.values()}


def test_resources_with_the_default_and_new_ones_get_the_value_and_the_others_keep_theirs(line: CommandLine) -> None:
    add(line, "old")
    add(line, "own", "pending_timeout_ms=7s")
    line.run("add", "other", "--address", "10.77.9.100/24", "--no-start")
    line.run("resource", "type", "set", "Generic Application", "pending_timeout_ms=1min")
    add(line, "new")
    assert timeouts(line) == {"old": 60_000, "own": 7_000, "other": 180_000, "new": 60_000}
    (shown,) = json.loads(line.run("config", "show", "type", "generic_application", "--json"))["objects"]
    assert [(one["effective"], one["source"]) for one in shown["properties"][:2]] == [
        (60_000, "set"),
        (300_000, "type"),
    ]
    line.run("resource", "set", "own/server", "pending_timeout_ms=")
    assert timeouts(line)["own"] == 60_000
    line.run(*SET, "pending_timeout_ms=")
    assert (set(timeouts(line).values()), line.world.view.cluster_spec.type_defaults) == ({180_000}, ())


def test_revert_and_a_file_bring_back_the_default_and_the_resources(line: CommandLine, tmp_path: Path) -> None:
    add(line, "web")
    before = line.run("config", "export")
    line.run(*SET, "pending_timeout_ms=1min")
    (file := tmp_path / "after.yaml").write_text(after := line.run("config", "export"))
    assert after.count("pending_timeout_ms") == 1, "only the default is written"
    line.run("history", "revert", json.loads(line.run("history", "list", "--json"))["changes"][0]["id"])
    assert (line.run("config", "export"), timeouts(line)) == (before, {"web": 180_000})
    line.run("apply", "-f", str(file))
    assert (line.run("config", "export"), timeouts(line)) == (after, {"web": 60_000})


@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("resource type set nonsense pending_timeout_ms=1min", "nonsense"),
        ("resource type set ip_address display_name=x", "property_read_only"),
        ("resource type set ip_address deadlock_timeout_ms=5", "1000"),
        ("cluster set type_defaults=ip_address.deadlock_timeout_ms=5", "1000"),
        ("cluster set type_defaults=ip_address.critical=1", "property_form"),
        ("cluster set type_defaults=a.pending_timeout_ms=50,a.pending_timeout_ms=60", "property_given_twice"),
    ],
)
def test_wrong_default_is_refused_in_both_ways(line: CommandLine, words: str, code: str) -> None:
    assert code in line.run(*words.split(), status=2)

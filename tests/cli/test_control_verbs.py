"""`quorate resource control` calls the verbs of custom types on their owner, and the history records each call."""

from __future__ import annotations

import json

import pytest
from in_memory.command_line import CommandLine

from quorate.wire.host_channel import ControlResponse, Json


def add(line: CommandLine, kind: str, *words: str, node: int = 1) -> str:
    line.run("add", "web", "--type", kind, "--no-start", *words)
    line.run("group", "start", "web")
    line.do(line.world.assign("web", node))
    line.do(line.world.report_desired_states("web"))
    return str(json.loads(line.run("resource", "show", "web/server", "--json"))["id"])


@pytest.mark.parametrize(
    ("result", "printed"), [(None, "server: flush is done\n"), ("7 keys", "7 keys\n"), ([7], "[\n  7\n]\n")]
)
def test_verb_gets_its_value_and_the_history_gets_only_the_verb(line: CommandLine, result: Json, printed: str) -> None:
    resource = add(line, "misbehaving_types:WellBehaved")
    line.world.control_answers.append(ControlResponse(0, result))
    assert line.run("resource", "control", "web/server", "flush", '{"key": "hush"}', "--reason", "full") == printed
    assert line.world.controlled == [(resource, "flush", {"key": "hush"})]
    history = line.run("history", "list", "--json")
    assert ("flush" in history, "full" in history, "hush" in history) == (True, True, False)


def test_verb_that_fails_is_in_the_history_too(line: CommandLine) -> None:
    add(line, "misbehaving_types:WellBehaved")
    line.world.control_answers.append(ControlResponse(0, problem="the disk is full"))
    assert "the disk is full" in line.run("resource", "control", "web/server", "flush", status=1)
    assert "control resource server" in line.run("history", "list")


def test_verbs_of_built_in_types_cannot_be_called(line: CommandLine) -> None:
    add(line, "ip_address", "address=10.77.9.100")
    assert "control_of_built_in_type" in line.run("resource", "control", "web/server", "announce", status=2)
    assert line.world.controlled == []


def test_verb_needs_valid_json_and_a_resource_that_is_online(line: CommandLine) -> None:
    line.run("add", "web", "--type", "misbehaving_types:WellBehaved", "--no-start")
    assert "control_body_form" in line.run("resource", "control", "web/server", "flush", "all", status=2)
    assert "resource_not_online" in line.run("resource", "control", "web/server", "flush", status=2)
    assert line.world.controlled == []

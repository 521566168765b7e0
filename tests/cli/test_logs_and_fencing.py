"""`quorate logs`, `quorate node fence` and restarts, with a cluster in memory."""

from __future__ import annotations

import json

import pytest
from in_memory.command_line import CommandLine
from in_memory.commands_run import run

from quorate.control.execution import wait
from quorate.control.groups.restart import restart_resource, until_restarted
from quorate.node.config.paths import FilePaths


@pytest.fixture
def server(line: CommandLine) -> str:
    """The id of a resource that is online on node1."""
    line.run("add", "web", "--program", "/bin/sleep 9", "user=nobody", "--timeout", "0", status=3)
    line.do(line.world.assign("web", 1, cause="created"))
    line.do(line.world.report_desired_states("web"))
    return str(json.loads(line.run("resource", "show", "server", "--json"))["id"])


def write_log(line: CommandLine, name: str, *lines: tuple[str, int, str, str]) -> None:
    directory = FilePaths(line.root).log
    directory.mkdir(parents=True, exist_ok=True)
    with (directory / name).open("a") as log:
        for resource, second, level, text in lines:
            at = f"2027-01-15T08:00:{second:02}.000001Z"
            print(json.dumps({"resource": resource, "text": text, "level": level, "timestamp": at}), file=log)
        print(f'{{"resource": "{lines[0][0]}", "text": "a line that was cut', file=log)


def test_log_has_the_last_lines_of_one_resource_and_names_missing_nodes(line: CommandLine, server: str) -> None:
    assert line.run("logs", "server") == "server has no log lines on the nodes that responded\n"
    write_log(line, "service.log.1", (server, 1, "info", "too old"), (server, 2, "info", "listening"))
    write_log(line, "service.log", (server, 3, "warning", "no \x1b[31mspace"), ("other", 4, "info", "not of it"))
    first, second = line.run("logs", "server", "-n", "2").splitlines()
    assert "the lines from node2, node3 are missing" in line.printed[-1]
    assert first == "2027-01-15 08:00:02 node1  listening"
    assert second.startswith("2027-01-15 08:00:03 node1  warning: no ")
    assert "\x1b" not in second


def test_log_of_a_group_merges_those_of_its_resources(line: CommandLine, server: str) -> None:
    line.run("resource", "copy", "server", "helper")
    helper = json.loads(line.run("resource", "show", "helper", "--json"))["id"]
    write_log(
        line, "service.log", *((one, at, "info", "up") for at, one in enumerate((server, server, helper, server)))
    )
    shown = line.run("logs", "web", "-n", "3").splitlines()
    assert [one.partition("node1  ")[2] for one in shown] == ["server: up", "helper: up", "server: up"]


def test_following_the_log_prints_each_line_once(
    line: CommandLine, server: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    later = [(server, 2, "info", "second"), None, (server, 3, "info", "third")]

    def pause(_: float) -> None:
        if not later:
            raise KeyboardInterrupt
        if entry := later.pop(0):
            write_log(line, "service.log", entry)

    write_log(line, "service.log", (server, 1, "info", "first"))
    monkeypatch.setattr("time.sleep", pause)
    shown = line.run("logs", "server", "--follow", "--json", status=130)
    assert [json.loads(one)["text"] for one in shown.splitlines() if one[:1] == "{"] == ["first", "second", "third"]


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize("words", ["group restart web", "resource restart server"])
def test_restart_is_not_complete_before_the_owner_has_stopped_the_resource(line: CommandLine, words: str) -> None:
    assert "not complete yet" in line.run(*words.split(), "--wait", "--timeout", "0", status=3)
    line.run("group", "maintenance", "web", "--reason", "work")
    assert "maintenance" in line.run(*words.split(), status=2)


@pytest.mark.usefixtures("server")
def test_restart_of_a_stopped_group_starts_it(line: CommandLine) -> None:
    line.run("group", "stop", "web")
    line.run("group", "restart", "web")
    assert json.loads(line.run("group", "show", "web", "--json"))["desired_state"] == "online"


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(("owner", "outcome"), [(1, "done"), (2, "failed")])
def test_restart_has_failed_if_the_resource_runs_on_another_node(line: CommandLine, owner: int, outcome: str) -> None:
    world = line.world
    done = line.do(run(world, lambda view, context: restart_resource(view, "server", context)))
    check = until_restarted(wait.until_resource_online)(world.view, done)

    line.do(world.assign("web", owner, 2))
    line.do(world.report_desired_states("web"))

    assert check(world.view) == outcome


def test_node_is_fenced_by_the_next_level_if_a_device_fails(line: CommandLine) -> None:
    agents = line.world.agents
    agents.plugs.update({"2": True})
    assert "fence_without_device" in line.run("node", "fence", "node2", "--yes", status=2)
    line.run("fence", "create", "broken", "--agent", "fence_ipdu", "--node", "node2=9", "--node", "node1=8")
    assert "fence_of_own_node" in line.run("node", "fence", "node1", "--yes", status=2)
    assert "did not power off node2: no plug 9" in line.run("node", "fence", "node2", "--yes", status=1)
    line.run("fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node2=2", "--level", "2")
    line.run("node", "fence", "node2", "--dry-run")
    assert "question_not_answered" in line.run("node", "fence", "node2", status=2)
    assert agents.plugs["2"]
    assert line.run("node", "fence", "node2", "--yes", "--reason", "it hangs") == "node2: fenced\n"
    assert not agents.plugs["2"]
    assert "it hangs" in line.run("history", "list")


def test_manual_fencing_with_reboot_leaves_a_node_off_that_was_off(line):
    line.world.agents.plugs["2"] = False
    line.run("fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node2=2", "--action", "reboot")
    for is_on in (False, True):
        line.world.agents.plugs["2"] = is_on
        line.run("node", "fence", "node2", "--yes")
        assert line.world.agents.plugs["2"] is is_on
    assert [call["action"] for call in line.world.agents.calls] == ["off", "off", "on"]

"""Checks and labels from the command line: bad input, what people see, undo, files and backups."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine, command_line

from quorate.cli.exit_statuses import ExitStatus
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.checks import CheckReport
from quorate.model.records import Put
from quorate.model.resources.workload import Assignment

FILE = """
managed_by: site
checks:
  gateway: {targets: ["ping://192.0.2.1"], failures: 5}
groups:
  web: {needs_checks: [gateway]}
"""


@pytest.fixture
def cli(tmp_path: Path) -> Iterator[CommandLine]:
    with command_line(tmp_path) as made:
        yield made


def checks(cli: CommandLine) -> dict[str, int]:
    return {
        one["name"]: one["properties"]["failures"]
        for one in json.loads(cli.run("node", "check", "list", "--json"))["checks"]
    }


def refusal(cli: CommandLine, *words: str, status: int = ExitStatus.REFUSED) -> str:
    return " ".join(cli.run(*words, status=status).split())


def undo(cli: CommandLine) -> None:
    cli.run("history", "revert", json.loads(cli.run("history", "list", "--json"))["changes"][0]["id"])


def test_wrong_check_is_refused_with_all_its_problems(cli: CommandLine) -> None:
    text = refusal(
        cli, "node", "check", "create", "a b", "ping://router", "free:/var", "command:/bin/true", "--failures", "0"
    )
    for part in ("has a space", "ping://router", "free:/var", "needs a user", "failures must be between 1 and"):
        assert part in text
    assert "there are no checks" in cli.run("node", "check", "list")
    cli.run("node", "check", "create", "gateway", "ping://192.0.2.1", "--interval", "500ms")
    cli.run("node", "check", "set", "gateway", "--target", "http://192.0.2.1/?a=b", "failures=4")
    assert checks(cli) == {"gateway": 4}
    assert "http://192.0.2.1/?a=b" in cli.run("node", "check", "list", "gateway")
    cli.run("group", "create", "web")
    assert "gateway" in refusal(cli, "group", "set", "web", "needs_checks=gatway")
    cli.run("group", "set", "web", "needs_checks=Gateway")
    assert "is still in use by group web (needs_checks)" in refusal(cli, "node", "check", "delete", "gateway")
    cli.run("group", "set", "web", "needs_checks=")
    cli.run("node", "check", "delete", "gateway")


def test_failed_check_is_shown_with_its_error(cli: CommandLine) -> None:
    cli.run("node", "check", "create", "gateway", "ping://192.0.2.1")
    cli.run("group", "create", "web")
    cli.run("group", "set", "web", "needs_checks=gateway")
    view = cli.world.view
    failed = CheckReport(incarnation=view.authority.members[1].record.incarnation, state="failed", problem="no echo")
    cli.do(cli.world.store.commit([], [Put(keys.check_status_key(1, "gateway"), encode(failed))]))
    cli.run("group", "create", "later")  # its response comes when the cache has the result
    for words in (("node", "check", "list"), ("node", "check", "list", "gateway"), ("explain", "group", "web")):
        assert "no echo" in " ".join(cli.run(*words).split())
    assert "check_fails" in {one["code"] for one in json.loads(cli.run("status", "--json"))["problems"]}


def test_label_cannot_be_removed_while_a_group_on_the_node_needs_it(cli: CommandLine) -> None:
    node = cli.world.view.nodes[2].record.name
    cli.run("node", "set", node, "labels=gpu,ssd")
    cli.run("group", "create", "render")
    cli.run("group", "set", "render", "needs_labels=gpu")
    view = cli.world.view
    group, incarnation = next(iter(view.groups)), view.authority.members[2].record.incarnation
    here = Assignment(group=group, owner=2, incarnation=incarnation, number=1)
    cli.do(cli.world.store.commit([], [Put(keys.ASSIGNMENT + group, encode(here))]))
    cli.run("group", "start", "render")
    assert "needs its label gpu" in refusal(cli, "node", "set", node, "labels=ssd")
    cli.run("node", "set", node, "labels=GPU")


def test_checks_are_in_files_in_the_history_and_in_backups(cli: CommandLine, tmp_path: Path) -> None:
    file, backup = tmp_path / "cluster.yaml", tmp_path / "backup.tar.gz"
    cli.run("group", "create", "web")
    file.write_text(FILE)
    cli.run("apply", "-f", str(file))
    undo(cli)
    assert checks(cli) == {}
    cli.run("apply", "-f", str(file))
    assert "ping://192.0.2.1" in cli.run("config", "export")
    cli.run("node", "check", "set", "gateway", "--failures", "7")
    undo(cli)
    assert checks(cli) == {"gateway": 5}
    cli.run("cluster", "backup", "--to", str(backup))
    file.write_text("managed_by: site\ngroups: {web: {}}")
    cli.run("apply", "-f", str(file))
    assert checks(cli) == {}
    undo(cli)
    assert checks(cli) == {"gateway": 5}
    cli.run("apply", "-f", str(file))
    cli.run("cluster", "restore", str(backup), "--yes")
    assert checks(cli) == {"gateway": 5}

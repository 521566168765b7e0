"""`quorate validate` on one machine, on several machines, and on a running cluster in memory."""

from __future__ import annotations

import json
import os
import shlex
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner
from in_memory.command_line import command_line

from quorate.cli.main import main
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord
from quorate.node.config.paths import FilePaths


def test_machine_that_does_not_respond_fails_the_validation_and_is_named(tmp_path: Path) -> None:
    page = tmp_path / "report.html"
    words = (
        "validate",
        "localhost",
        "ann@ghost",
        "--ssh",
        "/bin/sh -c 'echo no route >&2' --",
        "--html",
        str(page),
        "--storage",
        str(tmp_path / "missing"),
    )
    result = CliRunner().invoke(main, (*words, "--json"), env={"QUORATE_ROOT": str(tmp_path)})
    report = json.loads(result.stdout)
    assert result.exit_code == 1
    assert [(machine["name"], machine["status"] > 0) for machine in report["machines"]] == [
        ("ghost", False),
        ("localhost", True),
    ]
    assert report["machines"][1]["facts"]["sync_ms"] > 0
    assert [one["code"] for one in report["machines"][1]["facts"]["storage_problems"]] == ["quorum_directory_missing"]
    assert "ghost cannot be validated: no route" in page.read_text()
    assert "http" not in page.read_text()


def test_running_cluster_is_checked_without_names(tmp_path: Path) -> None:
    with command_line(tmp_path) as line:
        line.do(line.world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a"))))
        report = json.loads(line.run("validate", "--json"))
        text = line.run("validate")
        FilePaths(tmp_path).heartbeat_key.unlink()
        assert "sudo quorate validate --join HOST" in line.run("validate", "--join", "n4", status=2)
    assert report["cluster"] == "alpha"
    assert {machine["name"]: machine["facts"] is not None for machine in report["machines"]} == {
        "node1": True,
        "node2": False,
        "node3": False,
    }
    assert "node2 has not responded" in text
    assert "1 of 3 machines responded" in text, "one node is up without an answer, and one is down"


def test_machine_that_wants_to_join_must_see_the_same_shared_directory_as_the_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A relative path leads to another directory on the new machine, because it begins elsewhere."""
    here, there, shared = tmp_path / "node", tmp_path / "new", tmp_path / "shared"
    for directory in (here / "local", there / "local", shared):
        directory.mkdir(parents=True)
    monkeypatch.chdir(here)
    on_new_machine = f'shift 2; cd {there}; QUORATE_ROOT={there} exec {sys.executable} -m "$@"'
    words = ("--storage", "local", "--storage", str(shared), "--ssh", shlex.join(("sh", "-c", on_new_machine, "sh")))
    with command_line(tmp_path) as line:
        text = line.run("validate", "--join", "ann@n4", *words, status=1)
    assert "n4 does not see the files that another machine creates in local" in text
    assert text.count("validation_directory_not_shared") == 1
    assert not [*tmp_path.glob("**/.quorate-validation-*")]


@pytest.mark.parametrize("command", ["validate", "cluster create alpha"])
def test_host_never_becomes_an_option_of_ssh(tmp_path: Path, command: str) -> None:
    words = (*command.split(), "--ssh", f"sh -c 'touch {tmp_path}/ran'", "--", "n1", "-oProxyCommand=id", "root@-F")
    result = CliRunner().invoke(main, words, env={"QUORATE_ROOT": str(tmp_path)})
    assert (result.exit_code, result.output.count("[host_is_option")) == (2, 2)
    assert not (tmp_path / "ran").exists()


@pytest.mark.root
def test_report_is_not_written_through_the_link_of_another_user(tmp_path: Path) -> None:
    (tmp_path / "of-root").write_text("precious")
    (tmp_path / "home").mkdir()
    (link := tmp_path / "home/report.html").symlink_to(tmp_path / "of-root")
    for path in (link, link.parent):
        os.lchown(path, 65_534, 65_534)
    words = ("validate", "ghost", "--ssh", "false", "--html", str(link))
    result = CliRunner().invoke(main, words, env={"QUORATE_ROOT": str(tmp_path)})
    assert (tmp_path / "of-root").read_text() == "precious"
    assert "[validation_report_not_written" in result.output

"""The commands for certificates of users, with a cluster of fakes."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine, command_line

from quorate.adapters.contexts import ClientContext
from quorate.model.base import decode


@pytest.fixture
def line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[CommandLine]:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    monkeypatch.delenv("QUORATE_ENDPOINT", raising=False)
    monkeypatch.chdir(tmp_path)
    with command_line(tmp_path) as made:
        yield made


def test_user_certificate_is_written_to_a_new_directory_listed_and_revoked(line: CommandLine, tmp_path: Path) -> None:
    directory = tmp_path / "alpha-ann"
    made = line.run("user", "certificate", "ann", "--role", "operator")
    assert re.search("with the role operator until [0-9-]+ [0-9:]+ UTC", made)
    assert not re.search("[0-9]T[0-9]", line.run("user", "list"))
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700
    profile = decode((directory / "profile.json").read_bytes(), ClientContext)
    assert profile.endpoints[:3] == tuple(f"https://127.0.1.{node}:7400" for node in (1, 2, 3))
    assert profile.key == (directory / "client.key").read_text()
    (ann,) = json.loads(line.run("user", "list", "--json"))["users"]
    assert (ann["name"], ann["role"]) == ("ann", "operator")
    assert "revoked" in line.run("user", "revoke", "ann")
    assert json.loads(line.run("user", "list", "--json"))["users"] == []


def test_refused_certificate_leaves_no_directory_and_an_existing_directory_gets_no_key(
    line: CommandLine, tmp_path: Path
) -> None:
    assert "'boss' is not one of" in line.run("user", "certificate", "ann", "--role", "boss", status=2)
    assert "certificate_days" in line.run(
        "user", "certificate", "ann", "--role", "viewer", "--valid-for", "0", status=2
    )
    assert not (tmp_path / "alpha-ann").exists()
    (tmp_path / "alpha-ann").mkdir()
    command = ("user", "certificate", "ann", "--role", "viewer")
    assert "directory_unusable" in line.run(*command, "--directory", "alpha-ann", status=2)
    assert json.loads(line.run("user", "list", "--json"))["users"] == []
    assert "copy the directory alpha-ann-2 " in line.run(*command), "a reminder's command works a second time"
    assert list((tmp_path / "alpha-ann").iterdir()) == []


def problems(line: CommandLine) -> list[dict[str, str]]:
    """Return the problems with certificates of users from the status."""
    shown = json.loads(line.run("status", "--json"))["problems"]
    return [problem for problem in shown if problem["code"].startswith("user_certificate_")]


def give_proposed(line: CommandLine, remedy: str, tmp_path: Path) -> None:
    """Run the first command that a remedy proposes."""
    shutil.rmtree(tmp_path / "alpha-ann")  # as `user certificate` says: copy the directory, then delete it
    _, _, command = remedy.partition(": quorate ")
    line.run(*shlex.split(command.partition(";")[0]))


@pytest.mark.parametrize(("days", "warned_days"), [("365", 30), ("120", 30), ("60", 15), ("4", 1)])
def test_status_warns_before_a_certificate_expires(
    line: CommandLine, tmp_path: Path, days: str, warned_days: int
) -> None:
    line.run("user", "certificate", "ann", "--role", "operator", "--valid-for", f"{days}d")
    line.world.now_s += (int(days) - warned_days) * 86_400 - 1
    assert problems(line) == []
    line.world.now_s += 2
    (problem,) = problems(line)
    assert re.search("ann expires at [0-9-]+ [0-9:]+ UTC", problem["what"])
    if int(days) >= 120:
        assert problem["remedy"] == "the next quorate command of ann over the network renews it"
    else:
        give_proposed(line, problem["remedy"], tmp_path)
        assert problems(line) == []


def test_expired_certificate_is_named_until_its_holder_has_a_valid_one(line: CommandLine, tmp_path: Path) -> None:
    """The status does not propose to revoke all access of a user who has a valid certificate."""
    line.run("user", "certificate", "ann", "--role", "operator", "--valid-for", "10d")
    line.world.now_s += 11 * 86_400
    (problem,) = problems(line)
    assert problem["what"] == "the certificate of user ann has expired"
    assert problem["remedy"].endswith("if not: quorate user revoke ann")
    give_proposed(line, problem["remedy"], tmp_path)
    assert problems(line) == []


def test_password_without_a_role_keeps_the_role_of_the_person(line: CommandLine, tmp_path: Path) -> None:
    (tmp_path / "secret").write_text("correct horse battery")
    password = ("user", "password", "ann", "--password-file", "secret")
    assert "add --role" in line.run(*password, status=2)
    line.run("user", "certificate", "ann", "--role", "operator")
    for given, expected in (((), "operator"), (("--role", "viewer"), "viewer"), ((), "viewer")):
        line.run(*password, *given)
        listed = json.loads(line.run("user", "list", "--json"))["users"]
        assert [one["role"] for one in listed if one["access"] == "password"] == [expected]

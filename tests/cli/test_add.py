"""`quorate add`: one command, and one change, for a whole service."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine

from quorate.model import keys
from quorate.model.membership import MemberRecord
from quorate.output.service_templates import TEMPLATES, Template, command_of

ANSWERS = {
    "name": "web",
    "address": "10.77.9.100/24",
    "health_check": "tcp://10.77.9.100:80",
    "command_line": "/bin/sleep 9",
    "user": "nobody",
    "parameters": "state=/run/dummy",
    "image": "docker.io/library/nginx:1.27",
    "definition": "/etc/web.xml",
    "domain": "www",
    "device": "/dev/disk/by-id/one",
    "mount_point": "/srv/data",
    "file_system": "xfs",
    "folder": "/srv/data/public",
    "clients": "10.77.9.0/24",
    "password": "nobody guesses this",
    "start": "no",
}


def resources_of(line: CommandLine, group: str) -> dict[str, dict[str, object]]:
    return {one["name"]: one for one in json.loads(line.run("group", "show", group, "--json"))["resources"]}


@pytest.mark.parametrize("template", [one for one in TEMPLATES if one.key != "agent"], ids=lambda one: one.key)
def test_command_that_the_console_shows_makes_the_same_service(
    line: CommandLine, template: Template, tmp_path: Path
) -> None:
    for node in (2, 3) if template.key == "vm" else ():  # every node that is up must say that the machine is off
        line.do(line.world.put((keys.member(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a"))))
    given = {one.name: ANSWERS.get(one.name, "nginx") for one in template.questions}
    answers = {**given, "template": template.key, "start": "no", "node:node2": "first"}
    command = command_of(answers)
    assert ANSWERS["password"] not in command
    (tmp_path / "password").write_text(ANSWERS["password"])
    (tmp_path / "password").chmod(0o600)
    line.run(*shlex.split(command.replace("=FILE", f"={tmp_path}/password"))[1:])
    made = resources_of(line, "web")
    assert made.keys() == {one.name for one in template.resources(answers)}
    for wanted in template.resources(answers):
        properties = made[wanted.name]["properties"]
        assert isinstance(properties, dict)
        assert {**wanted.properties, "password": None}.items() <= {**properties, "password": None}.items()
        assert made[wanted.name]["depends_on"] == wanted.depends_on


def test_service_is_one_change_and_the_command_names_the_next_one(line: CommandLine) -> None:
    words = (
        "add",
        "web",
        "--program",
        "/bin/sleep 9",
        "user=nobody",
        "restart_threshold=7",
        "--address",
        "10.77.9.100",
    )
    assert "address, server come online" in line.run(*words, "--preview")
    assert line.run(*words, "--no-start") == "web is created, and offline\nnext: quorate group start web --wait\n"
    assert len(json.loads(line.run("history", "list", "--json"))["changes"]) == 1
    assert "7" in line.run("resource", "show", "server").partition("restart_threshold")[2].splitlines()[0]


def test_second_database_needs_its_own_folder_and_port_and_a_group_is_no_resource(line: CommandLine) -> None:
    line.run("add", "db", "--postgresql", "--no-start")
    refused = line.run("add", "db2", "--postgresql", "--no-start", status=2)
    assert "data_folder_in_use" in refused
    assert "already uses port 5432" in refused
    line.run("add", "db2", "--postgresql", "--no-start", "port=5433", "data_folder=/var/lib/postgresql/15/second")
    assert "name one of its resources: db/server" in line.run("logs", "db", status=2)


def test_new_database_comes_with_the_command_to_log_in(line: CommandLine) -> None:
    shown = line.run("add", "db", "--postgresql", "--no-start", "port=5433", "user=nobody")
    folder = f"/run/quorate/postgresql/{resources_of(line, 'db')['server']['id']}/socket"
    assert f"sudo -u nobody psql -h {folder} -p 5433 postgres\n" in shown


def test_service_that_has_not_started_in_time_is_kept(line: CommandLine) -> None:
    shown = line.run("add", "web", "--program", "/bin/sleep 9", "user=nobody", "--timeout", "0", status=3)
    assert "web: not complete yet" in shown
    assert resources_of(line, "web")["server"]["desired_state"] == "online"


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("", ["service_kind_unclear"]),
        ("--unit nginx --postgresql", ["service_kind_unclear"]),
        ("--share /srv/a", ["--disk", "--mount-point"]),
        ("--unit nginx --mount-point /srv", ["--disk"]),
        (
            "--program /bin/true --address 10.77.9.300/24",
            ["at address.properties.address", "at server.properties.user"],
        ),
        ("--program /bin/true user=nobody --address 10.77.9.3/x", ["at address.properties.prefix_length"]),
        ("--program /bin/true user=nobody --preferred node9", ["at group.preferred_owners"]),
    ],
)
def test_wrong_input_gets_all_its_problems_and_creates_nothing(line: CommandLine, words: str, said: list[str]) -> None:
    shown = line.run("add", "web", *words.split(), status=2)
    assert [one for one in said if one not in shown] == [], shown
    assert json.loads(line.run("group", "list", "--json"))["groups"] == []

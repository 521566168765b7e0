"""Two groups have resources with the same names, and every way to a resource finds the right one."""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import httpx2
import pytest
from click.testing import CliRunner
from in_memory.command_line import CommandLine

import quorate
from quorate.api.routes import ROUTES
from quorate.cli.main import main
from quorate.control.execution.pagination import PageRequest
from quorate.control.queries.objects import list_resources
from quorate.model.problems import Refused

PROGRAM = ("--type", "generic_application", "command_line=/bin/sleep 9", "user=root")
MORE_WORDS = {
    "resource depends-on": ("disk",),
    "resource dependencies --check": ("disk",),
    "resource depends-on --remove": ("disk",),
    "resource checkpoints --add": ("/srv/state/of/server",),
    "resource checkpoints --remove": ("/srv/state/of/server",),
    "resource dependencies --impact": (),
    "explain": (),
    "explain resource": (),
    "resource copy": ("copy",),
    "resource control": ("flush",),
    "resource move-to-group": ("spare",),
    "config rename resource": ("other",),
    "resource set": ("description=new",),
}
"""What commands need after the name of the resource."""
FILE = """
managed_by: team
groups:
  web:
    resources:
      server: {type: generic_application, properties: {command_line: /bin/web, user: root}}
  wiki:
    resources:
      server:
        type: generic_application
        properties: {command_line: /bin/wiki, user: root}
        secrets: [secret_environment]
"""


@pytest.fixture
def fakes(line: CommandLine) -> CommandLine:
    line.run("group", "create", "spare")
    for group in ("web", "wiki"):
        line.run("group", "create", group)
        for name in ("disk", "server"):
            line.run("resource", "create", name, "--group", group, *PROGRAM)
    return line


def shown(line: CommandLine, name: str) -> dict[str, Any]:
    found: dict[str, Any] = json.loads(line.run("resource", "show", name, "--json"))
    return found


def commands_about_a_resource(group: click.Group = main, path: str = "") -> Iterator[str]:
    for name in group.list_commands(click.Context(group)):
        command = group.get_command(click.Context(group), name)
        assert command is not None
        arguments = [one.metavar for one in command.params if isinstance(one, click.Argument)]
        if isinstance(command, click.Group):
            yield from commands_about_a_resource(command, f"{path}{name} ")
        elif arguments[:1] in (["RESOURCE"], ["GROUP|RESOURCE"]) and name != "create":
            yield path + name


def test_every_command_needs_the_group_and_leaves_the_other_resource_alone(fakes: CommandLine) -> None:
    commands, other = sorted({*commands_about_a_resource(), *MORE_WORDS}), shown(fakes, "web/server")
    assert len(commands) > 15, "the search finds nothing"
    for command in commands:
        words, more = command.split(), MORE_WORDS.get(command, ())
        assert "name the group, too: web/server, wiki/server" in fakes.run(*words, "server", *more, status=2), command
        answer = CliRunner().invoke(main, [*words, "wiki/server", *more], env={"QUORATE_ROOT": str(fakes.root)})
        assert not re.search(r"name_ambiguous|name_unknown|route_unknown|internal_fault", answer.output), command
        assert not re.search(r"quorate [a-z -]+ '?(server|disk)\b", answer.output), answer.output
        assert shown(fakes, "web/server") == other, command
        match command:
            case "resource delete":
                fakes.run("resource", "create", "server", "--group", "wiki", *PROGRAM)
            case "config rename resource":
                fakes.run("config", "rename", "resource", "other", "server")
            case "resource move-to-group":
                fakes.run("resource", "move-to-group", "spare/server", "wiki")
            case _:
                pass


def test_every_route_takes_a_resource_with_its_group(fakes: CommandLine) -> None:
    routes = [route for route in ROUTES if route.path.startswith("/v1/resources/{name}")]
    transport = httpx2.HTTPTransport(uds=str(fakes.root / "run/quorate/service.sock"))
    with httpx2.Client(transport=transport, base_url="http://localhost") as http:
        for route in routes:
            query = {"preview": "true"} if route.changes else {}
            answer = http.request(route.method, route.path.format(name="wiki%2Fserver"), params=query)
            assert not re.search(r"name_ambiguous|route_unknown|no resource 'wiki", answer.text), route.path
        assert http.get("/v1/resources/WIKI%2fServer").json()["group"] == "wiki"
        assert http.get("/v1/resources/server").status_code == 409


def test_no_problem_and_no_proposed_command_has_the_bare_name_of_a_resource() -> None:
    """The explanation of a group may use bare names in its sentences, because it names the group."""
    faults, checked = list[str](), 0
    for path in Path(next(iter(quorate.__path__))).rglob("*.py"):
        text = path.read_text()
        faults += re.findall(
            r"quorate (?:resource [a-z -]+|explain resource|logs) \{(?:shlex.quote\()?[\w.]*\.(?:name|subject)\b", text
        )
        for call in ast.walk(ast.parse(text)) if "resource=" in text else ():
            if isinstance(call, ast.Call) and ast.unparse(call.func) in {"error", "warning"}:
                given = [ast.unparse(one.value) for one in call.keywords if one.arg == "resource"]
                # A resource that is being created is not counted yet, so `resource_name` could find no namesake.
                bare = [one for one in given if re.search(r"\.name$|resource_name\((other|first)\b", one)]
                faults += [f"{path.name}: {ast.unparse(call.args[0])}" for _ in bare]
                checked += len(given)
    assert checked > 30, "the search finds nothing"
    assert not faults, "use ClusterView.resource_name, or full_name for another resource than that of the command"


def test_name_is_taken_only_in_its_own_group(fakes: CommandLine) -> None:
    taken = "there is already a resource 'web/server'"
    assert taken in fakes.run("resource", "create", "Server", "--group", "web", *PROGRAM, status=2)
    assert taken in fakes.run("config", "rename", "resource", "web/disk", "server", status=2)
    assert taken in fakes.run("resource", "move-to-group", "wiki/server", "web", status=2)
    assert "did you mean web/server?" in fakes.run("resource", "show", "web/sever", status=2)
    fakes.run("resource", "delete", "web/server")
    assert shown(fakes, "server")["group"] == "wiki"


def test_dependencies_and_copies_stay_in_their_group(fakes: CommandLine) -> None:
    fakes.run("resource", "set", "wiki/server", "--depends-on", "disk")
    fakes.run("resource", "set", "web/server", "--depends-on", "web/disk")
    refused = fakes.run("resource", "set", "web/server", "--depends-on", "wiki/disk", status=2)
    assert "resource wiki/disk is in another group" in refused
    assert fakes.run("resource", "copy", "wiki/server", "server", "--group", "spare").startswith("spare/server: ")
    for group in ("web", "wiki", "spare"):
        found = json.loads(fakes.run("resource", "dependencies", f"{group}/server", "--json"))
        assert found["expression_by_id"] == f"[{shown(fakes, f'{group}/disk')['id']}]"


def test_history_and_properties_tell_the_resources_apart(fakes: CommandLine) -> None:
    fakes.run("config", "set", "resource/wiki/server", "restart_threshold=7")
    assert re.search(r"restart_threshold +7 ", fakes.run("config", "show", "resource", "wiki/server"))
    assert "restart_threshold" not in fakes.run("resource", "show", "web/server")
    fakes.run("resource", "delete", "web/server")
    fakes.run("history", "revert", str(fakes.world.engine.engine.revision))
    for group in ("web", "wiki"):
        changes = json.loads(fakes.run("history", "list", "--object", f"{group}/disk", "--json"))["changes"]
        created = {one["record"]["object_id"] for one in changes}
        assert shown(fakes, f"{group}/disk")["id"] in created
    assert shown(fakes, "web/server")["id"] != shown(fakes, "wiki/server")["id"]


def test_backup_restores_resources_with_the_same_name(fakes: CommandLine, tmp_path: Path) -> None:
    before, file = shown(fakes, "web/server")["id"], str(tmp_path / "backup")
    fakes.run("cluster", "backup", "--to", file)
    fakes.run("resource", "delete", "web/server")
    fakes.run("resource", "create", "server", "--group", "web", *PROGRAM)
    assert re.search(r"added +resource +web/server", fakes.run("cluster", "restore", file, "--dry-run"))
    fakes.run("cluster", "restore", file, "--yes")
    assert shown(fakes, "web/server")["id"] == before


def test_file_has_the_same_name_in_two_groups(line: CommandLine, tmp_path: Path) -> None:
    file, secret = tmp_path / "cluster.yaml", tmp_path / "secret"
    file.write_text(FILE)
    secret.write_text("KEY=value\n")
    apply = ("apply", "-f", str(file), "--secret-file")
    assert "name_ambiguous" in line.run(*apply, f"server/secret_environment={secret}", status=2)
    line.run(*apply, f"wiki/server/secret_environment={secret}")
    assert [shown(line, f"{group}/server")["secrets"] for group in ("web", "wiki")] == [[], ["secret_environment"]]
    assert "quorate resource set wiki/server --secret-file" in line.run("config", "export")
    assert line.run("diff", "-f", str(file)) == "no differences\n"
    file.write_text(FILE.replace("server: {", "site: {"))
    line.run("apply", "-f", str(file))
    assert shown(line, "server")["group"] == "wiki"


def test_shell_offers_resources_with_their_groups(fakes: CommandLine) -> None:
    fakes.run("config", "rename", "resource", "wiki/disk", "data")
    words = {"COMP_WORDS": "quorate resource show ", "COMP_CWORD": "3"}
    environment = {"QUORATE_ROOT": str(fakes.root), "_QUORATE_COMPLETE": "bash_complete", **words}
    offered = CliRunner().invoke(main, env=environment, prog_name="quorate").output.replace("plain,", "").split()
    assert sorted(offered) == ["data", "disk", "web/disk", "web/server", "wiki/data", "wiki/server"]


def test_two_databases_cannot_have_the_same_data_directory(fakes: CommandLine) -> None:
    create = ("resource", "create", "db", "--type", "postgresql", "--group")
    fakes.run(*create, "web")
    assert "resource web/db already keeps its data in /var/lib/" in fakes.run(*create, "wiki", status=2)
    fakes.run(*create, "wiki", "data_directory=/srv/wiki", "port=5433")
    untried = "--ignore-agent"  # the other nodes of this cluster cannot try the values
    assert "data_directory_in_use" in fakes.run("resource", "set", "wiki/db", "data_directory=", untried, status=2)


def test_list_goes_on_after_a_resource_with_its_group(fakes: CommandLine) -> None:
    rest = list_resources(fakes.world, PageRequest(after="web/server")).resources
    assert [one.full_name for one in rest] == ["wiki/disk", "wiki/server"]
    with pytest.raises(Refused, match="several groups"):
        list_resources(fakes.world, PageRequest(after="server"))

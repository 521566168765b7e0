"""Each operation is spelled once, and the Python client has a method for each operation and each command."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import click
import pytest
from api_operations import operations_of
from client_methods import methods_of, named_operations
from pages.client_reference_page import PAGE, page

from quorate.cli.main import main
from quorate.client.methods.services import AddOptions
from quorate.schema import api, internal_api
from quorate.schema.api_operation import WRITE_QUERY_PARAMETERS
from quorate.start import STATUS_COMMAND_PATHS

SOURCE: Final = Path(__file__).parents[2] / "src/quorate"
OPERATIONS: Final = operations_of(api, internal_api)
MAY_SPELL_PATHS: Final = (
    *("schema/api.py", "schema/internal_api.py"),
    "start.py",  # it may import nothing; a test below compares its paths
    "api/openapi/descriptions.py",  # an example of JSON
)
SUBJECTS: Final = {
    "group": "groups",
    "resource": "resources",
    "resource type": "resource_types",
    "node": "nodes",
    "node check": "checks",
    "cluster fault-domain": "fault_domains",
    "cluster group-set": "group_sets",
    "network": "networks",
    "alert": "alerts",
    "incident": "incidents",
    "drill": "drills",
    "replica": "replicas",
    "user": "users",
    "token": "tokens",
    "cluster": "",
}
"""The parts of the client, by the words of their commands, if they differ."""
OTHER_NAMES: Final = {"explain": "groups.explain", "config rename": "groups.rename", "what-if": "what_if.forecast"}
LOCAL_COMMANDS: Final = re.compile(
    r"top|lab .*|witness .*|config import|resource type check|cluster (create|start)"
    r"|node (add|cleanup|join|renew-certificate|run|state)"
)
"""The commands that work on the machine on which they run, or that need no running cluster."""


@pytest.fixture(scope="module")
def trees() -> dict[str, ast.Module]:
    return {str(path.relative_to(SOURCE)): ast.parse(path.read_text()) for path in SOURCE.rglob("*.py")}


def requests_in(tree: ast.AST) -> Iterator[tuple[str, ast.Call]]:
    """Yield each call of an operation, with the name of the operation."""
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Attribute(value=ast.Name(id="api" | "internal_api"), attr=name)) if name.isupper():
                yield name, node
            case _:
                pass


@pytest.mark.slow
def test_no_path_of_an_operation_is_spelled_outside_its_constant(trees: dict[str, ast.Module]) -> None:
    # The socket of cluster-aware programs is another API, which also has /v1/keys.
    beginnings = {"/".join(one.path.split("/")[:3]) for one in OPERATIONS.values()} - {"/v1/keys"}
    spelled = re.compile(rf"(/v1/?|({'|'.join(beginnings)})([/?].*)?)")
    found = [
        f"{file}:{node.lineno}"
        for file, tree in trees.items()
        if file not in MAY_SPELL_PATHS and not file.startswith("sdk/")
        for node in ast.walk(tree)
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and spelled.fullmatch(node.value)
    ]
    assert found == [], "build the request with a constant of quorate.schema.api"


def test_paths_of_the_fast_status_commands_are_operations() -> None:
    assert set(STATUS_COMMAND_PATHS.values()) <= {one.path for one in OPERATIONS.values() if one.method == "GET"}


@pytest.mark.slow
def test_each_request_has_the_name_and_only_the_parameters_of_its_operation(trees: dict[str, ast.Module]) -> None:
    """mypy checks the body and the types of the parameters, but not these two."""
    wrong = [
        f"{file}:{call.lineno}"
        for file, tree in trees.items()
        for name, call in requests_in(tree)
        if bool(call.args) != ("{name}" in OPERATIONS[name].path)
        or not {one.arg for one in call.keywords} <= {None, "body", *OPERATIONS[name].query}
    ]
    assert wrong == []


@pytest.mark.slow
def test_client_sends_each_operation_with_each_of_its_parameters(trees: dict[str, ast.Module]) -> None:
    own = [tree for file, tree in trees.items() if file.startswith("client/")]
    assert set(operations_of(api)) - set().union(*map(named_operations, own)) == set(), "add a method to client/methods"
    sent = {(name, one.arg) for tree in own for name, call in requests_in(tree) for one in call.keywords}
    declared = {
        (name, parameter)
        for name, one in operations_of(api).items()
        for parameter in one.query
        if "preview" not in one.query or parameter not in WRITE_QUERY_PARAMETERS  # the options of every change
    }
    # The client resumes events with a header, and only the console reads the stream of changes.
    assert declared - sent == {("WATCH_EVENTS", "after"), ("WATCH_EVENTS", "changes")}


def commands(group: click.Group, words: str = "") -> Iterator[tuple[str, click.Command]]:
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from commands(command, f"{words}{name} ")
        elif command is not None and not command.hidden:
            yield words + name, command


def method_for(words: str) -> str:
    subject, _, verb = words.rpartition(" ")
    return OTHER_NAMES.get(words) or f"{SUBJECTS.get(subject, subject)}.{verb.replace('-', '_')}".lstrip(".")


@pytest.mark.slow
def test_client_has_a_method_named_like_each_command_for_a_running_cluster() -> None:
    wanted = {method_for(words) for words, _ in commands(main) if not LOCAL_COMMANDS.fullmatch(words)}
    assert wanted - set(methods_of()) == set()


@pytest.mark.slow
def test_client_adds_a_service_with_each_option_of_the_command() -> None:
    options = {one.name for one in dict(commands(main))["add"].params}
    otherwise = {"name", "properties", "secrets", "preferred", "possible_owner", "no_start", "ignore_agent"}
    of_every_command = {"as_json", "endpoint", "preview", "wait", "timeout_s"}
    assert options - otherwise - of_every_command == AddOptions.__optional_keys__ - {"dry_run", "if_preview", "wait_s"}


def test_published_reference_of_the_client_is_current() -> None:
    assert PAGE.read_text() == page(), "run scripts/client-reference"

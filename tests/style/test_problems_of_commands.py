"""Commands report problems with a code of the catalogue, and never with a sentence of their own."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

COMMAND_LINE = Path(__file__).resolve().parents[2] / "src/quorate/cli"
CLICK_ERRORS = {
    name
    for name, kind in vars(click.exceptions).items()
    if isinstance(kind, type) and issubclass(kind, click.ClickException)
}
NOTES = {
    "main.py:main": "the help text of a command without arguments",
    "session.py:print_problem": "the problems of the catalogue",
    "prompts.py:prompt": "the end of the line with a question that got no answer",
    "lease_prompt.py:prompt_for_lease": "the choices of the question after it",
    "terminal.py:echo_progress": "how far a long command is",
    "commands/cluster/create_cluster.py:report": "how far the creation of a cluster is",
    "commands/cluster/cluster.py:say": "which step of the upgrade begins",
    "commands/cluster/support.py:support_bundle": "what is missing in the archive",
    "commands/config/history.py:list_changes": "how many changes are not shown",
    "commands/services/resource_type.py:report": "which rule is checked on a machine",
    "database_jobs.py:_show_progress": "how far a backup or a restore is",
    "database_jobs.py:confirm_data_replacement": "what the question after it is about",
    "commands/nodes/node.py:_confirm_old_cluster_off": "what the question after it is about",
    "commands/databases/postgresql.py:restore": "how to use the restored data later",
    "remote_hosts.py:echo_progress_line": "what a long command does at the moment",
    "commands/nodes/this_machine.py:enrol": "what the command waits for",
}
"""The functions that print to standard error, and what they print there."""


def parts(node: ast.AST, function: str = "") -> Iterator[tuple[str, ast.AST]]:
    """Yield every part of the code, with the name of the function in which it stands."""
    for part in ast.iter_child_nodes(node):
        yield function, part
        yield from parts(part, part.name if isinstance(part, ast.FunctionDef) else function)


def is_text(node: ast.AST) -> bool:
    return isinstance(node, ast.JoinedStr) or (isinstance(node, ast.Constant) and isinstance(node.value, str))


def prints_to_standard_error(call: ast.Call) -> bool:
    options = {ast.unparse(option) for option in call.keywords}
    name = ast.unparse(call.func)
    return name == "sys.stderr.write" or (name != "click.prompt" and bool(options & {"err=True", "file=sys.stderr"}))


def sentences(tree: ast.AST) -> Iterator[tuple[str, str]]:
    """Yield the problems that this code describes itself: the function, and what is wrong."""
    for function, part in parts(tree):
        match part:
            case ast.ClassDef(bases=bases) if {ast.unparse(base).rpartition(".")[2] for base in bases} & CLICK_ERRORS:
                yield function, "error of click"
            case ast.Call(func=called, args=given):
                name = ast.unparse(called).rpartition(".")[2]
                if name in CLICK_ERRORS:
                    yield function, "error of click"
                if name in {"fail", "exit", "SystemExit"} and any(map(is_text, given)):
                    yield function, "end with a text"
                if prints_to_standard_error(part):
                    yield function, "standard error"
            case _:
                pass


def test_commands_report_problems_only_with_codes_of_the_catalogue() -> None:
    """Write `raise Refused([error(CODE, ...)])`, and add the message to `quorate.model.messages`."""
    found = {
        (f"{path.relative_to(COMMAND_LINE)}:{function}", what)
        for path in COMMAND_LINE.rglob("*.py")
        for function, what in sentences(ast.parse(path.read_text()))
    }
    assert {(place, what) for place, what in found if place not in NOTES or what != "standard error"} == set()
    assert {place for place, _ in found} == NOTES.keys()


@pytest.mark.parametrize(
    "code",
    [
        "raise click.UsageError('write a name')",
        "raise BadParameter(f'{name} is wrong', param_hint='--name')",
        "class Refused(click.ClickException): pass",
        "context.fail('write a name')",
        "sys.exit(f'{name} is wrong')",
        "say('the record is damaged', err=True)",
        "print('the record is damaged', file=sys.stderr)",
        "sys.stderr.write('the record is damaged')",
    ],
)
def test_problem_with_a_sentence_of_its_own_is_found(code: str) -> None:
    assert len(list(sentences(ast.parse(code)))) == 1

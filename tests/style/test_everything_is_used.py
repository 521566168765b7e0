"""Nothing in the product exists only for tests. If no other code uses a function, use it or delete it with its test.

A name of a module is used if its own module or another module reads it. A method is used if any code reads
an attribute of that name. So an unused method is not found if another one has the same name.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
TEST_EQUIPMENT: Final = ("sdk/testing.py",)
"""Made for the tests of users."""
FOR_OTHERS: Final = ("sdk/application.py", "client/cluster.py", "client/methods/", "client/__init__.py")
"""Made for programs that others write."""
CALLED_BY_OTHERS: Final = {
    *("list_commands", "get_command", "format_commands", "shell_complete"),  # click
    *("connection_lost", "data_received", "datagram_received"),  # asyncio
    "emit",  # logging
    *("readable", "readinto", "writable"),  # io
    "makefile",  # http.client
    "main_loop",  # uvicorn
    "collect",  # prometheus_client
    *(
        "CloudAddress",
        "Container",
        "GenericApplication",
        "GenericScript",
        "FileSystem",
        "IpAddress",
        "LvmVolumeGroup",
        "ReplicatedDisk",
        "NetworkName",
        "ProbePort",
        "ScheduledJob",
        "VirtualMachine",
        "NfsShare",
        "SambaShare",
        "Postgresql",
        "unit_type",
        "agent_type",
        "replicated_agent_type",
    ),  # found by the name of a type
    "unlock",  # resource types of other authors
}


def of_product(path: Path) -> bool:
    place = str(path.relative_to(ROOT / "src/quorate"))
    return not place.startswith((*TEST_EQUIPMENT, *FOR_OTHERS))


def words(tree: ast.AST) -> Iterator[str]:
    """Yield the names that code reads: also attributes, imports, patterns, and names in annotations that are text."""
    for node in ast.walk(tree):
        match node:
            case ast.Name(id=name, ctx=ast.Load()) | ast.Attribute(attr=name, ctx=ast.Load()) | ast.alias(name=name):
                yield name
            case ast.Constant(value=str(text)) if text.isidentifier():
                yield text


def is_called_by_textual(method: ast.FunctionDef | ast.AsyncFunctionDef) -> bool:
    """Return True if a key, a click or a message calls a method of `quorate top`."""
    handles = any(isinstance(one, ast.Call) and ast.unparse(one.func) == "on" for one in method.decorator_list)
    return handles or method.name.startswith(("on_", "action_")) or method.name in {"compose", "render_line"}


def definitions(tree: ast.Module) -> Iterator[str]:
    """Yield functions, classes, constants and methods of a module.

    Decorated functions are left out, because a decorator may use them.
    """
    for node in tree.body:
        match node:
            case ast.FunctionDef(name=name, decorator_list=[]) | ast.AsyncFunctionDef(name=name, decorator_list=[]):
                yield name
            case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
                yield name
            case ast.ClassDef(name=name, body=body):
                yield name
                methods = (part for part in body if isinstance(part, ast.FunctionDef | ast.AsyncFunctionDef))
                yield from (method.name for method in methods if not is_called_by_textual(method))
            case _:
                pass


@pytest.mark.slow
@pytest.mark.no_cover
def test_everything_in_the_product_is_used_outside_tests() -> None:
    trees = {path: ast.parse(path.read_text()) for path in (ROOT / "src").rglob("*.py")}
    read = {word for tree in trees.values() for word in words(tree)} | CALLED_BY_OTHERS
    templates = (ROOT / "src/quorate/web/templates").glob("*.html")
    read |= {word for path in templates for word in re.findall(r"\w+", path.read_text())}
    unused = [
        f"{path.relative_to(ROOT)}: {name}"
        for path, tree in trees.items()
        if of_product(path)
        for name in definitions(tree)
        if name not in read and not name.startswith("__")
    ]
    assert unused == []

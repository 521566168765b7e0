"""A resource type does not cut the text of an error. The host masks only whole secrets, and shortens afterwards."""

from __future__ import annotations

import ast
from collections.abc import Iterable
from pathlib import Path
from typing import Final

RESOURCES: Final = Path(__file__).parents[2] / "src/quorate/resources"


def inside(trees: Iterable[ast.AST], kind: type[ast.AST]) -> list[ast.AST]:
    return [node for tree in trees for node in ast.walk(tree) if isinstance(node, kind)]


def test_no_raised_text_contains_a_slice() -> None:
    cuts = [
        f"{file.relative_to(RESOURCES)}: [{ast.unparse(cut)}]"
        for file in RESOURCES.rglob("*.py")
        for cut in inside(inside(inside([ast.parse(file.read_text())], ast.Raise), ast.JoinedStr), ast.Slice)
    ]
    assert not cuts
